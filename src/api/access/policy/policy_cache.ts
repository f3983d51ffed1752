/** Caches parsed policies, which many requests use, and evaluates those of a caller. */

import { LRUCache } from "lru-cache";
import { S3Error, unlessThrown } from "../../../base/errors.ts";
import type { SignedCaller } from "../../auth/keyring.ts";
import { evaluateIdentity, type Verdict } from "./evaluate.ts";
import { parsePolicy, type Policy, type PolicyScope, type Statement } from "./policy.ts";

const POLICIES_CACHED_MAX = 1000;

const cache = new LRUCache<string, { readonly policy: Policy | undefined }>({
  max: POLICIES_CACHED_MAX,
});

/** The merged form of each list. The keyring creates a new list whenever an identity changes. */
const merged = new WeakMap<readonly string[], Policy | undefined>();

/** The text from which each statement was parsed, because a merged policy does not show that. */
const documents = new WeakMap<Statement, string>();

export function findDocumentOf(statement: Statement): string | undefined {
  return documents.get(statement);
}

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
  return merged.getOrInsertComputed(texts, merge);
}

function merge(texts: readonly string[]): Policy | undefined {
  const policies = texts.map((text) => findOwnPolicy(text, "identity"));
  const parsed = policies.filter((policy) => policy !== undefined);
  if (parsed.length < policies.length) return undefined;
  return {
    statements: parsed.flatMap(({ statements }) => statements),
    readsTags: parsed.some(({ readsTags }) => readsTags),
    readsBucket: parsed.some(({ readsBucket }) => readsBucket),
    readsEncryption: parsed.some(({ readsEncryption }) => readsEncryption),
    readsOrigin: parsed.some(({ readsOrigin }) => readsOrigin),
  };
}

function find(name: string, text: string, scope: PolicyScope): Policy | undefined {
  let found = cache.get(name);
  if (found === undefined) {
    cache.set(name, found = { policy: unlessThrown(S3Error, () => parsePolicy(text, scope)) });
    for (const statement of found.policy?.statements ?? []) documents.set(statement, text);
  }
  return found.policy;
}

/** Applies `evaluate` to the caller's policies, and allows an administrator if they are silent. */
export async function evaluateOwnPolicies(
  caller: SignedCaller,
  evaluate: (policy: Policy) => Verdict | Promise<Verdict>,
): Promise<Verdict> {
  const verdict = caller.identity === undefined
    ? "silent"
    : await evaluateIdentity(caller.identity, (texts) => {
      const policy = mergeOwnPolicies(texts);
      return policy === undefined ? "deny" : evaluate(policy);
    });
  return verdict === "silent" && caller.role === "admin" ? "allow" : verdict;
}
