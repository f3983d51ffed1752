/**
 * Creates and removes the files of keys. This module does not use the catalog. Each operation is
 * synchronous, and becomes durable once the caller has synced the directories that it returns.
 */

import { isSameAccess, limitAccess } from "../../base/disk/acl.ts";
import { applyAccess, findWithheld } from "../../base/disk/file_access.ts";
import {
  type FileAccess,
  type Files,
  ifOwner,
  isMissing,
  isOtherFileSystem,
} from "../../base/disk/files.ts";
import { isDeep, parentOf, parentsOf } from "../../base/disk/paths.ts";
import { unlessThrown } from "../../base/errors.ts";
import type { FileTree, FoundFile } from "./file_tree.ts";
import { createNewFile, makeKeyFolder, newFilePath, removeUnused } from "./folder_access.ts";
import { keepForeignAcls } from "./foreign_acls.ts";
import {
  directoriesOf,
  directoryToPrefix,
  type KeyDirectory,
  keyToPath,
  pathToKey,
} from "./key_path.ts";
import { NEW_FILE, RESTORED } from "./temp_files.ts";
import type { DirectoryRow } from "../../store/rows/catalog_rows.ts";
import { choosePath, fallbackPath, foldersOf } from "./new_paths.ts";

/** The effects of one operation on the tree. */
export interface TreeChange {
  /** The absolute path of the file that was written or moved into place. */
  readonly file?: string;
  /** Whether that file is known to have the requested mtime. */
  readonly hasMtime?: boolean;
  /** The absolute paths of the modified directories, which the caller must sync. */
  readonly touched: readonly string[];
  /** The new directories, with the mtime that was set on each, if any. */
  readonly made: readonly DirectoryRow[];
  /** The temp names of replaced or removed files, which the caller must discard. */
  readonly trash: readonly string[];
  /** The relative path of a deep directory that may be empty, which the caller should prune. */
  readonly emptied?: string;
}

interface Changes extends TreeChange {
  readonly touched: string[];
  readonly made: DirectoryRow[];
  readonly trash: string[];
  emptied?: string;
}

/** A file that is about to be moved into place. */
interface Source {
  /** The file's absolute path. */
  readonly from: string;
  /** The access that the file must have. By default it inherits the access of its folder. */
  readonly access?: FileAccess | undefined;
  /**
   * Whether the replaced file must stay at its path until the rename. Otherwise the replay after a
   * crash could find no file whose access to keep.
   */
  readonly isAtomic?: boolean;
  /** Whether the key has just been found to have no file. */
  readonly isFirst?: boolean;
}

export class TreeWriter {
  readonly #tree: FileTree;
  readonly #files: Files;

  constructor(tree: FileTree) {
    this.#tree = tree;
    this.#files = tree.files;
  }

  /**
   * Writes `body` as the key's file, with the access of `found`, its present file, if it has one.
   */
  write(
    bucket: string,
    key: string,
    body: Uint8Array,
    mtime: number,
    found?: FoundFile,
  ): TreeChange {
    const { names } = this.#tree;
    const files = this.#files;
    const path = choosePath(this.#tree, bucket, key);
    const to = this.#tree.absolute(bucket, path);
    const replaced = found && files.findAccess(found.path);
    const sibling = `${parentOf(to)}/${NEW_FILE}`;
    const from = found?.plainPath === to ? sibling : newFilePath(this.#tree, bucket, path);
    const others = found === undefined ? [] : this.#listOthers(bucket, key, path);
    let hasMtime = false;
    const create = (): Source => {
      {
        // Until the file has its ACL, the mask would be the rights of its group.
        const mode = replaced && replaced.mode & (replaced.acl ? 0o700 : 0o777) | 0o400;
        using file = createNewFile(files, from, mode);
        file.writeSync(body);
        hasMtime = ifOwner(() => file.setMtime(mtime));
      }
      if (found === undefined) return { from, isFirst: true };
      const hasOwnAccess = applyAccess(files, from, replaced) || findWithheld(replaced) !== 0;
      const hasForeignAcl = keepForeignAcls(this.#tree, bucket, found.path, from);
      return { from, isAtomic: hasOwnAccess || hasForeignAcl };
    };
    try {
      const isBucketThere = found !== undefined || this.#tree.findFolder(bucket, "") !== undefined;
      if (from !== sibling || others.length > 0 || !isBucketThere) {
        const source = names.preservingMtime(from, create);
        return { ...this.#place(bucket, path, source, others), hasMtime };
      }
      // The usual write changes only one folder, whose path has just been verified.
      const change = this.#change((change) => {
        names.preservingMtime(to, () => this.#replace(bucket, create(), to, change));
      });
      return { ...change, file: to, hasMtime };
    } catch (error) {
      // If the removal fails too, the next attempt replaces the file.
      unlessThrown(Error, () => names.preservingMtime(from, () => files.remove(from)));
      throw error;
    }
  }

  /**
   * Moves the file at the absolute path `temp` into place for the key, with the access of `found`,
   * its present file, if it has one. Its mtime must already be set.
   */
  move(bucket: string, key: string, temp: string, found: FoundFile | undefined): TreeChange {
    const replaced = found && this.#files.findAccess(found.path);
    // A restored version keeps its own access, except for the rights that the replaced file lacks.
    const own = temp.endsWith(RESTORED) ? this.#files.findAccess(temp) : undefined;
    const access = own && replaced ? limitAccess(own, replaced) : own ?? replaced;
    if (!own || !access || !isSameAccess(own, access)) applyAccess(this.#files, temp, access);
    if (found !== undefined && keepForeignAcls(this.#tree, bucket, found.path, temp)) {
      // Such an ACL can set the mode too, and must not undo a restriction.
      if (access && replaced && access.mode !== replaced.mode) {
        const mode = access.mode & (this.#files.findAccess(temp)?.mode ?? 0);
        applyAccess(this.#files, temp, { ...access, mode });
      }
    }
    const path = choosePath(this.#tree, bucket, key);
    const others = found === undefined ? [] : this.#listOthers(bucket, key, path);
    return this.#place(bucket, path, { from: temp, access, isFirst: !found }, others);
  }

  #place(bucket: string, path: string, source: Source, others: readonly string[]): TreeChange {
    const change = this.#change((change) => {
      // Removes the key's other files first, so that none takes precedence over the new file after
      // a crash. Reads use the journal in the meantime.
      this.#removeOthers(bucket, path, others, change);
      this.#makeParents(bucket, path, change);
      this.#rename(bucket, source, path, change);
    });
    return { ...change, file: this.#tree.absolute(bucket, path) };
  }

  /**
   * Finishes a move whose rename happened before a crash. A power cut may have undone the removal
   * of the key's other files.
   */
  resumeMove(bucket: string, key: string): TreeChange {
    const change: Changes = { touched: [], made: [], trash: [] };
    const path = choosePath(this.#tree, bucket, key);
    if (this.#tree.findEntry(bucket, path) !== undefined) {
      this.#removeOthers(bucket, path, this.#listOthers(bucket, key, path), change);
    }
    const folders = foldersOf(this.#tree, bucket, key);
    change.touched.push(...folders.map((folder) => this.#tree.absolute(bucket, folder)));
    return change;
  }

  /**
   * Removes the key's file and any directories that become empty, except those with their own
   * permissions. `findNeighbor` returns another key with the given prefix that probably has a file.
   * Finding that file is much cheaper than examining the directory and failing to remove it.
   */
  remove(
    bucket: string,
    key: string,
    findNeighbor?: (prefix: string) => string | undefined,
  ): TreeChange {
    const isInUse = (folder: string): boolean => {
      const prefix = directoryToPrefix(folder);
      const neighbor = prefix === undefined ? undefined : findNeighbor?.(prefix);
      const path = neighbor === undefined ? "" : keyToPath(neighbor);
      return path.startsWith(`${folder}/`) &&
        this.#files.stat(this.#tree.absolute(bucket, path)) !== undefined;
    };
    return this.#change((change) => {
      for (const toPath of this.#tree.placesOf(bucket)) {
        this.#removeFile(bucket, toPath(key), change, isInUse);
      }
    });
  }

  /** Creates the directory of a folder such as "a/b/", at the path that an upload would use. */
  makeFolder(bucket: string, folder: string): TreeChange {
    const path = choosePath(this.#tree, bucket, `${folder}any`); // The file is not created.
    return this.#change((change) => this.#makeParents(bucket, path, change));
  }

  makeBucket(bucket: string): TreeChange {
    const path = this.#tree.bucketPath(bucket);
    const made: DirectoryRow[] = [];
    this.#tree.names.preservingMtime(path, () => {
      if (this.#files.makeDirectory(path)) {
        made.push(this.#markNew(bucket, { path: "", prefix: "" }));
      }
    });
    return { touched: [parentOf(path)], made, trash: [] };
  }

  /**
   * Removes the bucket's directory and its empty subdirectories. Directories that contain files
   * remain.
   */
  removeBucket(bucket: string): TreeChange {
    const path = this.#tree.bucketPath(bucket);
    if (this.#tree.findBucket(bucket) !== undefined) {
      this.#tree.names.preservingMtime(path, () => this.#removeEmptyTree(path));
    }
    return { touched: [parentOf(path)], made: [], trash: [] };
  }

  /**
   * Runs an operation and collects its effects. If it throws, the files that it moved to the trash
   * are deleted.
   */
  #change(run: (change: Changes) => void): Changes {
    const change: Changes = { touched: [], made: [], trash: [] };
    try {
      run(change);
      return change;
    } catch (error) {
      for (const temp of change.trash) this.#tree.temps.discardNow(temp);
      throw error;
    }
  }

  /** Returns the key's relative paths, other than `path`, at which an entry exists. */
  #listOthers(bucket: string, key: string, path: string): string[] {
    return this.#tree.placesOf(bucket).map((toPath) => toPath(key))
      .filter((other) => other !== path && this.#tree.findEntry(bucket, other, true) !== undefined);
  }

  #removeOthers(bucket: string, path: string, others: readonly string[], change: Changes): void {
    const isInUse = (folder: string): boolean => path.startsWith(`${folder}/`);
    for (const other of others) this.#removeFile(bucket, other, change, isInUse);
  }

  /** Removes a file, and then its parent directories until one is in use or cannot be removed. */
  #removeFile(
    bucket: string,
    path: string,
    change: Changes,
    isInUse: (folder: string) => boolean,
  ): void {
    const { names } = this.#tree;
    const absolute = this.#tree.absolute(bucket, path);
    // A key rarely has a second file.
    const kind = this.#tree.findEntry(bucket, path, change.touched.length > 0)?.kind;
    if (kind !== "file" && kind !== "symlink") return;
    names.preservingMtime(absolute, () => this.#moveToTrash(bucket, absolute, change));
    change.touched.push(parentOf(absolute));
    if (isDeep(parentOf(path))) {
      change.emptied = parentOf(path);
      return;
    }
    for (const parent of parentsOf(path).reverse()) {
      const folder = this.#tree.absolute(bucket, parent);
      if (isInUse(parent) || !removeUnused(this.#tree, folder)) return;
      change.touched.push(parentOf(folder));
    }
  }

  /** Creates the parent directories of a relative path. Throws if one of them is a symlink. */
  #makeParents(bucket: string, path: string, change: Changes): void {
    const parent = parentOf(path);
    if (isDeep(parent) && this.#tree.findFolder(bucket, parent) !== undefined) return;
    const directories = directoriesOf(path);
    for (const [at, { path: folder }] of directories.entries()) {
      const absolute = this.#tree.absolute(bucket, folder);
      const kind = this.#files.statExpected(absolute)?.kind;
      if (kind === "directory") continue;
      if (kind === "symlink") {
        throw new Error(`expected a directory but found a symbolic link: ${absolute}`);
      }
      if (kind !== undefined) this.#moveAside(bucket, folder, change);
      return this.#makeFolders(bucket, directories.slice(at), change);
    }
  }

  /** Creates missing directories, each inside the previous one. */
  #makeFolders(bucket: string, directories: readonly KeyDirectory[], change: Changes): void {
    let outer: KeyDirectory | undefined;
    for (const directory of directories) {
      const absolute = this.#tree.absolute(bucket, directory.path);
      const make = () => makeKeyFolder(this.#tree, bucket, absolute);
      if (outer === undefined) this.#tree.names.preservingMtime(absolute, make);
      else {
        make();
        change.made.push(this.#markNew(bucket, outer));
      }
      change.touched.push(parentOf(absolute));
      outer = directory;
    }
    if (outer !== undefined) change.made.push(this.#markNew(bucket, outer));
  }

  #markNew(bucket: string, { path, prefix }: KeyDirectory): DirectoryRow {
    let mtime: number | null = null;
    ifOwner(() => mtime = this.#tree.names.mark(this.#tree.absolute(bucket, path)));
    return { bucket, prefix, path, mtime };
  }

  /** Moves a file to its fallback path, because a directory needs its name. */
  #moveAside(bucket: string, path: string, change: Changes): void {
    const absolute = this.#tree.absolute(bucket, path);
    const placed = pathToKey(path);
    if (placed === undefined) {
      throw new Error(`expected a directory but found a file: ${absolute}`);
    }
    const second = fallbackPath(this.#tree, bucket, placed.key);
    this.#makeParents(bucket, second, change);
    this.#rename(bucket, { from: absolute }, second, change);
    change.touched.push(parentOf(absolute));
  }

  /** Moves a file to a relative path, and preserves the mtimes of both directories. */
  #rename(bucket: string, source: Source, path: string, change: Changes): void {
    const { names, temps } = this.#tree;
    const { from } = source;
    const to = this.#tree.absolute(bucket, path);
    const rename = () => names.preservingMtime(to, () => this.#replace(bucket, source, to, change));
    const folder = parentOf(from);
    const isTemp = folder === temps.folder() || folder === temps.folder(bucket);
    if (isTemp || (folder === parentOf(to) && from.endsWith(NEW_FILE))) rename();
    else names.preservingMtime(from, rename);
  }

  /**
   * Moves a file to an absolute path. An existing file is moved to the trash first, because
   * renaming over it makes ext4 flush the new file immediately, which blocks the thread for 800 µs
   * instead of 115. Concurrent readers find the object in the journal.
   */
  #replace(bucket: string, source: Source, to: string, change: Changes): void {
    const { temps } = this.#tree;
    if (source.isAtomic) {
      // The link defers freeing the file's blocks, which takes seconds if it is large.
      const name = temps.newName(bucket);
      if (this.#files.link(to, temps.path(name))) change.trash.push(name);
    } else if (!source.isFirst && this.#files.stat(to) !== undefined) {
      this.#moveToTrash(bucket, to, change);
    }
    try {
      this.#files.rename(source.from, to);
    } catch (error) {
      if (!isOtherFileSystem(error)) throw error;
      this.#copyInto(source, to);
    }
    change.touched.push(parentOf(to));
  }

  /**
   * Moves a file across file systems by copying it. This is needed if a disk was mounted after the
   * file was received, or on a subdirectory of the bucket. Both are rare, so the copy may block.
   */
  #copyInto({ from, access }: Source, to: string): void {
    const files = this.#files;
    const beside = `${parentOf(to)}/${NEW_FILE}`;
    try {
      createNewFile(files, beside).close();
      const inherited = files.findAccess(beside);
      const withheld = findWithheld(files.findAccess(from));
      const wanted = access ?? (inherited && { ...inherited, mode: inherited.mode & ~withheld });
      files.copySync(from, beside); // This also copies the mode.
      ifOwner(() => files.setMtime(beside, files.stat(from)?.mtimeMs ?? 0));
      applyAccess(files, beside, wanted);
      files.copyForeignAcls(from, beside);
      files.rename(beside, to);
    } catch (error) {
      files.remove(beside);
      throw error;
    }
    files.remove(from);
  }

  #moveToTrash(bucket: string, path: string, change: Changes): void {
    const { temps } = this.#tree;
    const name = temps.newName(bucket);
    try {
      this.#files.rename(path, temps.path(name));
      change.trash.push(name);
    } catch (error) {
      if (!isOtherFileSystem(error) && !isMissing(error)) throw error;
      this.#files.remove(path);
    }
  }

  #removeEmptyTree(path: string): void {
    for (const entry of this.#files.readDirectorySync(path)) {
      if (entry.kind === "directory") this.#removeEmptyTree(`${path}/${entry.name}`);
      else if (entry.name === NEW_FILE) this.#files.remove(`${path}/${NEW_FILE}`);
    }
    this.#files.removeDirectory(path);
  }
}
