/** Runs one step of `zs3 replication verify`: the local keys first, and then the target's. */

import {
  commonPrefix,
  findRule,
  type ReplicationTarget,
} from "../../store/rules/replication_targets.ts";
import type { ComparedBatch } from "../remote/compare_bucket.ts";
import type { Destination } from "./destination.ts";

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
  bucket: string,
  target: ReplicationTarget,
  destination: Destination,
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
    for await (const { last, ...batch } of destination.compare(bucket, query)) {
      return { ...batch, next: last, deletes };
    }
  }
  // An object that only the target has is expected unless its rule copies deletions.
  if (!deletes) return { ...EMPTY, deletes };
  const covers = (key: string): boolean => findRule(target, key)?.copiesDeletions === true;
  const page = await destination.findExtras(bucket, { prefix, covers, token });
  const reason = "only the target has this object";
  const differences = page.keys.map((key) => ({ key, kind: "extra", reason } as const));
  const next = page.token && TARGET_POSITION + page.token;
  return { ...EMPTY, compared: differences.length, differences, next, deletes };
}
