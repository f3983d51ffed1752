/** Authorizes admin calls by the `admin:` actions of the caller's policies. */

import type { Clock } from "../../base/async/clock.ts";
import { ACCOUNT, type SignedCaller } from "../auth/keyring.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import { evaluateOwnPolicies } from "./policy/policy_cache.ts";
import { evaluatePolicy, type Verdict } from "./policy/evaluate.ts";
import { type FactSources, RequestFacts } from "./policy/facts.ts";
import { S3_ARN, type Statement } from "./policy/policy.ts";

/** A signed request for an admin action. */
export interface ActionContext extends Pick<FactSources, "request"> {
  readonly caller: SignedCaller;
  readonly services: { readonly clock: Clock; readonly region: string };
}

const REPORTS = ["ServerInfo", "ServerTrace", "ConsoleLog"];
const ALL_USERS = `arn:aws:iam::${ACCOUNT}:user/*`;

/** Throws AccessDenied unless the caller may perform `admin:NAME`. */
export async function requireAction(context: ActionContext, name: string): Promise<void> {
  if (await evaluateAction(context, name) !== "allow") throw notAuthorized(context, name);
}

/** Returns an authorizer for a call that any one of several actions permits. */
export function anyAction(first: string, ...others: readonly string[]) {
  return async (context: ActionContext): Promise<void> => {
    for (const name of others) if (await evaluateAction(context, name) === "allow") return;
    await requireAction(context, first);
  };
}

/**
 * Evaluates `admin:NAME`. An administrator is allowed unless a policy denies the action.
 *
 * An Allow must name the action with its `admin:` prefix. A broader wildcard grants only REPORTS,
 * and only to a caller that may write any user's policies, and so could grant them to itself. It
 * grants no more, because a permissions boundary written for AWS restricts only the IAM API.
 */
export async function evaluateAction(
  { caller, request, services: { clock, region } }: ActionContext,
  name: string,
): Promise<Verdict> {
  const facts = new RequestFacts({ request, caller, nowMs: clock.now(), region });
  // Policies for MinIO give admin actions either this resource or "*", and both patterns match it.
  const question = { action: `admin:${name}`, resource: `${S3_ARN}*`, caller, facts };
  const writing = { ...question, action: "iam:PutUserPolicy", resource: ALL_USERS };
  const takesWildcards = REPORTS.includes(name) &&
    await evaluateOwnPolicies(caller, (policy) => evaluatePolicy(policy, writing)) === "allow";
  return await evaluateOwnPolicies(caller, (policy) => {
    const statements = policy.statements.map(withoutImplicitGrants);
    return evaluatePolicy(takesWildcards ? policy : { ...policy, statements }, question);
  });
}

export function notAuthorized({ caller }: ActionContext, name: string): S3Error {
  const who = caller.identity?.name ?? caller.accessKeyId;
  return accessDenied(`Access Denied. ${who} is not authorized to perform admin:${name}.`);
}

/** Restricts an Allow to the actions that it names with the `admin:` prefix. */
function withoutImplicitGrants(statement: Statement): Statement {
  const { isAllow, actions: { isExcept, of } } = statement;
  if (!isAllow) return statement;
  const named = isExcept ? [] : of.filter((action) => /^admin:/i.test(action));
  return { ...statement, actions: { isExcept: false, of: named } };
}
