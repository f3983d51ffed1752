/**
 * Rewrites a policy for MinIO as a policy that has the same effect under AWS's rules. MinIO's rules
 * are in https://github.com/minio/pkg/tree/main/policy and in its server's cmd/auth-handler.go.
 */

import { S3Error } from "../../base/errors.ts";
import { isJsonObject } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { checkDocument } from "./policy/check_document.ts";
import { allActions, kindOfAction } from "./actions/action_names.ts";
import { grantsSts, NO_EFFECT, respellDocument } from "./policy/minio_spelling.ts";
import { matchesAction } from "./policy/evaluate.ts";
import type { Fields } from "../protocol/json_body.ts";

const VERSION = "2012-10-17";

/** The further AWS actions that an action covers in MinIO. */
const COVERED: Readonly<Record<string, readonly string[]>> = {
  "s3:GetObject": ["s3:GetObjectVersion"],
  "s3:GetObjectVersion": ["s3:GetObject"],
  "s3:DeleteObject": ["s3:DeleteObjectVersion"],
  "s3:GetObjectTagging": ["s3:GetObjectVersionTagging"],
  "s3:PutObjectTagging": ["s3:PutObjectVersionTagging"],
  "s3:DeleteObjectTagging": ["s3:DeleteObjectVersionTagging"],
  "s3:ListBucket": ["s3:ListBucketVersions"],
  "s3:GetBucketPolicy": ["s3:GetBucketAcl", "s3:GetObjectAcl"],
  "admin:GetBucketQuota": ["s3:GetBucketQuota"],
  "admin:SetBucketQuota": ["s3:PutBucketQuota"],
};

/** The permissions that AWS requires for the headers of an upload, and that MinIO does not. */
const UPLOAD_RIGHTS = [
  ["s3:PutObjectTagging", "Bool", { "s3:ObjectCreationOperation": "true" }],
  ["s3:PutObjectAcl", "StringEquals", { "s3:x-amz-acl": "private" }],
] as const;

/** Translates an identity policy. Throws XMinioMalformedIAMPolicy if it cannot be enforced. */
export function translatePolicy(text: string): string {
  try {
    const { Version = VERSION, Id: _id, Statement = [], ...unknown } = respellDocument(
      requireObject(parse(text)),
      "identity",
    );
    if (Version !== VERSION) throw malformed(`The policy's Version must be ${VERSION}.`);
    const statements = [Statement].flat().map(requireObject).flatMap(translateStatement);
    const all = statements.length > 0 ? statements : [NO_EFFECT];
    const document = JSON.stringify({ ...unknown, Version, Statement: all });
    return checkDocument(document, "identity");
  } catch (error) {
    // A RangeError is a stack overflow on deeply nested JSON.
    if (error instanceof RangeError) throw malformed("The policy is nested too deeply.");
    throw error instanceof S3Error ? malformed(error.message) : error;
  }
}

function parse(text: string): unknown {
  if (text.length > LIMITS.policyBytesMax) {
    throw malformed(`Policies must not be longer than ${LIMITS.policyBytesMax} bytes.`);
  }
  try {
    // MinIO's user ID is the user's name.
    return JSON.parse(text.replaceAll(/(?<=\$\{|")aws:userid(?=[}"])/g, "aws:username"));
  } catch {
    throw malformed("Policies must be valid JSON.");
  }
}

function requireObject(value: unknown): Fields {
  if (isJsonObject(value)) return value;
  throw malformed("A policy and its statements must be JSON objects.");
}

function translateStatement(statement: Fields): Fields[] {
  if (/"svc:/i.test(JSON.stringify(statement["Condition"] ?? {}))) {
    throw malformed("The condition key svc:DurationSeconds is not supported.");
  }
  const isAllow = statement["Effect"] === "Allow";
  const isExcept = statement["Action"] === undefined;
  const given = stringsOf(statement[isExcept ? "NotAction" : "Action"]);
  if (given.length === 0) throw malformed("Missing required field Action");
  const actions = { isExcept, of: expandActions(given, isAllow, isExcept) };
  const base = { ...statement, [isExcept ? "NotAction" : "Action"]: actions.of };
  // MinIO ignores the resources of these actions.
  const hasNoResources = given.every((action) => /^(?:admin|sts|kms):/.test(action));
  if (!isExcept && hasNoResources && !grantsSts(statement)) {
    return [{ ...base, Resource: "*", NotResource: undefined }];
  }
  const covers = (action: string) => matchesAction(actions, action, newBudget());
  const statements = coverBuckets(base, covers);
  if (!isAllow || !covers("s3:PutObject")) return statements;
  const conditions = isJsonObject(statement["Condition"]) ? statement["Condition"] : {};
  const uploads = UPLOAD_RIGHTS.filter(([action]) => !covers(action))
    .map(([action, operator, test]) => ({
      ...withActions(statement, [action]),
      Condition: { ...conditions, [operator]: { ...test, ...Object(conditions[operator]) } },
    }));
  return [...statements, ...uploads];
}

function expandActions(given: readonly string[], isAllow: boolean, isExcept: boolean): string[] {
  const has = (action: string) =>
    matchesAction({ isExcept: false, of: given }, action, newBudget());
  const covered = Object.entries(COVERED).flatMap(([action, others]) => has(action) ? others : []);
  // The IAM API can do everything that the admin API can. It is therefore granted only together
  // with the whole admin API, and denied together with any part of it.
  const namesIam = isExcept
    ? isAllow
    : isAllow
    ? given.includes("admin:*")
    : given.some((action) => action.startsWith("admin:"));
  return [
    ...new Set([
      ...given,
      ...covered.filter((action) => !has(action)),
      ...(given.includes("*") ? ["admin:*"] : []),
      ...(namesIam ? ["iam:*"] : []),
    ]),
  ];
}

/** Adds the bucket to each resource of the form `bucket/*`, which in MinIO covers the bucket. */
function coverBuckets(statement: Fields, covers: (action: string) => boolean): Fields[] {
  const field = statement["Resource"] === undefined ? "NotResource" : "Resource";
  const resources = stringsOf(statement[field]);
  if (resources.length === 0) throw malformed("Missing required field Resource");
  const buckets = resources.flatMap((arn) => /^(arn:aws:s3:::[^/]+)\/\**$/.exec(arn)?.[1] ?? []);
  // A pattern such as `*-logs` would also match the object `other/x-logs`.
  const ambiguous = buckets.filter((arn) => /\?|\*./.test(arn));
  const isExclusion = field === "NotResource" && statement["Effect"] === "Allow";
  const added = buckets.filter((arn) => isExclusion || !ambiguous.includes(arn));
  const widened = { ...statement, [field]: [...new Set([...resources, ...added])] };
  if (field === "NotResource" || ambiguous.length === 0) return [widened];
  const actions = allActions().filter((name) => kindOfAction(name) === "bucket")
    .map((name) => `s3:${name}`).filter(covers);
  if (actions.length === 0) return [widened];
  return [widened, { ...withActions(statement, actions), Resource: ambiguous }];
}

function withActions(statement: Fields, actions: readonly string[]): Fields {
  return { ...statement, Sid: undefined, NotAction: undefined, Action: actions };
}

function stringsOf(value: unknown): string[] {
  const values = [value ?? []].flat();
  if (values.every((each) => typeof each === "string")) return values;
  throw malformed("Actions and resources must be strings.");
}

function newBudget() {
  return { left: LIMITS.policyStepsMax };
}

function malformed(message: string): S3Error {
  return new S3Error("XMinioMalformedIAMPolicy", { message });
}
