/**
 * Usage statistics of a store. They are counted in batches in the background, and cached so that
 * their cost is negligible.
 */

import { type BucketTotal, EMPTY_TOTAL, SURVEY_PAGE } from "../../store/totals.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { VersionRow } from "../../store/rows/catalog_rows.ts";
import { type ObjectSums, RESCAN_BATCH } from "../catalog/catalog_session.ts";
import type { FileStoreContext } from "../objects/file_store_context.ts";
import { StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { forEachBatch, TimeSlice } from "../../base/async/concurrency.ts";
import { unlessUnavailable } from "../../base/disk/files.ts";
import { glance } from "../../base/disk/lookups.ts";

export interface Survey {
  /** The totals by bucket name. */
  readonly buckets: ReadonlyMap<string, Readonly<BucketTotal>>;
  readonly uploads: number;
  /** The number of temp files, such as parts of multipart uploads and incoming bodies. */
  readonly tempFiles: number;
  readonly tempBytes: number;
}

/** The last count of each temp directory, which stands while its disk may be asleep. */
type TempCounts = Map<string | undefined, { ms: number; sizes: number[] }>;

export function cachedSurvey(context: FileStoreContext): StaleWhileRevalidate<Survey> {
  const tempCounts: TempCounts = new Map();
  return new StaleWhileRevalidate(
    () => takeSurvey(context, tempCounts),
    (error) => context.onFault("counting the store's usage", error),
  );
}

async function takeSurvey(
  context: FileStoreContext,
  tempCounts: TempCounts,
): Promise<{ value: Survey; tookMs: number }> {
  const { read } = context.catalog;
  const buckets = new Map<string, BucketTotal>();
  let tookMs = 0;
  const turn = new TimeSlice();
  for (const { name, versioning } of read.listBuckets()) {
    if (name === SYSTEM_BUCKET) continue;
    const total = { ...EMPTY_TOTAL };
    const addObjects = ({ objects, bytes }: ObjectSums) => {
      total.objects += objects;
      total.bytes += bytes;
    };
    const addVersions = (rows: readonly VersionRow[]) => {
      for (const { size } of rows.filter(({ meta }) => meta !== null)) {
        total.olderVersions++;
        total.olderBytes += size;
      }
    };
    tookMs += await forEachBatch(read.sumObjects(name, SURVEY_PAGE), addObjects, turn);
    const versions = versioning === null ? [] : read.allVersions(name, RESCAN_BATCH);
    tookMs += await forEachBatch(versions, addVersions, turn);
    buckets.set(name, total);
  }
  const startMs = performance.now();
  const temp = await countTemp(context, tempCounts);
  const value = { buckets, uploads: read.uploads.count(), ...temp };
  return { value, tookMs: tookMs + performance.now() - startMs };
}

async function countTemp(
  { files, temps, tree }: FileStoreContext,
  counts: TempCounts,
): Promise<Pick<Survey, "tempFiles" | "tempBytes">> {
  const sizeOf = (name: string) => unlessUnavailable(() => files.stat(temps.path(name)))?.size ?? 0;
  const sizes: number[] = [];
  for (const bucket of temps.listOwners()) {
    let count = counts.get(bucket);
    if (count === undefined || bucket === undefined || tree.disks.mayLook(bucket, count.ms)) {
      const ms = performance.now();
      const names = await temps.list([bucket]);
      count = { ms, sizes: await glance(() => names.map(sizeOf)) };
      counts.set(bucket, count);
    }
    for (const size of count.sizes) sizes.push(size);
  }
  return { tempFiles: sizes.length, tempBytes: sizes.reduce((sum, size) => sum + size, 0) };
}
