/** Defines what all integrity checks share: their reports and their resume points. */

import { oneLine } from "../../base/one_line.ts";
import type { ReportStyle } from "../../base/report_style.ts";
import type { FoundDamage } from "../../store/damaged_objects.ts";
import type { ObjectMeta } from "../../store/object_store.ts";
import type { AccountItem } from "../account.ts";

/**
 * The kind of problem that a check found.
 *
 * - `damaged`: the bytes are corrupt, although the file was not modified.
 * - `unreadable`: reading the file fails.
 * - `missing`: recorded data does not exist.
 * - `changed`: the file differs from the recorded one.
 * - `touched`: the bytes match the record, but the mtime does not.
 * - `record`: the metadata cannot be read.
 * - `unrecorded`: a noncurrent version has a file but no record.
 * - `skipped`: an entry of the data directory cannot be a bucket or an object.
 */
export type FindingKind =
  | "damaged"
  | "unreadable"
  | "missing"
  | "changed"
  | "touched"
  | "record"
  | "unrecorded"
  | "skipped";

export interface CheckProblem {
  readonly kind: FindingKind;
  /** The affected item, usually `bucket/key`. */
  readonly subject: string;
  /** The description, which is printed after the subject and a colon. */
  readonly what: string;
  readonly isRepaired: boolean;
  /** Whether the running server reports the problem itself for as long as it lasts. */
  readonly isTracked?: boolean;
  /** Whether the item is a link or a special file in a served folder. The status omits those. */
  readonly isForeign?: boolean;
  /** Whether the item's bytes have the recorded hash, so that a repair leaves no doubt. */
  readonly isIntact?: boolean;
}

/** A resume point of a check, with the counts up to that point. It is stored as JSON. */
export interface CheckPoint {
  readonly place: readonly string[];
  readonly counts: { readonly [name: string]: number };
  /** The problems, by subject, that will be reported once the affected objects are known. */
  readonly untold?: { readonly [subject: string]: FindingKind };
}

export interface Checkable {
  /** Runs the check, resuming at `from` if given. Reports to `watch`, and rethrows its errors. */
  check(watch: CheckWatch, from: CheckPoint | undefined): Promise<CheckSummary>;
}

/** Receives each item of a check once, through `verified`, `skipped`, `problem` or `lacksKey`. */
export interface CheckWatch {
  verified(subject?: string): void;
  /** Reports an item that was not compared with a hash, although no problem is known. */
  skipped(item: AccountItem): void;
  /** Returns whether no master key decrypts an intact object, and reports the object if so. */
  lacksKey?(subject: string, meta: ObjectMeta): Promise<boolean>;
  /** Reports progress. The check chooses the unit of `done` and `total`. */
  progress(done: number, total: number, subject: string): void;
  /** `object` is set if the problem is unrepaired damage to the bytes of that version. */
  problem(problem: CheckProblem, object?: FoundDamage): void;
  /** Throttles the check after each step, which read `bytes`. If it throws, the check ends. */
  pace(bytes: number): Promise<void>;
  /**
   * Records that everything before `point` is checked and reported. If it throws, the check ends.
   */
  passed(point: CheckPoint): void;
}

/** The totals of a completed check. */
export type CheckSummary =
  | {
    readonly kind: "files";
    readonly buckets: number;
    readonly objects: number;
    /** The number of bytes that were read and compared with a hash. */
    readonly bytes: number;
    /** The recorded size of the objects that were not compared with a hash. */
    readonly unreadBytes: number;
    /**
     * The number of files without an index row, such as those added by hand. They are indexed when
     * they are first listed or read.
     */
    readonly unrecorded: number;
  }
  | {
    readonly kind: "content";
    readonly blocks: number;
    readonly bytes: number;
    readonly records: number;
    /** Whether the node's metadata is in PostgreSQL, which the check does not read. */
    readonly hasOnlyBlocks?: true;
    /** The number of referenced blocks that this node does not store. */
    readonly blocksElsewhere: number;
    /** The verified blocks of each disk, if the node has `--block-dirs`. */
    readonly disks?: readonly DiskTotals[];
  };

export interface DiskTotals {
  readonly path: string;
  readonly blocks: number;
  readonly bytes: number;
}

/** Returns one line for each disk of a check or a backup. */
export function describeDiskTotals(
  style: ReportStyle,
  disks: readonly DiskTotals[] = [],
): string[] {
  return disks.map(({ path, blocks, bytes }) =>
    oneLine(`disk ${path}: ${style.amount(blocks, "block", bytes)}`)
  );
}
