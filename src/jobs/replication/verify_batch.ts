/** Runs one step of `zs3 replication verify`: the local keys first, and then the target's. */

import { eachLimited } from "../../base/async/concurrency.ts";
import { findObject } from "../../store/find_object.ts";
import { isKey } from "../../store/names.ts";
import {
  commonPrefix,
  findRule,
  type ReplicationTarget,
} from "../../store/rules/replication_targets.ts";
import {
  compareBucket,
  type ComparedBatch,
  REMOTE_COMPARE_CONCURRENCY,
} from "../remote/compare_bucket.ts";
import type { RemoteBucket } from "../remote/remote_bucket.ts";
import type { SourceStore } from "../remote/source_bytes.ts";

/** The response of the endpoint. Each compared key is verified, unverified or a difference. */
export interface VerifiedBatch extends Omit<ComparedBatch, "last"> {
  /** The position to pass as `after`, or undefined at the end. */
  readonly next?: string | undefined;
  /** Whether a rule copies deletions. */
  readonly deletes: boolean;
}

/** Precedes a continuation token of the target in a position. No key starts with it. */
const TARGET_POSITION = "../";
const EMPTY = { differences: [], unverified: [], verified: 0, compared: 0 };

export async function verifyBatch(
  store: SourceStore,
  bucket: string,
  target: ReplicationTarget,
  remote: RemoteBucket,
  after: string | undefined,
): Promise<VerifiedBatch> {
  const deletes = target.rules.some((rule) => rule.isEnabled && rule.copiesDeletions);
  const prefix = commonPrefix(target);
  const token = after?.startsWith(TARGET_POSITION)
    ? after.slice(TARGET_POSITION.length)
    : undefined;
  if (token === undefined) {
    const covers = (key: string): boolean => findRule(target, key) !== undefined;
    const query = { prefix, after, covers, isVerifying: true };
    for await (const { last, ...batch } of compareBucket(store, bucket, remote, query)) {
      return { ...batch, next: last, deletes };
    }
  }
  // An object that only the target has is expected unless its rule copies deletions.
  if (!deletes) return { ...EMPTY, deletes };
  const page = await remote.listPage(prefix, { "continuation-token": token });
  const keys = page.objects.map(({ key }) => key)
    .filter((key) => findRule(target, key)?.copiesDeletions);
  const next = page.token && TARGET_POSITION + page.token;
  return { ...await findExtras(store, bucket, remote, keys), next, deletes };
}

/** Looks up each listed key on both sides, so the listing's order does not matter. */
async function findExtras(
  store: SourceStore,
  bucket: string,
  remote: RemoteBucket,
  keys: readonly string[],
): Promise<Omit<ComparedBatch, "last">> {
  const found = new Set<string>();
  await eachLimited(keys, REMOTE_COMPARE_CONCURRENCY, async (key) => {
    if (isKey(key) && await findObject(store, { bucket, key, isBackground: true })) return;
    if (!isKey(key) || await remote.head(key) !== undefined) found.add(key);
  });
  const extras = keys.filter((key) => found.has(key));
  const reason = "only the target has this object";
  const differences = extras.map((key) => ({ key, kind: "extra", reason } as const));
  return { ...EMPTY, compared: extras.length, differences };
}
