/**
 * Computes the object count and size of each bucket from the local records. The scan runs in the
 * background, in short slices, and only if the records have changed.
 */

import { SYSTEM_BUCKET } from "../../store/names.ts";
import { forEachBatch, TimeSlice } from "../../base/async/concurrency.ts";
import { StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { objectInfo, versionOf } from "./index/object_record.ts";
import { type BucketTotal, EMPTY_TOTAL, SURVEY_PAGE } from "../../store/totals.ts";
import type { RecordStore } from "./records/content_store.ts";
import { recordPages } from "./records/record_ranges.ts";
import type { RecordHead } from "./records/record.ts";

export type BucketTotals = ReadonlyMap<string, Readonly<BucketTotal>>;

export function surveyRecords(
  records: RecordStore & { readonly revision: string },
  onFault: (error: unknown) => void,
): StaleWhileRevalidate<BucketTotals> {
  return new StaleWhileRevalidate(() => sumBuckets(records), onFault, () => records.revision);
}

async function sumBuckets(records: RecordStore): Promise<{ value: BucketTotals; tookMs: number }> {
  const value = new Map<string, BucketTotal>();
  const turn = new TimeSlice();
  let tookMs = 0;
  for (const { bucket } of records.listBuckets()) {
    if (bucket === SYSTEM_BUCKET) continue;
    const total = value.getOrInsert(bucket, { ...EMPTY_TOTAL });
    for (const kind of ["object", "version"] as const) {
      const pages = recordPages(records.scanHeads.bind(records), kind, bucket, SURVEY_PAGE);
      tookMs += await forEachBatch(pages, (page) => page.forEach((one) => add(total, one)), turn);
    }
  }
  return { value, tookMs };
}

function add(total: BucketTotal, record: RecordHead): void {
  if (record.kind === "version" && versionOf(record).kind === "marker") return;
  total[record.kind === "object" ? "objects" : "olderVersions"]++;
  total[record.kind === "object" ? "bytes" : "olderBytes"] += objectInfo(record).size;
}
