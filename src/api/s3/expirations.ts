/**
 * Computes the `x-amz-expiration` header, which reports when a lifecycle rule expires an object.
 */

import type { ObjectInfo, ObjectStore } from "../../store/object_store.ts";
import {
  findExpiration,
  type LifecycleRule,
  parseStoredLifecycle,
} from "../../store/rules/lifecycle.ts";
import { formatHttpDate } from "../protocol/http_date.ts";

export class Expirations {
  readonly #store: Pick<ObjectStore, "knownSettings">;
  /** The length of a lifecycle day. */
  readonly dayMs: number;
  /** A cache of parsed rules by bucket name, with the stored text that they were parsed from. */
  readonly #rules = new Map<string, { text: string; rules: readonly LifecycleRule[] }>();

  constructor(store: Pick<ObjectStore, "knownSettings">, dayMs: number) {
    this.#store = store;
    this.dayMs = dayMs;
  }

  /** Returns the value of `x-amz-expiration`, or undefined if no rule expires the object. */
  find(info: ObjectInfo): string | undefined {
    const text = this.#store.knownSettings(info.bucket)?.lifecycle;
    if (text === undefined) return undefined;
    const found = findExpiration(info, this.#rulesOf(info.bucket, text), this.dayMs);
    if (found === undefined) return undefined;
    const ruleId = encodeURIComponent(found.rule);
    return `expiry-date="${formatHttpDate(found.atMs)}", rule-id="${ruleId}"`;
  }

  #rulesOf(bucket: string, text: string): readonly LifecycleRule[] {
    const known = this.#rules.get(bucket);
    if (known?.text === text) return known.rules;
    const rules = parseStoredLifecycle(text);
    this.#rules.set(bucket, { text, rules });
    return rules;
  }
}
