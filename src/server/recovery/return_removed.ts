/** Ends a refill by undoing the removals by hand in the bucket's last hour of service. */

import { queryRoomBytes } from "../../base/disk/disk_queries.ts";
import { KiB, LIMITS } from "../../base/limits.ts";
import { compose, joinPhrases, markCommand } from "../../base/marks.ts";
import { oneLine } from "../../base/one_line.ts";
import { count } from "../../base/quantities.ts";
import { shell } from "../../base/shell.ts";
import { type Folders, standsForLink } from "../../copies/replication/past/bucket_past.ts";
import type { Policy } from "../../copies/restore/plan/plan_step.ts";
import type { ObjectOffer, Offer, Task } from "../../copies/restore/plan/task.ts";
import { listRemovedEntries } from "../../copies/restore/removed_folders.ts";
import type { Restore } from "../../copies/restore/restore.ts";
import { explainAlias, type PathRestore } from "../../copies/restore/restore_path.ts";
import type { Sources } from "../../copies/restore/sources/sources.ts";
import type { LastRemovals, RemovedFile } from "../../standalone/objects/service_times.ts";
import type { Link } from "../../store/folder_tree.ts";
import { judgeOffer, listStates, offerLast } from "./last_offers.ts";

export interface Refilled extends PathRestore {
  readonly restore: Restore;
  readonly removals: LastRemovals;
  /** The nearest copy's record of the folders. */
  readonly folders: Folders;
  /** The bucket's directory. */
  readonly root: string;
}

const LATE = "it was removed shortly before the bucket went missing";
/** Such a file may have been a temporary one, so it does not fail the restore. */
const NOT_COPIED: Offer = {
  kind: "missing",
  outcome: "notVerified",
  reason: `${LATE}, and no copy has it`,
};
/** The space that a file may take beyond its size, for its last block and its directory entry. */
const FILE_OVERHEAD_BYTES = 4 * KiB;
const policy: Policy = { existing: "keep" };

/** Restores the empty folders, the files as far as they fit, and then the links. */
export async function returnRemoved(job: Refilled): Promise<void> {
  const { request: { bucket }, restore, writer, removals, emit } = job;
  const { folders, links } = listRemovedEntries(job.folders, removals.sinceMs, listMoves(removals));
  await restore.makeEntries(writer, folders);
  const wanted = await chooseLinks(job, links);
  const before = restore.totals.added;
  const names = await returnFiles(job, wanted);
  await restore.makeEntries(writer, [...wanted.values()]);
  const added = restore.totals.added - before;
  if (added === 0) return;
  const lines = names.sort().map((key) => oneLine(`${bucket}/${key}: ${LATE}, so it returns`));
  lines.push(
    `${bucket}: the restore includes ${
      count(added, "file")
    } removed by hand in the bucket's last ` +
      "hour of service",
  );
  for (const message of lines) await emit?.({ kind: "remark", message });
}

/** Gives the space to the files that were removed last. Returns the first keys that got some. */
async function returnFiles(job: Refilled, links: ReadonlyMap<string, Link>): Promise<string[]> {
  const { request: { bucket, isDryRun }, restore, writer, removals, sources } = job;
  let roomBytes = await queryRoomBytes(job.root) - (isDryRun ? restore.space.addedBytes : 0);
  const names: string[] = [];
  async function* plan(): AsyncGenerator<Task> {
    for (const file of removals.list()) {
      const { key, movedTo } = file;
      // A moved file returns only if the copies have it under no other name than the old one.
      if (links.has(key) || (movedTo !== undefined && await findObject(sources, movedTo))) continue;
      const neededBytes = file.size + FILE_OVERHEAD_BYTES;
      const fits = neededBytes <= roomBytes;
      if (fits) roomBytes -= neededBytes;
      yield { key, policy, offers: offersOf(file, fits) };
    }
  }
  async function* offersOf(file: RemovedFile, fits: boolean): AsyncGenerator<Offer> {
    const { key } = file;
    for await (const offer of offerLast(sources, key)) {
      if (offer.kind === "missing") return yield offer;
      if (offer.kind !== "object") {
        if (file.movedTo === undefined && !await wasDeletedLater(sources, file)) yield NOT_COPIED;
        return;
      }
      if (!fits) return yield noRoom(`${bucket}/${key}`);
      if (names.length < LIMITS.unverifiedPrintedMax && !names.includes(key)) names.push(key);
      const alias = await job.findAlias?.(key);
      const judged = judgeOffer(offer, file.modified, file.etag);
      const doubts = [judged.doubt, alias && explainAlias(alias)];
      yield { ...judged, doubt: doubts.some(Boolean) ? joinPhrases(doubts) : undefined };
    }
  }
  await restore.run(writer, plan(), (task) => [task]);
  return names;
}

/** Leaves out the links that were moved, were deleted by a request, or were replaced by a file. */
async function chooseLinks(
  { removals, sources }: Refilled,
  links: readonly Link[],
): Promise<Map<string, Link>> {
  const chosen = new Map<string, Link>();
  for (const link of links.filter(({ key }) => !removals.wasRequested(key))) {
    const object = removals.has(link.key) && await findObject(sources, link.key);
    if (object && !standsForLink(object.info, link.modifiedMs ?? 0)) continue;
    chosen.set(link.key, { ...link, existing: "keep" });
  }
  for (const [key] of chosen.size > 0 ? listMoves(removals) : []) chosen.delete(key);
  return chosen;
}

function* listMoves(removals: LastRemovals): Generator<[string, string]> {
  for (const { key, movedTo } of removals.list()) {
    if (movedTo !== undefined) yield [key, movedTo];
  }
}

async function findObject(sources: Sources, key: string): Promise<ObjectOffer | undefined> {
  for await (const offer of offerLast(sources, key)) {
    if (offer.kind === "object") return offer;
  }
  return undefined;
}

/** Returns whether the nearest copy knows that a client has written and deleted the key since. */
async function wasDeletedLater({ all }: Sources, { key, since }: RemovedFile): Promise<boolean> {
  const [last] = await listStates(all[0], key);
  return last !== undefined && last.id === undefined && !last.isLost && last.fromMs > since;
}

function noRoom(name: string): Offer {
  const remedy = compose(
    `${LATE}, and does not fit: if you need it, free some space and run `,
    markCommand(shell`zs3 restore ${name}`),
  );
  return { kind: "missing", outcome: "leftOut", reason: remedy.message, marks: remedy.marks };
}
