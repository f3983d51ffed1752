/** A journal entry and its row in the catalog. */

import type { Files } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import type { JournalAction, JournalRow } from "../../store/rows/catalog_rows.ts";
import { objectId } from "../../store/names.ts";
import type { FileTree } from "../files/file_tree.ts";
import type { TreeWriter } from "../files/tree_writer.ts";
import type { VersionFiles } from "../files/version_files.ts";

/** The properties of a file that a hard link does not change. The birth time may be unknown. */
export type Predecessor = readonly [size: number, mtimeMs: number, bornMs: number | null];

/** Marks predecessors in the column `baseline`. Earlier releases ignore such a value. */
const PREDECESSORS = "=";

export interface JournalEntry {
  readonly seq: number;
  readonly bucket: string;
  /** The object key, or "" for the bucket's directory. */
  readonly key: string;
  readonly action: JournalAction;
  /**
   * The body of a `write` or a small `append`, until the entry is materialized or deferred. Use
   * `bodyOf`, which also reads it from the catalog.
   */
  body: Uint8Array<ArrayBuffer> | undefined;
  readonly size: number;
  /** The name of the temp file that a `move` renames, or that a large `append` copies. */
  readonly temp: string | undefined;
  /** The mtime of the new file, or the time of a `remove`, which is 0 before 0.5.0. */
  readonly mtime: number;
  /** Whether an earlier process committed the entry. */
  readonly isReplayed: boolean;
  /** The result of `findBaseline`, in a served folder. */
  readonly baseline: string | undefined;
  /**
   * The result of `findPredecessors`, in a versioned bucket that is not a served folder. An
   * `append` has one predecessor, whose size is the offset of the entry's bytes.
   */
  readonly predecessors?: readonly Predecessor[] | undefined;
  /** The time of the response, after which another program's change is the later one. */
  acknowledgedMs: number | undefined;
  /** The time after which a step that was sent to a separate disk must look for a conflict. */
  readonly lateMs?: number | undefined;
  /**
   * Whether an edit prevails even if the entry is not late, as it must over a restore. A client's
   * request instead counts as the later of the two changes.
   */
  yieldsToOwner?: boolean;
  /** Whether the entry was dropped in favor of a file that appeared to be newer. */
  isOverruled?: boolean;
  /** The reason why an unacknowledged entry was withdrawn: a permission, or a lost temp file. */
  withdrawal?: "denied" | "lost" | undefined;
  isMaterialized: boolean;
  /** The temp files of superseded entries, which are removed once this entry is durable. */
  readonly obsoleteTemps: string[];
  /** The `performance.now` time since which the key's file has been outdated. */
  behindSinceMs: number;
  /** The file of a materialized `write` or `append`, and its fsync, which must run only once. */
  written: { readonly path: string; syncing?: Promise<void>; isSynced?: true } | undefined;
}

/** The bytes of an append, which are in the journal or in a temp file. */
export type Tail = { readonly body: Uint8Array<ArrayBuffer> } | { readonly temp: string };

export type AppendAction = Tail & {
  readonly action: "append";
  readonly predecessor: Predecessor;
  readonly mtime: number;
};

/** A change to the files that a transaction requests. */
export type FileAction =
  | { readonly action: "write"; readonly body: Uint8Array<ArrayBuffer>; readonly mtime: number }
  | { readonly action: "move"; readonly temp: string; readonly mtime: number }
  | AppendAction
  /** For these two actions, `key` is the result of `versionPlace`. */
  | { readonly action: "moveVersion"; readonly temp: string }
  | { readonly action: "dropVersion" }
  | { readonly action: "remove" | "makeBucket" | "removeBucket" };

export type PlannedAction = FileAction & { readonly bucket: string; readonly key: string };

/** Returns whether the action changes the file of a key's current version. */
export function changesKeyFile({ key, action }: Pick<JournalRow, "key" | "action">): boolean {
  return key !== "" && action !== "moveVersion" && action !== "dropVersion";
}

/** Returns whether the action writes bytes to a file that must then be synced. */
export function writesBytes({ action }: Pick<JournalRow, "action">): boolean {
  return action === "write" || action === "append";
}

export function idOf({ bucket, key }: JournalEntry): string {
  return objectId(bucket, key);
}

/** Returns the body of an unsettled `write` or small `append`. */
export function bodyOf(
  entry: JournalEntry,
  catalog: JournaledFiles["catalog"],
): Uint8Array<ArrayBuffer> {
  return entry.body ?? catalog.read.findJournalBody(entry.seq) ?? new Uint8Array();
}

/** Stores the action in the catalog, in place of the key's older entry. */
export function writeEntry(
  change: CatalogChange,
  planned: PlannedAction,
  { baseline, predecessors }: Partial<Pick<JournalEntry, "baseline" | "predecessors">>,
): JournalEntry {
  const { bucket, key, action } = planned;
  const body = "body" in planned ? planned.body : undefined;
  const temp = "temp" in planned ? planned.temp : undefined;
  const mtime = "mtime" in planned ? planned.mtime : action === "remove" ? Date.now() : 0;
  const row = { bucket, key, action, body: body ?? null, temp: temp ?? null, mtime };
  const stored = predecessors?.length ? PREDECESSORS + JSON.stringify(predecessors) : baseline;
  return {
    seq: change.putJournal({ ...row, baseline: stored ?? null }),
    bucket,
    key,
    action,
    body,
    size: body?.length ?? 0,
    temp,
    mtime,
    isReplayed: false,
    baseline,
    predecessors,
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
    // Release 0.5.0 stored an object, and acknowledged its entries before they had settled.
    baseline: row.baseline?.startsWith("[") ? row.baseline : undefined,
    predecessors: parsePredecessors(row.baseline),
    acknowledgedMs: -Infinity,
    isMaterialized: false,
    obsoleteTemps: [],
    behindSinceMs: -Infinity,
    written: undefined,
  };
}

export function parsePredecessors(baseline: JournalRow["baseline"]): Predecessor[] | undefined {
  return baseline?.startsWith(PREDECESSORS) ? JSON.parse(baseline.slice(1)) : undefined;
}

/** The components that are needed to materialize an entry. */
export interface JournaledFiles {
  readonly catalog: { readonly read: CatalogSession };
  readonly tree: FileTree;
  readonly writer: TreeWriter;
  readonly files: Files;
  readonly versions: VersionFiles;
  /** Whether the store is a read-only view, which loses no content and can save none. */
  readonly isSnapshot: boolean;
  /** Reports conflicts, and background failures that will be retried. */
  readonly onFault: (what: string, error: unknown) => void;
}

/** Returns the error for a request that depends on an entry which could not be applied. */
export function fileUnchanged(reason = "The object's file could not be changed."): S3Error {
  const message = `${reason} \`zs3 status\` shows the details.`;
  return new S3Error("ServiceUnavailable", { message });
}
