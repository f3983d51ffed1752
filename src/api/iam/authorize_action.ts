/** Authorizes IAM and STS operations. Administrators may do everything that no policy denies. */

import { accessDenied } from "../../base/errors.ts";
import type { Caller, SignedCaller } from "../auth/keyring.ts";
import { type FactSources, RequestFacts } from "../access/policy/facts.ts";
import { evaluatePolicy, type Verdict } from "../access/policy/evaluate.ts";
import { evaluateOwnPolicies, mergeOwnPolicies } from "../access/policy/policy_cache.ts";
import type { ServiceCall } from "./actions/action.ts";
import { findByArn, type Identities } from "../access/identities/identities.ts";

/** An action such as "iam:CreateUser" on an ARN, with the condition keys of the operation. */
export interface Right extends Pick<FactSources, "claims" | "resourceTags" | "written"> {
  readonly action: string;
  readonly resource: string;
}

/** Throws AccessDenied unless the caller may run the IAM operation `name` on `resource`. */
export async function authorizeAction(
  caller: SignedCaller,
  name: string,
  resource: string,
  call: ServiceCall & { readonly identities: Identities },
): Promise<void> {
  const { input, identities } = call;
  const entity = findByArn(identities, resource);
  // The condition key `iam:PermissionsBoundary` is the new boundary if the operation sets one, and
  // otherwise the current boundary of the user or role.
  const setsBoundary = /^(?:Create(?:User|Role)|Put\w+Boundary)$/.test(name);
  const boundary = setsBoundary ? input.get("PermissionsBoundary") : entity?.boundary;
  const attached = /^(?:At|De)tach/.test(name) ? input.get("PolicyArn") : undefined;
  const requestTags = /^(?:Create|Tag)/.test(name) ? input.tags() : {};
  const right = {
    resource,
    resourceTags: entity?.tags,
    written: name.startsWith("Untag") ? { removedTagKeys: input.list("TagKeys") } : { requestTags },
    claims: {
      "iam:permissionsboundary": boundary === undefined ? [] : [boundary],
      "iam:policyarn": attached === undefined ? [] : [attached],
    },
  };
  // Tagging an entity at its creation also needs the permission to tag it.
  const tagging = Object.keys(requestTags).length > 0 ? name.replace(/^Create/, "Tag") : name;
  for (const each of new Set([name, tagging])) {
    if (await evaluateCaller(caller, { ...right, action: `iam:${each}` }, call) === "allow") {
      continue;
    }
    throw accessDenied(
      `${caller.identity?.name ?? caller.accessKeyId} is not authorized to perform: ` +
        `iam:${each} on resource: ${resource}`,
    );
  }
}

/**
 * Evaluates the caller's policies. An administrator is allowed unless a policy denies the action.
 */
export function evaluateCaller(
  caller: SignedCaller,
  right: Right,
  call: ServiceCall,
): Promise<Verdict> {
  const question = { ...right, caller, facts: factsOf(caller, right, call) };
  return evaluateOwnPolicies(caller, (policy) => evaluatePolicy(policy, question));
}

/**
 * Throws AccessDenied if a user's policies deny a session without a role. Only a statement that
 * names an `sts:` action counts, because a broad Deny is meant for what the session does.
 */
export function refuseDeniedSession(
  caller: Caller,
  documents: readonly string[],
  { action, claims }: Required<Pick<Right, "action" | "claims">>,
  call: ServiceCall,
): void {
  const policy = mergeOwnPolicies(documents);
  if (policy === undefined) return; // Every request of the session is denied.
  const statements = policy.statements
    .filter(({ actions }) => !actions.isExcept && actions.of.some((name) => /^sts:/i.test(name)));
  const right = { action, resource: "*", claims };
  const question = { ...right, caller, facts: factsOf(caller, right, call) };
  if (evaluatePolicy({ ...policy, statements }, question) !== "deny") return;
  throw accessDenied(`A policy of the user denies ${action}.`);
}

export function factsOf(
  caller: Caller,
  right: Right,
  { request, nowMs, region }: ServiceCall,
): RequestFacts {
  return new RequestFacts({ ...right, request, caller, nowMs, region });
}
