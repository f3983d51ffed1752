/**
 * Finds a key's file in its bucket's directory. This module does not use the catalog, and it writes
 * only to probe the file system. new_paths.ts chooses the path of a new file, tree_writer.ts
 * creates and removes the files, and bucket_mounts.ts detects a bucket's own disk.
 *
 * For a bucket on a separate disk, the lookups run on the FileTree of that disk's worker. Call them
 * within `look` (see lookups.ts), and make changes with `run`.
 */

import type { Clock } from "../../base/async/clock.ts";
import { BatchFacts } from "../../base/disk/batch_facts.ts";
import { S3Error } from "../../base/errors.ts";
import { type DiskNames, isPortableName, probeDiskNames } from "../../base/disk/disk_names.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import {
  type Files,
  type FileStat,
  isUnreadable,
  unlessUnreadable,
} from "../../base/disk/files.ts";
import { FolderSyncs } from "../../base/disk/folder_syncs.ts";
import { isDeep, join, nameOf, parentOf, SHALLOW_LEVELS_MAX } from "../../base/disk/paths.ts";
import { missingBucket } from "../../store/find_object.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { BucketDisks, type BucketDisksOptions } from "./bucket_disks.ts";
import type { DiskRecords } from "./identity/disk_records.ts";
import { BucketPlaces } from "./bucket_places.ts";
import { FolderNames } from "./folder_names.ts";
import { keyToAliasPath, keyToPath, keyToPortablePath, pathToKey } from "./key_path.ts";
import { SkippedFiles } from "./skipped_files.ts";
import { hasInvalidName, isInSystemFolder } from "./tree_walk.ts";
import { NEW_FILE, TempFiles } from "./temp_files.ts";
import { DeepFolders } from "./deep_folders.ts";
import { VerifiedFolders } from "./verified_folders.ts";
import { StoreDisks } from "./store_disks.ts";
import { hasTrailer } from "../../store/encryption/found_file.ts";

/** A regular file that holds an object's bytes. */
export interface FoundFile {
  readonly path: string;
  readonly stat: FileStat;
  /**
   * Equal to `path`, or undefined if the file is at one of the key's fallback paths or was reached
   * through a symlink.
   */
  readonly plainPath: string | undefined;
  /** The value for `ObjectMeta.linkTarget`, if the file was reached through a symlink. */
  readonly linkTarget?: string;
}

/** The properties of a directory that another program's change of its entries alters. */
export interface FolderState extends Pick<FileStat, "mtimeMs" | "ino"> {
  /**
   * The change time without zs3's own changes in a served folder, and 0 elsewhere. A served folder
   * keeps its own mtimes, which `rsync -a` sets again after adding files.
   */
  readonly ctimeMs: number;
}

export interface FileTreeOptions
  extends Omit<BucketDisksOptions, "places" | "temps" | "resumeLater"> {
  /** How the data directory's file system treats names (see `probeDiskNames`). */
  readonly diskNames: DiskNames;
  readonly clock: Clock;
}

/**
 * The possible paths of a key's file, in order of precedence. Several exist only after a crash or
 * after files were copied from another system, and the next write removes the extra ones.
 *
 * On a file system that folds names, the portable path comes first, because the owner of a plain
 * path is determined from a cached directory listing that may be seconds old.
 */
const PLACES = {
  exact: [keyToPath, keyToAliasPath, keyToPortablePath],
  other: [keyToPortablePath, keyToPath, keyToAliasPath],
} as const;

/**
 * Creates the temp directory if necessary, probes how the file system treats names, and returns the
 * tree.
 */
export function openFileTree(options: Omit<FileTreeOptions, "diskNames">): FileTree {
  const { files, random, dataDir } = options;
  const places = new BucketPlaces(files, dataDir);
  const tempFolder = new TempFiles({ ...options, places }).folder();
  files.makeDirectory(tempFolder, PRIVATE_FOLDER);
  const diskNames = probeDiskNames(files, `${tempFolder}/${random.bytes(16).toHex()}`);
  return new FileTree({ ...options, diskNames });
}

export class FileTree {
  readonly dataDir: string;
  readonly places: BucketPlaces;
  /** The temp files, which hold incoming bodies and replaced files that await deletion. */
  readonly temps: TempFiles;
  /** Cached directory listings, which verify exact names on file systems that fold names. */
  readonly names: FolderNames;
  /** How the data directory's file system treats names. */
  readonly diskNames: DiskNames;
  /** Syncs the directories of buckets and of noncurrent versions. */
  readonly folderSyncs: FolderSyncs;
  readonly disks: StoreDisks;
  readonly records: DiskRecords;
  readonly skipped: SkippedFiles;
  readonly files: Files;
  /** The cache of `isProtected`. */
  readonly permittedFolders: VerifiedFolders;
  /** The markers, which show that the directory of a bucket on its own mount is the right one. */
  readonly markers: BucketDisks;
  readonly #isShared: boolean;
  /** The caches of `#isSymlinkFree` and of `isBehindLink`, which also accepts missing paths. */
  readonly #readable: VerifiedFolders;
  readonly #writable: VerifiedFolders;
  readonly #deep: DeepFolders;
  /** The status of directories by their paths, and of marked buckets by their names. */
  readonly #facts = new BatchFacts<FileStat>();
  #isInBatch = false;
  /** The cached results of `diskNamesOf`. */
  readonly #bucketDiskNames = new Map<string, DiskNames>();

  constructor(options: FileTreeOptions) {
    const { dataDir, files, clock, diskNames, isShared = false } = options;
    const places = this.places = new BucketPlaces(files, dataDir);
    this.temps = new TempFiles({ ...options, places });
    this.disks = new StoreDisks(dataDir, places, this.temps);
    const servedPaths = [...places.folders.values()].map(({ path }) => path);
    this.names = new FolderNames(files, clock, isShared, servedPaths);
    this.folderSyncs = new FolderSyncs(files);
    this.skipped = new SkippedFiles(files, dataDir, places);
    this.diskNames = diskNames;
    this.dataDir = dataDir;
    this.files = files;
    this.#readable = new VerifiedFolders(clock);
    this.#writable = new VerifiedFolders(clock);
    this.permittedFolders = new VerifiedFolders(clock);
    this.#deep = new DeepFolders(files, clock);
    this.#isShared = isShared;
    const resumeLater = (bucket: string): boolean =>
      this.disks.runLater(bucket, () => this.findBucket(bucket));
    this.markers = new BucketDisks({ ...options, places, temps: this.temps, resumeLater });
    this.records = this.markers.records;
  }

  /**
   * Runs a step on the bucket's disk: immediately, or on the worker of a separate disk after all
   * that is queued there. The step must be listed in workers/disk_worker.ts.
   */
  run<Values extends unknown[], T>(
    bucket: string,
    step: (tree: FileTree, ...values: Values) => T,
    ...values: Values
  ): T | Promise<Awaited<T>> {
    const { disks } = this;
    return disks.isSeparate(bucket)
      ? disks.call(bucket, step.name, ...values)
      : step(this, ...values);
  }

  /**
   * Looks up the bucket and the files of these keys in one round trip. Call it before a
   * transaction, whose group would fail if a lookup interrupted it after its first write. With
   * `mayConfirm`, that includes `confirmBucket`.
   */
  expectKeys(bucket: string, keys: readonly string[], { mayConfirm = false } = {}): void {
    if (!this.disks.isAsked(bucket)) return;
    const files = keys.flatMap((key) => [["findFile", key], ["findRecorded", key]] as const);
    const last = mayConfirm ? [["confirmBucket"] as const] : [];
    this.disks.expect(bucket, [["findBucket"], ...files, ...last]);
  }

  /**
   * Runs synchronous lookups that share their checks of markers and folders with the other keys of
   * a batch. Files are still examined each time. Do not rely on the times of a folder here,
   * because its status may be from an earlier key.
   */
  inBatch<T>(work: () => T): T {
    const wasInBatch = this.#isInBatch;
    this.#isInBatch = true;
    try {
      return work();
    } finally {
      this.#isInBatch = wasInBatch;
    }
  }

  /** Makes the next lookups check the markers and folders again. */
  forgetBatch(): void {
    this.#facts.forget();
  }

  /** Works like `Files.statExpected` for an absolute path that is expected to be a directory. */
  statFolder(path: string): FileStat | undefined {
    if (!this.#isInBatch) return this.files.statExpected(path);
    const isDirectory = (stat: FileStat): boolean => stat.kind === "directory";
    return this.#facts.find(path, () => this.files.statExpected(path), isDirectory);
  }

  bucketPath(bucket: string): string {
    return this.places.pathOf(bucket);
  }

  /**
   * Returns the error for a request that failed to read the key's file, and notes the file for the
   * status. A denied access becomes AccessDenied, because a client's retry would not help.
   */
  explainReadError({ bucket, key }: KeyAddress, error: unknown): unknown {
    if (!isUnreadable(error)) return error;
    const isDenied = error instanceof Deno.errors.PermissionDenied;
    if (!isDenied && this.findBucket(bucket) === undefined) return missingBucket();
    this.skipped.note(bucket, keyToPath(key));
    if (!isDenied) return error;
    const message = "The server's user is not permitted to read the file of this object.";
    return new S3Error("AccessDenied", { message, cause: error });
  }

  /**
   * Returns how the bucket's file system, which may differ from the data directory's, treats names.
   */
  diskNamesOf(bucket: string): DiskNames {
    const known = this.#bucketDiskNames.get(bucket);
    if (known !== undefined) return known;
    const path = this.bucketPath(bucket);
    // The rules for folding file systems are also correct on an exact one, so no probe is needed.
    const stat = this.diskNames === "exact" ? this.files.stat(path) : undefined;
    if (stat?.kind !== "directory") return this.diskNames;
    let names = this.diskNames;
    if (stat.dev !== this.files.stat(this.dataDir)?.dev) {
      const probe = `${this.temps.folder(bucket)}.names`;
      if (this.#isShared) names = "folding";
      else this.names.preservingMtime(probe, () => names = probeDiskNames(this.files, probe));
    }
    this.#bucketDiskNames.set(bucket, names);
    return names;
  }

  /** Makes `diskNamesOf` probe the bucket again, because another disk may be mounted there. */
  forgetDiskNames(bucket: string): void {
    this.#bucketDiskNames.delete(bucket);
  }

  /** Returns whether the bucket's file system distinguishes all names. */
  isExact(bucket: string): boolean {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "isExact");
    return this.diskNamesOf(bucket) === "exact";
  }

  /** Returns the functions that map a key to its possible paths (see PLACES). */
  placesOf(bucket: string): readonly ((key: string) => string)[] {
    return PLACES[this.isExact(bucket) ? "exact" : "other"];
  }

  /**
   * Returns the status of the bucket's directory, or undefined if it is missing, is on a
   * disconnected file system, or is the mount point of an unmounted disk.
   */
  findBucket(bucket: string): FileStat | undefined {
    if (this.disks.isAsked(bucket)) {
      const found = this.disks.ask<FileStat | undefined>(bucket, "findBucket");
      if (found !== undefined) this.disks.noteDevice(bucket, found.dev);
      return found;
    }
    if (!this.#isInBatch) return this.#findBucket(bucket);
    return this.#facts.find(bucket, () => this.#findBucket(bucket));
  }

  /** Returns whether the bucket's disk is still there after the lookups that came before. */
  confirmBucket(bucket: string): boolean {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "confirmBucket");
    this.forgetBatch();
    return this.findBucket(bucket) !== undefined;
  }

  #findBucket(bucket: string): FileStat | undefined {
    try {
      const found = this.findFolder(bucket, "");
      if (found !== undefined) this.disks.noteDevice(bucket, found.dev);
      return found && this.temps.mounts.has(bucket) && !this.markers.isThere(bucket, found)
        ? undefined
        : found;
    } catch (error) {
      if (isUnreadable(error) && !(error instanceof Deno.errors.PermissionDenied)) return undefined;
      throw error;
    }
  }

  /** See `BucketDisks.isEmptied`. */
  isEmptied(bucket: string): boolean {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "isEmptied");
    const found = this.findFolder(bucket, "");
    return found !== undefined && this.markers.isEmptied(bucket, found);
  }

  /** See `BucketDisks.hasLostMarker`. */
  hasLostMarker(bucket: string): boolean {
    return this.markers.hasLostMarker(bucket);
  }

  /**
   * Returns whether the bucket's directory cannot be created, because another entry has its name or
   * the operating system reserves the name.
   */
  isBucketNameTaken(bucket: string): boolean {
    if (this.diskNames !== "exact" && !isPortableName(bucket, this.diskNames)) return true;
    return this.files.statExpected(this.bucketPath(bucket)) !== undefined &&
      this.findBucket(bucket) === undefined;
  }

  /**
   * Finds the key's file. Symlinks to directories are not followed, and a symlink to a file must
   * resolve inside the bucket's directory. See `Files.stat` for `isHint`.
   */
  findFile(bucket: string, key: string, isHint = false): FoundFile | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findFile", key);
    for (const toPath of this.placesOf(bucket)) {
      const path = toPath(key);
      const found = this.#findRegular(bucket, path, isHint);
      if (found === undefined) continue;
      const isPlain = toPath === keyToPath && found.path === this.absolute(bucket, path);
      return { ...found, plainPath: isPlain ? found.path : undefined };
    }
    return undefined;
  }

  /**
   * Works like `findFile`, but is faster for a key that has a row. `knownPath` is the `plainPath`
   * of an earlier result, if there is one.
   */
  findRecorded(bucket: string, key: string, knownPath: string | undefined): FoundFile | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findRecorded", key);
    if (!this.isExact(bucket)) return this.findFile(bucket, key);
    const path = knownPath ?? this.absolute(bucket, keyToPath(key));
    const stat = this.files.statExpected(path);
    return stat?.kind === "file" && this.#isSymlinkFree(bucket, parentOf(path))
      ? { path, stat, plainPath: path }
      : this.findFile(bucket, key);
  }

  /** Works like `findFile`, but is faster for a key that may well have no file. */
  findUnrecorded(bucket: string, key: string): FoundFile | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findFile", key);
    const found = this.findFile(bucket, key, true);
    // This lookup throws if the disk fails. A directory there sends the file to another path.
    return found ?? (this.findEntry(bucket, keyToPath(key)) && this.findFile(bucket, key));
  }

  /**
   * Checks only the key's plain path, which is the cheap and common case of `findFile`. Returns
   * undefined on a file system that folds names, where the path may belong to another key.
   */
  findPlainFile(bucket: string, key: string): FileStat | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findPlainFile", key);
    if (!this.isExact(bucket)) return undefined;
    const stat = this.files.statExpected(`${this.bucketPath(bucket)}/${keyToPath(key)}`);
    return stat?.kind === "file" ? stat : undefined;
  }

  /**
   * Returns the status of a directory in the bucket ("" for its root), or undefined if it is
   * missing or its path contains a symlink.
   */
  findFolder(bucket: string, path: string): FileStat | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findFolder", path);
    const stat = this.#follow(bucket, path);
    return stat?.kind === "directory" ? stat : undefined;
  }

  /** Returns the state of the directory at a relative path, unless it is missing or unreadable. */
  findFolderState(bucket: string, path: string): FolderState | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findFolderState", path);
    const absolute = this.absolute(bucket, path);
    this.names.lock(); // A folder has another mtime while the file thread changes it.
    const stat = unlessUnreadable(() => this.files.stat(absolute));
    if (stat?.kind !== "directory") return undefined;
    const ctimeMs = this.places.folders.has(bucket) ? this.names.foreignCtimeOf(absolute, stat) : 0;
    return { mtimeMs: stat.mtimeMs, ctimeMs, ino: stat.ino };
  }

  /** Returns whether the key's file ends like an encrypted file. */
  hasTrailer(bucket: string, key: string): boolean {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "hasTrailer", key);
    const found = this.findFile(bucket, key);
    return found !== undefined && hasTrailer(this.files, found.path);
  }

  /**
   * Returns whether the bucket's directory or a parent of the key's file is a symlink. Such keys
   * cannot be written. A negative result is cached briefly, and TreeWriter checks the path again.
   */
  isBehindLink(bucket: string, key: string): boolean {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "isBehindLink", key);
    const path = parentOf(keyToPath(key));
    const folder = this.absolute(bucket, path);
    if (this.#writable.has(folder)) return false;
    if (this.#follow(bucket, path)?.kind === "symlink") return true;
    this.#writable.add(folder);
    return false;
  }

  /** Returns whether the relative path is in a system folder that the bucket does not serve. */
  isIgnored(bucket: string, path: string): boolean {
    return this.places.folders.has(bucket) && isInSystemFolder(path);
  }

  /**
   * Returns the relative path of any entry in the bucket that is not a directory, whether or not it
   * is an object.
   */
  findAnyFile(bucket: string, path = ""): string | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findAnyFile", path);
    try {
      for (const entry of this.files.readDirectorySync(this.absolute(bucket, path))) {
        if (entry.name === NEW_FILE) continue;
        const name = join(path, entry.name);
        const isOpaque = hasInvalidName(this.files, this.absolute(bucket, name));
        if (entry.kind !== "directory" || isOpaque) return name;
        const below = this.findAnyFile(bucket, name);
        if (below !== undefined) return below;
      }
      return undefined;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      return `${path}/`; // An unreadable directory may contain files.
    }
  }

  /** Returns the absolute form of a path that is relative to the bucket's directory. */
  absolute(bucket: string, path: string): string {
    return join(this.bucketPath(bucket), path);
  }

  /**
   * Walks a relative path. Returns the status of its last component, or of the first component that
   * is not a directory.
   */
  #follow(bucket: string, path: string): FileStat | undefined {
    if (this.isIgnored(bucket, path)) return undefined;
    const isFolded = this.diskNames !== "exact" && !this.places.folders.has(bucket);
    if (isFolded && !this.names.has(this.dataDir, bucket)) return undefined;
    let folder = this.bucketPath(bucket);
    if (isDeep(path) && this.isExact(bucket)) return this.#deep.follow(folder, path);
    let stat = this.statFolder(folder);
    for (const name of path === "" ? [] : path.split("/")) {
      if (stat?.kind !== "directory") break;
      if (!this.isExact(bucket) && !this.names.has(folder, name)) return undefined;
      folder += `/${name}`;
      stat = this.statFolder(folder);
    }
    return stat;
  }

  /**
   * Returns the status of the entry with exactly this relative path, unless a parent is a symlink.
   */
  findEntry(bucket: string, path: string, isHint = false): FileStat | undefined {
    if (this.disks.isAsked(bucket)) return this.disks.ask(bucket, "findEntry", path);
    if (this.isIgnored(bucket, path)) return undefined;
    const absolute = this.absolute(bucket, path);
    if (this.isExact(bucket)) {
      const stat = this.files.stat(absolute, isHint);
      return stat && this.findFolder(bucket, parentOf(path)) && stat;
    }
    // Checks the listing first, because a name such as `..\\..` has a special meaning on Windows.
    const isThere = this.findFolder(bucket, parentOf(path)) !== undefined &&
      this.names.has(parentOf(absolute), nameOf(path));
    return isThere ? this.files.stat(absolute) : undefined;
  }

  #findRegular(
    bucket: string,
    path: string,
    isHint: boolean,
  ): Omit<FoundFile, "plainPath"> | undefined {
    const stat = this.findEntry(bucket, path, isHint);
    const absolute = this.absolute(bucket, path);
    if (stat?.kind === "file") return { path: absolute, stat };
    if (stat?.kind !== "symlink") return undefined;
    const root = this.files.realPath(this.bucketPath(bucket));
    const target = this.files.realPath(absolute);
    if (root === undefined || !target?.startsWith(`${root}/`)) return undefined;
    const targetStat = this.files.stat(target);
    if (targetStat?.kind !== "file") return undefined;
    const relative = target.slice(root.length + 1);
    const placed = this.isIgnored(bucket, relative) ? undefined : pathToKey(relative);
    return { path: target, stat: targetStat, linkTarget: placed?.key ?? "" };
  }

  /**
   * Returns whether the absolute path `folder` was recently verified to contain no symlink, and
   * verifies it otherwise. The result is cached because each component costs 3 µs, a tenth of a
   * small GET. Only the outer components of a very deep path are checked.
   */
  #isSymlinkFree(bucket: string, folder: string): boolean {
    if (this.#readable.has(folder)) return true;
    const names = folder.slice(this.bucketPath(bucket).length + 1).split("/");
    const outer = names.slice(0, SHALLOW_LEVELS_MAX).join("/");
    if (this.findFolder(bucket, outer) === undefined) return false;
    this.#readable.add(folder);
    return true;
  }
}
