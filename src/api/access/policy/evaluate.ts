/**
 * Evaluates policies against a request, without I/O:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html
 */

import {
  accessKeyIdOf,
  type Caller,
  type Identity,
  type PrincipalIds,
} from "../../auth/keyring.ts";
import type { PolicyBudget } from "../../../base/http/incoming_request.ts";
import { findNetwork } from "../../../base/http/networks.ts";
import { type Condition, evaluateCondition, isSelective } from "./conditions.ts";
import { type Facts, UNKNOWN, withOrigin } from "./facts.ts";
import type { Policy, Principal, Statement } from "./policy.ts";
import { matchesPattern, matchesText } from "./wildcards.ts";
import { escapeUserName } from "../identities/names.ts";

export interface PolicyRequest {
  readonly caller: Caller;
  /** The action name, such as "s3:GetObject". */
  readonly action: string;
  /** The resource ARN, or undefined for objects in the bucket whose keys are authorized later. */
  readonly resource: string | undefined;
  readonly facts: Facts;
  /**
   * Whether the request is evaluated again after its body is parsed. If so, an UNKNOWN result is
   * resolved in the caller's favor.
   */
  readonly isProvisional?: boolean;
  /**
   * Used only for trust policies. `provider` is the ARN of the provider that issued the caller's
   * token, and `isAllowedByOwn` is whether the caller's own policies allow assuming the role.
   */
  readonly provider?: string;
  readonly isAllowedByOwn?: boolean;
  /** The IDs that the policy's principals had when the policy was written. */
  readonly ids?: PrincipalIds | undefined;
  /** Receives the statement that causes the verdict "deny". */
  readonly onDeny?: ((statement: Statement) => void) | undefined;
}

/** The result of an evaluation. "silent" means that no statement applies (an implicit deny). */
export type Verdict = "allow" | "deny" | "silent";

type Match = boolean | typeof UNKNOWN;

/**
 * Evaluates one policy, for the sender and for each origin that an untrusted proxy reports. The
 * strictest verdict applies, so a forged report gains nothing.
 */
export function evaluatePolicy(policy: Policy, question: PolicyRequest): Verdict {
  const { facts } = question;
  const own = evaluateStatements(policy, question);
  if (!policy.readsOrigin || facts.reports === undefined) return own;
  const reported = facts.reports.listOrigins()
    .map((origin) => evaluateStatements(policy, { ...question, facts: withOrigin(facts, origin) }));
  if (reported.every((verdict) => verdict === own)) return own;
  facts.reports.isDisputed = true;
  return own === "deny" || reported.includes("deny") ? "deny" : "silent";
}

/** A statement that cannot be evaluated fails closed: it matches in a Deny, and not in an Allow. */
function evaluateStatements(policy: Policy, question: PolicyRequest): Verdict {
  const { isProvisional = false } = question;
  let isAllowed = false;
  for (const statement of policy.statements) {
    const match = matchesStatement(statement, question);
    const applies = match === UNKNOWN ? statement.isAllow === isProvisional : match;
    if (applies && !statement.isAllow) {
      question.onDeny?.(statement);
      return "deny";
    }
    isAllowed ||= applies;
  }
  return isAllowed ? "allow" : "silent";
}

/**
 * Combines the policies of a user, role or session. `judgeBy` evaluates one list of documents.
 *
 * Session policies and a permissions boundary never grant anything. As on AWS, a resource policy
 * can still grant a user, but not a role, an action that the boundary neither allows nor denies:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/access_policies_boundaries.html
 */
export async function evaluateIdentity(
  identity: Identity,
  judgeBy: (documents: readonly string[]) => Verdict | Promise<Verdict>,
): Promise<Verdict> {
  const { own, session, boundary } = await identity.findPolicies();
  if (session !== undefined && await judgeBy(session) !== "allow") return "deny";
  const verdict = await judgeBy(own);
  if (verdict === "deny" || boundary === undefined) return verdict;
  const limit = await judgeBy(boundary);
  if (limit === "allow") return verdict;
  return identity.kind === "role" ? "deny" : limit;
}

function matchesStatement(statement: Statement, question: PolicyRequest): Match {
  const { action, facts } = question;
  // A new principal that reuses a name inherits the restrictions on that name, but not its
  // permissions.
  const isByName = statement.isAllow === statement.principals.isExcept;
  const effective = isByName && question.ids !== undefined
    ? { ...question, ids: undefined }
    : question;
  const { isExcept, of: principals } = statement.principals;
  if (principals.some((each) => isPrincipal(each, effective)) === isExcept) return false;
  if (!matchesAction(statement.actions, action, facts.effort)) return false;
  const matches = [
    coversResource(statement, question),
    ...statement.conditions.map((condition) => evaluateCondition(condition, facts)),
  ];
  if (matches.includes(false)) return false;
  return matches.includes(UNKNOWN) ? UNKNOWN : true;
}

export function matchesAction(
  { isExcept, of }: Statement["actions"],
  action: string,
  effort: PolicyBudget,
): boolean {
  const name = action.toLowerCase();
  return of.some((pattern) => matchesText(pattern.toLowerCase(), name, effort)) !== isExcept;
}

function isPrincipal(principal: Principal, question: PolicyRequest): boolean {
  const { caller, provider, isAllowedByOwn, ids } = question;
  const identity = caller.kind === "signed" ? caller.identity : undefined;
  // The ID of a role session has the form "ROLE_ID:SESSION_NAME".
  const callerId = identity?.kind === "role" ? identity.id.split(":")[0] : accessKeyIdOf(caller);
  const hasRecordedId = (name: string) => {
    const id = ids?.[name];
    return id === undefined || id === callerId;
  };
  switch (principal.kind) {
    case "everybody":
      return true;
    case "provider":
      return provider === principal.arn;
    case "account":
      return isAllowedByOwn === true;
    case "role":
      return identity?.kind === "role" && identity.name === principal.name &&
        hasRecordedId(`role/${identity.name}`);
    case "key":
      return caller.kind === "signed" && identity?.kind !== "role" &&
        (identity?.name ?? caller.accessKeyId) === principal.accessKeyId &&
        hasRecordedId(`user/${principal.accessKeyId}`);
    case "nobody":
      return false;
  }
}

function coversResource(
  { resources: { isExcept, of }, isAllow }: Statement,
  { resource, facts }: PolicyRequest,
): Match {
  if (resource === undefined) return isAllow;
  const variables = resource.startsWith("arn:aws:iam:") ? withEscapedUser(facts) : facts;
  const matches = of.map((pattern) => matchesPattern(pattern, resource, variables));
  if (matches.includes(true)) return !isExcept;
  return matches.includes(UNKNOWN) ? UNKNOWN : isExcept;
}

/** Gives `${aws:username}` the form that the name has in the user's ARN. */
function withEscapedUser(facts: Facts): Facts {
  const get = (name: string) => {
    const fact = facts.get(name);
    return name === "aws:username" && Array.isArray(fact) ? fact.map(escapeUserName) : fact;
  };
  return { effort: facts.effort, get };
}

/**
 * Returns whether a policy grants public access. A wildcard principal is not public if a condition
 * restricts the caller's identity or network:
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html#access-control-block-public-access-policy-status
 */
export function isPublic({ statements }: Pick<Policy, "statements">): boolean {
  return statements.some((it) => isOpenGrant(it) && !it.conditions.some(isNarrow));
}

/** Returns whether a statement allows something to principals that it does not name. */
export function isOpenGrant({ isAllow, principals }: Statement): boolean {
  return isAllow && (principals.isExcept || principals.of.some(({ kind }) => kind === "everybody"));
}

const NARROW_FACTS = [
  ...["aws:sourceip", "aws:sourcearn", "aws:sourcevpc", "aws:sourcevpce", "aws:sourceaccount"],
  ...["aws:sourceowner", "aws:userid", "aws:username", "aws:principalarn", "aws:principalorgid"],
];
/** The shortest network prefixes that count as a restriction. Larger networks are public. */
const NETWORK_BITS_MIN = { ipv4: 8, ipv6: 32 };

function isNarrow(condition: Condition): boolean {
  const { fact, values } = condition;
  const name = fact.toLowerCase();
  if (!isSelective(condition) || !NARROW_FACTS.includes(name)) return false;
  if (name !== "aws:sourceip") {
    return values.every((value) => !/[*?]|\$\{|^anonymous$/i.test(value));
  }
  return values.every((value) => {
    const network = findNetwork(value);
    return network !== undefined && network.bits >= NETWORK_BITS_MIN[network.family];
  });
}
