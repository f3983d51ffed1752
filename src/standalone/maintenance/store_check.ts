/**
 * `zs3 check` and the scrub for a standalone store. It verifies each object's data against its
 * recorded hash, and the catalog against the directories. It can run while a server
 * is writing. An apparent fault is checked again and reported only if it persists. Repairs
 * require exclusive use of the data directory.
 */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import { isUnreadable } from "../../base/disk/files.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type {
  CheckPoint,
  CheckSummary,
  CheckWatch,
  FindingKind,
} from "../../jobs/maintenance/check.ts";
import type { ObjectIdentity } from "../../store/damaged_objects.ts";
import { explainMissingHash, hashStateOf, NOT_HASHED } from "../../store/etag_hash.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import type { ObjectRow, UploadRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import { objectInfo, wasWritten } from "../../store/rows/object_row.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import type { CatalogView } from "../catalog/catalog_view.ts";
import { isSameSnapshot, takeSnapshot } from "../catalog/object_snapshot.ts";
import {
  findUnreadable,
  listNonBuckets,
  type SkippedEntry,
  unreadableEntry,
  walkBucket,
} from "../files/tree_walk.ts";
import { VersionFiles } from "../files/version_files.ts";
import type { FileHasher } from "./file_hasher.ts";
import {
  type RowSnapshot,
  type Verdict,
  type VerdictContext,
  verifyCurrent,
  verifyPart,
  verifyVersion,
} from "./object_verdict.ts";
import { noncurrentInfo } from "../objects/object_file.ts";
import { listUnrecordedVersions } from "./unrecorded_versions.ts";
import { look } from "../../base/disk/lookups.ts";

export interface CheckedStore extends Pick<VerdictContext, "tree" | "files" | "sums"> {
  readonly catalog: Pick<CatalogView, "read" | "inSnapshot">;
  readonly repair?: StoreRepair;
  /** Records the hashes that are missing. A check that only reads has none. */
  readonly hasher?: FileHasher;
  /** Whether changes by other programs are only counted, instead of being reported as problems. */
  readonly isScrub?: boolean;
}

/** The repair operations, which require exclusive use of the store. */
export interface StoreRepair {
  /** Updates the row to match the key's file, as a request for the object would. */
  refresh(bucket: string, key: string): Promise<unknown>;
  /** Sets the file's mtime to the recorded one. */
  retime(row: ObjectRow, path: string): void;
  /**
   * Records the file's damaged content as the object's data. Returns false if the operator did not
   * ask for that, or if the object is encrypted.
   */
  accept(row: ObjectRow, path: string): Promise<boolean>;
  /** Removes a noncurrent version whose file is missing. */
  forgetVersion(row: VersionRow): Promise<void>;
  /** Records a noncurrent version that has a file but no row. */
  adoptVersion(bucket: string, key: string, id: string): Promise<void>;
  /** Records the bucket's files that have no row. */
  adopt(bucket: string): Promise<void>;
}

type Fault = Verdict & { readonly kind: FindingKind };

type Counts = Record<"buckets" | "objects" | "bytes" | "unreadBytes" | "unrecorded", number>;

/**
 * The phase of a bucket's check. A checkpoint's `place` is `[bucket, stage, key]`, where the key is
 * the last checked one in "rows", and the next one with noncurrent versions in "files".
 */
type Stage = "rows" | "files" | "done";

/** The faults of a current version that are not changes by another program. */
const DAMAGE: readonly Verdict["kind"][] = ["damaged", "unreadable"];

const FIRST_HASH = "its file was added by hand, and had no hash before this pass";
const DISK_GONE = "the directory of its bucket disappeared during the check";

const RETRIES_MAX = 20;
const RETRY_DELAY_MS = 50;

export class StoreCheck {
  readonly #store: CheckedStore;
  readonly #watch: CheckWatch;
  readonly #versions: VersionFiles;
  readonly #counts: Counts = { buckets: 0, objects: 0, bytes: 0, unreadBytes: 0, unrecorded: 0 };
  #bytesTotal = 0;

  constructor(store: CheckedStore, watch: CheckWatch) {
    this.#store = store;
    this.#watch = watch;
    this.#versions = new VersionFiles(store.tree);
  }

  /** Runs the check, optionally resuming from a checkpoint that was passed to `watch.passed`. */
  async run(from?: CheckPoint): Promise<CheckSummary> {
    const [fromBucket = "", stage = "rows", fromKey = ""] = from?.place ?? [];
    Object.assign(this.#counts, from?.counts);
    const { catalog: { read }, files, tree, isScrub } = this.#store;
    if (from === undefined) {
      for (const entry of listNonBuckets(files, tree.dataDir)) this.#reportSkipped(entry);
    }
    const buckets = tree.places.list(read.listBucketNames());
    for (const bucket of buckets) await this.#addToTotal(bucket);
    for (const bucket of buckets) {
      if (bucket < fromBucket || (bucket === fromBucket && stage === "done")) continue;
      const isBegun = bucket === fromBucket;
      if (await this.#isThere(bucket)) {
        // A scrub must not block the server while the bucket's disk spins up.
        if (isScrub) await tree.disks.prefetchFolder(bucket, "");
        if (!isBegun || stage === "rows") await this.#checkRows(bucket, isBegun ? fromKey : "");
        await this.#checkVersions(bucket, isBegun && stage === "files" ? fromKey : "");
        for (const upload of read.uploads.listOfBucket(bucket)) await this.#checkUpload(upload);
        await this.#countUnrecorded(bucket);
        await this.#checkVersionFiles(bucket);
        if (await this.#isThere(bucket) && bucket !== SYSTEM_BUCKET) this.#counts.buckets++;
      }
      this.#passed(bucket, "done");
    }
    return { kind: "files", ...this.#counts };
  }

  /** Sums in batches, because one query would block a running server. */
  async #addToTotal(bucket: string): Promise<void> {
    for (const { bytes } of this.#store.catalog.read.sumObjects(bucket, RESCAN_BATCH)) {
      this.#bytesTotal += bytes;
      await this.#rest();
    }
  }

  /** Lets a scrub yield to requests after a step that may have read no data. */
  async #rest(): Promise<void> {
    if (this.#store.isScrub) await this.#watch.pace(0);
  }

  async #checkRows(bucket: string, after: string): Promise<void> {
    for (const keys of this.#store.catalog.read.scanKeys(bucket, after, RESCAN_BATCH)) {
      for (const key of keys) {
        await this.#checkObject(bucket, key);
        this.#passed(bucket, "rows", key);
        await this.#rest();
      }
    }
    this.#passed(bucket, "files");
  }

  async #checkVersions(bucket: string, from: string): Promise<void> {
    let key = from;
    for (const rows of this.#store.catalog.read.allVersions(bucket, RESCAN_BATCH, from)) {
      for (const row of rows) {
        if (row.key !== key) this.#passed(bucket, "files", key = row.key);
        if (row.meta !== null) await this.#checkVersion(row);
        await this.#rest();
      }
    }
  }

  /**
   * Checks a noncurrent version. A fault needs no second check unless the version was deleted or
   * encrypted again concurrently.
   */
  async #checkVersion(row: VersionRow): Promise<void> {
    const { catalog: { read }, repair, hasher } = this.#store;
    const { bucket, key, id } = row;
    const subject = `${bucket}/${key} (version ${id})`;
    const info = noncurrentInfo(row);
    const verdict = await verifyVersion(this.#contextOf(subject), row);
    const now = read.findVersionAt(bucket, key, id);
    if (info === undefined || now === undefined || (row.etag ?? now.etag) !== now.etag) return;
    this.#count(row, verdict);
    const { kind, path = "" } = verdict;
    if (kind === "verified") return await this.#noteIntact(subject, info);
    if (kind === "unhashed") {
      return await this.#noteUnhashed(
        subject,
        info,
        (pace) => hasher?.hashVersion(row, path, pace),
      );
    }
    if (!await this.#hasDirectory(bucket)) return this.#noteUnverified(subject, DISK_GONE);
    if (kind === "missing") await repair?.forgetVersion(row);
    this.#report(subject, { ...verdict, kind }, kind === "missing", info);
  }

  /** Checks the parts of an unfinished upload. A part that was replaced meanwhile is ignored. */
  async #checkUpload({ id, bucket, key }: UploadRow): Promise<void> {
    const { uploads } = this.#store.catalog.read;
    const subject = `${bucket}/${key} (upload ${id})`;
    for (const part of uploads.listParts(id, 0, LIMITS.partNumberMax)) {
      const verdict = await verifyPart(this.#contextOf(subject), part);
      const { kind } = verdict;
      if (kind === "verified" || kind === "unhashed") continue;
      const now = uploads.findPart(id, part.number);
      if (now === undefined) return;
      if (now.temp === part.temp && now.modified === part.modified) {
        return this.#report(subject, { ...verdict, kind }, false);
      }
    }
    this.#watch.verified();
  }

  async #checkVersionFiles(bucket: string): Promise<void> {
    const { catalog, repair, isScrub } = this.#store;
    const onSkipped = (entry: SkippedEntry): void => this.#reportSkipped(entry);
    const pace = (): Promise<void> => this.#rest();
    const unrecorded = listUnrecordedVersions(catalog, this.#versions, bucket, onSkipped, pace);
    for await (const { key, id } of unrecorded) {
      const subject = `${bucket}/${key} (version ${id})`;
      try {
        await repair?.adoptVersion(bucket, key, id);
      } catch (error) {
        onSkipped(unreadableEntry({ bucket: "" }, subject, error));
        continue;
      }
      const what = "its file exists but is not in the catalog";
      if (isScrub) this.#noteUnverified(subject, what);
      else this.#report(subject, { kind: "unrecorded", what }, true);
    }
  }

  /**
   * Returns whether the bucket's directory exists or is about to be created, and reports a missing
   * one.
   */
  async #isThere(bucket: string): Promise<boolean> {
    const { catalog } = this.#store;
    for (let isAgain = false;; isAgain = true) {
      const { row, entry } = catalog.inSnapshot(() => ({
        row: catalog.read.findBucket(bucket),
        entry: catalog.read.findJournal(bucket, ""),
      }));
      if (entry !== undefined) return entry.action === "makeBucket";
      if (await this.#hasDirectory(bucket)) return true;
      if (row === undefined) return false;
      if (isAgain) break;
      await sleep(systemTimers, RETRY_DELAY_MS);
    }
    const what = "its directory is missing, so its objects were not checked";
    if (this.#store.isScrub) {
      this.#watch.skipped({ outcome: "leftOut", subject: bucket, reason: what });
    } else this.#report(bucket, { kind: "missing", what }, false);
    return false;
  }

  async #hasDirectory(bucket: string): Promise<boolean> {
    return await look(() => this.#store.tree.findBucket(bucket)) !== undefined;
  }

  async #checkObject(bucket: string, key: string): Promise<void> {
    const { catalog: { read }, hasher, isScrub } = this.#store;
    const subject = `${bucket}/${key}`;
    const found = await this.#verify(bucket, key);
    if (found === undefined) return;
    const { row, verdict, isSettled } = found;
    const info = objectInfo(row, read.findBucket(bucket)?.versioning ?? null);
    const { kind } = verdict;
    this.#count(row, verdict);
    if (kind === "changed" && isScrub) hasher?.enqueue({ bucket, key });
    if (kind === "verified" || (isScrub && isIntact(verdict))) {
      await this.#noteIntact(subject, info);
    } else if (kind === "unhashed") {
      await this.#noteUnhashed(subject, info, (pace) => hasher?.hashCurrent(bucket, key, pace));
    } else if (isScrub && !DAMAGE.includes(kind)) this.#noteUnverified(subject, verdict.what);
    else if (!isSettled) this.#noteUnverified(subject, "it kept changing during the check");
    else if (!await this.#hasDirectory(bucket)) this.#noteUnverified(subject, DISK_GONE);
    else await this.#repairAndReport(row, info, { ...verdict, kind });
  }

  /**
   * Verifies an object, or returns undefined if it has been deleted. A fault is settled once it is
   * seen twice in a row. An object that differs on every attempt is being rewritten continuously.
   */
  async #verify(
    bucket: string,
    key: string,
  ): Promise<{ row: ObjectRow; verdict: Verdict; isSettled: boolean } | undefined> {
    const { catalog } = this.#store;
    let last: { readonly snapshot: RowSnapshot; readonly verdict: Verdict } | undefined;
    for (let round = 0;; round++) {
      const { row, ...state } = catalog.inSnapshot(() => takeSnapshot(catalog.read, bucket, key));
      if (row === undefined) return undefined;
      const snapshot = { row, ...state };
      const verdict = await verifyCurrent(this.#contextOf(`${bucket}/${key}`), snapshot);
      const isSettled = verdict.kind === "verified" || verdict.kind === "unhashed" ||
        (last !== undefined && isSameSnapshot(last.snapshot, snapshot) &&
          last.verdict.kind === verdict.kind && last.verdict.hash === verdict.hash);
      if (isSettled || round >= RETRIES_MAX) return { row, verdict, isSettled };
      last = { snapshot, verdict };
      await sleep(systemTimers, RETRY_DELAY_MS);
    }
  }

  #contextOf(subject: string): VerdictContext {
    const { catalog: { read }, tree, files, sums } = this.#store;
    let done = this.#counts.bytes + this.#counts.unreadBytes;
    this.#watch.progress(done, this.#bytesTotal, subject);
    const pace = (bytes: number) => {
      this.#watch.progress(done += bytes, this.#bytesTotal, subject);
      return this.#watch.pace(bytes);
    };
    return { read, tree, files, sums, versions: this.#versions, pace };
  }

  #count({ bucket, size }: Pick<ObjectRow, "bucket" | "size">, { hash }: Verdict): void {
    if (bucket !== SYSTEM_BUCKET) this.#counts.objects++;
    this.#counts[hash === undefined ? "unreadBytes" : "bytes"] += size;
  }

  /**
   * Reports an item without a hash, and runs `hash` if the item waits for one. `info` is undefined
   * for a file without a row.
   */
  async #noteUnhashed(
    subject: string,
    info: ObjectInfo | undefined,
    hash: (pace: CheckWatch["pace"]) => Promise<void> | undefined,
  ): Promise<void> {
    const isWaiting = info === undefined || hashStateOf(info) === NOT_HASHED;
    let reason = info === undefined
      ? "its file was added outside zs3 and has no record yet"
      : explainMissingHash(info);
    try {
      const hashing = isWaiting ? hash(this.#contextOf(subject).pace) : undefined;
      if (hashing !== undefined) reason = await hashing.then(() => FIRST_HASH);
    } catch (error) {
      if (!(error instanceof S3Error || isUnreadable(error))) throw error;
    }
    this.#noteUnverified(subject, reason);
  }

  async #noteIntact(subject: string, { meta }: ObjectInfo): Promise<void> {
    if (!await this.#watch.lacksKey?.(subject, meta)) this.#watch.verified(subject);
  }

  #noteUnverified(subject: string, reason: string): void {
    this.#watch.skipped({ outcome: "notVerified", subject, reason });
  }

  /**
   * Repairs a fault if possible, and reports it. The hash of corrupt data is recorded only if the
   * operator asked for that.
   */
  async #repairAndReport(row: ObjectRow, info: ObjectInfo, fault: Fault): Promise<void> {
    const { repair, tree } = this.#store;
    const { bucket, key } = row;
    const { path } = fault;
    // The time of a file in a read-only folder cannot be set, so the catalog records the new one.
    const kind = fault.kind === "touched" && (tree.places.isReadOnly(bucket) || wasWritten(row))
      ? "changed"
      : fault.kind;
    if (kind === "missing" || kind === "changed") await repair?.refresh(bucket, key);
    if (kind === "touched" && path !== undefined) repair?.retime(row, path);
    // Known damage survives the repair of a changed file, and must still be reported.
    const after = kind === "changed" && repair ? await this.#verify(bucket, key) : undefined;
    if (after?.verdict.kind === "damaged") {
      const damage = { ...after.verdict, kind: after.verdict.kind };
      return await this.#repairAndReport(after.row, info, damage);
    }
    const isRepaired = kind === "damaged"
      ? path !== undefined && await repair?.accept(row, path) === true
      : kind !== "unreadable";
    this.#report(`${bucket}/${key}`, fault, isRepaired, info);
  }

  #report(subject: string, fault: Fault, isRepaired: boolean, object?: ObjectIdentity): void {
    const { kind, what, isBadSector } = fault;
    const isDone = isRepaired && this.#store.repair !== undefined;
    const isDamaged = !isDone && (kind === "damaged" || isBadSector);
    this.#watch.problem(
      { kind, subject, what, isRepaired: isDone, ...(isIntact(fault) && { isIntact: true }) },
      isDamaged && object ? { ...object, foundHash: fault.hash } : undefined,
    );
  }

  /**
   * Counts the files without a row, which become objects when their directory is next listed. The
   * scrub records them immediately.
   */
  async #countUnrecorded(bucket: string): Promise<void> {
    const { tree, repair, hasher, isScrub } = this.#store;
    let found = 0;
    const root = tree.places.rootOf(bucket);
    for await (const entry of walkBucket(root)) {
      if (entry.kind !== "file") this.#reportSkipped(entry);
      else if (!this.#isRecorded(bucket, entry.key)) {
        const { key, path } = entry;
        const skipped = await look(() => findUnreadable(root, path));
        if (skipped !== undefined) this.#reportSkipped(skipped);
        else if (await look(() => tree.findFile(bucket, key))) {
          found++;
          await this.#noteUnhashed(
            `${bucket}/${key}`,
            undefined,
            (pace) => isScrub ? hasher?.hashCurrent(bucket, key, pace) : undefined,
          );
        }
      }
      await this.#rest();
    }
    this.#counts.unrecorded += found;
    if (found > 0) await repair?.adopt(bucket);
  }

  #isRecorded(bucket: string, key: string): boolean {
    const { read } = this.#store.catalog;
    return this.#store.catalog.inSnapshot(() =>
      read.findObject(bucket, key) !== undefined || read.findJournal(bucket, key) !== undefined
    );
  }

  /** The scrub only counts such entries, because `zs3 status` already reports them. */
  #reportSkipped({ kind, subject, what, isForeign }: SkippedEntry): void {
    if (this.#store.isScrub) this.#watch.skipped({ outcome: "leftOut", subject, reason: what });
    else if (isForeign) this.#watch.problem({ kind, subject, what, isRepaired: false, isForeign });
    else this.#report(subject, { kind, what }, false);
  }

  #passed(bucket: string, stage: Stage, key = ""): void {
    this.#watch.passed({ place: [bucket, stage, key], counts: { ...this.#counts } });
  }
}

/** Returns whether only the modification time of the file is wrong. */
function isIntact({ kind, hash }: Verdict): boolean {
  return kind === "touched" && hash !== undefined;
}
