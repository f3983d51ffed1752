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
  return new StaleWhileRevalidate(
    async () => {
      const value = new Map<string, BucketTotal>();
      const tookMs: number[] = [];
      const turn = new TimeSlice();
      const count = async (
        kind: "object" | "version",
        bucket: string,
        add: (record: RecordHead) => void,
      ) => {
        const scan: RecordStore["scanHeads"] = (range, limit) => records.scanHeads(range, limit);
        const pages = recordPages(scan, kind, bucket, SURVEY_PAGE);
        tookMs.push(await forEachBatch(pages, (page) => page.forEach(add), turn));
      };
      for (const { bucket } of records.listBuckets()) {
        if (bucket === SYSTEM_BUCKET) continue;
        const total = { ...EMPTY_TOTAL };
        await count("object", bucket, (record) => {
          total.objects++;
          total.bytes += objectInfo(record).size;
        });
        await count("version", bucket, (record) => {
          const version = versionOf(record);
          if (version.kind === "marker") return;
          total.olderVersions++;
          total.olderBytes += version.info.size;
        });
        value.set(bucket, total);
      }
      return { value, tookMs: tookMs.reduce((sum, ms) => sum + ms, 0) };
    },
    onFault,
    () => records.revision,
  );
}
