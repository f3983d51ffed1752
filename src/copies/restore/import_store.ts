/**
 * The preset for a source that lists its own versions, as in `zs3 import`. It preserves bytes,
 * metadata, ETags, timestamps and version ids. Running it again copies only the differences.
 */

import { oneLine } from "../../base/one_line.ts";
import { count } from "../../base/quantities.ts";
import { allVersions, infoOf } from "../../store/all_versions.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BucketInfo, ListedVersionEntry } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import type { ImportDestination, ImportSource } from "../../jobs/import_contract.ts";
import { matchListings } from "../import/import_leftovers.ts";
import {
  type ImportRun,
  type ImportTotals,
  nameOf,
  NO_TOTALS,
  stopAtOutage,
} from "../import/import_report.ts";
import { asProblem, concernsOneVersion } from "../import/source_content.ts";
import { writeIdOf } from "./plan/plan_step.ts";
import type { Emit } from "./plan/restore_contract.ts";
import type { Offer, Task } from "./plan/task.ts";
import { Restore } from "./restore.ts";
import { hasVersion } from "./writers/compare_records.ts";
import { type MakeBucket, matchBucket, openBucket } from "./writers/open_bucket.ts";
import type { StoreWriter } from "./writers/store_writer.ts";

interface Import extends ImportRun {
  readonly source: ImportSource;
  readonly store: Store<unknown>;
  /** The bytes of the versions that were processed or skipped, and those of all versions. */
  readonly progress: { done: number; readonly total: number };
}

/** Imports all buckets, and enters each bucket, setting and version in the account. */
export async function importStore(
  source: ImportSource,
  { store, preserve }: ImportDestination,
  run: ImportRun,
  makeBucket: MakeBucket = matchBucket,
): Promise<ImportTotals> {
  const listed = await source.listBuckets();
  const all = { ...NO_TOTALS };
  const buckets = listed.filter(({ isMissing }) => !isMissing);
  for (const { name } of listed.filter(({ isMissing }) => isMissing)) {
    run.account.add("failed", name, "its directory is missing in the source: mount or restore it");
  }
  const destination = { store, preserve, trustsRecords: !run.rereads };
  // The total costs a listing of the whole source, and only the bar needs it.
  const total = run.bar.isShown === false ? 0 : await measure(source, buckets).catch(stopAtOutage);
  const job = { ...run, source, store, progress: { done: 0, total } };
  for (const bucket of buckets) {
    const totals = bucket.name === SYSTEM_BUCKET ? { ...NO_TOTALS } : all;
    const writer = await openBucket(destination, bucket, makeBucket, run, totals);
    await importBucket(job, bucket.name, writer, totals).catch(stopAtOutage);
  }
  run.bar.erase();
  for (const { name } of await store.listBuckets()) {
    if (name === SYSTEM_BUCKET || listed.some((bucket) => bucket.name === name)) continue;
    run.print(`${name}: this bucket is not in the source and was left unchanged`);
  }
  return all;
}

/** Returns the total size of all versions. */
export async function measure(
  source: ImportSource,
  buckets?: readonly BucketInfo[],
): Promise<number> {
  let bytes = 0;
  for (const { name } of buckets ?? await source.listBuckets()) {
    for await (const versions of source.listKeys(name)) {
      for (const version of versions) if (version.kind === "object") bytes += version.object.size;
    }
  }
  return bytes;
}

async function importBucket(
  job: Import,
  bucket: string,
  writer: StoreWriter,
  totals: ImportTotals,
): Promise<void> {
  const { source, account, isBackup, bar, progress, progress: { done: doneBefore } } = job;
  const emit: Emit = (event) => {
    if (event.kind === "progress") {
      bar.show({ ...progress, done: Math.max(progress.done, doneBefore + event.bytes) }, bucket);
    }
    return Promise.resolve();
  };
  const restore = new Restore({ bucket, account, isBackup, emit, stopsOnError: true });
  let listed = 0;
  await restore.run(writer, source.listKeys(bucket), (versions) => {
    listed += versions.length;
    return tasksOf(job, versions);
  });
  totals.buckets++;
  restore.addTo(totals);
  totals.deleted += await handleLeftovers(job, bucket, writer, listed);
}

/** Returns the tasks of one key, oldest first, so that the last version ends up current. */
async function tasksOf(job: Import, listed: readonly ListedVersionEntry[]): Promise<Task[]> {
  const { source, store } = job;
  const tasks = [] as Task[];
  const originals = new Map<string, number>();
  let isSuperseded = false;
  for (const [index, entry] of listed.entries()) {
    // The version's task reports a failure that concerns only that version.
    const object = entry.kind === "object" && source.describe &&
      await asProblem(source.describe(entry.object))
        .catch((error) => concernsOneVersion(error) ? undefined : Promise.reject(error));
    const version = object ? { ...entry, object } : entry;
    const info = infoOf(version);
    const policy = { existing: "match", originals, isSuperseded } as const;
    originals.set(writeIdOf(info), listed.length - index);
    tasks.push({ key: info.key, subject: nameOf(version), policy, offers: offer(job, entry) });
    isSuperseded ||= index < listed.length - 1 && await hasVersion(store, version);
  }
  return tasks.reverse();
}

/** Offers a version, and advances the bar when its task has ended. */
function* offer({ source, progress, bar }: Import, entry: ListedVersionEntry): Generator<Offer> {
  if (entry.kind === "marker") return yield { kind: "marker", info: entry.marker };
  try {
    yield { kind: "object", url: "", info: entry.object, open: () => source.open(entry.object) };
  } finally {
    progress.done += entry.object.size;
    bar.show(progress, oneLine(nameOf(entry)));
  }
}

/** Deletes or reports the versions that the source denies having. Returns the number deleted. */
async function handleLeftovers(
  { source, store, account, print, deletes, isBackup }: Import,
  bucket: string,
  writer: StoreWriter,
  listed: number,
): Promise<number> {
  let shared = 0;
  let kept = 0;
  let deleted = 0;
  const matches = matchListings(source.listKeys(bucket), allVersions(store, bucket));
  for await (const { version, isMatched } of matches) {
    if (!isMatched && source.isUnreadable?.(infoOf(version)) === true) continue;
    try {
      if (isMatched || await asProblem(source.has(infoOf(version)))) shared++;
      else if (deletes) await writer.deleteVersion(infoOf(version)).then(() => deleted++);
      else kept++;
    } catch (error) {
      if (!concernsOneVersion(error)) throw error;
      account.add("failed", nameOf(version), error.message);
    }
  }
  if (shared > listed && !isBackup) {
    const omitted = count(shared - listed, "version");
    account.add("leftOut", bucket, `the source's listing is incomplete: it omits ${omitted}`);
  }
  const remedy = isBackup
    ? "back up to a new directory to omit them"
    : "import with --delete to delete them";
  if (kept > 0) print(`${bucket}: kept ${count(kept, "version")} not in the source: ${remedy}`);
  return deleted;
}
