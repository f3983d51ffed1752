/**
 * Keeps the content that a repeated backup would drop or replace. Nothing distinguishes a
 * deliberate change from an accident, an attack or a copy that has not finished, so all of it stays
 * for the time of `--keep`. This file only prepares the folders and the records. The previous
 * backup stays whole until it is replaced, and then `moveKept` runs.
 */

import { catalogPath } from "../../base/disk/data_dir.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { type FileStat, ignoreUnreadable } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { replaceFile } from "../../base/disk/small_files.ts";
import { KEPT_FOLDER, type KeptTotals } from "../../jobs/maintenance/backup.ts";
import type { BackupJob } from "../../jobs/maintenance/backup_job.ts";
import { isSameFile } from "../../jobs/maintenance/backup_files.ts";
import { SYSTEM_BUCKET } from "../../store/names.ts";
import { isCache } from "../../store/quota.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import { describesFile, objectInfo, settingsOf } from "../../store/rows/object_row.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import { takeSnapshot } from "../catalog/object_snapshot.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FileTree } from "../files/file_tree.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { copyTreeAccess } from "./backup_access.ts";
import {
  groupStamps,
  KEPT_CATALOG,
  KEPT_RECORD,
  type KeptFile,
  type KeptRecord,
  type KeptTime,
  readKeepMs,
  readKeptTimes,
  stampOf,
  sumBytes,
} from "./kept_folder.ts";

interface Side {
  readonly read: CatalogSession;
  readonly tree: FileTree;
}

export interface KeptFilesOptions extends Pick<BackupJob, "files" | "keepMs" | "watch"> {
  readonly source: Pick<Side, "tree">;
  /** The new backup, which has all of its objects. */
  readonly target: Side;
  readonly previous: Side;
  /** Whether the source's catalog has recorded every change since the previous backup. */
  readonly isContinued: boolean;
  /** Receives the directories to sync. */
  readonly folders: Set<string>;
}

export class KeptFiles {
  readonly #options: KeptFilesOptions;
  readonly #stamp = stampOf(Date.now());

  constructor(options: KeptFilesOptions) {
    this.#options = options;
  }

  /** Returns undefined if there is nothing to keep. */
  async run(): Promise<KeptTotals | undefined> {
    const { files, keepMs, previous: { tree: { dataDir } } } = this.#options;
    if (keepMs === 0) return undefined;
    const { current } = groupStamps(files, dataDir, keepMs);
    const found = [...await readKeptTimes(files, dataDir, current), await this.#findLost()];
    for (const [index, time] of found.entries()) found[index] = await this.#withHashes(time);
    const times = await this.#withoutArrived(found);
    for (const time of times) if (time.files.length > 0) await this.#prepare(time);
    const kept = times.flatMap((time) => time.files);
    if (kept.length === 0) return undefined;
    const added = times.at(-1)?.files.length ?? 0;
    return { files: kept.length, bytes: sumBytes(kept), added, evicted: [] };
  }

  /** Returns the previous backup's files whose content the new backup lacks under their keys. */
  async #findLost(): Promise<KeptTime> {
    const { files, previous, watch, isContinued } = this.#options;
    const lost: KeptFile[] = [];
    const catalog = catalogPath(previous.tree.dataDir);
    const catalogStat = files.statExpected(catalog);
    // The previous catalog may be the only record of the metadata and the buckets' settings.
    let needsCatalog = !isContinued;
    for (const bucket of previous.tree.places.list().filter((name) => this.#isProtected(name))) {
      const root = previous.tree.places.rootOf(bucket);
      for await (const entry of walkBucket(root)) {
        await watch.pace(0);
        if (entry.kind === "unreadable") {
          watch.problem(entry.subject, `not kept from the earlier backup, because ${entry.what}`);
        }
        if (entry.kind !== "file") continue;
        const from = `${root.path}/${entry.path}`;
        const stat = files.statExpected(from);
        if (stat === undefined || !await this.#isLost(bucket, entry.key, from, stat)) continue;
        lost.push({ from, path: `/${bucket}/${entry.path}`, stat, hash: undefined });
        // An encrypted file cannot be read without its row.
        needsCatalog ||= isEncrypted(previous.read.findObject(bucket, entry.key));
      }
    }
    if (needsCatalog && catalogStat !== undefined) {
      lost.push({ from: catalog, path: KEPT_CATALOG, stat: catalogStat, hash: undefined });
    }
    return { stamp: this.#stamp, files: lost };
  }

  #isProtected(bucket: string): boolean {
    const { previous, isContinued } = this.#options;
    return isProtected(previous.read, bucket, isContinued);
  }

  async #isLost(bucket: string, key: string, path: string, old: FileStat): Promise<boolean> {
    const { previous, target } = this.#options;
    const now = target.tree.findFile(bucket, key);
    const recorded = previous.read.findObject(bucket, key);
    const known = recorded?.etag && describesFile(recorded, old) ? recorded : undefined;
    const row = target.read.findObject(bucket, key);
    // Damage that the operator has accepted changes only the hash.
    const hasOtherHash = known !== undefined && (row?.etag ?? known.etag) !== known.etag;
    // The size and the time alone prove nothing, least of all with the coarse times of FAT.
    const isVouched = isSameFile(old, now?.stat) || (known !== undefined && !!row?.etag);
    if (now && isUnchanged(old, now.stat) && isVouched && !hasOtherHash) return false;
    if (known !== undefined) {
      const { versions } = takeSnapshot(target.read, bucket, key);
      // `zs3 rekey` changes the hash of a version's file, but not its time or its content.
      const isSame = (other: Pick<ObjectRow, "etag" | "modified">): boolean =>
        other.modified === known.modified && (other.etag === known.etag || isEncrypted(known));
      if (versions.some((version) => version.meta !== null && isSame(version))) return false;
      if (now && row && isEncrypted(row) && isSame(row)) return false;
    }
    if (now === undefined || now.stat.size < old.size) return true;
    // A file that has only been touched or appended to still has the earlier content.
    const start = await this.#hash(now.path, old.size);
    return start === undefined || start !== await this.#hash(path, old.size);
  }

  /** Adds the hashes that are not recorded yet. A file that cannot be read stays without one. */
  async #withHashes(time: KeptTime): Promise<KeptTime> {
    const files: KeptFile[] = [];
    for (const file of time.files) {
      const hash = file.hash ?? await this.#hash(file.from, file.stat.size);
      files.push({ ...file, hash });
    }
    return { ...time, files };
  }

  /**
   * Omits the files that have been renamed or have returned. A duplicate that the previous backup
   * already had explains no disappearance, and neither does one in a cache.
   */
  async #withoutArrived(found: KeptTime[]): Promise<KeptTime[]> {
    const { files, previous, target, watch } = this.#options;
    const sizes = new Set(found.flatMap((time) => time.files.map(({ stat }) => stat.size)));
    const arrived = new Set<string>();
    const hashes = new Set<string | undefined>();
    for (const bucket of sizes.size === 0 ? [] : target.tree.places.list()) {
      if (!isProtected(target.read, bucket, false)) continue;
      const root = target.tree.places.rootOf(bucket);
      for await (const { kind, path } of walkBucket(root)) {
        await watch.pace(0);
        const stat = kind === "file" ? files.statExpected(`${root.path}/${path}`) : undefined;
        if (stat === undefined || !sizes.has(stat.size)) continue;
        if (isUnchanged(files.stat(`${previous.tree.dataDir}/${bucket}/${path}`), stat)) continue;
        const hash = await this.#hash(`${root.path}/${path}`, stat.size);
        if (hash === undefined) continue;
        arrived.add(`${hash}/${bucket}/${path}`);
        // All empty files are equal, so a new one does not show that another has been renamed.
        if (stat.size > 0) hashes.add(hash);
      }
    }
    const isAbsent = ({ hash, path }: KeptFile): boolean =>
      !hashes.has(hash) && !arrived.has(`${hash}${path}`);
    return found.map((it) => ({ ...it, files: it.files.filter(isAbsent) }));
  }

  #hash(path: string, size: number): Promise<string | undefined> {
    const { files, watch } = this.#options;
    return hashFile(files, path, size, { pace: (n) => watch.pace(n) }).catch(ignoreUnreadable);
  }

  async #prepare({ stamp, files: kept }: KeptTime): Promise<void> {
    const { files, previous: { tree: { dataDir } }, target, watch } = this.#options;
    const folder = `${KEPT_FOLDER}/${stamp}`;
    const prepare = (path: string) =>
      makeParents(this.#options, target.tree.dataDir, folder + path);
    const hashes: Record<string, KeptRecord["hashes"][string]> = {};
    for (const { path, stat, hash } of kept) {
      await watch.pace(0);
      prepare(path);
      hashes[path] = [hash ?? "", stat.mtimeMs];
    }
    const keepMs = this.#options.keepMs ?? readKeepMs(dataDir, stamp);
    const isNew = stamp === this.#stamp;
    const record: KeptRecord = { keepMs, isNew, hashes };
    await replaceFile(files, prepare(KEPT_RECORD), JSON.stringify(record));
    await this.#copyAccess(isNew ? dataDir : `${dataDir}/${folder}`, stamp);
  }

  /**
   * Gives the kept folders the access that they had below `origin`. A folder that the source still
   * has gets its present access, because `cp -a` applies the access to existing folders too.
   */
  async #copyAccess(origin: string, stamp: string): Promise<void> {
    const { files, source, target } = this.#options;
    const root = `${target.tree.dataDir}/${KEPT_FOLDER}/${stamp}`;
    for (const { name, kind } of files.readDirectorySync(root)) {
      if (kind !== "directory") continue;
      for (const from of [`${origin}/${name}`, source.tree.bucketPath(name)]) {
        // The backup that first copied an entry has reported the access that it cannot keep.
        await copyTreeAccess(files, from, `${root}/${name}`, name, () => {});
      }
    }
  }
}

/** Excludes the buckets whose content zs3 itself replaces all the time. */
export function isProtected(read: CatalogSession, bucket: string, isContinued: boolean): boolean {
  if (bucket === SYSTEM_BUCKET) return !isContinued;
  const row = read.findBucket(bucket);
  return row === undefined || !isCache(settingsOf(row));
}

function isEncrypted(row: ObjectRow | undefined): boolean {
  return row !== undefined && objectInfo(row, null).meta.encryption !== undefined;
}

function isUnchanged(old: FileStat | undefined, now: FileStat): boolean {
  return old?.size === now.size && old.mtimeMs === now.mtimeMs;
}

/**
 * Creates the directories of a path in a backup, and returns the absolute path. The outermost one
 * is private, because the others do not start with the permissions of the source's folders.
 */
export function makeParents(
  { files, folders }: Pick<KeptFilesOptions, "files" | "folders">,
  root: string,
  path: string,
): string {
  let folder = root;
  for (const name of parentOf(path).split("/")) {
    const mode = folder === root ? PRIVATE_FOLDER : undefined;
    folder += `/${name}`;
    if (!folders.has(folder)) files.makeDirectory(folder, mode);
    folders.add(folder);
  }
  return `${root}/${path}`;
}
