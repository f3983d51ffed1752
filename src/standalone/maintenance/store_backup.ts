/**
 * Backs up a standalone store while a server may be writing to it. The result is a data directory
 * with an empty journal, in which every object is one complete version with its own metadata.
 *
 * The backup starts from a snapshot of the catalog. For each object it reads the current row and
 * journal entry, copies the data, and then reads the row again. If the row is unchanged,
 * the data belongs to it, because a change is always committed before its file appears. Otherwise
 * the backup retries with the newer version.
 */

import { eachLimited, nextTurn, TimeSlice } from "../../base/async/concurrency.ts";
import { FSYNC_CONCURRENCY } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { Statements } from "../../base/disk/statements.ts";
import {
  BACKUP_CONCURRENCY,
  type BackupSummary,
  type KeptTotals,
  reportUnreadable,
} from "../../jobs/maintenance/backup.ts";
import { objectId, SYSTEM_BUCKET } from "../../store/names.ts";
import { withLinkMark } from "../../store/rows/object_row.ts";
import { CatalogSession, RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { isSameSnapshot, takeSnapshot } from "../catalog/object_snapshot.ts";
import { directoryToFolder, directoryToPrefix } from "../files/key_path.ts";
import { listNonBuckets, type SkippedEntry, walkBucket } from "../files/tree_walk.ts";
import { type TreeChange, TreeWriter } from "../files/tree_writer.ts";
import { VersionFiles } from "../files/version_files.ts";
import { copyTreeAccess } from "./backup_access.ts";
import {
  BACKUP_ROUNDS_MAX,
  type BackupContext,
  type StoreBackupOptions,
} from "./backup_context.ts";
import { BackupLosses } from "./backup_losses.ts";
import { listRows, setArrival } from "./bucket_rows.ts";
import { KeptFiles } from "./kept_files.ts";
import { ObjectBackup, type Outcome } from "./object_backup.ts";
import { PreviousBackup } from "./previous_backup.ts";
import { listUnrecordedVersions } from "./unrecorded_versions.ts";
import { backUpUploads } from "./upload_backup.ts";

const RETRY_DELAY_MS = 20;

export class StoreBackup {
  readonly #context: BackupContext;
  readonly #write: CatalogSession;
  readonly #writer: TreeWriter;
  readonly #previous: PreviousBackup;
  readonly #copier: ObjectBackup;
  /** The objects that were unreadable or kept changing. */
  readonly #leftOut = new Set<string>();
  readonly #trash: string[] = [];
  #objects = 0;
  #symlinks = 0;
  #bytes = 0;
  #bytesTotal = 0;

  constructor(options: StoreBackupOptions) {
    const { target } = options;
    this.#write = new CatalogSession(new Statements(target.database));
    this.#context = { ...options, write: this.#write, folders: new Set() };
    this.#writer = new TreeWriter(target.tree);
    this.#previous = new PreviousBackup(this.#context);
    this.#copier = new ObjectBackup(this.#context, this.#previous);
  }

  async run(): Promise<BackupSummary> {
    const { source, target: { database }, files, placing, watch } = this.#context;
    const isContinued = await this.#previous.requireSameStore();
    database.exec("BEGIN");
    database.exec(
      "DELETE FROM journal; DELETE FROM directories; DELETE FROM mounted; DELETE FROM versions; DELETE FROM events",
    );
    for (const entry of listNonBuckets(files, source.tree.dataDir, { includesFiles: true })) {
      this.#reportSkipped(entry);
    }
    const buckets = this.#takeBuckets();
    const losses = new BackupLosses(this.#context, buckets, isContinued);
    await losses.requireMostFiles();
    const sums = buckets.flatMap((name) => [...this.#write.sumObjects(name, RESCAN_BATCH)]);
    this.#bytesTotal = sums.reduce((total, { bytes }) => total + bytes, 0);
    for (const bucket of buckets) {
      await this.#takeRecorded(bucket);
      await this.#takeUnrecorded(bucket);
      await this.#takeDeleted(bucket);
      await this.#reportUnrecordedVersions(bucket);
      if (!this.#context.isFromMirror) continue;
      for (const row of listRows(this.#write, bucket)) setArrival(this.#write, row, Date.now());
    }
    await losses.requireMostFiles(); // The accident may have happened during the backup.
    await losses.save(this.#context.target.tree);
    await this.#context.target.tree.temps.discard(this.#trash);
    await backUpUploads(this.#context);
    database.exec("COMMIT");
    const { linked, copied } = placing;
    const kept = await this.#keepMissing(isContinued && !this.#copier.hasSeenRollback);
    const { tree } = this.#context.target;
    for (const name of buckets) {
      const from = source.tree.bucketPath(name);
      const to = tree.bucketPath(name);
      await copyTreeAccess(files, from, to, name, (...found) => watch.accessDiffers?.(...found));
    }
    await eachLimited([...this.#context.folders], FSYNC_CONCURRENCY, (path) => files.sync(path));
    const count = buckets.filter((name) => name !== SYSTEM_BUCKET).length;
    const totals = { buckets: count, objects: this.#objects, bytes: this.#bytes };
    const symlinks = this.#symlinks > 0 && { symlinks: this.#symlinks };
    return { kind: "files", ...totals, linked, copied, ...symlinks, ...(kept && { kept }) };
  }

  async #keepMissing(isContinued: boolean): Promise<KeptTotals | undefined> {
    const { target, previous } = this.#context;
    if (previous === undefined) return undefined;
    return await new KeptFiles({
      ...this.#context,
      target: { read: this.#write, tree: target.tree },
      previous: { read: previous.view.read, tree: previous.tree },
      isContinued,
    }).run();
  }

  /**
   * Creates every bucket that has a row or a directory. A bucket whose directory is missing is
   * reported and omitted. Throws StartError if that would lose the previous backup of its objects.
   */
  #takeBuckets(): string[] {
    const { source, watch } = this.#context;
    const buckets: string[] = [];
    for (const name of source.tree.places.list(this.#write.listBucketNames())) {
      if (this.#previous.requireDirectory(name)) {
        this.#recordTreeChange(this.#writer.makeBucket(name));
        buckets.push(name);
      } else {
        watch.problem(name, "its directory is missing, so the bucket isn't in the backup");
        this.#write.deleteBucket(name);
        while (this.#write.deleteBucketContents(name, RESCAN_BATCH)) { /* next batch */ }
      }
    }
    return buckets;
  }

  async #takeRecorded(bucket: string): Promise<void> {
    for (const keys of this.#write.scanKeys(bucket, "", RESCAN_BATCH)) {
      await eachLimited(keys, BACKUP_CONCURRENCY, (key) => this.#take(bucket, key));
      await nextTurn(); // Hard links are made synchronously, which would delay a stop signal.
    }
  }

  /** Copies the keys that have only noncurrent versions and delete markers. */
  async #takeDeleted(bucket: string): Promise<void> {
    for (let from = "";;) {
      const range = { from, isFromIncluded: false };
      const [row] = this.#context.source.view.read.scanVersions(bucket, range, undefined, 1);
      if (row === undefined) return;
      from = row.key;
      if (!this.#isTaken(bucket, from)) await this.#take(bucket, from);
    }
  }

  /**
   * Copies the files without a row, which were added externally or written after the snapshot, and
   * the empty folders.
   */
  async #takeUnrecorded(bucket: string): Promise<void> {
    const root = this.#context.source.tree.places.rootOf(bucket);
    const keys = new Set<string>();
    const emptyFolders: string[] = [];
    const onEmpty = (path: string): void => void emptyFolders.push(path);
    const takeKeys = async () => {
      await eachLimited([...keys], BACKUP_CONCURRENCY, (key) => this.#take(bucket, key));
      keys.clear();
    };
    for await (const entry of walkBucket(root, "", onEmpty)) {
      if (entry.kind !== "file") this.#reportSkipped(entry);
      else if (!this.#isTaken(bucket, entry.key)) keys.add(entry.key);
      if (entry.kind === "unreadable") await this.#retainFolder(bucket, entry.path, onEmpty);
      if (keys.size >= RESCAN_BATCH) await takeKeys();
    }
    await takeKeys();
    // The files come first, so that they keep their plain names on a file system that folds names.
    await this.#makeFolders(bucket, emptyFolders);
  }

  async #makeFolders(bucket: string, paths: readonly string[]): Promise<void> {
    const turn = new TimeSlice();
    for (const path of paths) {
      if (turn.isOver) await turn.rest();
      await this.#context.watch.pace(0);
      const folder = directoryToFolder(path);
      if (folder !== undefined) this.#recordTreeChange(this.#writer.makeFolder(bucket, folder));
    }
  }

  async #reportUnrecordedVersions(bucket: string): Promise<void> {
    const { source: { view, tree }, watch } = this.#context;
    const versions = new VersionFiles(tree);
    const onSkipped = (entry: SkippedEntry): void => this.#reportSkipped(entry);
    const pace = (): Promise<void> => watch.pace(0);
    const found = listUnrecordedVersions(view, versions, bucket, onSkipped, pace);
    for await (const { key, id } of found) {
      watch.problem(
        `${bucket}/${key} (version ${id})`,
        "not copied, because it is not in the catalog; run zs3 check --repair",
      );
    }
  }

  #reportSkipped({ subject, what }: SkippedEntry): void {
    this.#context.watch.problem(subject, `not copied, because ${what}`);
  }

  #isTaken(bucket: string, key: string): boolean {
    return this.#leftOut.has(objectId(bucket, key)) ||
      this.#write.findObject(bucket, key) !== undefined ||
      this.#context.target.tree.findFile(bucket, key) !== undefined;
  }

  async #take(bucket: string, key: string): Promise<void> {
    try {
      await this.#takeWithRetries(bucket, key);
    } catch (error) {
      reportUnreadable(this.#context.watch, `${bucket}/${key}`, error);
      await this.#retain(bucket, key);
    }
  }

  /** Keeps the earlier backup's state of an object that cannot be copied, if it has one. */
  async #retain(bucket: string, key: string): Promise<void> {
    const { previous, target: { tree: { temps } }, placing } = this.#context;
    this.#write.deleteObject(bucket, key);
    this.#leftOut.add(objectId(bucket, key));
    if (previous === undefined) return;
    const snapshot = this.#copier.takeSnapshot(bucket, key);
    await this.#copier.copyVersions(snapshot);
    const found = previous.tree.findFile(bucket, key);
    const { row, parts } = takeSnapshot(previous.view.read, bucket, key);
    const isNoncurrent = snapshot.versions.some(({ etag, modified }) =>
      etag === row?.etag && modified === row.modified
    );
    if (found === undefined || isNoncurrent) return;
    const temp = temps.newName();
    const { path, stat } = found;
    if (!await placing.place(path, temps.path(temp), stat.mtimeMs, { mayLink: true })) return;
    this.#store(bucket, key, { row, parts, temp, size: stat.size });
  }

  async #retainFolder(
    bucket: string,
    path: string,
    onEmpty: (path: string) => void,
  ): Promise<void> {
    const { previous } = this.#context;
    if (previous === undefined) return;
    for await (const entry of walkBucket(previous.tree.places.rootOf(bucket), path, onEmpty)) {
      if (entry.kind === "file" && !this.#isTaken(bucket, entry.key)) {
        await this.#retain(bucket, entry.key);
      }
    }
  }

  #store(bucket: string, key: string, outcome: Exclude<Outcome, string>): void {
    const { row, parts, temp, size, isSymlink } = outcome;
    const { files, target } = this.#context;
    const path = target.tree.temps.path(temp);
    const mtime = files.statExpected(path)?.mtimeMs; // The file system may have chosen its own.
    const change = this.#writer.move(bucket, key, path, target.tree.findFile(bucket, key));
    this.#recordTreeChange(change);
    if (row === undefined) this.#leaveUnrecorded(bucket, key, change);
    else {
      // The backup holds a plain file in place of a link.
      const meta = withLinkMark(row.meta, false);
      this.#write.putObject({ ...row, meta, mtime: mtime ?? row.mtime }, parts ?? null);
    }
    this.#bytes += size;
    if (isSymlink) this.#symlinks++;
    if (bucket !== SYSTEM_BUCKET) this.#objects++;
  }

  async #takeWithRetries(bucket: string, key: string): Promise<void> {
    const { watch } = this.#context;
    watch.progress(this.#bytes, this.#bytesTotal, `${bucket}/${key}`);
    await watch.pace(0);
    for (let round = 0; round < BACKUP_ROUNDS_MAX; round++) {
      if (round > 0) await new Promise((resolve) => setTimeout(resolve, RETRY_DELAY_MS));
      const snapshot = this.#copier.takeSnapshot(bucket, key);
      const outcome = await this.#copier.copyCurrent(bucket, key, round > 0);
      if (outcome === "retry" || !await this.#copier.copyVersions(snapshot)) continue;
      if (
        snapshot.versions.length > 0 &&
        !isSameSnapshot(snapshot, this.#copier.takeSnapshot(bucket, key))
      ) continue;
      if (outcome === "absent") return this.#write.deleteObject(bucket, key);
      if (outcome !== "gone") return this.#store(bucket, key, outcome);
      watch.lacks?.(`${bucket}/${key}`);
      if (!this.#previous.knowsRemoval(snapshot.row)) watch.deleted?.(`${bucket}/${key}`);
      if (snapshot.row !== undefined) this.#write.putObject(snapshot.row, snapshot.parts ?? null);
      return this.#write.setObjectMissing(bucket, key, Date.now());
    }
    await this.#retain(bucket, key);
    watch.problem(`${bucket}/${key}`, "not copied, because it kept changing during the backup");
  }

  /**
   * Deletes the backup's row for a copied file, and marks the file's directory as needing a scan,
   * so that the first listing of the restored store records the file.
   */
  #leaveUnrecorded(bucket: string, key: string, { file = "" }: TreeChange): void {
    this.#write.deleteObject(bucket, key);
    const path = file.slice(this.#context.target.tree.bucketPath(bucket).length + 1);
    const prefix = directoryToPrefix(parentOf(path));
    if (prefix !== undefined) this.#write.setDirectoryMtime(bucket, prefix, null);
  }

  #recordTreeChange(change: TreeChange): void {
    for (const folder of change.made) {
      this.#write.putDirectory(folder);
    }
    for (const path of change.touched) this.#context.folders.add(path);
    this.#trash.push(...change.trash);
  }
}
