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

/**
 * Returns whether JSON may have more than `countMax` values, without building any. A parsed value
 * can take 30 times the memory of its text. Invalid JSON is counted as far as a parser would get.
 */
export function hasMoreJsonValues(text: string, countMax: number): boolean {
  if (text.length <= countMax) return false;
  let count = 1;
  let isInString = false;
  for (let at = 0; at < text.length && count <= countMax; at++) {
    const character = text[at];
    if (character === '"') isInString = !isInString;
    else if (isInString) at += character === "\\" ? 1 : 0;
    else if (character === "," || character === "[" || character === "{") count++;
  }
  return count > countMax;
}

/** Returns a record with the same names, and with `map` applied to each value. */
export function mapValues(
  record: Readonly<Record<string, string>>,
  map: (value: string) => string,
): Record<string, string> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value)]));
}
