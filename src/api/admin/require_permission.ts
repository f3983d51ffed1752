/** Authorizes the read-only admin endpoints by policy, for IAM users and temporary credentials. */

import { openIncomingRequest } from "../../base/http/incoming_request.ts";
import { requireSigned } from "../auth/authenticate.ts";
import { ACCOUNT } from "../auth/keyring.ts";
import { evaluateOwnPolicies } from "../access/policy/policy_cache.ts";
import { type ActionContext, evaluateAction, notAuthorized } from "../access/authorize_admin.ts";
import type { Services } from "../s3/call.ts";
import { evaluatePolicy } from "../access/policy/evaluate.ts";
import { RequestFacts } from "../access/policy/facts.ts";
import { S3_ARN } from "../access/policy/policy.ts";
import type { AdminRequest } from "./admin_request.ts";

/**
 * Throws AccessDenied or an authentication error unless the caller is an administrator or has
 * `admin:NAME` for every one of `names`. Endpoints that change anything must use `requireAdmin`.
 */
export async function requirePermission(
  services: Services,
  { raw, requestId, auth, progress }: AdminRequest,
  names: readonly string[],
): Promise<void> {
  const { keyring } = services;
  const request = openIncomingRequest(raw, requestId, progress.sender);
  const { caller } = await requireSigned(request, { ...auth, keyring }, progress);
  const context = { request, caller, services };
  for (const name of names) {
    if (await evaluateAction(context, name) === "allow") continue;
    if (!await isAllowedByWildcard(context, name)) throw notAuthorized(context, name);
  }
}

/**
 * Returns whether a wildcard, as in AdministratorAccess, covers `admin:NAME`. The wildcard counts
 * only for a caller that may write any user's policies, and could therefore obtain the action.
 */
async function isAllowedByWildcard(
  { caller, request, services: { clock, region } }: ActionContext,
  name: string,
): Promise<boolean> {
  const facts = new RequestFacts({ request, caller, nowMs: clock.now(), region });
  const isAllowed = async (action: string, resource: string) => {
    const question = { action, resource, caller, facts };
    const verdict = await evaluateOwnPolicies(caller, (policy) => evaluatePolicy(policy, question));
    return verdict === "allow";
  };
  return await isAllowed(`admin:${name}`, `${S3_ARN}*`) &&
    await isAllowed("iam:PutUserPolicy", `arn:aws:iam::${ACCOUNT}:user/*`);
}
