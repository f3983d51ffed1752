/**
 * Refuses blocks before they are sent while the cluster is full. A refused write would otherwise
 * leave its blocks on the nodes that still have room, such as one that was just added, until their
 * leases end.
 */

import { DISK_FULL } from "../../../base/disk/outages.ts";
import type { MemberKey, Members } from "../../members/member.ts";
import type { Peers } from "../../members/peers.ts";
import { type QuorumTerms, writesNeeded } from "../../members/quorum_terms.ts";
import { isStorageFull, missedWriteQuorum } from "../../members/unavailable.ts";
import type { BlockStore } from "../block.ts";
import type { BlockExchange } from "./block_exchange.ts";
import { type BlockPlacement, placeOfBlock } from "../placement/placement.ts";

export interface RoomGateOptions {
  readonly membership: Pick<Members, "self">;
  readonly placement: Pick<BlockPlacement, "holders" | "spares">;
  readonly peers: Pick<Peers, "ask" | "describe">;
  readonly blocks: Pick<BlockStore, "isFull">;
  readonly terms: QuorumTerms;
}

type Exchange = Pick<BlockExchange, "store" | "renew">;

/** Wraps the exchange. The nodes are asked for room only between a refusal and the next success. */
export function withRoomGate(exchange: Exchange, options: RoomGateOptions): Exchange {
  let wasRefused = false;
  return {
    renew: (hashes) => exchange.renew(hashes),
    async store(hash, bytes, release) {
      if (wasRefused) {
        await requireRoom(options, hash).catch((error) => {
          release?.();
          throw error;
        });
      }
      try {
        await exchange.store(hash, bytes, release);
        wasRefused = false;
      } catch (error) {
        wasRefused ||= isStorageFull(error);
        throw error;
      }
    },
  };
}

/** Throws StorageFull if the full nodes alone prevent a write quorum for the block. */
async function requireRoom(options: RoomGateOptions, hash: string): Promise<void> {
  const { membership, placement, peers, blocks, terms } = options;
  const holders = placement.holders(placeOfBlock(hash));
  const members = [...holders, ...placement.spares(placeOfBlock(hash))];
  const isFull = async (member: MemberKey) => {
    if (member === membership.self) return blocks.isFull;
    const reply = await peers.ask(member, "block.renew", { hashes: [], isProbe: true });
    return reply?.data["outage"] === DISK_FULL;
  };
  const answers = await Promise.all(members.map(isFull));
  const full = members.filter((_, index) => answers[index]).map((member) => peers.describe(member));
  const needed = writesNeeded(terms, holders.length);
  if (members.length - full.length < needed) {
    throw missedWriteQuorum(full, 0, members.length, needed);
  }
}
