/** The background tasks of a peer node. */

import { UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";
import { announceAll } from "./announcing.ts";
import type { NodeParts } from "./node_parts.ts";
import { WATCH_INTERVAL_MS } from "./replacement.ts";

const DHT_MAINTAIN_INTERVAL_MS = 60_000;
const ANNOUNCE_INTERVAL_MS = 8 * 3_600_000;
const MEET_INTERVAL_MS = 5_000; // the interval for contacting discovered nodes

/** Starts the tasks, and returns a function that runs the gossip and the upkeep immediately. */
export function startTasks(parts: NodeParts): () => void {
  const { options, dht, core, detector, discovery, joining, reaper } = parts;
  const { gossipIntervalMs } = options;
  const every = core.background.every.bind(core.background);
  const whenReady = (work: () => Promise<void>) => async () => {
    if (joining.isReady) await work();
  };
  joining.start();
  every(
    "contacting new nodes",
    MEET_INTERVAL_MS,
    whenReady(() => discovery.contactUnknown()),
  );
  const wakers = [
    every("gossip", gossipIntervalMs, () => gossipRound(parts)),
    core.startUpkeep(() => joining.isReady),
  ];
  every("probing members", WATCH_INTERVAL_MS, whenReady(() => detector.round()));
  every("reaping", gossipIntervalMs, whenReady(() => reaper.round()));
  every(
    "sweeping",
    UPLOAD_SWEEP_INTERVAL_MS,
    () => onceReady(parts, () => reaper.sweep()),
  );
  every("DHT maintenance", DHT_MAINTAIN_INTERVAL_MS, () => dht.maintain());
  every(
    "announcing",
    ANNOUNCE_INTERVAL_MS,
    () => onceReady(parts, () => announce(parts)),
  );
  return () => wakers.forEach((wake) => wake());
}

async function onceReady({ joining }: NodeParts, work: () => Promise<void>): Promise<void> {
  await joining.ready;
  await work();
}

async function gossipRound(parts: NodeParts): Promise<void> {
  const { membership, core, discovery, sync, rangeSync, joining } = parts;
  await core.background.attempt(
    "measuring the capacity",
    () => Promise.try(() => membership.measureStorage()),
  );
  await discovery.gossip();
  await joining.advance();
  if (!joining.isReady) return;
  await sync.pullAll(membership.staying());
  await sync.save();
  await rangeSync.round();
}

async function announce(parts: NodeParts): Promise<void> {
  const { options: { content: { blocks }, timers }, core } = parts;
  await announceAll({ ...parts, blocks, timers }, () => core.background.isStopping);
}
