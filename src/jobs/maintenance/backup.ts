/** Defines what all kinds of backup share: the request, its progress and its summary. */

import { DAY_MS } from "../../base/quantities.ts";
import { systemReason } from "../../base/start_error.ts";
import { type Files, isUnreadable } from "../../base/disk/files.ts";
import type { CheckWatch, DiskTotals } from "./check.ts";

export const BACKUP_CONCURRENCY = 8;

/** The folder in which a backup keeps the files that it has dropped or replaced. */
export const KEPT_FOLDER = ".missing";
/** The retention period of kept files without `--keep`. */
export const KEEP_MS_DEFAULT = 30 * DAY_MS;

/** The inputs of `zs3 backup`. All paths are absolute. */
export interface BackupRequest {
  readonly source: string;
  /** The previous backup, whose unchanged files are reused. */
  readonly previous: string | undefined;
  /** The buckets whose files the backup gives up even after what looks like an accident. */
  readonly acceptedRemovals?: readonly string[];
  /** The retention period for all kept files, 0 to keep none, or undefined without `--keep`. */
  readonly keepMs: number | undefined;
  /** Whether the backup may have hard links to a single server's files, as with `--link`. */
  readonly mayLink: boolean;
  readonly files: Files;
  readonly watch: BackupWatch;
}

export interface BackupWatch extends Pick<CheckWatch, "progress" | "pace"> {
  /** Reports something that is missing from the backup, printed as "subject: what". */
  problem(subject: string, what: string): void;
  /**
   * Reports an object whose file was deleted outside zs3, which is a supported way to delete it.
   * A deletion that the previous backup has recorded is not reported again.
   */
  deleted?(subject: string): void;
  /** Reports an object or version whose copy is a hard link to the server's file. */
  shared?(subject: string): void;
  /** Reports a file or folder whose copy cannot have the same group, mode or ACL. */
  accessDiffers?(subject: string, difference: string): void;
  /**
   * Learns first that the source lacks recorded content or a bucket. May throw to end the backup.
   */
  lacks?(subject: string): void;
}

/** The contents of `KEPT_FOLDER`. */
export interface KeptTotals {
  readonly files: number;
  readonly bytes: number;
  /** The number of files that this run has put there. */
  readonly added: number;
  /** A field of the JSON report that scripts may read. No file is deleted early. */
  readonly evicted: readonly [];
}

/** The contents of a backup. `linked` counts the hard-linked files, and `copied` the others. */
export type BackupSummary =
  & { readonly bytes: number; readonly linked: number; readonly copied: number }
  & (
    | {
      readonly kind: "files";
      readonly buckets: number;
      readonly objects: number;
      /** The number of symbolic links that the backup holds as files, unless it is 0. */
      readonly symlinks?: number;
      readonly kept?: KeptTotals;
    }
    | { readonly kind: "content"; readonly blocks: number; readonly disks?: readonly DiskTotals[] }
  );

/** A source file cannot be read. Unlike a failure of the target, this does not end a backup. */
class UnreadableSource extends Error {}

/** Runs an operation that only reads the source, and marks its failure for `reportUnreadable`. */
export function readSource<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw markUnreadable(error);
  }
}

/** Reports a failure of `readSource` as a problem of the backup. Rethrows any other error. */
export function reportUnreadable(watch: BackupWatch, subject: string, error: unknown): void {
  if (!(error instanceof UnreadableSource)) throw error;
  watch.problem(subject, `not copied, because it cannot be read: ${error.message}`);
}

/** Marks the failure of an asynchronous read of the source, as `readSource` does. */
export function markUnreadable(error: unknown): unknown {
  return isUnreadable(error) ? new UnreadableSource(systemReason(error), { cause: error }) : error;
}
