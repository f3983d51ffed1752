/** Parses the JSON bodies of admin calls. Errors never quote the body, which may hold secrets. */

import { S3Error, unlessThrown } from "../../base/errors.ts";
import { hasMoreJsonValues, isJsonObject } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { decodeText } from "../../base/text.ts";

export type Fields = Readonly<Record<string, unknown>>;

/** Parses a JSON object. Throws XMinioAdminConfigBadJSON. */
export function parseFields(body: Uint8Array): Fields {
  const text = unlessThrown(Error, () => decodeText(body)) ?? "";
  if (hasMoreJsonValues(text, LIMITS.jsonValuesMax)) {
    throw badJson(`The body must have at most ${LIMITS.jsonValuesMax} values.`);
  }
  // The parser's message contains part of the input.
  const value = unlessThrown(Error, () => JSON.parse(text));
  if (isJsonObject(value)) return value;
  throw badJson("The body must be a JSON object.");
}

/** Returns a string field. Go sends an unset field as null or as an empty string. */
export function findString(fields: Fields, name: string): string | undefined {
  const value = fields[name] ?? "";
  if (typeof value !== "string") throw badJson(`The field ${name} must be a string.`);
  return value || undefined;
}

/** Returns a field that is a list of strings, or an empty list if it is unset. */
export function listStrings(fields: Fields, name: string): string[] {
  const value = fields[name] ?? [];
  if (Array.isArray(value) && value.every((each) => typeof each === "string")) return value;
  throw badJson(`The field ${name} must be a list of strings.`);
}

export function badJson(message: string): S3Error {
  return new S3Error("XMinioAdminConfigBadJSON", { message });
}
