/** The background tasks of a peer node. */

import { UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";
import { DRAIN_INTERVAL_MS } from "../blocks/node/drain.ts";
import { VIEW_CALL_MS } from "../members/peers.ts";
import { succeeds } from "../members/unavailable.ts";
import { announceAll } from "./announcing.ts";
import { livenessProbe, RECALL_INTERVAL_MS } from "./membership/failure_detector.ts";
import { drainRound } from "./node_drain.ts";
import type { NodeParts } from "./node_parts.ts";
import { findTakenAddresses, WATCH_INTERVAL_MS } from "./membership/replacement.ts";
import { STAGE } from "./membership/stages.ts";

const DHT_MAINTAIN_INTERVAL_MS = 60_000;
const ANNOUNCE_INTERVAL_MS = 8 * 3_600_000;
const RECALLED_MAX = 12; // evicted nodes that are still called
const MEET_INTERVAL_MS = 5_000; // the interval for contacting discovered nodes

/** Starts the tasks, and returns a function that runs the gossip and the upkeep immediately. */
export function startTasks(parts: NodeParts): () => void {
  const { options, membership, copies, dht, core, detector, discovery, joining, reaper } = parts;
  const { gossipIntervalMs, discoveryMs } = options;
  const every = core.background.every.bind(core.background);
  const whenReady = (work: () => Promise<void>) => async () => {
    if (joining.isReady) await work();
  };
  const onceReady = (work: () => Promise<void>) => () => joining.ready.then(work);
  const announcing = { ...parts, blocks: options.content.blocks, timers: options.timers };
  const announce = () => announceAll(announcing, () => core.background.isStopping);
  joining.start();
  every("contacting new nodes", MEET_INTERVAL_MS, whenReady(() => discovery.contactUnknown()));
  const wakers = [
    every("gossip", gossipIntervalMs, () => gossipRound(parts)),
    core.startUpkeep(() => joining.isReady),
  ];
  every("probing members", WATCH_INTERVAL_MS, whenReady(() => detector.round()));
  every("calling unreachable members", RECALL_INTERVAL_MS, whenReady(() => recallMembers(parts)));
  every("calling evicted nodes", WATCH_INTERVAL_MS, whenReady(() => recallEvicted(parts)));
  for (const address of discoveryMs > 0 ? discovery.watched : []) {
    every("watching the first nodes", discoveryMs / 4, async () => {
      if (membership.isSettled && !copies.isCopy) await discovery.watch(address);
    });
  }
  core.every("draining removed nodes", DRAIN_INTERVAL_MS, () => drainRound(parts));
  every("reaping", gossipIntervalMs, whenReady(() => reaper.round()));
  every("completing changes", gossipIntervalMs, whenReady(() => parts.interrupted.round()));
  every("sweeping", UPLOAD_SWEEP_INTERVAL_MS, onceReady(() => reaper.sweep()));
  every("DHT maintenance", DHT_MAINTAIN_INTERVAL_MS, () => dht.maintain());
  every("announcing", ANNOUNCE_INTERVAL_MS, onceReady(announce));
  return () => wakers.forEach((wake) => wake());
}

async function gossipRound(parts: NodeParts): Promise<void> {
  const { membership, core, gossip, sync, rangeSync, joining, standing } = parts;
  await core.background.attempt(
    "measuring the capacity",
    () => Promise.try(() => membership.measureStorage()),
  );
  if (joining.isReady) await standing.advance();
  await gossip.round();
  await joining.advance();
  if (!joining.isReady) return;
  await sync.pullAll(membership.staying());
  await sync.save();
  await rangeSync.round();
}

/** Meets an empty node at a member's address promptly, before a client makes it a used cluster. */
async function recallMembers({ detector, discovery, membership }: NodeParts): Promise<void> {
  await detector.recall();
  if (findTakenAddresses(membership.list()).length > 0) await discovery.contactUnknown();
}

/** Calls the evicted nodes, because a snapshot of one may not know that it ever had peers. */
async function recallEvicted(parts: NodeParts): Promise<void> {
  const { membership, options: { transport } } = parts;
  const members = membership.list();
  const used = new Set(
    members.flatMap(({ stage, address }) => stage < STAGE.gone ? [address] : []),
  );
  const message = livenessProbe(membership.self);
  const evicted = members.filter(({ address }) => !used.has(address))
    .flatMap(({ member }) => membership.contactOf(member) ?? []).slice(-RECALLED_MAX);
  await Promise.all(evicted.map((node) => succeeds(transport.call(node, message, VIEW_CALL_MS))));
}
