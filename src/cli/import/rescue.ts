/**
 * Recovers a cluster with `zs3 import`. The surviving data directories are merged into that of a
 * new node, which can serve the data alone. The sources are only read, and their records merge by
 * the same rules as in a running cluster.
 */

import { count } from "../../base/quantities.ts";
import type { ProgressBar } from "../../base/progress_bar.ts";
import { oneLine } from "../../base/one_line.ts";
import type { ContentStore, RecordStore } from "../../cluster/peers/records/content_store.ts";
import type { ContentView } from "../../cluster/peers/records/content_view.ts";
import { recordPages } from "../../cluster/peers/records/record_ranges.ts";
import type { ClusterRecord } from "../../cluster/peers/records/record.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { BlockRef } from "../../cluster/blocks/block.ts";
import { REAPER_PAGE } from "../../cluster/peers/consensus/record_codec.ts";

/**
 * Merges the sources into `target`, and prints each incomplete object and a summary. Can be
 * interrupted and run again. Returns the exit code: 0 if all objects are complete, and otherwise 1.
 */
export async function rescueNodes(
  sources: readonly ContentView[],
  target: ContentStore,
  bar: ProgressBar,
  print: (line: string) => void,
): Promise<number> {
  await mergeRecords(sources, target);
  const missing = await copyBlocks(sources, target, bar);
  bar.erase();
  let broken = 0;
  for (const record of missing.size === 0 ? [] : objects(target)) {
    const lacking = record.blocks.filter(({ hash }) => missing.has(hash)).length;
    if (lacking === 0) continue;
    broken++;
    const version = record.kind === "version" ? ` (version ${record.sub})` : "";
    const name = `${record.bucket}/${record.key}${version}`;
    print(
      oneLine(
        `${name}: ${lacking} of its ${record.blocks.length} blocks are in none of the data directories`,
      ),
    );
  }
  const problems = broken === 0 ? "nothing is missing" : `${count(broken, "object")} can't be read`;
  print(`imported ${describeContents(target)}: ${problems}`);
  return broken === 0 ? 0 : 1;
}

/** Counts the objects and buckets, without the system bucket and its contents. */
function describeContents({ records }: ContentStore): string {
  const scan: RecordStore["scanHeads"] = (range, limit) => records.scanHeads(range, limit);
  const internal = [...recordPages(scan, "object", SYSTEM_BUCKET, REAPER_PAGE)].flat();
  const objects = records.stats().live.object - internal.length;
  const buckets = records.listBuckets().filter(({ bucket }) => bucket !== SYSTEM_BUCKET).length;
  return `${count(objects, "object")} in ${count(buckets, "bucket")}`;
}

/**
 * Merges all records. Tombstones are included, because another node may still hold the deleted
 * record.
 */
export async function mergeRecords(
  sources: readonly ContentView[],
  { records }: Pick<ContentStore, "records">,
): Promise<void> {
  for (const source of sources) {
    for (const isDeleted of [false, true]) {
      for (let after = "";;) {
        const names = source.names(isDeleted, after, REAPER_PAGE);
        await records.apply(names.flatMap((name) => source.find(isDeleted, name) ?? []));
        const last = names.at(-1);
        if (last === undefined || names.length < REAPER_PAGE) break;
        after = last;
      }
    }
  }
}

/** Copies the referenced blocks, and returns the hashes of the blocks that no source has. */
async function copyBlocks(
  sources: readonly ContentView[],
  { records, blocks }: ContentStore,
  bar: ProgressBar,
): Promise<ReadonlySet<string>> {
  const missing = new Set<string>();
  const total = records.stats().distinctBytes;
  let done = 0;
  for (let page: readonly BlockRef[] = [], after = "";; after = page.at(-1)?.hash ?? "") {
    page = records.references(after, REAPER_PAGE);
    for (const { hash, size } of page) {
      done += size;
      bar.show({ done, total }, "blocks");
      if (blocks.has(hash)) continue;
      const bytes = await readFrom(sources, hash);
      if (bytes === undefined) missing.add(hash);
      else await blocks.write(hash, bytes, true);
    }
    if (page.length < REAPER_PAGE) return missing;
  }
}

/** Returns the first intact copy of a block, or undefined if no source has one. */
export async function readFrom(
  sources: readonly ContentView[],
  hash: string,
): Promise<Uint8Array<ArrayBuffer> | undefined> {
  for (const source of sources) {
    const bytes = await source.read(hash);
    if (bytes !== undefined) return bytes;
  }
  return undefined;
}

/** Yields every version of every object. */
function* objects({ records }: ContentStore): Generator<ClusterRecord> {
  for (const { bucket } of records.listBuckets()) {
    for (const kind of ["object", "version"] as const) {
      const scan: RecordStore["scan"] = (range, limit) => records.scan(range, limit);
      for (const page of recordPages(scan, kind, bucket, REAPER_PAGE)) yield* page;
    }
  }
}
