/**
 * Offers to undo a deletion. Undo is a restore of the deleted keys to the time just before it. The
 * server writes only keys that are still absent, so nothing newer is replaced.
 */

import type { Reach } from "../../../../api/admin/past_endpoints.ts";
import { readSetting, readVersioning } from "../../api/bucket_settings.ts";
import { splitKeys } from "../../api/objects.ts";
import { readEvents } from "../../api/restore.ts";
import { messageOf } from "../../api/server_error.ts";
import { counted, formatCount } from "../../parts/format.ts";
import { notify, notifyDuring, notifyWithUndo, warn, withdrawUndo } from "../../parts/notices.tsx";
import { arrivals } from "../../uploads/uploads.ts";
import { handedOver } from "../job_banners.tsx";
import { placeOf } from "./restore_selection.ts";
import type { Selection } from "./selection.ts";

export interface Deletion {
  readonly selection: Selection;
  /** The keys whose deletion the server has confirmed. */
  readonly keys: readonly string[];
  /** The reach of the copies, and the server's time, as read just before the deletion. */
  readonly before: Reach | undefined;
}

/** The server's counts of the keys that have returned, and of those that exist again. */
interface Tally {
  added: number;
  newer: number;
  /** The first reason why a key has not returned, or is not verified. */
  fault?: string | undefined;
}

const LOCKS_STAY = ". Any earlier retention or legal hold stays with the noncurrent version";
/** The longest time for which a dry run delays the notice. */
const PREVIEW_MS_MAX = 3_000;
/** The number of restorable files at which a dry run ends. Checking 20,000 takes half a minute. */
const PREVIEW_FILES_MAX = 100;
/** The size of one request's keys, which is below the server's limit of 2 MiB for the request. */
const BATCH_BYTES_MAX = 1_500_000;
/** The number of selected entries up to which the server visits each, and not their folder. */
const VISITED_ENTRIES_MAX = 20;

/** Shows `text`, with Undo unless a dry run finds that the user can bring no file back. */
export async function reportDeletion(text: string, deletion: Deletion): Promise<void> {
  // An earlier deletion's button could be mistaken for that of this one.
  withdrawUndo();
  const { length } = deletion.keys;
  const signal = AbortSignal.timeout(PREVIEW_MS_MAX);
  // A slow copy may still have the files, and Undo itself reports those that did not return.
  const count = await countRestorable(deletion, signal).catch(() => signal.aborted ? length : 0);
  if (count === 0) return notify(text);
  const share = `Only ${formatCount(count)} of ${counted(length, "file")} can be restored.`;
  const isPartial = count < Math.min(length, PREVIEW_FILES_MAX);
  notifyWithUndo(isPartial ? `${text}. ${share}` : text, () => undo(deletion));
}

async function countRestorable(deletion: Deletion, signal: AbortSignal): Promise<number> {
  const { selection: { bucket }, before } = deletion;
  if (before?.nowMs === undefined) return 0;
  if (!before.keepMs) {
    // A copy without a past still has the files, but only until the deletion reaches it.
    const versioning = await readVersioning(bucket).catch(() => undefined);
    const mayHaveVersions = versioning === undefined && !before.hasCopies;
    if (versioning !== "Enabled" && !mayHaveVersions) return 0;
  }
  return (await undelete(deletion, true, signal)).added;
}

async function undo(deletion: Deletion): Promise<void> {
  withdrawUndo();
  // Another restore or an unreachable copy may be in the way only briefly.
  const retry = () => undo(deletion);
  try {
    const { added, newer, fault } = await notifyDuring("Restoring…", undelete(deletion, false));
    const missing = deletion.keys.length - added - newer;
    const lock = await readSetting(deletion.selection.bucket, "object-lock").catch(() => undefined);
    const text = `${counted(added, "file")} restored${lock && added > 0 ? LOCKS_STAY : ""}`;
    if (newer === 0 && missing <= 0 && fault === undefined) return notify(text);
    warn(
      [
        `${text}.`,
        newer > 0 && `${counted(newer, "newer file")} with the same name stayed unchanged.`,
        // The server restores symbolic links without counting them.
        missing > 0 &&
        `${counted(missing, "file")} could not be ${fault ? "restored" : "confirmed"}.`,
        fault,
      ].filter(Boolean).join(" "),
      added === 0 && missing > 0 && fault !== undefined ? retry : undefined,
    );
  } catch (error) {
    warn(`Undo did not finish. Check the folder with “Show deleted”. ${messageOf(error)}`, retry);
  } finally {
    handedOver.change((count) => count + 1);
    arrivals.change((count) => count + 1);
  }
}

async function undelete(
  { selection, keys, before }: Deletion,
  isDryRun: boolean,
  signal?: AbortSignal,
): Promise<Tally> {
  const order = {
    ...placeOf(selection),
    entries: findVisited(selection),
    atMs: before?.nowMs,
    trustsVersions: !before?.hasCopies,
    isDryRun,
  };
  const tally: Tally = { added: 0, newer: 0 };
  let previewed = 0;
  for (const undeletes of splitKeys(keys, BATCH_BYTES_MAX)) {
    const subjects = new Set(undeletes.map((key) => `${selection.bucket}/${key}`));
    for await (const events of readEvents("restore", { ...order, undeletes }, signal)) {
      previewed += events.filter((it) => it.kind === "change" && it.action === "added").length;
      if (isDryRun && previewed >= PREVIEW_FILES_MAX) return { added: previewed, newer: 0 };
      const report = events.find((event) => event.kind === "done")?.report;
      if (report === undefined) continue;
      const { items } = report.account;
      // The failure of a whole copy names no key, and matters only if a file is missing.
      const isShort = report.added + report.newer < undeletes.length;
      const item = items.find(({ subject }) => subjects.has(subject)) ??
        items.find(({ outcome }) => isShort && outcome !== "notVerified");
      tally.added += report.added;
      tally.newer += report.newer;
      tally.fault ??= item && `${item.subject}: ${item.reason}`;
      break;
    }
  }
  return tally;
}

/** Returns the entries of a small selection. A search can select a folder and the files in it. */
function findVisited({ entries }: Selection): readonly { path: string }[] | undefined {
  if (entries.length === 1 || entries.length > VISITED_ENTRIES_MAX) return undefined;
  const isCovered = (path: string) =>
    entries.some(({ key }) => key !== path && path.startsWith(key.replace(/\/?$/, "/")));
  return entries.filter(({ key }) => !isCovered(key)).map(({ key }) => ({ path: key }));
}
