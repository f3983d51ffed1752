/**
 * Finds the files of noncurrent versions that have no row, which remain after a catalog is lost.
 */

import { describesFile } from "../../store/rows/object_row.ts";
import type { CatalogView } from "../catalog/catalog_view.ts";
import { type SkippedEntry, unreadableEntry } from "../files/tree_walk.ts";
import { type VersionFiles, versionPlace } from "../files/version_files.ts";
import { look } from "../../base/disk/lookups.ts";

const RECHECK_DELAY_MS = 50;

export async function* listUnrecordedVersions(
  view: Pick<CatalogView, "read" | "inSnapshot">,
  versions: VersionFiles,
  bucket: string,
  onSkipped: (entry: SkippedEntry) => void,
  pace: () => Promise<void>,
): AsyncGenerator<{ readonly key: string; readonly id: string }> {
  const { read } = view;
  const isRecorded = (key: string, id: string) =>
    look(() =>
      view.inSnapshot(() => {
        const newest = read.findObject(bucket, key);
        const file = versions.find(bucket, key, id);
        // The current version can have a file here, before it is replaced or after a promotion.
        return file === undefined || newest?.version === id ||
          (newest?.version === null && describesFile(newest, file.stat)) ||
          read.findVersionAt(bucket, key, id) !== undefined ||
          read.findJournal(bucket, versionPlace(key, id)) !== undefined;
      })
    );
  const onUnreadable = (path: string, error: unknown): void =>
    onSkipped(unreadableEntry({ bucket: "" }, path, error));
  for await (const { key, id } of versions.list(bucket, onUnreadable)) {
    await pace();
    if (await isRecorded(key, id)) continue;
    // A version's file is created before its row and removed after it.
    await new Promise((resolve) => setTimeout(resolve, RECHECK_DELAY_MS));
    if (!await isRecorded(key, id)) yield { key, id };
  }
}
