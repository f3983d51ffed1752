/**
 * Defines the records that the tasks in `sync` keep in a target's progress. Each record has one
 * owner, which is the only file that uses its writable type, and so can change it.
 */

import type { FolderScope } from "../../../store/folder_tree.ts";
import type { Coverage } from "../past/bucket_past.ts";

/** Owned by catch_up.ts. */
export interface ComparisonRecord {
  /** Whether changes were not queued, and no comparison has caught up with them yet. */
  isBehind: boolean;
  /**
   * Whether an older release has worked on a server-wide target since the last comparison. Release
   * 0.3.0 treats it as a bucket's own target, and so records neither versions nor deletions.
   */
  hasGap?: true | undefined;
  /** The comparison that is running or was interrupted. */
  comparison?: Comparison | undefined;
  /** The time at which the last comparison ended. */
  comparedMs: number;
  /** The default retention that the target had at the last comparison or manifest. */
  lockDays?: number | undefined;
  isGovernance?: boolean | undefined;
}

/** Owned by queue_drain.ts. */
export interface QueueRecord {
  /** The time up to which all queued changes have been processed. */
  syncedMs: number;
  /** The highest value from which `syncedMs` has followed a clock that went back. */
  formerSyncedMs?: number;
  /** Whether the queue had entries. Another peer may not have received them yet. */
  hasBacklog?: boolean;
}

/** Owned by file_scan.ts. */
export interface SearchRecord {
  /** Whether files were changed by hand, and the bucket has not been searched for more yet. */
  hasFoundFiles: boolean;
}

/** Owned by key_copier.ts. */
export interface CopyRecord {
  /** The reason why nothing can be copied at the moment. */
  outage?: string | undefined;
  copiedObjects: number;
  copiedBytes: number;
}

/** Owned by update_manifest.ts. */
export interface ManifestTimeRecord {
  /** The time of the last manifest, if the target has them. */
  manifestMs?: number | undefined;
}

/** Owned by past_upkeep.ts. */
export interface UpkeepRecord {
  /** The `Holds.revision` of the last complete expiry. */
  revision?: string | undefined;
  /** The start of the last complete expiry. */
  expiredMs?: number | undefined;
  /** The time up to which states may have expired. */
  horizonMs?: number | undefined;
  /** The size of everything that the target had of the bucket at its last count. */
  storedBytes?: number | undefined;
  /** The sum of `PastUsage.bytes` and `CopyRecord.copiedBytes` at that count. */
  countedBytes?: number | undefined;
  /** The `sinceMs` of the bucket's record on the target, once that has been written. */
  sinceMs?: number | undefined;
  hasTooManyFolders?: true | undefined;
  /** The reason why the record cannot be written, or why the expiry fails. */
  error?: string | undefined;
}

/** Owned by queue_gaps.ts. */
export interface CoverageRecord {
  coverage?: Coverage | undefined;
  /** Whether the bucket's record on the target lacks the present `coverage`. */
  hasNewCoverage?: true | undefined;
  /** The time from which changes have missed the queue, until a comparison has found them. */
  unqueuedMs?: number | undefined;
}

/** Owned by folder_hashes.ts. */
export interface FoldersRecord {
  /** The combined hash of all folders in the last search. */
  foldersHash?: string | undefined;
  /** The start of the search that found a change which is not recorded yet. */
  foldersChangedMs?: number | undefined;
  /** The only folders that have changed, if `timeMs` equals `foldersChangedMs`. */
  changedFolders?: (FolderScope & { readonly timeMs: number }) | undefined;
}

/** The current objects that the first comparison has finished, and those that the bucket has. */
export interface FirstCopy {
  readonly objects: number;
  readonly bytes: number;
  readonly totalObjects: number;
  readonly totalBytes: number;
  readonly secondsLeft?: number;
}

export interface Comparison {
  firstCopy?: FirstCopy | undefined;
  readonly startedMs: number;
  /** The last key that was compared and copied. */
  after?: string | undefined;
  /**
   * The value of `unlistedFailures` when this comparison started. The comparison resets that
   * counter and recounts, so reports show the larger of the two numbers until it ends.
   */
  readonly unlistedBefore: number;
  /** The reason why the comparison is not advancing. */
  error?: string | undefined;
}
