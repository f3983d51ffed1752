/** The types of JSON values, and functions on their objects. */

import { unlessThrown } from "./errors.ts";

export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [name: string]: Json };

export type JsonObject = { readonly [name: string]: Json };

/** Returns whether a result of `JSON.parse` is an object. */
export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns undefined unless the text is the JSON of an object. */
export function findJsonObject(text: string): Record<string, Json> | undefined {
  const value: unknown = unlessThrown(SyntaxError, () => JSON.parse(text));
  return isJsonObject(value) ? value : undefined;
}

/** Returns a record with the same names, and with `map` applied to each value. */
export function mapValues(
  record: Readonly<Record<string, string>>,
  map: (value: string) => string,
): Record<string, string> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value)]));
}
