/** Parses the parameters of an operation, such as `UserName=alice&Tags.member.1.Key=team`. */

import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Tags } from "../../../store/object_store.ts";
import { findIgnoringCase } from "../../access/policy/facts.ts";
import { isName, NAME_RULE } from "../../access/identities/names.ts";
import { checkDocument, requireEffective } from "../../access/policy/check_document.ts";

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

const PATH = /^\/(?:[\x21-\x7e]{1,510}\/)?$/;

/**
 * The parameters of a request. It records which of them the operation reads, so that a parameter
 * that zs3 does not implement is refused instead of being dropped. Its methods throw
 * ValidationError for a missing or invalid value.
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

  requireString(name: string): string {
    const value = this.get(name);
    if (value !== undefined && value !== "") return value;
    throw invalid(`The parameter ${name} is missing.`);
  }

  /** Returns the name of a user, group or policy. */
  requireName(parameter: string): string {
    const name = this.requireString(parameter);
    if (isName(name)) return name;
    throw invalid(`${parameter} must ${NAME_RULE}.`);
  }

  /** Returns the name of a role or session, whose ARNs and IDs use "/" and ":" as separators. */
  requireRoleName(parameter: string, [least, most]: readonly [number, number] = [1, 128]): string {
    const name = this.requireString(parameter);
    if (/^[\w+=,.@-]+$/.test(name) && name.length >= least && name.length <= most) return name;
    throw invalid(
      `${parameter} must have ${least} to ${most} letters, digits and characters of +=,.@-_`,
    );
  }

  /** Returns a policy document. Throws MalformedPolicyDocument if it is invalid. */
  requireDocument(parameter: string, kind: "identity" | "trust"): string {
    return requireEffective(checkDocument(this.requireString(parameter), kind));
  }

  path(parameter = "Path"): string {
    const path = this.get(parameter) ?? "/";
    if (PATH.test(path)) return path;
    throw invalid(`${parameter} must begin and end with a slash.`);
  }

  seconds(parameter: string, otherwise: number, [min, max]: readonly [number, number]): number {
    const text = this.get(parameter) ?? String(otherwise);
    const seconds = /^\d{1,9}$/.test(text) ? Number(text) : NaN;
    if (seconds >= min && seconds <= max) return seconds;
    throw invalid(`${parameter} must be between ${min} and ${max} seconds.`);
  }

  /**
   * Returns the list that is encoded as `NAME.member.1SUFFIX`, `NAME.member.2SUFFIX`, and so on.
   */
  list(name: string, suffix = ""): string[] {
    const found: string[] = [];
    for (let at = 1;; at++) {
      const value = this.get(`${name}.member.${at}${suffix}`);
      if (value === undefined) return found;
      found.push(value);
    }
  }

  tags(): Tags {
    const valueAt = (index: number) => this.get(`Tags.member.${index + 1}.Value`) ?? "";
    const keys = this.list("Tags", ".Key");
    return checkTags(Object.fromEntries(keys.map((key, index) => [key, valueAt(index)])));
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

/** Merges tags of a user, role or session. Their tag keys are case-insensitive. */
export function mergeTags(old: Tags, added: Tags): Tags {
  const kept = Object.entries(old).filter(([key]) => findIgnoringCase(added, key) === undefined);
  return { ...Object.fromEntries(kept), ...added };
}

export function checkTags(tags: Tags): Tags {
  const all = Object.entries(tags);
  if (all.length > LIMITS.bucketTagsMax) throw invalid("There are too many tags.");
  const isValid = all.every(([key, value]) =>
    key !== "" && key.length <= LIMITS.tagKeyCharsMax && value.length <= LIMITS.tagValueCharsMax
  );
  if (isValid) return tags;
  throw invalid("The key of a tag has 1 to 128 characters, and its value at most 256.");
}

export function invalid(message: string): S3Error {
  return new S3Error("ValidationError", { message });
}
