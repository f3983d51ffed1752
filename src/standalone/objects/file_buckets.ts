/**
 * The buckets of the FileStore. A bucket is a directory in the data directory, plus a catalog row
 * with its owner and settings.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { S3Error } from "../../base/errors.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import type { BucketRow } from "../../store/rows/catalog_rows.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import type { JournalEntry } from "../journal/journal_entry.ts";
import { missingBucket } from "../../store/find_object.ts";
import { bucketInfo, bucketRow } from "../../store/rows/object_row.ts";
import { createBucket } from "../../store/rules/changes.ts";
import type { BucketInfo } from "../../store/object_store.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { isUnreadable } from "../../base/disk/files.ts";
import { DiskStalled, ignoreStalled } from "../../base/disk/disk_channel.ts";
import { glance, look } from "../../base/disk/lookups.ts";
import { removeVersionFolders } from "../files/version_files.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { isRebuilt, REBUILT } from "../../store/rules/rebuilt_buckets.ts";

export class FileBuckets {
  readonly #context: FileStoreContext;

  constructor(context: FileStoreContext) {
    this.#context = context;
  }

  /** A recorded bucket is listed even without its directory, so `skipsStorage` omits none. */
  async list(skipsStorage = false): Promise<BucketInfo[]> {
    const { catalog, tree } = this.#context;
    catalog.file.requireInPlace();
    const buckets: BucketInfo[] = [];
    const turn = new TimeSlice();
    for (const name of tree.places.list(catalog.read.listBucketNames())) {
      if (turn.isOver) await turn.rest();
      const row = skipsStorage ? catalog.read.findBucket(name) : undefined;
      const bucket = row === undefined ? await this.find(name) : bucketInfo(row);
      if (bucket !== undefined) buckets.push(bucket);
    }
    return buckets;
  }

  /**
   * Neither waits long for a stalled disk nor fails. The bucket then keeps its last known state,
   * until the disk hangs, which counts as missing. Every operation on its files checks again.
   */
  async find(name: string): Promise<BucketInfo | undefined> {
    const { catalog, folders, tree } = this.#context;
    try {
      return await glance(() => this.#find(name));
    } catch (error) {
      const row = catalog.read.findBucket(name);
      if (row === undefined || !isUnreadable(error)) ignoreStalled(error);
      const isMissing = tree.disks.of(name).state === "hanging" ||
        (error instanceof DiskStalled && folders.wasMissing(name));
      return row && { ...bucketInfo(row), ...(isMissing && { isMissing }) };
    }
  }

  #find(name: string): Promise<BucketInfo> | undefined {
    const { catalog, folders, tree } = this.#context;
    tree.disks.of(name); // A listening worker forwards the request for an extra disk.
    const row = catalog.read.findBucket(name);
    const isThere = tree.inBatch(() => folders.exists(name));
    if (!isThere || catalog.file.wasGone) catalog.file.requireInPlace();
    if (isThere) folders.noteFound(name);
    else if (row === undefined && !tree.places.folders.has(name)) return undefined;
    else folders.noteMissing(name);
    return this.#describe(name, row, isThere);
  }

  async #describe(name: string, row: BucketRow | undefined, isThere: boolean): Promise<BucketInfo> {
    const { folders } = this.#context;
    // A read must not fail because the catalog's disk is full. The next call tries again.
    if (isThere && folders.hasUnrecordedMount(name)) {
      await folders.recordMount(name).catch(() => {});
    }
    const info = bucketInfo(row ?? await this.#adopt(name));
    return isThere ? info : { ...info, isMissing: true };
  }

  /**
   * Returns the bucket. Throws NoSuchBucket, or ServiceUnavailable while its directory is missing.
   */
  async get(name: string): Promise<BucketInfo> {
    const bucket = await look(() => this.#find(name));
    if (bucket === undefined) throw new S3Error("NoSuchBucket");
    if (bucket.isMissing) throw missingBucket();
    return bucket;
  }

  /**
   * Implements `KeyIndex.changeBucket`. Creates the directory of a new bucket, and recreates a
   * missing directory if the rule sets `isMissing` to false.
   */
  async change(
    name: string,
    rule: (bucket: BucketInfo | undefined, nowMs: number) => BucketInfo,
  ): Promise<void> {
    const { catalog, journal, objectClock, tree, folders } = this.#context;
    const found = await this.find(name);
    // A mount point is never recreated, because the remounted disk would hide the new files.
    const isMissing = found?.isMissing === true && !folders.isMountPoint(name);
    const isTaken = (found === undefined || isMissing) &&
      await look(() => tree.isBucketNameTaken(name));
    const entry = await catalog.transact((change) => {
      const row = change.findBucket(name);
      const next = rule(row && { ...bucketInfo(row), isMissing }, objectClock.now());
      const isMade = row === undefined || (isMissing && next.isMissing === false);
      if (isMade && isTaken) throw takenName(name);
      if (isMade && row !== undefined) tree.records.noteReplacement(name);
      change.putBucket(bucketRow(next));
      return isMade
        ? journal.plan(change, { bucket: name, key: "", action: "makeBucket" })
        : undefined;
    });
    if (entry === undefined) return;
    journal.scheduleFileChange(entry);
    await journal.finish(entry);
  }

  /**
   * Deletes the bucket's rows within a transaction and journals the removal of its directory.
   * Throws NoSuchBucket or BucketNotEmpty.
   */
  planDeletion(change: CatalogChange, name: string): JournalEntry {
    if (change.findBucket(name) === undefined) throw new S3Error("NoSuchBucket");
    if (change.firstObjects(name, 1).length > 0 || change.hasVersions(name)) {
      throw new S3Error("BucketNotEmpty");
    }
    change.deleteBucket(name);
    change.onCommit(() => this.#context.folders.service.forget(name));
    change.deleteBucketContents(name, RESCAN_BATCH);
    return this.#context.journal.plan(change, { bucket: name, key: "", action: "removeBucket" });
  }

  /**
   * Registers a directory as a bucket without an owner. This happens if the directory was created
   * manually or the catalog was lost. The bucket is new, so that no copy takes it for an earlier
   * one.
   */
  async #adopt(name: string): Promise<BucketRow> {
    const { catalog, objectClock, tree, versions } = this.#context;
    const [hasRecords, hasVersions] = await look(() =>
      [tree.findBucket(SYSTEM_BUCKET) !== undefined, versions.exists(name)] as const
    );
    return await catalog.transact((change) => {
      const known = change.findBucket(name);
      if (known !== undefined) return known;
      // Only zs3 creates the system bucket, so its directory without a row proves a loss.
      const system = change.findBucket(SYSTEM_BUCKET);
      const isLost = system === undefined ? hasRecords : isRebuilt(bucketInfo(system));
      const init = { owner: undefined, acl: "private", ...(isLost && { settings: REBUILT }) };
      const row = bucketRow({
        ...createBucket(name, init)(undefined, objectClock.now()),
        ...(hasVersions && { versioning: "Enabled" }),
      });
      change.putBucket(row);
      change.addDirectory(name, "", "");
      return row;
    });
  }

  /**
   * Deletes the rows of a bucket whose directory is missing, and those that `alsoDelete` deletes.
   * Throws BucketNotEmpty until the operator has removed what may still lead to the bucket's data.
   * The bucket's own row goes last, so that no later bucket inherits rows after a crash.
   */
  async deleteMissing<T>(name: string, alsoDelete: (change: CatalogChange) => T): Promise<T> {
    const { catalog, files, folders, journal, tree, versions } = this.#context;
    const requireGone = (change: CatalogChange): void => {
      if (change.findBucket(name) === undefined) throw new S3Error("NoSuchBucket");
      const hasEntry = folders.exists(name) || files.statExpected(tree.bucketPath(name));
      if (!hasEntry && !versions.exists(name)) return;
      throw new S3Error("BucketNotEmpty", {
        message: "The bucket's files are unavailable. If they are gone for good, remove " +
          `${hasEntry ? name : `.versions/${name}`} from the server's data directory first.`,
      });
    };
    const deleteBatch = (change: CatalogChange): boolean => {
      requireGone(change);
      return change.deleteBucketContents(name, RESCAN_BATCH);
    };
    const transact = <R>(apply: (change: CatalogChange) => R) =>
      look(() => catalog.transact(apply));
    await tree.run(name, removeVersionFolders, name);
    while (await transact(deleteBatch));
    const { result, cancelled } = await transact((change) => {
      requireGone(change);
      change.deleteBucket(name);
      change.setMounted(name, false);
      return { result: alsoDelete(change), cancelled: journal.planCancellation(change, name) };
    });
    folders.noteDeleted(name);
    for (const entry of cancelled) journal.scheduleFileChange(entry);
    return result;
  }
}

function takenName(name: string): S3Error {
  return new S3Error("InvalidBucketName", {
    message: `The server cannot create a directory named ${name}: ` +
      "another entry has that name, or the operating system reserves it.",
  });
}
