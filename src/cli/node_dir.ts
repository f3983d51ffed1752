/**
 * Chooses the default data directory of a peer, so that several nodes can share one working
 * directory. A node that finds `data` in use by another takes `data-PORT`, and keeps it.
 */

import { sleep, systemTimers } from "../base/async/timers.ts";
import { catalogPath, isDataDirLocked } from "../base/disk/data_dir.ts";
import { unlessThrown } from "../base/errors.ts";
import { hostOf, isThisMachine } from "../base/http/this_machine.ts";
import { findSavedOrigin } from "../cluster/peers/membership/origin.ts";
import { findSavedView } from "../cluster/peers/membership/saved_view.ts";
import { ContentView } from "../cluster/peers/records/content_view.ts";
import type { Config } from "../server/config/config.ts";
import { exists, hasOnlyBlocks, isPeerDataDir } from "../server/deployments/data_dir.ts";

/** The node of a data directory, as of its last start. */
interface Owner {
  readonly port: number;
  /** Whether the node has neither joined a cluster nor started one. */
  readonly isWaiting: boolean;
}

/** How long a node that has locked a new directory may take to save its address. */
const START_MS_MAX = 10_000;
/** How much later than this process the owner may lock `data`, if both were started together. */
const LOCK_MS_MAX = 2_000;
const START_POLL_MS = 100;

/** Returns `config.dataDir`, which must be the default, or `data-PORT`. Creates neither. */
export async function chooseNodeDir({ dataDir, port, cluster }: Config): Promise<string> {
  const ownDir = `${dataDir}-${port}`;
  const hasOwnDir = await isPeer(ownDir);
  // A command without --distributed may be meant for a single server, and never adds a node.
  if (cluster === undefined && (!hasOwnDir || await isStandalone(dataDir))) return dataDir;
  const owner = hasOwnDir ? findOwner(dataDir) : await awaitOwner(dataDir);
  // The records hold the advertised port, and the last start may have been without --advertise.
  const advertisedPort = cluster?.advertise === undefined ? port : portOf(cluster.advertise);
  if (owner?.port === port || owner?.port === advertisedPort) return dataDir;
  if (hasOwnDir) return ownDir;
  if (owner === undefined || cluster === undefined) return dataDir;
  // In a new directory, a node that joins no other would start an empty cluster.
  const mayJoin = owner.isWaiting || cluster.bootstrap.some((each) => isThisMachine(hostOf(each)));
  // If the owner is not running, this is the owner, and its port has changed.
  return mayJoin && await isLockedSoon(dataDir) ? ownDir : dataDir;
}

/**
 * Allows for an owner that was started at the same moment as this process. It does not poll,
 * because the owner cannot take its lock during a probe.
 */
async function isLockedSoon(dir: string): Promise<boolean> {
  if (isDataDirLocked(dir)) return true;
  await sleep(systemTimers, LOCK_MS_MAX);
  return isDataDirLocked(dir);
}

/** Finds the owner, and waits for one that is starting for the first time. */
async function awaitOwner(dir: string): Promise<Owner | undefined> {
  const deadlineMs = performance.now() + START_MS_MAX;
  for (;;) {
    const isLocked = isDataDirLocked(dir);
    const owner = findOwner(dir);
    if (owner !== undefined || !isLocked || performance.now() > deadlineMs) return owner;
    if (await exists(catalogPath(dir)) || await hasOnlyBlocks(dir)) return undefined;
    await sleep(systemTimers, START_POLL_MS);
  }
}

/** Returns undefined if no peer has run in the directory, or if its records are unreadable. */
function findOwner(dir: string): Owner | undefined {
  return unlessThrown(Error, () => {
    using records = ContentView.openRecords(dir);
    const address = findSavedOrigin(records)?.address;
    if (address === undefined) return undefined;
    const phase = findSavedView(records)?.cluster.phase ?? "new";
    return { port: portOf(address), isWaiting: phase === "new" };
  });
}

/** Counts a directory that cannot be examined, so that opening it reports the cause. */
function isPeer(dir: string): Promise<boolean> {
  return isPeerDataDir(dir).catch(() => true);
}

/** Counts a directory that cannot be examined, as `isPeer` does. */
function isStandalone(dir: string): Promise<boolean> {
  return exists(catalogPath(dir)).catch(() => true);
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}
