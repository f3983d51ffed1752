/**
 * Works out what a standalone backup will write, keep and free, before it copies anything. The
 * result is an estimate, because the server keeps running. A wrong one never costs a file.
 */

import { catalogPath } from "../../base/disk/data_dir.ts";
import { haveEqualBytes } from "../../base/disk/equal_bytes.ts";
import { ignoreUnreadable, unlessUnreadable } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { LIMITS } from "../../base/limits.ts";
import { KEPT_FOLDER } from "../../jobs/maintenance/backup.ts";
import type { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import { isSameFile } from "../../jobs/maintenance/backup_files.ts";
import type { BackupNeed, DroppedFiles, KeptRun } from "../../jobs/maintenance/backup_room.ts";
import { describesFile } from "../../store/rows/object_row.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { sumsPath } from "../files/sums/sum_table.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { VersionFiles } from "../files/version_files.ts";
import { isAppendedRow } from "./append_backup.ts";
import type { BackupSides } from "./backup_context.ts";
import { BackupLosses } from "./backup_losses.ts";
import { isProtected } from "./kept_files.ts";
import { groupStamps, KEPT_CATALOG, listStamps, readKeptTime, timeOfStamp } from "./kept_folder.ts";
import { PreviousBackup, type SizedFile } from "./previous_backup.ts";

type Side = BackupSides["source"];

/** The blocks for the directories and the small files that every backup has. */
const OVERHEAD_BLOCKS = 12;

export class StoreNeed {
  readonly #sides: BackupSides;
  readonly #disk: BackupDisk;
  readonly #previous: PreviousBackup;
  readonly #nowMs = Date.now();
  readonly #totals = {
    writtenBytes: 0,
    sharedBytes: 0,
    releasedBytes: 0,
    relinkedBytes: 0,
    unlinkedBytes: 0,
  };
  /** The previous backup's files whose content the source still has. */
  readonly #continued = new Map<string, "reused" | "copied">();

  constructor(sides: BackupSides, disk: BackupDisk) {
    this.#sides = sides;
    this.#disk = disk;
    this.#previous = new PreviousBackup(sides);
  }

  /** Refuses an accident first, because a command that makes room would not help after one. */
  async measure(): Promise<BackupNeed> {
    const { source, previous, files } = this.#sides;
    const isContinued = await this.#previous.requireSameStore();
    const buckets = listBuckets(source).filter((name) => this.#previous.requireDirectory(name));
    await new BackupLosses(this.#sides, buckets, isContinued).requireMostFiles();
    for (const bucket of buckets) await this.#addBucket(bucket);
    // The catalog exists twice while it is rebuilt.
    const catalogBytes = this.#measureFiles(catalogPath(source.tree.dataDir));
    this.#totals.writtenBytes += this.#measureRecords(source) + catalogBytes;
    this.#totals.releasedBytes += catalogBytes + (previous ? this.#measureRecords(previous) : 0);
    const dropped = this.#sumDropped(this.#nowMs, await this.#listDropped(isContinued));
    const kept = await this.#listKept();
    const paths = [source.tree.dataDir, ...buckets.map((name) => source.tree.bucketPath(name))];
    return {
      ...this.#totals,
      isServerDisk: paths.some((path) => this.#disk.holds(path)),
      dropped,
      kept: [...kept.values()],
      listDue: (keepMs) =>
        (previous ? groupStamps(files, previous.tree.dataDir, keepMs).expired : [])
          .flatMap((stamp) => kept.get(stamp) ?? []),
    };
  }

  async #addBucket(bucket: string): Promise<void> {
    const { source, previous } = this.#sides;
    const folders = new Set<string>();
    for await (const live of this.#walkFiles(source, bucket)) {
      folders.add(parentOf(live.path));
      const copy = unlessUnreadable(() => previous?.tree.findFile(bucket, live.key));
      const isUnchanged = copy !== undefined && await this.#isUnchanged(bucket, live, copy);
      const equal = isUnchanged ? copy : await this.#previous.takeOrphan(live);
      if (isAppendedRow(source.view.read.findObject(bucket, live.key))) {
        this.#addAppended(bucket, live, equal);
      } else this.#addFile(bucket, live, equal);
      // A file that has only been touched or appended to is not kept.
      if (copy && !isUnchanged && await this.#startsWith(live, copy)) {
        this.#continued.set(copy.path, "copied");
      }
    }
    for await (const { row, ...live } of this.#walkVersions(source, bucket)) {
      folders.add(parentOf(live.path));
      this.#addFile(bucket, live, unlessUnreadable(() => this.#previous.findVersion(row)));
    }
    this.#totals.writtenBytes += folders.size * this.#disk.blockBytes;
    if (previous) this.#totals.releasedBytes += folders.size * this.#disk.blockBytes;
  }

  /** `copy` is the previous backup's file with the same content. */
  #addFile(bucket: string, { path, stat }: SizedFile, copy: SizedFile | undefined): void {
    const { mayLink } = this.#sides;
    const disk = this.#disk;
    const isReused = copy !== undefined && disk.hasLinks &&
      this.#previous.mayReuse(copy.stat, stat, mayLink);
    if (copy !== undefined) this.#continued.set(copy.path, isReused ? "reused" : "copied");
    const canLink = (): boolean => mayLink && disk.canLink(bucket, path, stat);
    if (isReused) {
      if (!isSameFile(copy.stat, stat) && canLink() && !disk.canClone(path, stat)) {
        this.#totals.relinkedBytes += disk.measureOwn(copy.path, copy.stat);
      }
      return;
    }
    const bytes = disk.measureCopy(path, stat);
    const isShared = disk.canClone(path, stat) || canLink();
    if (!isShared) this.#totals.writtenBytes += bytes;
    else if (copy === undefined) this.#totals.sharedBytes += bytes;
    if (!isShared && copy && isSameFile(copy.stat, stat)) this.#totals.unlinkedBytes += bytes;
  }

  /**
   * Counts a whole copy even where a reflink is possible, because another append may be pending by
   * the time the object is copied. See `copyAppended`.
   */
  #addAppended(
    bucket: string,
    { key, stat }: SizedFile & { readonly key: string },
    copy: SizedFile | undefined,
  ): void {
    const isReused = copy !== undefined && this.#disk.hasLinks && !isSameFile(copy.stat, stat) &&
      this.#sides.source.view.read.findJournal(bucket, key) === undefined;
    if (copy !== undefined) this.#continued.set(copy.path, isReused ? "reused" : "copied");
    if (!isReused) this.#totals.writtenBytes += this.#disk.roundUp(stat.size);
  }

  async #isUnchanged(
    bucket: string,
    live: SizedFile & { readonly key: string },
    copy: SizedFile,
  ): Promise<boolean> {
    if (copy.stat.size !== live.stat.size) return false;
    if (isSameFile(copy.stat, live.stat) || copy.stat.mtimeMs === live.stat.mtimeMs) return true;
    // The backup's disk may store coarser times, and a touched file keeps its record.
    const row = this.#sides.source.view.read.findObject(bucket, live.key);
    if (!row?.etag || this.#previous.findCurrent(row) === undefined) return false;
    return describesFile(row, live.stat) || await this.#startsWith(live, copy);
  }

  async #startsWith(live: SizedFile, { path, stat: { size } }: SizedFile): Promise<boolean> {
    const { files, watch } = this.#sides;
    return live.stat.size >= size &&
      await haveEqualBytes(files, live.path, path, size, (bytes) => watch.pace(bytes))
          .catch(ignoreUnreadable) === true;
  }

  /** Returns the previous backup's files that go to `.missing`, and counts those that it frees. */
  async #listDropped(isContinued: boolean): Promise<(SizedFile & { bucket: string })[]> {
    const { previous } = this.#sides;
    if (previous === undefined) return [];
    const dropped: (SizedFile & { bucket: string })[] = [];
    const release = ({ path, stat }: SizedFile): void => {
      if (this.#continued.get(path) === "reused") return;
      this.#totals.releasedBytes += this.#disk.measureOwn(path, stat);
    };
    for (const bucket of listBuckets(previous)) {
      const isKept = isProtected(previous.view.read, bucket, isContinued);
      for await (const file of this.#walkFiles(previous, bucket)) {
        if (isKept && !this.#continued.has(file.path)) dropped.push({ ...file, bucket });
        else release(file);
      }
      for await (const file of this.#walkVersions(previous, bucket)) release(file);
    }
    return dropped;
  }

  /** Returns the directories of `.missing` by their names. */
  async #listKept(): Promise<Map<string, KeptRun>> {
    const { previous, files } = this.#sides;
    const kept = new Map<string, KeptRun>();
    if (previous === undefined) return kept;
    const { dataDir } = previous.tree;
    for (const stamp of listStamps(files, dataDir)) {
      const found = (await readKeptTime(files, dataDir, stamp)).files.map((file) => {
        const bucket = file.path === KEPT_CATALOG ? undefined : file.path.split("/")[1];
        return { path: file.from, stat: file.stat, bucket };
      });
      const path = `${dataDir}/${KEPT_FOLDER}/${stamp}`;
      // The new backup has its own directories and record for these files.
      const folders = new Set(found.map((file) => parentOf(file.path)));
      const overheadBytes = (folders.size + 2) * this.#disk.blockBytes;
      this.#totals.writtenBytes += overheadBytes;
      this.#totals.releasedBytes += overheadBytes;
      kept.set(stamp, { ...this.#sumDropped(timeOfStamp(stamp), found), path });
    }
    return kept;
  }

  #sumDropped(
    timeMs: number,
    found: readonly (SizedFile & { readonly bucket: string | undefined })[],
  ): DroppedFiles {
    const buckets = new Map<string, { files: number; bytes: number }>();
    let bytes = 0;
    for (const { path, stat, bucket } of found) {
      if (this.#continued.get(path) === "reused") continue;
      bytes += this.#disk.measureOwn(path, stat);
      if (bucket === undefined) continue;
      const totals = buckets.getOrInsert(bucket, { files: 0, bytes: 0 });
      totals.files++;
      totals.bytes += stat.size;
    }
    return { timeMs, bytes, buckets };
  }

  /** Returns the space of what each run writes again: the databases and the unfinished uploads. */
  #measureRecords({ tree: { dataDir }, view: { read } }: Side): number {
    const parts = read.listBuckets().flatMap(({ name }) => read.uploads.listOfBucket(name))
      .flatMap(({ id }) => read.uploads.listParts(id, 0, LIMITS.partNumberMax));
    return this.#measureFiles(catalogPath(dataDir), sumsPath(dataDir)) +
      parts.reduce((bytes, { size }) => bytes + size, OVERHEAD_BLOCKS * this.#disk.blockBytes);
  }

  #measureFiles(...paths: string[]): number {
    const sizes = paths.map((path) => this.#sides.files.stat(path)?.size ?? 0);
    return sizes.reduce((bytes, size) => bytes + this.#disk.roundUp(size), 0);
  }

  async *#walkFiles({ tree }: Side, bucket: string): AsyncGenerator<SizedFile & { key: string }> {
    for await (const entry of walkBucket(tree.places.rootOf(bucket))) {
      await this.#sides.watch.pace(0);
      if (entry.kind !== "file") continue;
      const found = unlessUnreadable(() => tree.findFile(bucket, entry.key));
      if (found !== undefined) yield { path: found.path, stat: found.stat, key: entry.key };
    }
  }

  async *#walkVersions({ tree, view }: Side, bucket: string) {
    const versions = new VersionFiles(tree);
    for (const rows of view.read.allVersions(bucket, RESCAN_BATCH)) {
      await this.#sides.watch.pace(0);
      for (const row of rows) {
        const found = unlessUnreadable(() => versions.find(bucket, row.key, row.id));
        if (found !== undefined) yield { path: found.path, stat: found.stat, row };
      }
    }
  }
}

function listBuckets({ tree, view }: Side): string[] {
  return tree.places.list(view.read.listBucketNames());
}
