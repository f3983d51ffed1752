/** The preset for whole buckets, whose versions return with their ids and times. */

import { count } from "../../base/quantities.ts";
import { EXACT_STYLE } from "../../base/report_style.ts";
import { shell } from "../../base/shell.ts";
import { type FolderEntry, NO_LINKS_RECORDED, UNSEEN_ATTRIBUTES } from "../../store/folder_tree.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import type { Account } from "../../jobs/account.ts";
import type { ImportDestination } from "../../jobs/import_contract.ts";
import {
  type ImportRun,
  type ImportTotals,
  NO_TOTALS,
  stopAtOutage,
} from "../import/import_report.ts";
import {
  extrasAt,
  type Folders,
  foldersAt,
  LATEST_MS,
  predatesLinks,
} from "../replication/past/bucket_past.ts";
import type { CopyReader } from "../replication/past/copy_reader.ts";
import { describeOlder, type Emit, type ServerSelection } from "./plan/restore_contract.ts";
import { EMPTY_DESTINATION, type Writer } from "./plan/task.ts";
import { withRemovedFolders } from "./removed_folders.ts";
import { Restore } from "./restore.ts";
import { claimFolder } from "./served_folders.ts";
import { type Copy, Source } from "./sources/source.ts";
import { Sources } from "./sources/sources.ts";
import { VersionTasks, type VersionTasksOptions } from "./version_tasks.ts";
import { type MakeBucket, mergeBucket, openBucket } from "./writers/open_bucket.ts";
import { isRebuilt } from "../../store/rules/rebuilt_buckets.ts";
import { estimateBytes } from "./sources/estimate_bytes.ts";

export interface CopiedBucket extends Pick<VersionTasksOptions, "wasServed"> {
  readonly info: BucketInfo;
  /** The objects' copy. A bucket that was excluded has only its settings. */
  readonly copy: Copy | undefined;
}

export interface BucketsRestore extends ServerSelection {
  readonly buckets: readonly CopiedBucket[];
  /** The store to write to. A dry run has none, and plans for an empty one. */
  readonly destination: ImportDestination | undefined;
  /** Creates the bucket. By default, an existing one only gains the settings that it lacks. */
  readonly createBucket?: MakeBucket;
}

interface OpenedBucket extends Pick<VersionTasksOptions, "isLater" | "wasRebuilt" | "isSurvivor"> {
  readonly writer: Writer;
}

/** The restore of one bucket's content. */
interface BucketJob extends OpenedBucket {
  readonly name: string;
  readonly request: BucketsRestore;
  readonly run: ImportRun;
  readonly sources: Sources;
  readonly restore: Restore;
  readonly planner: VersionTasks;
}

const UNRECORDED = "the copy keeps no past, so it also returns the files that were deleted or " +
  "renamed by hand, except in folders that have survived";
const LATER = "it became a bucket after that time, so the copy cannot show which files it had then";
const OTHER_ACCESS = "this server has a bucket with that name and other access rules, so it was " +
  "not restored: restore into a new data directory";

export async function restoreBuckets(
  request: BucketsRestore,
  run: ImportRun,
): Promise<ImportTotals> {
  const totals: ImportTotals = { ...NO_TOTALS, ...(!request.destination && { isDryRun: true }) };
  const times: (string | undefined)[] = [];
  const isCopyReached = await reachesBack(request);
  const sizes = run.view && request.destination
    ? await Array.fromAsync(request.buckets, estimateBucket)
    : [];
  for (const [index, bucket] of request.buckets.entries()) {
    const { name } = bucket.info;
    if (name === SYSTEM_BUCKET) {
      const latest = { ...request, atMs: undefined, isCopyReached };
      await restoreOne({ ...latest, omitsRemoved: false }, bucket, run, { ...totals });
      continue;
    }
    const leftBytes = sizes.slice(index).reduce((sum, size) => sum + size, 0);
    const time = await restoreOne({ ...request, isCopyReached }, bucket, run, totals, leftBytes)
      .catch(stopAtOutage);
    if (bucket.copy !== undefined) times.push(time);
  }
  run.bar.erase();
  const isComplete = run.account.exitCode === 0 && !times.includes(undefined);
  return { ...totals, completeAsOf: isComplete ? times.sort()[0] : undefined };
}

/**
 * Returns the buckets of an earlier time and those that were created since. A later bucket that has
 * taken the name of an earlier one is entered in the account.
 */
export function withLaterBuckets<Bucket extends Pick<CopiedBucket, "info">>(
  earlier: readonly Bucket[],
  latest: readonly Bucket[],
  account: Account,
): Bucket[] {
  const buckets = new Map(earlier.map((bucket) => [bucket.info.name, bucket]));
  for (const bucket of latest) {
    const { name, createdMs, versioning } = bucket.info;
    const old = buckets.get(name) ?? bucket;
    if (old.info.createdMs !== createdMs) {
      account.add("leftOut", name, "a later bucket has this name too: restore it without --at");
    } else {
      // The later versions return too, and they need versioning.
      const info = { ...old.info, versioning: old.info.versioning ?? versioning };
      buckets.set(name, { ...old, info });
    }
  }
  return [...buckets.values()];
}

/** Returns whether an earlier bucket's past reaches the selected time, if there is a later one. */
async function reachesBack({ buckets, atMs = Infinity }: BucketsRestore): Promise<boolean> {
  if (buckets.every(({ info }) => info.createdMs <= atMs)) return true;
  for (const { info: { name, createdMs }, copy } of buckets) {
    if (copy === undefined || name === SYSTEM_BUCKET || createdMs > atMs) continue;
    await using source = new Source(copy, { bucket: name, path: "", atMs });
    if (await source.open() && source.isReached) return true;
  }
  return false;
}

async function estimateBucket({ info: { name }, copy }: CopiedBucket): Promise<number> {
  if (copy === undefined || name === SYSTEM_BUCKET) return 0;
  await using sources = new Sources([copy], { bucket: name, path: "" });
  return await estimateBytes(sources, "all");
}

/**
 * Adds the bucket to the totals, and returns the time as of which it is complete. `selectedBytes`
 * covers this bucket and the later ones.
 */
async function restoreOne(
  request: BucketsRestore & Pick<VersionTasksOptions, "isCopyReached">,
  bucket: CopiedBucket,
  run: ImportRun,
  totals: ImportTotals,
  selectedBytes?: number,
): Promise<string | undefined> {
  const { destination, atMs } = request;
  const { account, print } = run;
  const { info, info: { name }, copy, wasServed } = bucket;
  const opened = await openDestination(request, bucket, run, totals);
  if (opened === undefined) return undefined;
  totals.buckets++;
  if (copy === undefined) return undefined;
  const isDryRun = destination === undefined;
  const emit = showProgress(name, run, totals);
  const options = { bucket: name, account, emit, isDryRun, selectedBytes, stopsOnError: true };
  await using sources = new Sources([copy], { bucket: name, path: "", atMs });
  const restore = new Restore({ ...options, isRemote: sources.isRemote });
  const planner = new VersionTasks({ ...request, ...opened, sources, bucket: info, wasServed });
  await writeContent({ ...opened, name, request, run, sources, restore, planner });
  await destination?.files?.closeFolders(name);
  restore.addTo(totals);
  for (const line of planner.removed.describe(name)) print(line);
  if (planner.unreached > 0) {
    print(
      `${name}: to add the latest content of the ${count(planner.unreached, "file")} that the ` +
        "copy has only from a later time, repeat the restore without --at",
    );
  }
  if (name !== SYSTEM_BUCKET && (isDryRun || atMs !== undefined)) {
    print(`${name}: ${describeWork(restore, planner, run.style)}`);
  }
  const completeAsOf = sources.finish(account, opened.isLater || info.versioning !== undefined);
  return restore.lacksContent ? undefined : completeAsOf;
}

/** Finds or creates the bucket. Returns undefined after entering why it cannot be restored. */
async function openDestination(
  { destination, atMs = Infinity, isSuccession, createBucket = mergeBucket }: BucketsRestore,
  { info, info: { name }, copy }: CopiedBucket,
  run: ImportRun,
  totals: ImportTotals,
): Promise<OpenedBucket | undefined> {
  // A folder that was adopted later may still have files, and states of them, from that time.
  const isLater = info.createdMs > atMs;
  if (isLater) run.account.add("notVerified", name, LATER);
  if (destination === undefined) {
    return { writer: EMPTY_DESTINATION, isLater, wasRebuilt: false, isSurvivor: false };
  }
  const old = await destination.store.findBucket(name);
  if (old?.isMissing && copy !== undefined) {
    const remedy =
      shell`mount it, or start the server and run zs3 restore ${name} to fill a new one`;
    run.account.add("failed", name, `its disk is missing: ${remedy}`);
    return undefined;
  }
  const wasRebuilt = name !== SYSTEM_BUCKET && isRebuilt(old);
  const isSurvivor = isSuccession &&
    (await claimFolder(destination, name) || (wasRebuilt && !destination.files?.findServed(name)));
  const writer = await openBucket(destination, info, createBucket, run, totals);
  if (isSuccession && hasOtherAccess(await destination.store.findBucket(name), info)) {
    run.account.add("failed", name, OTHER_ACCESS);
    return undefined;
  }
  return { writer, isLater, wasRebuilt, isSurvivor };
}

/** Writes the folders, then the versions, and then the links. */
async function writeContent(job: BucketJob): Promise<void> {
  const { request: { omitsRemoved, atMs = Infinity }, sources, restore, writer } = job;
  const isLatest = omitsRemoved && atMs === Infinity;
  const [lastMs, treeMs] = isLatest ? [LATEST_MS, LATEST_MS] : [Infinity, atMs];
  let folders: Folders = {};
  const keys = sources.listKeys(async (reader) => {
    folders = reader.record?.folders ?? {};
    printRemarks(job, reader);
    // The later files are restored too, and they need their folders.
    const later = foldersAt(folders, "", lastMs).filter(({ isEmpty }) => job.isLater || !isEmpty);
    await restore.makeEntries(writer, merged(later, foldersAt(folders, "", treeMs)));
  });
  const files = isLatest ? withRemovedFolders(writer, restore, () => folders) : writer;
  await restore.run(files, keys, (key) => job.planner.tasksOf(key));
  for (const { outage } of sources.all) if (outage !== undefined) throw outage;
  const extras = merged(extrasAt(folders, "", lastMs), extrasAt(folders, "", treeMs));
  await restore.makeEntries(writer, extras);
}

/** Says what the copy does not record about a directory that the restore fills. */
function printRemarks(job: BucketJob, { record, isComplete }: CopyReader): void {
  const { name, request: { destination, omitsRemoved, atMs = Infinity }, run: { print } } = job;
  if (job.isSurvivor || !destination?.files) return;
  // A first copy may not have written its record yet.
  if (omitsRemoved && isComplete && !record?.keepMs) print(`${name}: ${UNRECORDED}`);
  if (!destination.files.findServed(name)) return;
  if (!job.run.style?.isBrief) print(`${name}: ${UNSEEN_ATTRIBUTES}`);
  if (predatesLinks(record, atMs)) print(`${name}: ${NO_LINKS_RECORDED}`);
}

function showProgress(name: string, { view }: ImportRun, totals: ImportTotals): Emit {
  return (event) => {
    if (event.kind === "progress") {
      const { bytes, keys = 0, totalBytes = Infinity } = event;
      const before = totals.importedBytes;
      view?.show(`${name}: ${count(keys, "key")} checked`, before + bytes, before + totalBytes);
    }
    return Promise.resolve();
  };
}

function hasOtherAccess(local: BucketInfo | undefined, copied: BucketInfo): boolean {
  if (local === undefined) return false;
  return local.policy !== copied.policy || local.acl !== copied.acl ||
    local.settings?.publicAccess !== copied.settings?.publicAccess;
}

/** Returns the entries of both lists. For the same name, the second list wins. */
function merged(...lists: (readonly FolderEntry[])[]): FolderEntry[] {
  return [...new Map(lists.flat().map((it) => ["prefix" in it ? it.prefix : it.key, it])).values()];
}

function describeWork({ totals }: Restore, { later }: VersionTasks, style = EXACT_STYLE): string {
  const amount = style.amount(totals.added + totals.replaced, "object", totals.bytes);
  const kept = later > 0 && `and kept ${count(later, "object")} from a later time`;
  return [amount, describeOlder(totals), kept].filter(Boolean).join(", ");
}
