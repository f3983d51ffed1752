/** Finds common mistakes in a bucket policy as the user types. The server validates it on save. */

import { parse, type ParseError, printParseErrorCode } from "jsonc-parser";
import { describeUnknownActions } from "../../../../api/access/actions/unknown_actions.ts";
import type { Statement } from "../../forms/public_folders.ts";

const KNOWN = [
  "Sid",
  "Effect",
  "Principal",
  "NotPrincipal",
  "Action",
  "NotAction",
  "Resource",
  "NotResource",
  "Condition",
];
/** Matches the actions that apply to a bucket. Most other actions apply to objects. */
const BUCKET_ACTION =
  /^s3:(?:List(?!MultipartUploadParts)|GetBucket|PutBucket|DeleteBucket|GetLifecycle|PutLifecycle)/;

export function findPolicyFaults(text: string, bucket: string): readonly string[] {
  const errors: ParseError[] = [];
  const policy: unknown = parse(text, errors, { disallowComments: true });
  const [error] = errors;
  if (error !== undefined) return [syntaxFault(text, error)];
  if (!isObject(policy)) return ["A policy must be a JSON object."];
  const faults = policy["Version"] === "2012-10-17" ? [] : ['Version must be "2012-10-17".'];
  const statements = listOf(policy["Statement"]);
  if (statements.length === 0) return [...faults, "Statement is missing or empty."];
  return [
    ...faults,
    ...statements.flatMap((statement, at) => {
      const place = statements.length === 1 ? "" : `Statement ${at + 1}: `;
      const found = isObject(statement) ? statementFaults(statement, bucket) : ["must be { … }."];
      return found.map((fault) => place + fault);
    }),
    ...describeUnknownActions(text),
  ];
}

function statementFaults(statement: Statement, bucket: string): readonly string[] {
  const has = (name: string) => name in statement || `Not${name}` in statement;
  const unknown = Object.keys(statement).find((name) => !KNOWN.includes(name));
  const effect = statement["Effect"];
  return [
    unknown !== undefined &&
    `${unknown} is not a known field. Field names start with a capital letter.`,
    effect !== "Allow" && effect !== "Deny" && 'Effect must be "Allow" or "Deny".',
    !has("Principal") && 'Principal is missing. Name a user, or "*" for everyone.',
    !has("Action") && 'Action is missing. Example: "s3:GetObject".',
    !has("Resource") && `Resource is missing. Example: "arn:aws:s3:::${bucket}/*".`,
    ...resourceFaults(statement, bucket),
  ].filter((fault) => fault !== false);
}

/** Detects another bucket's ARN, and an object ARN for a bucket action or the reverse. */
function resourceFaults(statement: Statement, bucket: string): readonly string[] {
  const arn = `arn:aws:s3:::${bucket}`;
  const resources = listOf(statement["Resource"]).map(String);
  const actions = listOf(statement["Action"]).map(String);
  const foreign = resources.find((each) => each !== arn && !each.startsWith(`${arn}/`));
  if (foreign !== undefined) {
    return [`${foreign} is not this bucket (${arn}) or objects in it (${arn}/*).`];
  }
  if (resources.length === 0) return [];
  const invalid = actions.find((action) => action !== "*" && !/^s3:/.test(action));
  if (invalid !== undefined) return [`${invalid} is not an S3 action. Actions begin with "s3:".`];
  const hasBucket = resources.includes(arn);
  const hasObjects = resources.some((each) => each !== arn);
  const bucketAction = actions.find((action) => BUCKET_ACTION.test(action));
  const objectAction = actions.find((action) =>
    /Object/.test(action) && !BUCKET_ACTION.test(action)
  );
  return [
    ...(bucketAction && !hasBucket ? [`${bucketAction} applies to the bucket: add "${arn}".`] : []),
    ...(objectAction && !hasObjects ? [`${objectAction} applies to objects: add "${arn}/*".`] : []),
  ];
}

/** Formats a syntax error, for example "Line 3 is not valid JSON: comma expected". */
function syntaxFault(text: string, { offset, error }: ParseError): string {
  const line = text.slice(0, offset).split("\n").length;
  const words = printParseErrorCode(error).replace(/(?!^)[A-Z]/g, (char) => ` ${char}`);
  return `Line ${line} is not valid JSON: ${words.toLowerCase()}`;
}

function isObject(value: unknown): value is Statement {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function listOf(value: unknown): readonly unknown[] {
  return value === undefined ? [] : Array.isArray(value) ? value : [value];
}
