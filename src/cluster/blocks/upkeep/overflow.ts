/**
 * Repairs the blocks for which this node is a home but has no room. A spare holds each such block
 * instead. To the spare it is a surplus copy, which it announces in the DHT and deletes once this
 * node has its own. Only this node knows that it is full, so it remains responsible for the copy.
 */

import { S3Error } from "../../../base/errors.ts";
import type { MemberKey, Members } from "../../members/member.ts";
import { ignoreUnavailable, isStorageFull } from "../../members/unavailable.ts";
import type { BlockExchange } from "../exchange/block_exchange.ts";
import { type BlockPlacement, placeOfBlock } from "../placement/placement.ts";

export interface OverflowOptions {
  readonly membership: Pick<Members, "self">;
  readonly placement: Pick<BlockPlacement, "homes" | "spares">;
  readonly exchange: Pick<BlockExchange, "missingOn" | "copyTo">;
}

/**
 * Returns those of the blocks that have fewer copies than homes, each with the reachable spares
 * that lack it. An unreachable home counts as a copy, because its own repair or its eviction
 * restores that copy.
 */
export async function findUncovered(
  { membership, placement, exchange }: OverflowOptions,
  hashes: readonly string[],
): Promise<Map<string, MemberKey[]>> {
  const placed = hashes.map((hash) => {
    const place = placeOfBlock(hash);
    return { hash, homes: placement.homes(place), spares: placement.spares(place) };
  });
  const members = new Set(placed.flatMap(({ homes, spares }) => [...homes, ...spares]));
  members.delete(membership.self);
  const missing = new Map([[membership.self, new Set(hashes)]]);
  await Promise.all(Array.from(members, (member) =>
    exchange.missingOn(member, hashes, "peek")
      .then((absent) => missing.set(member, new Set(absent)), ignoreUnavailable)));
  const uncovered = new Map<string, MemberKey[]>();
  for (const { hash, homes, spares } of placed) {
    const lacks = (member: MemberKey) => missing.get(member)?.has(hash) === true;
    const holding = spares.filter((spare) => missing.has(spare) && !lacks(spare));
    if (holding.length < homes.filter(lacks).length) uncovered.set(hash, spares.filter(lacks));
  }
  return uncovered;
}

/**
 * Copies the block to the first spare that has room, unless it already has enough copies. Throws
 * StorageFull if no spare has room, and the errors of `copyTo`.
 */
export async function passOn(options: OverflowOptions, hash: string): Promise<void> {
  const spares = (await findUncovered(options, [hash])).get(hash);
  if (spares === undefined) return;
  for (const spare of spares) {
    try {
      return await options.exchange.copyTo(spare, hash);
    } catch (error) {
      if (!isStorageFull(error)) throw error;
    }
  }
  throw new S3Error("StorageFull", {
    message: "The disk of this node is full, and no other node has room for its blocks.",
  });
}
