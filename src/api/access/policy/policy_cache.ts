/** A cache of parsed policies, because each policy is evaluated for many requests. */

import { LRUCache } from "lru-cache";
import { S3Error } from "../../../base/errors.ts";
import { parsePolicy, type Policy, type PolicyScope } from "./policy.ts";

const POLICIES_CACHED_MAX = 1000; // cached parsed policies

const cache = new LRUCache<string, { readonly policy: Policy | undefined }>({
  max: POLICIES_CACHED_MAX,
});

/** Returns a parsed bucket policy, or undefined if this version of zs3 cannot parse it. */
export function findPolicy(text: string, bucket: string): Policy | undefined {
  return find(`${bucket} ${text}`, text, { kind: "bucket", bucket });
}

/** Returns a parsed identity or trust policy, or undefined if this version cannot parse it. */
export function findOwnPolicy(text: string, kind: "identity" | "trust"): Policy | undefined {
  return find(`${kind}: ${text}`, text, { kind });
}

/** Merges the identity policies of a user or role. Returns undefined if any cannot be parsed. */
export function mergeOwnPolicies(texts: readonly string[]): Policy | undefined {
  const policies = texts.map((text) => findOwnPolicy(text, "identity"));
  const parsed = policies.filter((policy) => policy !== undefined);
  if (parsed.length < policies.length) return undefined;
  return {
    statements: parsed.flatMap(({ statements }) => statements),
    readsTags: parsed.some(({ readsTags }) => readsTags),
    readsBucket: parsed.some(({ readsBucket }) => readsBucket),
    readsEncryption: parsed.some(({ readsEncryption }) => readsEncryption),
  };
}

function find(name: string, text: string, scope: PolicyScope): Policy | undefined {
  let found = cache.get(name);
  if (found === undefined) cache.set(name, found = { policy: parseOrNone(text, scope) });
  return found.policy;
}

function parseOrNone(text: string, scope: PolicyScope): Policy | undefined {
  try {
    return parsePolicy(text, scope);
  } catch (error) {
    if (error instanceof S3Error) return undefined;
    throw error;
  }
}
