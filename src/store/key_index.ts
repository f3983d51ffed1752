/**
 * Defines the metadata index, which stores everything about buckets, keys and uploads except the
 * bytes. An implementation only orders versions. All other S3 rules are passed to it as functions.
 * The implementations use SQLite, CASPaxos among peers, and PostgreSQL.
 */

import { MiB } from "../base/limits.ts";
import type {
  EventQueue,
  NewEvent,
  QueuedEvent,
  Rule,
  StoredPart,
  StoredVersion,
  UploadState,
  Version,
} from "./model.ts";
import type * as api from "./object_store.ts";
import type { FolderScope, FolderTree } from "./folder_tree.ts";

/**
 * Methods that take a bucket throw NoSuchBucket if it does not exist, and ServiceUnavailable while
 * its contents cannot be determined.
 */
export interface KeyIndex<Blob> extends api.IndexQueries, AsyncDisposable {
  /**
   * Creates or updates a bucket. `rule` maps its current state to the new one, and may be retried.
   */
  changeBucket(
    name: string,
    rule: (bucket: api.BucketInfo | undefined, nowMs: number) => api.BucketInfo,
  ): Promise<void>;
  /**
   * Deletes a bucket and aborts its uploads. Throws BucketNotEmpty. If the deletion races with a
   * write to the bucket, one of them fails.
   */
  deleteBucket(name: string): Promise<void>;

  /** Returns the named version, or the current version if none is named. */
  find(target: api.VersionAddress): Promise<StoredVersion<Blob> | undefined>;
  /** Returns the parts of a multipart object, or undefined for any other object. */
  findParts(target: api.VersionAddress): Promise<readonly api.ObjectPart[] | undefined>;
  /**
   * Applies a rule to one key, atomically and linearizably. Resolves when the change is durable. If
   * `rule` throws, the state that it saw is made durable before the error is rethrown, so that no
   * request is rejected because of a write that a crash then undoes. Imports and repairs have no
   * `cause`.
   */
  change<Answer>(
    target: api.VersionAddress & { readonly uploadId?: string },
    rule: Rule<Blob, Answer>,
    cause?: api.Cause,
  ): Promise<Answer>;
  /** Implements `ObjectStore.rename`. Only an engine whose objects are files has this method. */
  rename?(rename: Rename): Promise<void>;
  /**
   * Lists the queues that have undelivered events. An implementation MUST persist `Change.events`
   * atomically with their change, and retain them until `removeEvents`. That holds even if the
   * process is killed, the key changes again, or the bucket is deleted. Several servers may read
   * the same events. An implementation MAY stop counting a queue at `countMax`.
   */
  listEventQueues(countMax?: number): Promise<readonly EventQueue[]>;
  /**
   * Returns up to about `limit` events, oldest first, starting after the queued event `after` if it
   * is given. The events of one key are in the order of its changes. The result MUST NOT be empty
   * if there is such an event.
   */
  listEvents(
    queue: EventQueue,
    limit: number,
    after?: QueuedEvent,
  ): Promise<readonly QueuedEvent[]>;
  removeEvents(events: readonly QueuedEvent[]): Promise<void>;
  listVersions(bucket: string, query: api.VersionQuery): Promise<api.VersionPage>;

  createUpload(upload: Omit<api.UploadInfo, "initiatedMs" | "uploadId">): Promise<api.UploadInfo>;
  findUpload(target: api.UploadAddress): Promise<UploadState | undefined>;
  /** Removes an upload. Returns false if it does not exist. */
  removeUpload(target: api.UploadAddress): Promise<boolean>;
  /** Stores a part, replacing any part with the same number. Throws NoSuchUpload. */
  putPart(
    target: api.UploadAddress,
    part: Omit<api.PartInfo, "modifiedMs">,
    blob: Blob,
  ): Promise<api.PartInfo>;
  /** Lists the parts with numbers greater than `after`, in ascending order. */
  listParts(
    target: api.UploadAddress,
    after: number,
    limit: number,
  ): Promise<readonly StoredPart<Blob>[]>;

  /** Present if the objects are files that other programs can change. */
  readonly fileChanges?: FileChanges;
  readonly moves?: FileMoves;
  readonly tree?: FolderTree;
  /** Makes the next listings read the bucket's directories, unless their times can be trusted. */
  expireScans?(bucket: string): Promise<void>;
  /**
   * Records and queues a new state of a file above BUSY_FILE_BYTES_MIN, and leaves its hash to the
   * next lookup. Returns the object's time, or undefined if the file does not wait for its hash.
   */
  recordUnhashed?(target: api.KeyAddress): Promise<number | undefined>;
  /** Returns whether a process has the key's file open for writing, or undefined if unknown. */
  isOpenForWriting?(target: api.KeyAddress): Promise<boolean | undefined>;
  /** Yields the recorded keys whose files are missing or were modified, and records nothing. */
  listStaleKeys?(bucket: string, prefix?: string): AsyncIterable<string>;
}

/** Above this size, background work does not read a file again after each of its changes. */
export const BUSY_FILE_BYTES_MIN = 1 * MiB;

/** The request for `KeyIndex.rename`, with the rules of S3 as callbacks. */
export interface Rename extends Pick<api.RenameRequest, "bucket" | "from" | "to" | "repairsLinks"> {
  /** Whether the renamed object replaces the one at `to`, which is then passed to `admit`. */
  readonly mayReplace: boolean;
  /** Throws unless the objects may be renamed. No request can change them during the rename. */
  admit(
    objects: readonly api.ObjectInfo[],
    nowMs: number,
    replaced?: api.ObjectInfo,
  ): Promise<void>;
  /** Returns the events for a new key, to which an object is added, or for an old key. */
  announce(outcome: RenameOutcome): readonly NewEvent[];
}

export interface RenameOutcome {
  readonly bucket: api.BucketInfo;
  readonly timeMs: number;
  readonly old: api.ObjectInfo | undefined;
  /** The version that is now current, if there is one. */
  readonly added: Version | undefined;
}

/** Runs a search of all files of a bucket if they may have changed. */
export type FileSearch = (search: () => Promise<void>) => Promise<void>;

/** The entries that the watcher has named. Anything may have changed below one of `trees`. */
export interface SearchScope extends FolderScope {
  /** The keys of the files, which may have disappeared. */
  readonly keys: readonly string[];
}

/** The position of one job among the reports of a bucket's watcher. */
export interface SearchCursor {
  /**
   * Returns why the reports do not suffice, so that all files must be searched.
   * - `overflow`: something has changed, but the watcher could not name it.
   * - `unwatched`: no watch has covered all the time since the last search of all files.
   * - `routine`: the daily window has opened, because some changes cause no report.
   */
  findLapse(): "overflow" | "unwatched" | "routine" | undefined;
  /** Returns whether the watcher has named an entry since the last search. */
  hasReports(): boolean;
  searchAll(search: () => Promise<void>): Promise<void>;
  searchReported(search: (scope: SearchScope) => Promise<void>): Promise<void>;
}

/** The reason why a bucket is not watched. Watching is paused while it has many requests. */
export type WatchGap =
  | { readonly kind: "paused" }
  | { readonly kind: "failed"; readonly reason: string };

/** Lets jobs leave a disk asleep while its files are unchanged. */
export interface FileChanges {
  /** Returns the entries that have changed since a time, if the watcher can name them all. */
  findReported(bucket: string, sinceMs: number): SearchScope | undefined;
  /** Returns a number that differs after every change of the bucket that is known. */
  revisionOf(bucket: string): number;
  /** Returns the sequence number of the watcher's last report that may concern the prefix. */
  countReports(bucket: string, prefix?: string): number;
  findWatchGap(bucket: string): WatchGap | undefined;
  /**
   * Returns the time since which a blocked watcher may have held back changes, if it is blocked.
   */
  findStallMs(bucket: string): Promise<number | undefined>;
  /** Dates every change as possibly earlier than now, until a search of all files has followed. */
  doubtWatcher(bucket: string): Promise<void>;
  openSearch(bucket: string): FileSearch;
  /** With `datesChanges`, the searches must cover all keys, and then bound the times of changes. */
  openCursor(bucket: string, datesChanges: boolean): SearchCursor;
}

/** Recognizes the files that another program has renamed or moved within a replicated bucket. */
export interface FileMoves {
  /** Returns the numeric value of the latest event's sequencer. */
  lastSequence(): number;
  /**
   * Finds the moves after a search of the prefix. `searched` is the `lastSequence` at its start.
   */
  pair(bucket: string, prefix: string, searched: number): Promise<void>;
  /** Returns the key to which the file went when it last disappeared. */
  findNewKey(old: api.KeyAddress): string | undefined;
  /** Returns the keys that probably had this file. The caller must compare the content. */
  listOldKeys(present: api.KeyAddress): readonly string[];
}
