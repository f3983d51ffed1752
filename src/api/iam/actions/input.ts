/**
 * Parses the parameters of an operation, such as `UserName=alice&Tags.member.1.Key=team`. The
 * `require` functions throw ValidationError.
 */

import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Tags } from "../../../store/object_store.ts";
import { findIgnoringCase } from "../../access/policy/facts.ts";
import { isName, NAME_RULE } from "../../access/identities/names.ts";
import { checkDocument } from "../../access/policy/check_document.ts";

/** The parameters that no operation needs to read, because ignoring them cannot widen access. */
const HARMLESS: readonly (readonly [actions: RegExp, parameters: RegExp])[] = [
  // Parts of the protocol. There is only one API version.
  [/^/, /^(?:Action|Version|X-Amz-.*|x-id)$/],
  // These lists are always returned as one page.
  [/^(?:GetAccountAuthorizationDetails|ListEntitiesForPolicy)$/, /^(?:Marker|MaxItems)$/],
  // Padding for clients that test their buffer sizes.
  [/^(?:Assume|GetSessionToken)/, /^MinimumSessionTokenSize$/],
  // MinIO's clients send these so that the server can query the provider for more claims.
  [/^AssumeRoleWith(?:WebIdentity|ClientGrants)$/, /^WebIdentity(?:Access|Refresh)Token$/],
];

/**
 * The parameters of a request. It records which of them the operation reads, so that a parameter
 * that zs3 does not implement is refused instead of being dropped.
 */
export class Input {
  readonly #values: ReadonlyMap<string, string>;
  readonly #read = new Set<string>();

  constructor(values: Iterable<readonly [string, string]>) {
    this.#values = new Map(values);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  get(name: string): string | undefined {
    this.#read.add(name);
    return this.#values.get(name);
  }

  /** Accepts parameters that have no effect on this request. */
  ignore(...names: readonly string[]): void {
    for (const name of names) this.#read.add(name);
  }

  /** Returns the same parameters, none of them read. */
  copy(): Input {
    return new Input(this.#values);
  }

  /** Lists the parameters that `action` would drop. SDKs send an empty list as an empty value. */
  unread(action: string): string[] {
    const isHarmless = (name: string) =>
      HARMLESS.some(([actions, parameters]) => actions.test(action) && parameters.test(name));
    return [...this.#values].filter(([name, value]) => value !== "" && !this.#read.has(name))
      .map(([name]) => name).filter((name) => !isHarmless(name));
  }

  requireAllRead(action: string): void {
    const name = this.unread(action)[0]?.slice(0, 100);
    if (name !== undefined) throw invalid(`${action} does not support the parameter ${name}.`);
  }
}

const PATH = /^\/(?:[\x21-\x7e]{1,510}\/)?$/;

export function requireString(input: Input, name: string): string {
  const value = input.get(name);
  if (value !== undefined && value !== "") return value;
  throw invalid(`The parameter ${name} is missing.`);
}

/** Returns the name of a user, group or policy. */
export function requireName(input: Input, parameter: string): string {
  const name = requireString(input, parameter);
  if (isName(name)) return name;
  throw invalid(`${parameter} must ${NAME_RULE}.`);
}

/** Returns the name of a role or session, whose ARNs and IDs use "/" and ":" as separators. */
export function requireRoleName(input: Input, parameter: string): string {
  const name = requireString(input, parameter);
  if (/^[\w+=,.@-]{1,128}$/.test(name)) return name;
  throw invalid(`${parameter} must have 1 to 128 letters, digits and characters of +=,.@-_`);
}

export function pathOf(input: Input, parameter = "Path"): string {
  const path = input.get(parameter) ?? "/";
  if (PATH.test(path)) return path;
  throw invalid(`${parameter} must begin and end with a slash.`);
}

/** Returns the list that is encoded as `NAME.member.1`, `NAME.member.2`, and so on. */
export function listOf(input: Input, name: string): readonly string[] {
  const found: string[] = [];
  for (let at = 1;; at++) {
    const value = input.get(`${name}.member.${at}`);
    if (value === undefined) return found;
    found.push(value);
  }
}

export function tagsOf(input: Input): Readonly<Record<string, string>> {
  const tags: [string, string][] = [];
  for (let at = 1;; at++) {
    const key = input.get(`Tags.member.${at}.Key`);
    if (key === undefined) break;
    tags.push([key, input.get(`Tags.member.${at}.Value`) ?? ""]);
  }
  return checkTags(Object.fromEntries(tags));
}

/** Merges tags of a user, role or session. Their tag keys are case-insensitive. */
export function mergeTags(old: Tags, added: Tags): Tags {
  const kept = Object.entries(old).filter(([key]) => findIgnoringCase(added, key) === undefined);
  return { ...Object.fromEntries(kept), ...added };
}

export function checkTags(
  tags: Readonly<Record<string, string>>,
): Readonly<Record<string, string>> {
  const all = Object.entries(tags);
  if (all.length > LIMITS.bucketTagsMax) throw invalid("There are too many tags.");
  const isValid = all.every(([key, value]) =>
    key !== "" && key.length <= LIMITS.tagKeyCharsMax && value.length <= LIMITS.tagValueCharsMax
  );
  if (isValid) return tags;
  throw invalid("The key of a tag has 1 to 128 characters, and its value at most 256.");
}

export function secondsOf(
  input: Input,
  parameter: string,
  defaultSeconds: number,
  [min, max]: readonly [number, number],
): number {
  const text = input.get(parameter) ?? String(defaultSeconds);
  const seconds = /^\d{1,9}$/.test(text) ? Number(text) : NaN;
  if (seconds >= min && seconds <= max) return seconds;
  throw invalid(`${parameter} must be between ${min} and ${max} seconds.`);
}

export function invalid(message: string): S3Error {
  return new S3Error("ValidationError", { message });
}

/** Returns the policy document in `parameter`. Throws MalformedPolicyDocument if it is invalid. */
export function requireDocument(
  input: Input,
  parameter: string,
  kind: "identity" | "trust",
): string {
  return checkDocument(requireString(input, parameter), kind);
}
