/**
 * Parses and validates policy documents:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_grammar.html
 */

import { S3Error } from "../../../base/errors.ts";
import { isJsonObject } from "../../../base/json.ts";
import { LIMITS } from "../../../base/limits.ts";
import { escapeUserName } from "../identities/names.ts";
import { type ActionKind, kindOfAction, KNOWN_ACTIONS } from "../actions/action_names.ts";
import { type Condition, isOperator, isValueOf } from "./conditions.ts";
import { isClaimName, isFactName, normalised } from "./facts.ts";
import { matchesText, variablesOf } from "./wildcards.ts";
import { JsonError, parseJsonText } from "../../../base/json_syntax.ts";
import type { Fields } from "../../protocol/json_body.ts";

export interface Policy {
  readonly statements: readonly Statement[];
  /** Whether the policy uses the tags of the existing object. */
  readonly readsTags: boolean;
  /** Whether the policy uses the tags or the region of the bucket. */
  readonly readsBucket: boolean;
  /** Whether the policy uses the server-side encryption headers. */
  readonly readsEncryption: boolean;
  /** Whether the policy uses the client's address or transport security. */
  readonly readsOrigin: boolean;
}

/** A parsed statement. `isExcept` marks the NotPrincipal, NotAction and NotResource forms. */
export interface Statement {
  readonly isAllow: boolean;
  readonly principals: Except<readonly Principal[]>;
  /** The action patterns, such as "s3:Get*". */
  readonly actions: Except<readonly string[]>;
  /** The ARN patterns. */
  readonly resources: Except<readonly string[]>;
  readonly conditions: readonly Condition[];
}

export interface Except<T> {
  readonly isExcept: boolean;
  readonly of: T;
}

export type Principal =
  | { readonly kind: "everybody" }
  /** An IAM user name or a configured access key ID. `withPath` is set if its ARN has a path. */
  | { readonly kind: "key"; readonly accessKeyId: string; readonly withPath?: string }
  | { readonly kind: "role"; readonly name: string }
  /** Any principal whose own policies allow the action. */
  | { readonly kind: "account" }
  /** Any caller with a token from this identity provider. */
  | { readonly kind: "provider"; readonly arn: string }
  /** An AWS service, another account or a pattern, none of which matches any caller. */
  | { readonly kind: "nobody" };

/** The kind of policy, which determines the elements that it may contain. */
export type PolicyScope =
  | { readonly kind: "bucket"; readonly bucket: string }
  /** A policy of a user, group, role or session. It has no Principal and may name any resource. */
  | { readonly kind: "identity" }
  /** A role's trust policy, which determines who may assume the role. */
  | { readonly kind: "trust" };

export const S3_ARN = "arn:aws:s3:::";
/** The start of an IAM ARN whose account is an ID, or a policy variable that stands for one. */
const IAM_ACCOUNT =
  /^arn:aws:iam::(?:\d{12}|\$\{(?:aws:PrincipalAccount|(?:aws|s3):ResourceAccount)\}):/i;
const VERSIONS = ["2012-10-17", "2008-10-17"];
const PRINCIPAL_FIELDS = ["Principal", "NotPrincipal"];
const RESOURCE_FIELDS = ["Resource", "NotResource"];
const STATEMENT_FIELDS = {
  bucket: [...PRINCIPAL_FIELDS, ...RESOURCE_FIELDS],
  identity: RESOURCE_FIELDS,
  trust: PRINCIPAL_FIELDS,
} as const satisfies Record<PolicyScope["kind"], readonly string[]>;

/** Matches the object actions of AWS that MinIO does not have. */
const UNKNOWN_TO_MINIO = /(?:Acl|Torrent)$|^(?:ObjectOwner|Initiate|Update)/;

/** The nesting limit. The deepest valid element, a value in a condition's list, is at level six. */
const DEPTH_MAX = 10;

const EVERYBODY = { isExcept: false, of: [{ kind: "everybody" }] } as const;
const EVERYTHING = { isExcept: false, of: ["*"] } as const;

/** Parses a policy. Throws MalformedPolicy if it is invalid for `scope` or cannot be evaluated. */
export function parsePolicy(text: string, scope: PolicyScope): Policy {
  const document = parsePolicyJson(text);
  requireFields(document, ["Version", "Id", "Statement"]);
  const { Version: version, Statement: given } = document;
  if (version !== undefined && !VERSIONS.includes(String(version))) {
    throw malformed("The policy must contain a valid version string");
  }
  const found = [given ?? []].flat();
  // MinIO accepts a bucket policy without statements.
  if (given === undefined || (found.length === 0 && scope.kind !== "bucket")) {
    throw malformed("Missing required field Statement");
  }
  const statements = found.map((statement) => {
    if (!isJsonObject(statement)) throw malformed("Statement must hold objects");
    return parseStatement(statement, scope, version === VERSIONS[0]);
  });
  const serialized = JSON.stringify(statements);
  return {
    statements,
    readsTags: /existingobjecttag/i.test(serialized),
    readsBucket: /:(?:resourcetag|buckettag|requestedregion)/i.test(serialized),
    readsEncryption: /:x-amz-server-side-encryption/i.test(serialized),
    readsOrigin: /:(?:sourceip|securetransport|tlsversion)/i.test(serialized),
  };
}

/**
 * Lists the users, access keys and roles that a policy names, such as "user/ann" and "role/job".
 */
export function principalNames({ statements }: Policy): readonly string[] {
  return statements.flatMap(({ principals }) => principals.of).flatMap((principal) => {
    if (principal.kind !== "key") {
      return principal.kind === "role" ? [`role/${principal.name}`] : [];
    }
    return [principal.accessKeyId, principal.withPath ?? []].flat().map((name) => `user/${name}`);
  });
}

/**
 * Throws `code` if a principal such as `user/team/ann`, which means `ann`, also spells the name of
 * an existing user. `ids` are the IDs of the policy's `principalNames`.
 */
export function refuseAmbiguousPrincipals(
  ids: Readonly<Record<string, string>>,
  { statements }: Policy,
  code: "MalformedPolicy" | "MalformedPolicyDocument",
): void {
  for (const principal of statements.flatMap(({ principals }) => principals.of)) {
    if (principal.kind !== "key" || principal.withPath === undefined) continue;
    const { accessKeyId, withPath } = principal;
    if (ids[`user/${withPath}`] === undefined) continue;
    const spell = (name: string) => `user/${escapeUserName(name)} for the user ${name}`;
    const advice = `Write ${spell(withPath)}, or ${spell(accessKeyId)}.`;
    throw new S3Error(code, { message: `The principal user/${withPath} is ambiguous. ${advice}` });
  }
}

/**
 * Parses a statement. As in MinIO, an Allow may list principals, actions and variables that match
 * nothing, because it then only grants less. Anywhere else they would void a restriction.
 */
function parseStatement(statement: Fields, scope: PolicyScope, hasVariables: boolean): Statement {
  const fields: readonly string[] = STATEMENT_FIELDS[scope.kind];
  requireFields(statement, ["Sid", "Effect", "Action", "NotAction", "Condition", ...fields]);
  const { Effect: effect } = statement;
  if (effect !== "Allow" && effect !== "Deny") throw malformed("Invalid effect: use Allow or Deny");
  const isAllow = effect === "Allow";
  const grants = (field: string) => isAllow && field in statement;
  const read = (text: string) => readVariables(text, hasVariables, scope, false);
  const readResource = (text: string) =>
    parseResource(readVariables(text, hasVariables, scope, grants("Resource")), scope);
  const actions = either(statement, "Action", (of) => parseStrings(of, "Action").map(parseAction));
  const resources = scope.kind === "trust"
    ? EVERYTHING
    : either(statement, "Resource", (value) => parseStrings(value, "Resource").map(readResource));
  if (scope.kind === "bucket") checkActions(actions, resources, scope.bucket, grants("Action"));
  return {
    isAllow,
    principals: scope.kind === "identity"
      ? EVERYBODY
      : either(statement, "Principal", (of) => parsePrincipals(of, scope, grants("Principal"))),
    actions,
    resources,
    conditions: parseConditions(statement["Condition"], read, scope),
  };
}

/** Returns whether a condition key is supported. Bucket policies can use only MinIO's claims. */
function isKnownFact(name: string, { kind }: PolicyScope): boolean {
  return isFactName(name) ||
    (isClaimName(name) && (kind !== "bucket" || /^(?:jwt|ldap):/.test(name)));
}

/**
 * Validates the policy variables in `text`. Only version 2012-10-17 has variables; for other
 * versions, `${` is escaped.
 */
function readVariables(
  text: string,
  hasVariables: boolean,
  scope: PolicyScope,
  isGranted: boolean,
): string {
  const unknown = variablesOf(text).find((name) => !isKnownFact(name, scope));
  if (hasVariables && unknown === undefined && !/\$\{[^}]*$/.test(text)) return text;
  if (hasVariables && !isGranted) throw malformed("Invalid policy variable", unknown ?? text);
  return text.replaceAll("${", () => "${$}{");
}

/** Parses either the field `name` or its `Not` form. Exactly one of the two must be present. */
function either<T>(statement: Fields, name: string, parse: (value: unknown) => T): Except<T> {
  const own = statement[name];
  const opposite = statement[`Not${name}`];
  if ((own === undefined) === (opposite === undefined)) {
    throw malformed(`Missing required field ${name}`);
  }
  const isExcept = own === undefined;
  return { isExcept, of: parse(isExcept ? opposite : own) };
}

/** Accepts any service's actions, because identity and trust policies are often written for AWS. */
function parseAction(action: string): string {
  if (/^(?:\*|[a-z0-9-]+:[\w*?]+)$/i.test(action)) return action;
  throw malformed("Policy has invalid action", action);
}

function parseResource(resource: string, scope: PolicyScope): string {
  const isValid = scope.kind === "bucket"
    ? mayMatchBucket(resource, scope.bucket)
    : resource.startsWith("arn:");
  if (resource === "*" || isValid) return resource;
  throw malformed("Policy has invalid resource", resource);
}

/** Returns whether a pattern can match the bucket or an object in it. */
function mayMatchBucket(resource: string, bucket: string): boolean {
  const start = `${S3_ARN}${bucket}/`;
  const [fixed = ""] = resource.split("*");
  return resource.startsWith(S3_ARN) && (fixed !== resource || fixed.length >= start.length - 1) &&
    [...fixed.slice(0, start.length)].every((char, at) => char === "?" || char === start[at]);
}

/**
 * Rejects the common mistakes in a bucket policy: an unknown action, and an object action with only
 * the bucket's ARN, or the reverse.
 */
function checkActions(
  actions: Statement["actions"],
  resources: Statement["resources"],
  bucket: string,
  isGranted: boolean,
): void {
  const effort = { left: LIMITS.policyStepsMax };
  const fits: Record<ActionKind, boolean> = {
    bucket: resources.of.some((resource) => matchesText(resource, S3_ARN + bucket, effort)),
    object: resources.of.some((resource) => /[/*]/.test(resource)),
  };
  for (const action of actions.of) {
    const name = action.replace(/^s3:/i, "");
    const isKnown = action === "*" || isS3Action(name);
    // MinIO takes every action that it does not know for an action on the bucket.
    if (isGranted && fits.bucket && (!isKnown || UNKNOWN_TO_MINIO.test(name))) continue;
    if (!isKnown) throw malformed("Policy has invalid action", action);
    const kind = actions.isExcept || resources.isExcept ? undefined : kindOfAction(name);
    if (kind !== undefined && !fits[kind]) {
      throw malformed("Action does not apply to any resource(s) in statement", action);
    }
  }
}

function isS3Action(name: string): boolean {
  const effort = { left: LIMITS.policyStepsMax };
  return KNOWN_ACTIONS.some((known) => matchesText(name.toLowerCase(), known, effort));
}

function parsePrincipals(given: unknown, scope: PolicyScope, isGranted: boolean): Principal[] {
  if (given === "*") return [{ kind: "everybody" }];
  if (!isJsonObject(given) || Object.keys(given).length === 0) {
    throw malformed("Invalid principal in policy");
  }
  return Object.entries(given).flatMap(([kind, value]) => {
    const names = parseStrings(value, kind);
    switch (kind) {
      case "AWS":
      case "CanonicalUser":
        return names.map((name) => parsePrincipal(name, scope, isGranted));
      case "Federated":
        return names.map((arn): Principal => ({ kind: "provider", arn }));
      case "Service":
        return names.map((): Principal => ({ kind: "nobody" }));
      default:
        throw malformed("Invalid principal in policy", kind);
    }
  });
}

/**
 * Parses a principal. zs3 has a single account, so a principal is a user, a role or a configured
 * access key. An access key can be written as its ID or as the user name in an ARN.
 */
function parsePrincipal(name: string, scope: PolicyScope, isGranted: boolean): Principal {
  if (name === "*") return { kind: "everybody" };
  if (scope.kind === "trust" && /^(?:arn:aws:iam::\d{12}:root|\d{12})$/.test(name)) {
    return { kind: "account" };
  }
  const [, kind, path, last] = /^arn:aws:iam::\d*:(user|role)\/(.*\/)?([^/]+)$/.exec(name) ?? [];
  const own = last?.replaceAll("%2F", "/") ?? name;
  if (/[*?]|^arn:|^\d{12}$/.test(own)) {
    if (isGranted && scope.kind === "bucket") return { kind: "nobody" };
    throw malformed(
      "Invalid principal in policy: zs3 has a single account and no patterns of principals. Name a user or access key as arn:aws:iam:::user/NAME",
      name,
    );
  }
  if (kind === "role") return { kind, name: own };
  return { kind: "key", accessKeyId: own, ...(path !== undefined && { withPath: path + own }) };
}

function parseConditions(
  given: unknown,
  read: (text: string) => string,
  scope: PolicyScope,
): Condition[] {
  if (given === undefined) return [];
  if (!isJsonObject(given)) throw malformed("Invalid Condition");
  return Object.entries(given).flatMap(([written, facts]) => {
    if (!isJsonObject(facts)) throw malformed("Invalid Condition", written);
    const [, quantifier, operator = "", optional] =
      /^(?:(ForAnyValue|ForAllValues):)?(\w+?)(IfExists)?$/.exec(written) ?? [];
    if (!isOperator(operator)) throw malformed("Invalid Condition type", written);
    return Object.entries(facts).map(([fact, value]): Condition => {
      if (!isKnownFact(fact, scope)) throw malformed("Policy has an invalid condition key", fact);
      const values = parseStrings(value, fact).map((text) =>
        comparable(normalised(fact), read(text))
      );
      const bad = values.find((each) => !isValueOf(operator, each));
      if (bad !== undefined) throw malformed(`Invalid value for ${written}`, bad);
      return {
        operator,
        quantifier: quantifier && (quantifier === "ForAnyValue" ? "any" : "all"),
        isOptional: optional !== undefined,
        fact,
        values,
      } as Condition;
    });
  });
}

/**
 * Normalizes a condition value to the format of the request's value. Principal ARNs have no account
 * ID, and a copy source has no leading slash.
 */
function comparable(fact: string, value: string): string {
  if (fact === "aws:principalarn") return value.replace(IAM_ACCOUNT, "arn:aws:iam:::");
  return fact === "s3:x-amz-copy-source" ? value.replace(/^\//, "") : value;
}

/** Parses a policy's JSON, and checks its size and depth. Throws MalformedPolicy. */
export function parsePolicyJson(text: string): Fields {
  if (text.length > LIMITS.policyBytesMax) {
    throw malformed(`Policies must not be longer than ${LIMITS.policyBytesMax} bytes.`);
  }
  let value: unknown;
  try {
    value = parseJsonText(text);
  } catch (cause) {
    if (!(cause instanceof JsonError)) throw cause;
    throw new S3Error("MalformedPolicy", {
      message: `Policies must be valid JSON. Line ${cause.line}: ${cause.message}.`,
      cause,
    });
  }
  if (!isJsonObject(value)) throw malformed("Policies must be JSON objects");
  // Reject duplicate fields, because the parser would silently keep only the last one.
  const fields = text.replace(/"(?:[^"\\]|\\.)*"/g, "").split(":").length - 1;
  if (fields !== countFields(value)) throw malformed("A field is repeated");
  return value;
}

/** Counts fields recursively. Throws MalformedPolicy for nesting that could overflow the stack. */
function countFields(value: unknown, depth = 0): number {
  if (typeof value !== "object" || value === null) return 0;
  if (depth > DEPTH_MAX) throw malformed("The policy is nested too deeply");
  const own = Array.isArray(value) ? 0 : Object.keys(value).length;
  const children: unknown[] = Object.values(value);
  return children.reduce<number>((sum, each) => sum + countFields(each, depth + 1), own);
}

function requireFields(object: Fields, names: readonly string[]): void {
  const unknown = Object.keys(object).find((name) => !names.includes(name));
  if (unknown !== undefined) throw malformed("Unknown field", unknown);
}

/**
 * Parses a scalar or a non-empty list of scalars. Numbers and booleans are converted to strings.
 */
function parseStrings(value: unknown, name: string): string[] {
  const values = [value].flat();
  const isValid = (each: unknown) => ["string", "number", "boolean"].includes(typeof each);
  if (values.length === 0 || !values.every(isValid)) throw malformed(`Invalid ${name}`);
  return values.map(String);
}

function malformed(message: string, detail?: string): S3Error {
  const details = detail === undefined ? {} : { Detail: detail };
  return new S3Error("MalformedPolicy", { message, details });
}
