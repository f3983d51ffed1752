/**
 * Usage statistics of a store. They are counted in batches in the background, and cached so that
 * their cost is negligible.
 */

import { type BucketTotal, EMPTY_TOTAL, SURVEY_PAGE } from "../../store/totals.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { VersionRow } from "../../store/rows/catalog_rows.ts";
import { type CatalogSession, RESCAN_BATCH } from "../catalog/catalog_session.ts";
import type { FileStoreContext } from "../files/file_store_context.ts";
import { type Aged, StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { forEachBatch, TimeSlice } from "../../base/async/concurrency.ts";
import { unlessUnavailable } from "../../base/disk/files.ts";

export interface Survey {
  /** The totals by bucket name. */
  readonly buckets: ReadonlyMap<string, Readonly<BucketTotal>>;
  readonly uploads: number;
  /** The number of temp files, such as parts of multipart uploads and incoming bodies. */
  readonly tempFiles: number;
  readonly tempBytes: number;
}

export class StoreSurvey {
  readonly #context: FileStoreContext;
  readonly #cached: StaleWhileRevalidate<Survey>;
  /** The last count of each temp directory, which stands while its disk may be asleep. */
  readonly #tempCounts = new Map<string | undefined, { ms: number; sizes: number[] }>();

  constructor(context: FileStoreContext) {
    this.#context = context;
    this.#cached = new StaleWhileRevalidate(
      () => this.#take(),
      (error) => context.onFault("counting the store's usage", error),
    );
  }

  latest(): Promise<Aged<Survey> | undefined> {
    return this.#cached.latest();
  }

  /** Resolves when no survey is running. */
  idle(): Promise<void> {
    return this.#cached.idle();
  }

  async #take(): Promise<{ value: Survey; tookMs: number }> {
    const { read } = this.#context.catalog;
    const buckets = new Map<string, BucketTotal>();
    const tookMs: number[] = [];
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
      tookMs.push(await forEachBatch(objectSums(read, name), addObjects, turn));
      const versions = versioning === null ? [] : read.allVersions(name, RESCAN_BATCH);
      tookMs.push(await forEachBatch(versions, addVersions, turn));
      buckets.set(name, total);
    }
    const startMs = performance.now();
    const temp = await this.#countTemp();
    const uploads = read.uploads.count();
    const value = { buckets, uploads, ...temp };
    tookMs.push(performance.now() - startMs);
    return { value, tookMs: tookMs.reduce((sum, ms) => sum + ms, 0) };
  }

  async #countTemp(): Promise<Pick<Survey, "tempFiles" | "tempBytes">> {
    const { files, temps, tree } = this.#context;
    const sizes: number[] = [];
    for (const bucket of temps.listOwners()) {
      let count = this.#tempCounts.get(bucket);
      if (count === undefined || bucket === undefined || tree.disks.mayLook(bucket, count.ms)) {
        const [ms, names] = [performance.now(), await temps.list([bucket])];
        count = {
          ms,
          sizes: names.map((name) =>
            unlessUnavailable(() => files.stat(temps.path(name)))?.size ?? 0
          ),
        };
        this.#tempCounts.set(bucket, count);
      }
      for (const size of count.sizes) sizes.push(size);
    }
    return { tempFiles: sizes.length, tempBytes: sizes.reduce((sum, size) => sum + size, 0) };
  }
}

type ObjectSums = ReturnType<CatalogSession["sumObjects"]>;

function* objectSums(read: CatalogSession, bucket: string): Generator<ObjectSums> {
  for (let after: string | undefined = ""; after !== undefined;) {
    const page: ObjectSums = read.sumObjects(bucket, after, SURVEY_PAGE);
    yield page;
    after = page.objects < SURVEY_PAGE ? undefined : page.key ?? undefined;
  }
}
