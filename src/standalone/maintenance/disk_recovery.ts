/**
 * Rebuilds one half of a bucket from a copy when the other half has survived: the files on a
 * replaced disk, or the catalog rows of a served folder.
 */

import { inBatches, nextTurn } from "../../base/async/concurrency.ts";
import { applyUmask } from "../../base/disk/file_access.ts";
import { FILLING, SYSTEM_FOLDERS } from "../../base/disk/disk_names.ts";
import { findUnmountedReason } from "../../base/disk/fstab.ts";
import { folderPrefixOf, parentOf } from "../../base/disk/paths.ts";
import { StartError } from "../../base/start_error.ts";
import type { BucketFiles, CopiedVersion, FileAttributes } from "../../jobs/import_contract.ts";
import { storedBytesOf } from "../../store/etag_hash.ts";
import type { Body, KeyAddress, ObjectInfo, VersionAddress } from "../../store/object_store.ts";
import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import {
  decodeMeta,
  encodeMeta,
  encodeParts,
  guessedMeta,
  markerRow,
  objectRow,
  withArrival,
} from "../../store/rows/object_row.ts";
import { NULL_VERSION, placeOfNull, versionIdOf } from "../../store/version_id.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import type { FileStoreContext } from "../objects/file_store_context.ts";
import { BUCKET_TEMP } from "../files/temp_files.ts";
import type { ServedFolder } from "../files/bucket_places.ts";
import type { LastRemovals } from "../objects/service_times.ts";
import type { FileBlob } from "../objects/file_blob.ts";
import { withAttributes } from "../objects/restored_blob.ts";
import { type FolderEntry, type Omission, USUAL_FOLDER_MODE } from "../../store/folder_tree.ts";
import { askEach, look, LOOKUP_BATCH } from "../../base/disk/lookups.ts";
import { LIMITS } from "../../base/limits.ts";
import { listRows, setArrival } from "./bucket_rows.ts";
import { keyToPath } from "../files/key_path.ts";
import { renameFile } from "../files/file_steps.ts";
import {
  closeEntries,
  findUnwritable,
  makeEntries,
  makeMarker,
  placeFile,
  setRootAccess,
} from "./recovery_steps.ts";

/**
 * Ends the name of a disk's marker during a refill. The bucket stays unavailable until the marker
 * is renamed, so a file that has not arrived yet is never taken for a deletion.
 */
const REFILLING = "%refilling";

export interface LackingVersion extends VersionAddress {
  readonly modifiedMs: number;
  /** The hash of the stored bytes, if it is known. */
  readonly etag: string | null;
  readonly isCurrent: boolean;
}

export class DiskRecovery implements BucketFiles<FileBlob> {
  readonly #context: FileStoreContext;

  constructor(context: FileStoreContext) {
    this.#context = context;
  }

  findServed(bucket: string): ServedFolder | undefined {
    return this.#context.tree.places.folders.get(bucket);
  }

  /** Waits for the bucket's disk. Throws DiskStalled if it hangs. */
  async isMissing(bucket: string): Promise<boolean> {
    return !await look(() => this.#context.folders.exists(bucket));
  }

  /** Returns the directory in a served folder that keeps the server from writing the key. */
  async findUnwritable({ bucket, key }: KeyAddress): Promise<string | undefined> {
    const { tree } = this.#context;
    return this.findServed(bucket) && await tree.run(bucket, findUnwritable, bucket, key);
  }

  async withAttributes(
    blob: FileBlob,
    target: KeyAddress,
    file: FileAttributes,
    onUnset?: (reason: string) => void,
  ): Promise<FileBlob> {
    await this.#makeParents(target, file);
    return await withAttributes(this.#context, blob, target, file, onUnset);
  }

  async makeFolders(bucket: string, entries: readonly FolderEntry[]): Promise<Omission[]> {
    const { journal, tree } = this.#context;
    if (entries.length === 0) return [];
    await journal.flush(); // The directory of a new bucket may still be pending.
    const root = tree.bucketPath(bucket);
    // A new disk is open to all users, and the lost folder's mode may have protected every file.
    const top = entries.filter((it) => "prefix" in it).find(({ prefix }) => prefix === "");
    const reason = top && await look(() => this.#isBlank(root)) &&
      await tree.run(bucket, setRootAccess, root, top);
    // A parent must be in the same batch as its entries, or in an earlier one.
    const depthOf = (it: FolderEntry): number =>
      "prefix" in it ? it.prefix.length : LIMITS.keyBytesMax + 1;
    const sorted = entries.toSorted((a, b) => depthOf(a) - depthOf(b));
    const omissions: Omission[] = [];
    for (const batch of tree.disks.split(bucket, sorted, Infinity)) {
      for (const omission of await tree.run(bucket, makeEntries, root, batch)) {
        omissions.push(omission);
      }
    }
    return reason ? [{ key: "", outcome: "notVerified", reason }, ...omissions] : omissions;
  }

  closeFolders(bucket: string): void | Promise<void> {
    const { tree } = this.#context;
    return tree.run(bucket, closeEntries, tree.bucketPath(bucket));
  }

  /**
   * Throws StartError unless the place of a missing bucket is a new disk or a partly filled one.
   */
  async requireNewDisk(bucket: string): Promise<void> {
    await look(() => this.#requireNewDisk(bucket));
  }

  #requireNewDisk(bucket: string): void {
    const { files, tree, temps } = this.#context;
    const path = tree.bucketPath(bucket);
    if (files.stat(temps.marker(bucket) + REFILLING) !== undefined) return;
    const unmounted = findUnmountedReason(path);
    if (unmounted !== undefined) throw new StartError(unmounted);
    const stat = files.stat(path);
    const isAbsent = tree.places.folders.has(bucket)
      ? stat === undefined
      : stat?.dev === files.stat(tree.dataDir)?.dev;
    if (isAbsent) {
      throw new StartError(
        stat === undefined
          ? `${path} does not exist: mount the new disk, and create that folder for the server's user`
          : `${path} has no disk: mount the new disk there`,
      );
    }
    if (temps.listMarked(bucket).length === 0 && this.#isBlank(path)) return;
    if (tree.isEmptied(bucket)) {
      throw new StartError(
        `${path} has files, which may be incomplete: move them out of it, and run the command again`,
      );
    }
    throw new StartError(
      `${path} has files, but is not the disk of ${bucket}: mount the right disk or an empty ` +
        "one, or move the files out of it",
    );
  }

  /** Returns the removals by hand in a missing bucket's last hour of service. */
  findLastRemovals(bucket: string): LastRemovals {
    return this.#context.folders.service.findLastRemovals(bucket);
  }

  pathOf(bucket: string): string {
    return this.#context.tree.bucketPath(bucket);
  }

  async beginRefill(bucket: string): Promise<void> {
    const { files, folders, tree, temps } = this.#context;
    tree.records.noteReplacement(bucket);
    // Only a mount point is recognized by its marker. The next write finds out whether it is one.
    temps.mounts.add(bucket);
    await folders.recordMount(bucket);
    const path = tree.bucketPath(bucket);
    await tree.run(bucket, makeMarker, bucket, temps.marker(bucket) + REFILLING);
    for (const folder of [temps.folder(bucket), path]) await files.sync(folder);
    if (!tree.places.folders.has(bucket)) await files.sync(parentOf(path));
  }

  /** Returns a function that writes the version's file, if the catalog expects those bytes. */
  findWriter(
    { bucket, key, versionId: id = NULL_VERSION }: VersionAddress,
    info: ObjectInfo,
    file?: FileAttributes,
  ): ((body: Body) => Promise<string | undefined>) | undefined {
    const { read } = this.#context.catalog;
    const current = read.findObject(bucket, key);
    const isCurrent = current !== undefined && (current.version ?? NULL_VERSION) === id;
    const row = isCurrent ? current : read.findVersion(bucket, key, id);
    const { etag, size } = storedBytesOf(info);
    if (row?.etag !== etag || row.size !== size) return undefined;
    return (body) => this.#writeFile(row, file, body);
  }

  /** Yields the versions that have a row but no file. */
  async *listLacking(bucket: string): AsyncGenerator<LackingVersion> {
    for (const row of listRows(this.#context.catalog.read, bucket)) {
      if (row.meta === null || await look(() => this.#hasFile(row))) continue;
      yield lackingVersionOf(row);
    }
  }

  /** Yields the noncurrent versions of a bucket in service whose files have been removed. */
  async *listLostVersions(bucket: string): AsyncGenerator<LackingVersion> {
    const { catalog: { read }, versions } = this.#context;
    for (const rows of read.allVersions(bucket, LOOKUP_BATCH)) {
      const lost = await look(() =>
        askEach(rows, (row) => versions.isLost(read, row) ? [row] : [])
      );
      yield* lost.flat().map(lackingVersionOf);
      await nextTurn();
    }
  }

  hasNoncurrent({ bucket, key, versionId = NULL_VERSION }: VersionAddress): boolean {
    return this.#context.catalog.read.findVersion(bucket, key, versionId) !== undefined;
  }

  isInCatalog(bucket: string, key: string): boolean {
    return this.#context.catalog.read.findObject(bucket, key) !== undefined;
  }

  /** Puts the bucket back into service. */
  async endRefill(bucket: string): Promise<void> {
    const { files, temps, tree, watches } = this.#context;
    await tree.run(bucket, renameFile, temps.marker(bucket) + REFILLING, temps.marker(bucket));
    await files.sync(temps.folder(bucket));
    watches.noteChange(bucket);
  }

  /** The reconciler then compares each current file with its row, as after any external change. */
  async adopt(copied: readonly CopiedVersion[]): Promise<void> {
    const { catalog, objectClock, tree, versions } = this.#context;
    const [first] = copied;
    if (first === undefined) return;
    const { bucket, key } = first.info;
    let last: string | undefined;
    const placed = copied.map((version) => {
      const isNull = versionIdOf(version.info) === NULL_VERSION;
      const found = version.kind === "object"
        ? objectRow(version.info, version.mtimeMs)
        : undefined;
      const row = found && { ...found, meta: withArrival(found.meta, objectClock.now()) };
      const id: string = last = isNull
        ? placeOfNull(row ?? { modified: version.info.modifiedMs, etag: null }, last)
        : versionIdOf(version.info);
      return { version, isNull, row, id, isCurrent: version === copied.at(-1) };
    });
    const record = (change: CatalogChange): void => {
      const old = change.findObject(bucket, key);
      if ((old?.etag && !isGuessed(old)) || change.findLastVersion(bucket, key)) return;
      const stats = askEach(
        placed,
        ({ row, id, isCurrent }) =>
          row && (isCurrent ? tree.findFile(bucket, key) : versions.find(bucket, key, id))?.stat,
      );
      for (const [at, { version, isNull, row, id, isCurrent }] of placed.entries()) {
        const stat = stats[at];
        const parts = version.kind === "object" && version.parts
          ? encodeParts(version.parts)
          : null;
        if (row === undefined) {
          change.putVersion(markerRow(version.info, id, isNull, version.info.modifiedMs), null);
        } else if (stat?.size !== row.size) continue;
        else if (isCurrent) change.putObject(row, parts);
        else change.putVersion({ ...row, mtime: stat.mtimeMs, id, is_null: isNull ? 1 : 0 }, parts);
      }
    };
    await look(() => catalog.transact(record));
  }

  /** Lets all versions age from now on for lifecycle rules, as restored ones do. */
  async renewArrivals(bucket: string): Promise<void> {
    const { catalog, objectClock } = this.#context;
    for await (const rows of inBatches(listRows(catalog.read, bucket), RESCAN_BATCH)) {
      await catalog.transact((change) => {
        for (const row of rows) setArrival(change, row, objectClock.now());
      });
    }
  }

  /** Creates the folders of a file whose copy records modes, if the umask would narrow them. */
  async #makeParents({ bucket, key }: KeyAddress, file: FileAttributes | undefined): Promise<void> {
    if (file?.mode === undefined || applyUmask(USUAL_FOLDER_MODE) === USUAL_FOLDER_MODE) return;
    const { files, tree } = this.#context;
    if (await look(() => files.stat(parentOf(tree.absolute(bucket, keyToPath(key))), true))) return;
    // The write of the file reports any obstacle.
    await this.makeFolders(bucket, [{ prefix: folderPrefixOf(key), mode: undefined }]);
  }

  #isBlank(path: string): boolean {
    return this.#context.files.readDirectorySync(path)
      .every(({ name }) => SYSTEM_FOLDERS.has(name) || name === BUCKET_TEMP || name === FILLING);
  }

  #hasFile(row: ObjectRow | VersionRow): boolean {
    const { tree, versions } = this.#context;
    const { bucket, key } = row;
    const found = "id" in row ? versions.find(bucket, key, row.id) : tree.findFile(bucket, key);
    return found?.stat.size === row.size;
  }

  async #writeFile(
    row: ObjectRow | VersionRow,
    access: FileAttributes | undefined,
    body: Body,
  ): Promise<string | undefined> {
    const { files, tree, temps } = this.#context;
    const { bucket } = row;
    const name = temps.newName(bucket);
    const temp = temps.path(name);
    try {
      using file = await files.openWritable(temp);
      for await (const chunk of body) await file.write(chunk);
      await file.backdate(row.mtime);
      await file.sync();
      file.close();
      if (!("id" in row)) await this.#makeParents(row, access);
      const { changed, unset } = await tree.run(bucket, placeFile, row, temp, access);
      for (const folder of new Set(changed)) await tree.folderSyncs.sync(folder);
      return unset;
    } catch (error) {
      await temps.discard([name]);
      throw error;
    }
  }
}

function lackingVersionOf(row: ObjectRow | VersionRow): LackingVersion {
  const id = "id" in row ? (row.is_null ? null : row.id) : row.version;
  return {
    bucket: row.bucket,
    key: row.key,
    versionId: id ?? NULL_VERSION,
    etag: row.etag,
    modifiedMs: row.modified,
    isCurrent: !("id" in row),
  };
}

/** Returns whether the row holds nothing that cannot be derived from its file again. */
function isGuessed({ key, modified, mtime, meta }: ObjectRow): boolean {
  const { encryption: _, contentHash: _hash, ...given } = decodeMeta(meta);
  return modified === mtime && encodeMeta(given) === encodeMeta(guessedMeta(key));
}
