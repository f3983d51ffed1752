/**
 * Defines the copies of one bucket on one target. Every kind of target implements this interface,
 * and passes tests/contract/targets.test.ts. Failures of the target are thrown as RemoteError.
 */

import type { Version } from "../../../store/model.ts";
import { isKey } from "../../../store/names.ts";
import {
  commonPrefix,
  findRule,
  type ReplicationTarget,
} from "../../../store/rules/replication_targets.ts";
import type { Store } from "../../../store/store.ts";
import type { Finding } from "../../../jobs/finding.ts";
import type { CopyResult } from "../../remote/copy_object.ts";
import type { LocalKey } from "../format/local_keys.ts";
import type { Keeping } from "../past/past_keeper.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type { ManifestDraft, ManifestName } from "../format/manifest.ts";
import type { RemoteRequest } from "../../remote/permissions.ts";
import type { RemoteBucket } from "../../remote/remote_bucket.ts";
import type { Horizon } from "../past/retention.ts";
import type { CopyReader } from "../past/copy_reader.ts";
import type { PinnedObject } from "../../../store/object_store.ts";
import type { PartialUploads } from "../../remote/partial_uploads.ts";

/** One target of one bucket. */
export interface BucketTarget {
  readonly bucket: string;
  readonly target: ReplicationTarget;
}

/** Both sides of a copy. */
export interface OpenTarget extends BucketTarget {
  readonly store: Store<unknown>;
  readonly destination: Destination;
}

export interface CopyOptions {
  /** Whether the key may lose its current copy, because its last known change is a deletion. */
  readonly mayDelete?: boolean;
  /** Selects the versions whose deletion is recorded. Any other absent version may be lost. */
  readonly isDeleted?: (version: Version) => boolean;
  /** Whether the copy may be damaged although its metadata matches. */
  readonly isResend?: boolean;
  /** Whether a request has changed the metadata, so that absent tags were removed and not lost. */
  readonly isUpdate?: boolean;
  /** The settings with which the replaced state is kept in the copy's past. */
  readonly keeping?: Keeping | undefined;
  readonly uploads?: PartialUploads | undefined;
  /** The state to copy if the key's file keeps growing. */
  readonly pinned?: PinnedObject | undefined;
}

/** A copy of one bucket on S3 has no past. The two other kinds have one. */
export type Destination = CurrentCopy | PastDestination;
export type PastDestination = MirrorCopy | ServerCopy;

/** The operations of every kind of copy. Disposing of one aborts its operations. */
interface Copy<Listing> extends Disposable {
  readonly signal: AbortSignal;
  /** Whether copies that run at the same time share their commits and directory syncs. */
  readonly sharesSyncs: boolean;
  /** Throws unless the target can receive copies. */
  ping(options?: PingOptions): Promise<void>;
  /** Waits for operations of this destination. If they take longer, disposes of it and throws. */
  within<T>(timeoutMs: number, operations: Promise<T>): Promise<T>;
  /**
   * Makes the key on the target match its current state. It is idempotent, and the caller must
   * serialize the calls for each key.
   */
  copy(key: string, options: CopyOptions): Promise<CopyResult>;
  /** Runs `work`, which changes only these keys, and looks each of them up only once. */
  sharingLookups<T>(keys: readonly string[], work: () => Promise<T>): Promise<T>;
  /** Lists the copies of a batch of keys, which spares `inspect` a request for each. */
  list(range: KeyRange): Promise<Listing>;
  /**
   * Compares a local key with its copy. Without a listing, this is a spot check for the eviction
   * guard or the drill, which asks only whether the key could be restored.
   */
  inspect(local: LocalKey, depth: Depth, listing?: Listing): Promise<Finding>;
  /** Returns one page of the keys that only the target has. */
  findExtras(query: ExtrasQuery): Promise<ExtrasPage>;
}

/** The copy of one bucket on S3, which has only the current objects. */
export interface CurrentCopy<Listing = unknown> extends Copy<Listing> {
  readonly kind: "bucket";
  readonly remote: RemoteBucket;
}

/** A copy that has all versions, and can keep a past. */
interface CopyWithPast<Listing> extends Copy<Listing> {
  /** Gives `work` the storage of the past. */
  usePast<T>(work: (storage: PastStorage) => Promise<T>): Promise<T>;
  /**
   * Records on the target that a catch-up has visited all local keys. Keys that only the target has
   * and that need an update go to `sync` first. `hasGap` is the field of `Progress`.
   */
  complete(sync: (key: string) => Promise<void>, hasGap: boolean): Promise<void>;
}

/** A bucket in a mirror, whose catalog lists what a restore must find. */
export interface MirrorCopy<Listing = unknown> extends CopyWithPast<Listing> {
  readonly kind: "mirror";
  /**
   * Deletes expired content from a mirror that is too full for `usePast`. Awaits `beforeDeleting`
   * first, but only if the mirror is present.
   */
  makeRoom(horizon: Horizon, beforeDeleting: () => Promise<void>): Promise<void>;
  /** Gives `work` the bucket that had this name at `atMs`, as a source for a restore. */
  readPast<T>(atMs: number, work: (source: CopyReader) => Promise<T>): Promise<T>;
  /** Stores the time up to which the copy has all changes. */
  recordCompleteTime(timeMs: number): Promise<void>;
}

/** A bucket in the copy of a whole server on S3. */
export interface ServerCopy<Listing = unknown> extends CopyWithPast<Listing> {
  readonly kind: "server";
  /** Whether the copy is encrypted, so that only this server can have written its objects. */
  readonly isSealed: boolean;
  /** Deletes what interrupted uploads have left, if their versions no longer exist. */
  deleteAbandoned(
    exclusively: (key: string, work: () => Promise<void>) => Promise<void>,
  ): Promise<void>;
  /** Stores the list of what a restore must find. */
  writeManifest(draft: ManifestDraft): Promise<ManifestName>;
}

/**
 * - `record`: compares the metadata of both sides.
 * - `hash`: also checks that the content exists, and compares the hashes that both sides recorded.
 * - `bytes`: also reads the content back and verifies it, as a restore does.
 */
export type Depth = "record" | "hash" | "bytes";

/** The keys of one batch, which all start with `prefix` and sort after `after`, up to `last`. */
export interface KeyRange {
  readonly keys: ReadonlySet<string>;
  readonly prefix: string;
  readonly after: string | undefined;
  readonly last: string;
}

export interface PingOptions extends Pick<RemoteRequest, "isSingleAttempt"> {
  readonly mayBeFull?: boolean;
  /** Whether the target has refused an upload for lack of space, so that a write must be tried. */
  readonly wasFull?: boolean;
}

export interface ExtrasQuery {
  readonly prefix: string;
  readonly covers: (key: string) => boolean;
  /** The token of the previous page. */
  readonly token: string | undefined;
}

export interface ExtrasPage {
  readonly keys: readonly string[];
  /** The keys whose copies were written by another server, or by an earlier bucket of this one. */
  readonly foreign?: ReadonlySet<string>;
  /** The token for the next page, or undefined at the end. */
  readonly token: string | undefined;
}

export const INSPECT_CONCURRENCY = 16;

/** Gives `work` the storage of the past. Returns undefined if this kind of copy has none. */
export async function usePastOf<T>(
  destination: Destination,
  work: (storage: PastStorage) => Promise<T>,
): Promise<T | undefined> {
  return destination.kind === "bucket" ? undefined : await destination.usePast(work);
}

export function isEncrypted(destination: Destination): boolean {
  return destination.kind === "server" && destination.isSealed;
}

/** Returns the place of the ordinary copies, unless the target is a mirror. */
export async function findRemote({ destination }: OpenTarget): Promise<RemoteBucket | undefined> {
  if (destination.kind === "mirror") return undefined;
  if (destination.kind === "bucket") return destination.remote;
  return await destination.usePast((it) => Promise.resolve(it.ordinary));
}

/** Yields the valid keys under the target's rules that only the target has, one page at a time. */
export async function* listExtras(
  destination: Destination,
  target: ReplicationTarget,
  prefix: string = commonPrefix(target),
): AsyncGenerator<readonly string[]> {
  const covers = (key: string): boolean => isKey(key) && findRule(target, key) !== undefined;
  let token: string | undefined;
  do {
    const page = await destination.findExtras({ prefix, covers, token });
    if (page.keys.length > 0) yield page.keys;
    token = page.token;
  } while (token !== undefined);
}
