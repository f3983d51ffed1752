/** A journal entry and its row in the catalog. */

import type { Files, FileStat } from "../../base/disk/files.ts";
import type { Catalog, CatalogChange } from "../catalog/catalog.ts";
import type { JournalAction, JournalRow } from "../../store/rows/catalog_rows.ts";
import { objectId } from "../../store/names.ts";
import type { FileTree } from "../files/file_tree.ts";
import type { TreeWriter } from "../files/tree_writer.ts";
import type { VersionFiles } from "../files/version_files.ts";

export type FileState = Pick<FileStat, "size" | "mtimeMs">;

/** The state of a key's file before its entry. The catalog stores it as JSON. */
export interface Baseline {
  readonly timeMs: number;
  /** The file that the entry replaces or removes, if there is one. */
  readonly file?: (FileState & { readonly ctimeMs: number | undefined }) | undefined;
  /** The file of the key's previous entry, which can still appear until this entry commits. */
  readonly pending?: FileState | undefined;
}

export interface JournalEntry {
  readonly seq: number;
  readonly bucket: string;
  /** The object key, or "" for the bucket's directory. */
  readonly key: string;
  readonly action: JournalAction;
  /**
   * The body of a `write`, until the entry is materialized or deferred. Use `Journal.bodyOf`, which
   * also reads it from the catalog.
   */
  body: Uint8Array<ArrayBuffer> | undefined;
  readonly size: number;
  /** The name of the temp file that a `move` renames. */
  readonly temp: string | undefined;
  /** The mtime of the new file, or the time of a `remove`, which is 0 before 0.5.0. */
  readonly mtime: number;
  /** Whether an earlier process committed the entry. */
  readonly isReplayed: boolean;
  /** The earlier state of the key's file, in a served folder. */
  baseline: Baseline | undefined;
  /** The time of the response, after which another program's change is the later one. */
  acknowledgedMs: number | undefined;
  isMaterialized: boolean;
  /** The temp files of superseded entries, which are removed once this entry is durable. */
  readonly obsoleteTemps: string[];
  /** The `performance.now` time since which the key's file has been outdated. */
  behindSinceMs: number;
  /** The path of a materialized `write`, and the promise of its fsync, which must run only once. */
  written: { readonly path: string; syncing?: Promise<void> } | undefined;
}

/** A change to the files that a transaction requests. */
export type PlannedAction =
  & { readonly bucket: string; readonly key: string }
  & (
    | { readonly action: "write"; readonly body: Uint8Array<ArrayBuffer>; readonly mtime: number }
    | { readonly action: "move"; readonly temp: string; readonly mtime: number }
    /** For this action, `key` is the result of `versionPlace`. */
    | { readonly action: "dropVersion" }
    | { readonly action: "remove" | "makeBucket" | "removeBucket" }
  );

export function idOf({ bucket, key }: JournalEntry): string {
  return objectId(bucket, key);
}

/** Stores the action in the catalog, in place of the key's older entry. */
export function writeEntry(
  change: CatalogChange,
  planned: PlannedAction,
  baseline: Baseline | undefined,
): JournalEntry {
  const { bucket, key, action } = planned;
  const body = "body" in planned ? planned.body : undefined;
  const temp = "temp" in planned ? planned.temp : undefined;
  const mtime = "mtime" in planned ? planned.mtime : action === "remove" ? Date.now() : 0;
  const row = { bucket, key, action, body: body ?? null, temp: temp ?? null, mtime };
  return {
    seq: change.putJournal({ ...row, baseline: baseline ? JSON.stringify(baseline) : null }),
    bucket,
    key,
    action,
    body,
    size: body?.length ?? 0,
    temp,
    mtime,
    isReplayed: false,
    baseline,
    acknowledgedMs: undefined,
    isMaterialized: false,
    obsoleteTemps: [],
    behindSinceMs: performance.now(),
    written: undefined,
  };
}

/** Converts a catalog row to an entry that has not been materialized. */
export function journalEntry(row: JournalRow): JournalEntry {
  return {
    ...row,
    body: undefined,
    size: row.size ?? 0,
    temp: row.temp ?? undefined,
    isReplayed: true,
    baseline: row.baseline === null ? undefined : JSON.parse(row.baseline),
    acknowledgedMs: -Infinity,
    isMaterialized: false,
    obsoleteTemps: [],
    behindSinceMs: -Infinity,
    written: undefined,
  };
}

/** The components that are needed to materialize an entry. */
export interface JournaledFiles {
  readonly catalog: Catalog;
  readonly tree: FileTree;
  readonly writer: TreeWriter;
  readonly files: Files;
  readonly versions: VersionFiles;
  /** Whether the store is a read-only view, which loses no content and can save none. */
  readonly isSnapshot: boolean;
  /** Reports conflicts, and background failures that will be retried. */
  readonly onFault: (what: string, error: unknown) => void;
}
