/**
 * Rewrites the spellings that MinIO accepts in AWS's grammar, without changing a policy's meaning.
 * MinIO reads policies with Go's JSON decoder, which ignores the case of field names and skips
 * unknown fields. Here an unknown field stays, so that the parser refuses it: it may be a
 * misspelled restriction.
 */

import { S3Error } from "../../../base/errors.ts";
import { isJsonObject } from "../../../base/json.ts";
import type { Fields } from "../../protocol/json_body.ts";
import { parsePolicyJson, type PolicyScope, S3_ARN } from "./policy.ts";

const FIELDS = [
  ...["Version", "Id", "Statement", "Sid", "Effect", "Condition", "AWS"],
  ...["Principal", "Action", "Resource"].flatMap((name) => [name, `Not${name}`]),
];

/** Matches the names of the fields that people use for comments. */
const COMMENT = /^(?:[_#$/].*|comments?|description|name|notes?)$/i;

/** A placeholder for an empty list of statements, which AWS's grammar forbids. */
export const NO_EFFECT = { Effect: "Allow", Action: "none:None", Resource: "*" };

/** Returns `text` itself if it already has AWS's spelling. Throws MalformedPolicy. */
export function respellPolicy(text: string, kind: PolicyScope["kind"]): string {
  if (kind === "trust") return text; // MinIO has no trust policies.
  const given = parsePolicyJson(text);
  const respelled = JSON.stringify(respellDocument(given, kind));
  return respelled === JSON.stringify(given) ? text : respelled;
}

export function respellDocument(given: Fields, kind: "bucket" | "identity"): Fields {
  const document = respellFields(given);
  const { Statement } = document;
  if (Statement === undefined) {
    const isEmpty = Object.keys(given).some((name) => name.toLowerCase() === "statement");
    if (kind === "identity") return isEmpty ? { ...document, Statement: [NO_EFFECT] } : document;
    return "Version" in document ? { ...document, Statement: [] } : given;
  }
  const respell = (each: unknown) => isJsonObject(each) ? respellStatement(each, kind) : each;
  const all = Array.isArray(Statement) ? Statement.map(respell) : respell(Statement);
  return { ...document, Statement: all };
}

function respellStatement(given: Fields, kind: "bucket" | "identity"): Fields {
  const statement = { ...respellFields(given) };
  const { Principal, Action, Condition, Resource, NotResource } = statement;
  if (isJsonObject(Principal)) statement["Principal"] = respellFields(Principal);
  if (isJsonObject(Condition)) statement["Condition"] = respellCondition(Condition);
  if (kind === "bucket") return statement;
  // MinIO ignores a Principal here. Only one that includes all users restricts nothing.
  const { AWS = Principal } = Object(statement["Principal"]);
  if ([AWS].flat().includes("*")) delete statement["Principal"];
  const needsNoResource = [Action].flat().every((name) => /^(?:admin|kms|sts):/.test(String(name)));
  if (needsNoResource && (Resource ?? NotResource) === undefined) {
    statement["Resource"] = grantsSts(statement) ? `${S3_ARN}*` : "*";
  }
  return statement;
}

/**
 * Returns whether a statement allows an STS action. MinIO ignores its resources, but in zs3 they
 * are the roles that the user may assume, so they must never be widened to "*".
 */
export function grantsSts({ Effect, Action }: Fields): boolean {
  return Effect === "Allow" && [Action].flat().some((name) => String(name).startsWith("sts:"));
}

function respellCondition(condition: Fields): Fields {
  return Object.fromEntries(
    Object.entries(condition).map(([operator, tests]) => {
      if (!isJsonObject(tests)) return [operator, tests ?? {}];
      // MinIO takes aws:groups from the claims of an identity provider.
      const nameOf = (key: string) => key === "aws:groups" ? "jwt:groups" : key;
      const valueOf = (value: unknown) => operator === "Null" ? respellBoolean(value) : value;
      const entries = Object.entries(tests).map(([key, it]): Entry => [nameOf(key), valueOf(it)]);
      return [operator, fromUniqueEntries(entries)];
    }),
  );
}

/** Converts the short forms that Go's ParseBool accepts. */
function respellBoolean(value: unknown): unknown {
  return /^[01tf]$/i.test(String(value)) ? /[1t]/i.test(String(value)) : value;
}

/** Corrects the case of field names, and drops comments and unset fields. */
function respellFields(object: Fields): Fields {
  const entries = Object.entries(object).map(([name, value]): Entry => [
    FIELDS.find((field) => field.toLowerCase() === name.toLowerCase()) ?? name,
    value,
  ]);
  const isEmptyList = (value: unknown) => Array.isArray(value) && value.length === 0;
  const isSet = ([name, value]: Entry) =>
    /^S?id$/i.test(name) || (value !== null && value !== "" && !isEmptyList(value));
  const isComment = ([name, value]: Entry) => COMMENT.test(name) && typeof value === "string";
  return fromUniqueEntries(entries.filter((entry) => isSet(entry) && !isComment(entry)));
}

type Entry = readonly [name: string, value: unknown];

function fromUniqueEntries(entries: readonly Entry[]): Fields {
  const fields = Object.fromEntries(entries);
  if (Object.keys(fields).length === entries.length) return fields;
  throw new S3Error("MalformedPolicy", { message: "A field is repeated in another spelling" });
}
