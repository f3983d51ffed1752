/**
 * Announces this node's blocks to the DHT. The announcements are repeated periodically, because
 * provider records expire.
 */

import type { Kademlia } from "../dht/kademlia.ts";
import type { BlockStore } from "../blocks/block.ts";
import { sleep, type Timers } from "../../base/async/timers.ts";
import type { Membership } from "./membership.ts";
import { hashBatches } from "../blocks/references.ts";
import { placeOfBlock } from "../blocks/placement.ts";

const ANNOUNCEMENTS_AHEAD = 10_000; // queued announcements at which the announcer pauses
const ANNOUNCE_PAUSE_MS = 1_000;

export interface AnnouncingOptions {
  readonly dht: Pick<Kademlia, "join" | "announce" | "stats">;
  readonly membership: Pick<Membership, "staying" | "contactOf">;
  readonly blocks: BlockStore;
  readonly timers: Timers;
}

/** Queues an announcement for every local block. Returns early if the node stops during a pause. */
export async function announceAll(
  { dht, membership, blocks, timers }: AnnouncingOptions,
  isStopping: () => boolean,
): Promise<void> {
  await dht.join(membership.staying().flatMap((member) => membership.contactOf(member) ?? []));
  for await (const page of hashBatches((after, limit) => blocks.list(after, limit), timers)) {
    dht.announce(page.map(placeOfBlock));
    // Applies backpressure, because the DHT drops announcements when its queue is full.
    while (dht.stats().announcementsWaiting > ANNOUNCEMENTS_AHEAD) {
      if (isStopping()) return;
      await sleep(timers, ANNOUNCE_PAUSE_MS);
    }
  }
}
