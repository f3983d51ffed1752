/**
 * `zs3 check` and the scrub for a standalone store. It verifies each object's data against its
 * recorded hash, and the catalog against the directories. The check only reads, so it can run while
 * a server is writing. An apparent fault is checked again and reported only if it persists. Repairs
 * require exclusive use of the data directory.
 */

import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import type {
  CheckPoint,
  CheckSummary,
  CheckWatch,
  ProblemKind,
} from "../../jobs/maintenance/check.ts";
import { EtagHash, findContentHash } from "../../store/etag_hash.ts";
import type { ObjectIdentity } from "../../store/damaged_objects.ts";
import { noncurrentInfo } from "./read_verifier.ts";
import { errorCodeOf, type Files } from "../../base/disk/files.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FileTree } from "../files/file_tree.ts";
import {
  findUnreadable,
  listNonBuckets,
  type SkippedEntry,
  unreadableEntry,
  walkBucket,
} from "../files/tree_walk.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { isSameSnapshot, type ObjectSnapshot, takeSnapshot } from "../catalog/object_snapshot.ts";
import { describesFile, filePartSizes, objectInfo } from "../../store/rows/object_row.ts";

import { yieldToEventLoop } from "../../base/async/concurrency.ts";
import { VersionFiles, versionPlace } from "../files/version_files.ts";
import { RESCAN_BATCH } from "../../store/all_versions.ts";

export interface CheckedStore {
  readonly read: CatalogSession;
  /** Runs `read` on one snapshot of the catalog. */
  inSnapshot<T>(read: () => T): T;
  readonly tree: FileTree;
  readonly files: Files;
  readonly repair: StoreRepair | undefined;
  /**
   * Whether to verify only the recorded objects, and to ignore files that were added or removed.
   */
  readonly isScrub?: boolean;
}

/** The repair operations, which require exclusive use of the store. */
export interface StoreRepair {
  /** Updates the row to match the key's file, as a request for the object would. */
  refresh(bucket: string, key: string): Promise<void>;
  /** Sets the file's mtime to the recorded one. */
  retime(row: ObjectRow, path: string): void;
  /**
   * Records the file's damaged content as the object's data. Returns false if the operator did not
   * ask for that, or if the object is encrypted.
   */
  accept(row: ObjectRow, path: string): Promise<boolean>;
  /**
   * Removes a bucket whose directory is missing. Returns false if the bucket's disk is merely
   * unmounted.
   */
  forgetBucket(name: string): Promise<boolean>;
  /** Removes a noncurrent version whose file is missing. */
  forgetVersion(row: VersionRow): Promise<void>;
  /** Records a noncurrent version that has a file but no row. */
  adoptVersion(bucket: string, key: string, id: string): Promise<void>;
  /** Records the bucket's files that have no row. */
  adopt(bucket: string): Promise<void>;
}

interface Snapshot extends ObjectSnapshot {
  readonly row: ObjectRow;
}

interface Fault {
  readonly kind: ProblemKind;
  readonly what: string;
  readonly path?: string | undefined;
  readonly etag?: string | undefined;
  /** Whether the disk reported an I/O error, which is repaired like a wrong hash. */
  readonly isBadSector?: boolean;
}

type Counts = { buckets: number; objects: number; bytes: number; unrecorded: number };

/**
 * The phase of a bucket's check. A checkpoint's `place` is `[bucket, stage, key]`, where the key is
 * the last checked one in "rows", and the next one with noncurrent versions in "files".
 */
type Stage = "rows" | "files" | "done";

/** The faults of a current version that are not changes by another program. */
const DAMAGE: readonly (ProblemKind | undefined)[] = ["damaged", "unreadable"];

const RETRIES_MAX = 20;
const RETRY_DELAY_MS = 50;

export class StoreCheck {
  readonly #store: CheckedStore;
  readonly #watch: CheckWatch;
  readonly #versions: VersionFiles;
  readonly #counts: Counts = { buckets: 0, objects: 0, bytes: 0, unrecorded: 0 };
  #bytesTotal = 0;

  constructor(store: CheckedStore, watch: CheckWatch) {
    this.#store = store;
    this.#watch = watch;
    this.#versions = new VersionFiles(store.tree, store.files, true);
  }

  /** Runs the check, optionally resuming from a checkpoint that was passed to `watch.passed`. */
  async run(from?: CheckPoint): Promise<CheckSummary> {
    const [fromBucket = "", stage = "rows", fromKey = ""] = from?.place ?? [];
    Object.assign(this.#counts, from?.counts);
    const { files, tree, isScrub } = this.#store;
    if (from === undefined && !isScrub) {
      for (const entry of listNonBuckets(files, tree.dataDir)) this.#reportSkipped(entry);
    }
    const buckets = await this.#listBuckets();
    for (const bucket of buckets) await this.#addToTotal(bucket);
    for (const bucket of buckets) {
      if (bucket < fromBucket || (bucket === fromBucket && stage === "done")) continue;
      const isBegun = bucket === fromBucket;
      if (await this.#isThere(bucket)) {
        if (!isBegun || stage === "rows") await this.#checkRows(bucket, isBegun ? fromKey : "");
        await this.#checkVersions(bucket, isBegun && stage === "files" ? fromKey : "");
        if (!isScrub) await this.#countUnrecorded(bucket);
        if (!isScrub) await this.#checkVersionFiles(bucket);
        if (bucket !== SYSTEM_BUCKET) this.#counts.buckets++;
      }
      this.#passed(bucket, "done");
    }
    return { kind: "files", ...this.#counts };
  }

  async #listBuckets(): Promise<string[]> {
    const folders = await this.#store.tree.listBuckets();
    const rows = this.#store.read.listBuckets().map((row) => row.name);
    return [...new Set([...folders, ...rows])].sort();
  }

  /** Sums in batches, because one query would block a running server. */
  async #addToTotal(bucket: string): Promise<void> {
    for (let after: string | null = ""; after !== null;) {
      const { bytes, key } = this.#store.read.sumObjects(bucket, after, RESCAN_BATCH);
      this.#bytesTotal += bytes;
      after = key;
      await this.#rest();
    }
  }

  /** Lets a scrub yield to requests after a step that may have read no data. */
  async #rest(): Promise<void> {
    if (this.#store.isScrub) await this.#watch.pace(0);
  }

  async #checkRows(bucket: string, after: string): Promise<void> {
    for (const keys of this.#store.read.scanKeys(bucket, after, RESCAN_BATCH)) {
      for (const key of keys) {
        const size = await this.#verify(bucket, key);
        if (size !== undefined) {
          if (bucket !== SYSTEM_BUCKET) this.#counts.objects++;
          this.#counts.bytes += size;
        }
        this.#passed(bucket, "rows", key);
        await this.#rest();
      }
    }
    this.#passed(bucket, "files");
  }

  async #checkVersions(bucket: string, from: string): Promise<void> {
    let key = from;
    for (const rows of this.#store.read.allVersions(bucket, RESCAN_BATCH, from)) {
      for (const row of rows) {
        if (row.key !== key) this.#passed(bucket, "files", key = row.key);
        if (row.meta !== null) await this.#checkVersion(row);
        await this.#rest();
      }
    }
  }

  /**
   * Checks a noncurrent version. Its file never changes, so a fault needs no second check unless
   * the version was deleted concurrently.
   */
  async #checkVersion(row: VersionRow): Promise<void> {
    const { read, repair } = this.#store;
    const { bucket, key, id } = row;
    const subject = `${bucket}/${key} (version ${id})`;
    const fault = await this.#versionFault(row, read.findVersionParts(bucket, key, id));
    const isThere = read.findVersionAt(bucket, key, id) !== undefined;
    if (fault === undefined) {
      this.#counts.objects++;
      this.#counts.bytes += row.size;
    } else if (isThere) {
      if (fault.kind === "missing") await repair?.forgetVersion(row);
      this.#report(subject, fault, fault.kind === "missing", noncurrentInfo(row));
    }
  }

  /** Finds version files without a row, which remain after the catalog is lost. */
  async #checkVersionFiles(bucket: string): Promise<void> {
    const { repair } = this.#store;
    const onUnreadable = (path: string, error: unknown) =>
      this.#reportSkipped(unreadableEntry({ bucket: "" }, path, error));
    for await (const { key, id } of this.#versions.list(bucket, onUnreadable)) {
      if (this.#isVersionRecorded(bucket, key, id)) continue;
      await pause(); // A version's file is created before its row and removed after it.
      if (this.#isVersionRecorded(bucket, key, id)) continue;
      try {
        await repair?.adoptVersion(bucket, key, id);
      } catch (error) {
        onUnreadable(`${bucket}/${key} (version ${id})`, error);
        continue;
      }
      const what = "its file exists but is not in the catalog";
      this.#report(`${bucket}/${key} (version ${id})`, { kind: "unrecorded", what }, true);
    }
  }

  #isVersionRecorded(bucket: string, key: string, id: string): boolean {
    const { read } = this.#store;
    return this.#store.inSnapshot(() => {
      const newest = read.findObject(bucket, key);
      const file = this.#versions.find(bucket, key, id);
      // The current version can also have a file here, before it is replaced or after a promotion.
      return file === undefined || newest?.version === id ||
        (newest?.version === null && describesFile(newest, file.stat)) ||
        read.findVersionAt(bucket, key, id) !== undefined ||
        read.findJournal(bucket, versionPlace(key, id)) !== undefined;
    });
  }

  async #versionFault(
    row: VersionRow,
    parts: string | undefined,
  ): Promise<Fault | undefined> {
    const { bucket, key, id, size, meta } = row;
    const info = noncurrentInfo(row);
    const expected = info && findContentHash(info);
    try {
      const path = this.#versions.findExpected(bucket, key, id)?.path;
      if (path === undefined) return { kind: "missing", what: "its file is gone" };
      if (expected === undefined) return undefined;
      const found = await this.#hash({ bucket, key, size, meta: meta ?? "" }, parts, path);
      return found === expected ? undefined : damage(expected, found, "bytes");
    } catch (error) {
      if (!isReadError(error)) throw error;
      return unreadable(error);
    }
  }

  /**
   * Returns whether the bucket's directory exists or is about to be created, and reports a missing
   * one.
   */
  async #isThere(bucket: string): Promise<boolean> {
    for (let isAgain = false;; isAgain = true) {
      const { row, entry } = this.#store.inSnapshot(() => ({
        row: this.#store.read.findBucket(bucket),
        entry: this.#store.read.findJournal(bucket, ""),
      }));
      if (entry !== undefined) return entry.action === "makeBucket";
      if (this.#store.tree.findBucket(bucket) !== undefined) return true;
      if (row === undefined) return false;
      if (this.#store.isScrub) return false;
      if (isAgain) break;
      await pause();
    }
    const isRepaired = await this.#store.repair?.forgetBucket(bucket) ?? false;
    this.#report(bucket, { kind: "missing", what: "its directory is missing" }, isRepaired);
    return false;
  }

  /**
   * Verifies an object, and reports a fault that is seen twice in a row. Returns the object's size,
   * or undefined if it has been deleted.
   */
  async #verify(bucket: string, key: string, isRepeat = false): Promise<number | undefined> {
    let last: { readonly snapshot: Snapshot; readonly fault: Fault } | undefined;
    for (let round = 0;; round++) {
      const snapshot = this.#takeSnapshot(bucket, key);
      if (snapshot === undefined) return undefined;
      this.#watch.progress(this.#counts.bytes, this.#bytesTotal, `${bucket}/${key}`);
      const fault = await this.#findFault(snapshot);
      const isIgnored = this.#store.isScrub && !DAMAGE.includes(fault?.kind);
      if (fault === undefined || isIgnored) return snapshot.row.size;
      const isSame = last !== undefined && isSameSnapshot(last.snapshot, snapshot) &&
        last.fault.kind === fault.kind && last.fault.etag === fault.etag;
      if (isSame || round >= RETRIES_MAX) {
        // An object that differs on every attempt is being rewritten continuously and is not
        // damaged.
        if (isSame) await this.#repairAndReport(snapshot.row, fault);
        // Known damage survives the repair of a changed file, and must still be reported.
        const isRefreshed = isSame && fault.kind === "changed" && this.#store.repair !== undefined;
        return isRefreshed && !isRepeat ? await this.#verify(bucket, key, true) : snapshot.row.size;
      }
      last = { snapshot, fault };
      await pause();
    }
  }

  #takeSnapshot(bucket: string, key: string): Snapshot | undefined {
    const { row, ...snapshot } = this.#store.inSnapshot(() =>
      takeSnapshot(this.#store.read, bucket, key)
    );
    return row && { row, ...snapshot };
  }

  /** Returns the object's fault, or undefined if none is detected. */
  async #findFault(snapshot: Snapshot): Promise<Fault | undefined> {
    try {
      return snapshot.entry?.action === "write"
        ? this.#checkBody(snapshot)
        : await this.#checkFile(snapshot);
    } catch (error) {
      if (!isReadError(error)) throw error;
      return unreadable(error);
    }
  }

  /** Checks an object whose body is still in the journal. */
  #checkBody({ row, entry, parts }: Snapshot): Fault | undefined {
    const body = this.#store.read.findJournalBody(entry?.seq ?? 0);
    if (body === undefined) {
      return { kind: "missing", what: "its body is missing from the journal" };
    }
    const expected = findContentHash(objectInfo(row, null));
    if (expected === undefined) return undefined;
    const hash = new EtagHash(parts === undefined ? undefined : filePartSizes(parts, row.meta));
    hash.update(body);
    const etag = hash.digest();
    return etag === expected ? undefined : damage(expected, etag, "bytes in the journal");
  }

  async #checkFile(snapshot: Snapshot): Promise<Fault | undefined> {
    const { row, entry } = snapshot;
    const { tree, files } = this.#store;
    const temp = typeof entry?.temp === "string" ? tree.temps.path(entry.temp) : undefined;
    const waiting = temp === undefined ? undefined : files.stat(temp);
    const found = temp !== undefined && waiting !== undefined
      ? { path: temp, stat: waiting }
      : tree.findRecorded(row.bucket, row.key, undefined);
    if (found === undefined) return { kind: "missing", what: "its file is gone" };
    const { path, stat } = found;
    files.open(path)?.close(); // Also detects unreadable files that are not hashed below.
    const isDescribed = describesFile(row, stat);
    // A scan found the file, and it has not been hashed yet.
    if (row.etag === null) return undefined;
    const expected = findContentHash(objectInfo(row, null));
    if (expected === undefined) return isDescribed ? undefined : changed();
    if (stat.size !== row.size) return changed(path);
    const etag = await this.#hash(row, snapshot.parts, path);
    if (etag === expected) {
      return isDescribed ? undefined : {
        kind: "touched",
        what: "its file has a different modification time, but the content is intact",
        path,
      };
    }
    return isDescribed ? { ...damage(expected, etag, "bytes"), path } : changed(path);
  }

  /** Computes the ETag of a file. Returns undefined if the file is missing or truncated. */
  #hash(
    row: Pick<ObjectRow, "bucket" | "key" | "size" | "meta">,
    parts: string | undefined,
    path: string,
  ): Promise<string | undefined> {
    const partSizes = parts === undefined ? undefined : filePartSizes(parts, row.meta);
    let done = this.#counts.bytes;
    const pace = (bytes: number) => {
      this.#watch.progress(done += bytes, this.#bytesTotal, `${row.bucket}/${row.key}`);
      return this.#watch.pace(bytes);
    };
    return hashFile(this.#store.files, path, row.size, { partSizes, pace });
  }

  /**
   * Repairs a fault if possible, and reports it. The hash of corrupt data is recorded only if the
   * operator asked for that.
   */
  async #repairAndReport(row: ObjectRow, fault: Fault): Promise<void> {
    const { repair } = this.#store;
    const { bucket, key } = row;
    let isRepaired = false;
    switch (fault.kind) {
      case "missing":
      case "changed":
        await repair?.refresh(bucket, key);
        isRepaired = true;
        break;
      case "touched":
        if (fault.path !== undefined) repair?.retime(row, fault.path);
        isRepaired = true;
        break;
      case "damaged":
        if (fault.path !== undefined) {
          isRepaired = await repair?.accept(row, fault.path) ?? false;
        }
    }
    const info = objectInfo(row, this.#store.read.findBucket(bucket)?.versioning ?? null);
    this.#report(`${bucket}/${key}`, fault, isRepaired, info);
  }

  #report(subject: string, fault: Fault, isRepaired: boolean, object?: ObjectIdentity): void {
    const { kind, what, isBadSector } = fault;
    const isDone = isRepaired && this.#store.repair !== undefined;
    const isDamaged = !isDone && (kind === "damaged" || isBadSector);
    this.#watch.problem(
      { kind, subject, what, isRepaired: isDone },
      isDamaged ? object : undefined,
    );
  }

  /** Counts the files without a row, which become objects when their directory is next listed. */
  async #countUnrecorded(bucket: string): Promise<void> {
    let found = 0;
    const root = this.#store.tree.rootOf(bucket);
    for await (const entry of walkBucket(root)) {
      if (entry.kind !== "file") this.#reportSkipped(entry);
      else if (!this.#isRecorded(bucket, entry.key)) {
        const skipped = findUnreadable(root, entry.path);
        if (skipped !== undefined) this.#reportSkipped(skipped);
        else if (this.#store.tree.findFile(bucket, entry.key)) found++;
      }
    }
    this.#counts.unrecorded += found;
    if (found > 0) await this.#store.repair?.adopt(bucket);
  }

  #isRecorded(bucket: string, key: string): boolean {
    const { read } = this.#store;
    return this.#store.inSnapshot(() =>
      read.findObject(bucket, key) !== undefined || read.findJournal(bucket, key) !== undefined
    );
  }

  #reportSkipped({ kind, subject, what }: SkippedEntry): void {
    this.#report(subject, { kind, what }, false);
  }

  #passed(bucket: string, stage: Stage, key = ""): void {
    this.#watch.passed({ place: [bucket, stage, key], counts: { ...this.#counts } });
  }
}

/** Describes a hash mismatch. `what` names the damaged data in the message. */
function damage(expected: string, etag: string | undefined, what: string): Fault {
  const found = etag === undefined ? "are truncated" : `have the hash ${etag}`;
  return {
    kind: "damaged",
    what:
      `its ${what} are damaged: they ${found}, but the recorded hash is ${expected}; restore the object from a backup`,
    etag,
  };
}

function unreadable(error: Error): Fault {
  const what = `its file can't be read: ${error.message}`;
  return { kind: "unreadable", what, isBadSector: errorCodeOf(error) === "EIO" };
}

function changed(path?: string): Fault {
  return {
    kind: "changed",
    what: "its file differs from the catalog; it was modified externally or by a crash",
    path,
  };
}

/** Returns whether the error came from the file system, and not from a bug, SQLite or `watch`. */
function isReadError(error: unknown): error is Error {
  // The DOMException of an abort has a numeric code.
  const code = errorCodeOf(error);
  return error instanceof Error && typeof code === "string" && code !== "ERR_SQLITE_ERROR";
}

async function pause(): Promise<void> {
  await yieldToEventLoop();
  await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
}
