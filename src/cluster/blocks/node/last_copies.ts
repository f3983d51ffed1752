/** Counts the data that the cluster would lose with the nodes that do not answer. */

import type { Timers } from "../../../base/async/timers.ts";
import type { MemberKey } from "../../members/member.ts";
import type { LossCount } from "../../members/removal.ts";
import type { BlockRef } from "../block.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { hashBatches, type References } from "../references.ts";
import { requireRunning } from "./stop_evidence.ts";
import { ignoreUnavailable, unavailable } from "../../members/unavailable.ts";

const COUNT_BATCH_BLOCKS = 2_000;
const TRACED_BLOCKS_MAX = 500_000; // bounds the memory of the count of objects

export interface LastCopiesOptions {
  readonly references: Pick<References, "find">;
  readonly exchange: Pick<BlockExchange, "missingOn">;
  readonly timers: Timers;
  readonly signal: AbortSignal;
}

/** Lists the referenced hashes above `after` in ascending order. */
export type ListReferenced = Parameters<typeof hashBatches>[0];

/** Yields the block lists of all object versions, in batches. */
export type ListObjects = () => AsyncIterable<readonly { readonly blocks: readonly BlockRef[] }[]>;

/** Counts the blocks that none of `members` has, and their objects. Throws ServiceUnavailable. */
export async function countLoss(
  { references, exchange, timers, signal }: LastCopiesOptions,
  members: readonly MemberKey[],
  list: ListReferenced,
  listObjects: ListObjects,
): Promise<LossCount> {
  const traced = new Set<string>();
  const counted = { absent: 0, total: 0 };
  for await (const hashes of hashBatches(list, timers, COUNT_BATCH_BLOCKS)) {
    requireRunning(signal);
    let absent = hashes;
    // Each member is asked twice, because a block can move between the answers of two members.
    for (const member of [...members, ...members]) {
      if (absent.length === 0) break;
      absent = await exchange.missingOn(member, absent, "peek").catch((error) => {
        ignoreUnavailable(error);
        throw unavailable(
          "Counting the copies",
          members.length - 1,
          members.length,
          members.length,
        );
      });
    }
    for (const hash of absent.length > 0 ? await references.find(absent) : []) {
      counted.absent++;
      if (traced.size < TRACED_BLOCKS_MAX) traced.add(hash);
    }
    counted.total += hashes.length;
  }
  let objects = 0;
  for await (const batch of traced.size > 0 ? listObjects() : []) {
    requireRunning(signal);
    objects += batch.filter(({ blocks }) => blocks.some(({ hash }) => traced.has(hash))).length;
  }
  return { ...counted, objects, isPartial: traced.size < counted.absent };
}
