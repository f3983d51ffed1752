/**
 * Tracks the buckets and keys whose files cannot be materialized, for example because a directory
 * is read-only, belongs to another user, or is obstructed. New writes to them are refused instead
 * of being acknowledged. Acknowledged writes stay in the journal and are retried with exponential
 * backoff.
 */

import { backoffMs } from "../../base/async/backoff.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import type { FileTree } from "./file_tree.ts";
import { findForeignOwner, type ForeignOwner } from "./foreign_owner.ts";
import { changeDenied, isProtected } from "./protected_files.ts";
import { errorCodeOf, isDiskFull, isMissing } from "../../base/disk/files.ts";
import { advise } from "../../base/problem.ts";
import type { Outages } from "../../base/disk/outages.ts";
import { DiskStalled, unlessStalled } from "../../base/disk/disk_channel.ts";
import { glance } from "../../base/disk/lookups.ts";
import { probeBucket } from "./bucket_mounts.ts";

export const MATERIALIZE_RETRY_MS = 1_000; // the initial backoff after materializing fails
const MATERIALIZE_RETRY_MS_MAX = 60_000;
export const STUCK_KEYS_PER_BUCKET_MAX = 100; // keys that cannot be materialized

interface BucketFault {
  /** The keys whose journal entries failed to materialize. */
  readonly waiting: Set<string>;
  /** Whether the bucket's whole directory is unwritable. */
  isBucketBlocked: boolean;
  error: unknown;
  retries: number;
  retryAtMs: number;
}

export class WriteFaults {
  readonly #tree: FileTree;
  readonly #outages: Outages;
  /** The buckets whose directories were writable at the last probe. */
  readonly #writable = new Set<string>();
  /** The buckets whose last probe failed because a disk was full. */
  readonly #full = new Set<string>();
  readonly #faults = new Map<string, BucketFault>();

  constructor(tree: FileTree, outages: Outages) {
    this.#tree = tree;
    this.#outages = outages;
  }

  /** Returns whether the bucket's whole directory is unwritable. */
  isBlocked(bucket: string): boolean {
    return this.#faults.get(bucket)?.isBucketBlocked ?? false;
  }

  /** Whether the journal holds acknowledged changes that could not be applied to the files. */
  get hasStuckKeys(): boolean {
    return this.#faults.values().some((fault) => fault.waiting.size > 0);
  }

  /** Returns the buckets whose probe failed on a full disk and still does. */
  listFull(): string[] {
    return [...this.#full].filter((bucket) => unlessStalled(() => this.try(bucket)) === "full");
  }

  listBlocked(): string[] {
    return [...this.#faults.keys()].filter((bucket) => this.isBlocked(bucket));
  }

  /**
   * Throws ServiceUnavailable or StorageFull if writing or removing the key's file is expected to
   * fail, and AccessDenied if it is not allowed.
   */
  require(bucket: string, key: string, action: "write" | "remove"): void {
    if (this.#tree.places.isReadOnly(bucket)) {
      throw accessDenied("The server's configuration makes this bucket read-only.");
    }
    if (action === "write" && this.#tree.isIgnored(bucket, key)) {
      throw accessDenied("This bucket does not serve system folders such as @eaDir and #recycle.");
    }
    const isFull = !this.#writable.has(bucket) && this.try(bucket) === "full";
    if (isFull && action === "write") throw new S3Error("StorageFull");
    const fault = this.#faults.get(bucket);
    if (fault === undefined) return;
    // Removals get a higher limit, because they may free space on a full disk.
    const waitingMax = STUCK_KEYS_PER_BUCKET_MAX * (action === "remove" ? 2 : 1);
    // The changes of protected files are refused before their commit, so they need no limit.
    const isAtLimit = fault.waiting.size >= waitingMax &&
      !isProtected(this.#tree, bucket, [...fault.waiting].at(-1) ?? "");
    const isRefused = fault.isBucketBlocked ||
      (fault.waiting.has(key) ? action === "write" : isAtLimit);
    if (!isRefused) return;
    const { error, isBucketBlocked } = fault;
    throw refusal(error, isBucketBlocked ? findForeignOwner(this.#tree, bucket, error) : undefined);
  }

  /**
   * Probes whether the bucket's directory is writable, unless the bucket is in backoff. Returns
   * "full" if a full disk made the probe inconclusive.
   */
  try(bucket: string): "full" | undefined {
    return this.isDue(bucket) ? this.#tryNow(bucket) : undefined;
  }

  #tryNow(bucket: string): "full" | undefined {
    try {
      probeBucket(this.#tree, bucket);
      this.#full.delete(bucket);
      this.#writable.add(bucket);
      const fault = this.#faults.get(bucket);
      if (fault?.isBucketBlocked) {
        fault.isBucketBlocked = false;
        fault.retryAtMs = performance.now();
      }
      this.#endIfOver(bucket);
    } catch (error) {
      if (error instanceof DiskStalled) throw error;
      if (isDiskFull(error)) {
        this.#full.add(bucket);
        return "full";
      }
      this.#full.delete(bucket);
      // A missing directory is not a fault here. The journal creates it or reports the failure.
      if (isMissing(error)) return undefined;
      const foreign = findForeignOwner(this.#tree, bucket, error);
      this.#recordFault(bucket, error, foreign).isBucketBlocked = true;
    }
    return undefined;
  }

  /** Forces a new probe. Call this when the bucket's directory has been replaced. */
  recheck(bucket: string): void {
    this.#writable.delete(bucket);
  }

  /** Returns whether the bucket's backoff has elapsed. */
  isDue(bucket: string): boolean {
    if (this.#tree.disks.of(bucket).state === "hanging") return false;
    return performance.now() >= (this.#faults.get(bucket)?.retryAtMs ?? 0);
  }

  noteFailure(bucket: string, key: string, error: unknown): void {
    if (error instanceof DiskStalled) return; // The disk reports its own state.
    this.#recordFault(bucket, error).waiting.add(key);
    this.#tryAgain(bucket);
  }

  /** Returns the error for a protected file, and probes the bucket's whole directory. */
  noteDenied(bucket: string): S3Error {
    queueMicrotask(() => this.#tryAgain(bucket)); // The caller may be in a transaction.
    return changeDenied();
  }

  /** Probes whether a failure affects the whole bucket or only one key. */
  #tryAgain(bucket: string): void {
    if (this.#writable.delete(bucket)) void glance(() => unlessStalled(() => this.#tryNow(bucket)));
  }

  noteSuccess(bucket: string, key: string): void {
    if (this.#faults.get(bucket)?.waiting.delete(key)) this.#endIfOver(bucket);
  }

  /** Clears the state of a deleted bucket. */
  forget(bucket: string): void {
    this.#full.delete(bucket);
    this.#writable.delete(bucket);
    this.#end(bucket);
  }

  #recordFault(bucket: string, error: unknown, foreign?: ForeignOwner): BucketFault {
    const now = performance.now();
    const fault = this.#faults.get(bucket) ??
      { waiting: new Set(), isBucketBlocked: false, error, retries: 0, retryAtMs: now };
    this.#faults.set(bucket, fault);
    fault.error = error;
    if (now >= fault.retryAtMs) {
      const delayMs = backoffMs(fault.retries++, MATERIALIZE_RETRY_MS, MATERIALIZE_RETRY_MS_MAX);
      fault.retryAtMs = now + delayMs;
    }
    const failure = error instanceof Error ? error.message || error.name : String(error);
    const reason = foreign === undefined ? failure : `${failure}; ${foreign.fact}`;
    const actions = foreign?.actions ??
      advise("Check the disk and the permissions of the bucket's directory");
    this.#outages.begin(
      outageOf(bucket),
      `files of the bucket ${bucket} cannot be materialized: ${reason}; affected writes are refused until this is fixed`,
      actions,
    );
    return fault;
  }

  #endIfOver(bucket: string): void {
    const fault = this.#faults.get(bucket);
    if (fault?.isBucketBlocked === false && fault.waiting.size === 0) this.#end(bucket);
  }

  #end(bucket: string): void {
    this.#faults.delete(bucket);
    this.#outages.end(outageOf(bucket), `files of the bucket ${bucket} can be materialized again`);
  }
}

/**
 * Returns the outage key for write faults. The plain bucket name is the key for a missing
 * directory.
 */
function outageOf(bucket: string): string {
  return `writes to ${bucket}`;
}

function refusal(cause: unknown, foreign: ForeignOwner | undefined): S3Error {
  if (isDiskFull(cause)) return new S3Error("StorageFull", { cause });
  const system = errorCodeOf(cause);
  const reason = typeof system === "string" ? ` (${system})` : "";
  const explanation = foreign === undefined ? "." : `: ${foreign.fact}. ${foreign.clientRemedy}`;
  const message =
    `The server currently cannot write to the directory of this bucket or key${reason}${explanation}`;
  return new S3Error("ServiceUnavailable", { message, cause });
}
