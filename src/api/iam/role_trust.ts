/** Decides whether a caller may assume a role. */

import type { Caller, Claims } from "../auth/keyring.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import { evaluatePolicy, type PolicyRequest } from "../access/policy/evaluate.ts";
import { findOwnPolicy } from "../access/policy/policy_cache.ts";
import type { ServiceCall } from "./actions/action.ts";
import { factsOf, type Right } from "./authorize_action.ts";
import { arnOf, type Role } from "../access/identities/identities.ts";
import type { RoleTerms } from "./issue_credentials.ts";

/** Lists the permissions that a session needs. Tags and a source identity each need their own. */
export function rightsOf(
  action: string,
  { role, sessionName, attributes }: Pick<RoleTerms, "role" | "sessionName" | "attributes">,
  claims: Claims,
): Right[] {
  const { tags, transitiveKeys, sourceIdentity } = attributes;
  const actions = [
    action,
    ...(Object.keys(tags).length === 0 ? [] : ["sts:TagSession"]),
    ...(sourceIdentity === undefined ? [] : ["sts:SetSourceIdentity"]),
  ];
  return actions.map((action) => ({
    action,
    resource: arnOf("role", role),
    resourceTags: role.tags,
    written: { requestTags: tags },
    claims: {
      ...claims,
      "sts:rolesessionname": [sessionName],
      "sts:transitivetagkeys": transitiveKeys,
      "sts:sourceidentity": sourceIdentity === undefined ? [] : [sourceIdentity],
    },
  }));
}

/** Throws AccessDenied unless the role's trust policy grants the right. */
export function requireTrust(
  role: Role,
  caller: Caller,
  right: Right,
  call: ServiceCall,
  principal: Pick<PolicyRequest, "provider" | "isAllowedByOwn">,
): void {
  const trust = findOwnPolicy(role.trust, "trust");
  const facts = factsOf(caller, right, call);
  const question = { ...right, ...principal, caller, facts, ids: role.trustedIds };
  if (trust !== undefined && evaluatePolicy(trust, question) === "allow") return;
  throw notTrusted(right.action, right.resource);
}

/**
 * Returns the error for an untrusted caller. A missing role gets the same error, so that callers
 * cannot probe for role names.
 */
export function notTrusted(action: string, roleArn: string): S3Error {
  return accessDenied(`Not authorized to perform ${action} on resource: ${roleArn}`);
}
