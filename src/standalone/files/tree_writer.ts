/**
 * Creates and removes the files of keys. This module does not use the catalog. Each operation is
 * synchronous, and becomes durable once the caller has synced the directories that it returns.
 */

import { applyAccess, findWithheld } from "../../base/disk/file_access.ts";
import { type FileAccess, type Files, isOtherFileSystem } from "../../base/disk/files.ts";
import { join, parentOf, parentsOf } from "../../base/disk/paths.ts";
import type { FileTree } from "./file_tree.ts";
import { createNewFile, hasOwnAccess, newFilePath } from "./folder_access.ts";
import { directoryToPrefix, keyToPath, pathToKey } from "./key_path.ts";
import { NEW_FILE, RESTORED } from "./temp_files.ts";

/** A new directory, with the mtime that was set on it. */
export interface MadeDirectory {
  readonly bucket: string;
  readonly prefix: string;
  readonly path: string;
  readonly mtime: number;
}

/** The effects of one operation on the tree. */
export interface TreeChange {
  /** The absolute path of the file that was written or moved into place. */
  readonly file?: string;
  /** The absolute paths of the modified directories, which the caller must sync. */
  readonly touched: readonly string[];
  readonly made: readonly MadeDirectory[];
  /** The temp names of replaced or removed files, which the caller must discard. */
  readonly trash: readonly string[];
}

interface Changes extends TreeChange {
  readonly touched: string[];
  readonly made: MadeDirectory[];
  readonly trash: string[];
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
}

export class TreeWriter {
  readonly #tree: FileTree;
  readonly #files: Files;

  constructor(tree: FileTree, files: Files) {
    this.#tree = tree;
    this.#files = files;
  }

  /** Writes `body` as the key's file, with the access of the file that it replaces, if any. */
  write(bucket: string, key: string, body: Uint8Array, mtime: number): TreeChange {
    const { names } = this.#tree;
    const path = this.#tree.choosePath(bucket, key);
    const replaced = this.#findAccess(bucket, key);
    const from = newFilePath(this.#tree, this.#files, bucket, path);
    let isAtomic = findWithheld(replaced) !== 0;
    try {
      names.preservingMtime(from, () => {
        using file = createNewFile(this.#files, from, replaced && replaced.mode & 0o777 | 0o400);
        file.writeSync(body);
        file.setMtime(mtime);
      });
      if (applyAccess(this.#files, from, replaced)) isAtomic = true;
      return this.#place(bucket, key, path, { from, isAtomic });
    } catch (error) {
      try {
        names.preservingMtime(from, () => this.#files.remove(from));
      } catch {
        // The next attempt replaces the file.
      }
      throw error;
    }
  }

  /**
   * Moves the file at the absolute path `temp` into place for the key, with the access of the file
   * that it replaces, if any. Its mtime must already be set.
   */
  move(bucket: string, key: string, temp: string): TreeChange {
    const replaced = this.#findAccess(bucket, key);
    // A restored version keeps its own access, except for the rights that the replaced file lacks.
    const own = temp.endsWith(RESTORED) ? this.#files.findAccess(temp) : undefined;
    const mode = own && replaced && own.mode & (replaced.mode | 0o700);
    const access = own ? { ...own, mode: mode ?? own.mode } : replaced;
    if (own === undefined || access?.mode !== own.mode) applyAccess(this.#files, temp, access);
    return this.#place(bucket, key, this.#tree.choosePath(bucket, key), { from: temp, access });
  }

  #findAccess(bucket: string, key: string): FileAccess | undefined {
    const found = this.#tree.findFile(bucket, key);
    return found && this.#files.findAccess(found.path);
  }

  #place(bucket: string, key: string, path: string, source: Source): TreeChange {
    const change = this.#change((change) => {
      // Removes the key's other files first, so that none takes precedence over the new file after
      // a crash. Reads use the journal in the meantime.
      this.#removeOthers(bucket, key, path, change);
      this.#makeParents(bucket, path, change);
      this.#rename(bucket, source, path, change);
    });
    return { ...change, file: this.#absolute(bucket, path) };
  }

  /**
   * Finishes a move whose rename happened before a crash. A power cut may have undone the removal
   * of the key's other files.
   */
  resumeMove(bucket: string, key: string): TreeChange {
    const change: Changes = { touched: [], made: [], trash: [] };
    const path = this.#tree.choosePath(bucket, key);
    if (this.#tree.findEntry(bucket, path) !== undefined) {
      this.#removeOthers(bucket, key, path, change);
    }
    const folders = this.#tree.foldersOf(bucket, key);
    change.touched.push(...folders.map((folder) => this.#absolute(bucket, folder)));
    return change;
  }

  /**
   * Removes the key's file and any directories that become empty, except those with their own
   * permissions. `neighbor` is another key of the bucket that probably has a file. If that file is
   * in the same directory, no rmdir is attempted, because a failing one takes a third of the time
   * of a removal.
   */
  remove(bucket: string, key: string, neighbor?: string): TreeChange {
    const other = neighbor === undefined ? undefined : keyToPath(neighbor);
    return this.#change((change) => {
      for (const toPath of this.#tree.placesOf(bucket)) {
        this.#removeFile(bucket, toPath(key), change, other);
      }
    });
  }

  makeBucket(bucket: string): TreeChange {
    const path = this.#tree.bucketPath(bucket);
    const made: MadeDirectory[] = [];
    this.#tree.names.preservingMtime(path, () => {
      if (this.#files.makeDirectory(path)) made.push(this.#markNew(bucket, ""));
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

  #absolute(bucket: string, path: string): string {
    return join(this.#tree.bucketPath(bucket), path);
  }

  #removeOthers(bucket: string, key: string, path: string, change: Changes): void {
    for (const toPath of this.#tree.placesOf(bucket)) {
      const other = toPath(key);
      if (other !== path) this.#removeFile(bucket, other, change);
    }
  }

  #removeFile(bucket: string, path: string, change: Changes, neighbor?: string): void {
    const { names } = this.#tree;
    const absolute = this.#absolute(bucket, path);
    const kind = this.#tree.findEntry(bucket, path)?.kind;
    if (kind !== "file" && kind !== "symlink") return;
    names.preservingMtime(absolute, () => this.#moveToTrash(bucket, absolute, change));
    change.touched.push(parentOf(absolute));
    const isSibling = neighbor !== undefined && parentOf(neighbor) === parentOf(path);
    if (isSibling && this.#files.stat(this.#absolute(bucket, neighbor)) !== undefined) return;
    for (const parent of parentsOf(path).reverse()) {
      const folder = this.#absolute(bucket, parent);
      if (hasOwnAccess(this.#tree, this.#files, folder)) return;
      let isRemoved = false;
      names.preservingMtime(folder, () => isRemoved = this.#files.removeDirectory(folder));
      if (!isRemoved) return;
      change.touched.push(parentOf(folder));
    }
  }

  /** Creates the parent directories of a relative path. Throws if one of them is a symlink. */
  #makeParents(bucket: string, path: string, change: Changes): void {
    for (const folder of ["", ...parentsOf(path)]) {
      const absolute = this.#absolute(bucket, folder);
      const kind = this.#files.statExpected(absolute)?.kind;
      if (kind === "directory") continue;
      if (kind === "symlink") {
        throw new Error(`expected a directory but found a symbolic link: ${absolute}`);
      }
      if (kind !== undefined) this.#moveAside(bucket, folder, change);
      this.#tree.names.preservingMtime(absolute, () => this.#files.makeDirectory(absolute));
      change.made.push(this.#markNew(bucket, folder));
      change.touched.push(parentOf(absolute));
    }
  }

  #markNew(bucket: string, path: string): MadeDirectory {
    const mtime = this.#tree.names.mark(this.#absolute(bucket, path));
    const prefix = directoryToPrefix(path);
    if (prefix === undefined) throw new Error(`no object key maps to the directory ${path}`);
    return { bucket, prefix, path, mtime };
  }

  /** Moves a file to its fallback path, because a directory needs its name. */
  #moveAside(bucket: string, path: string, change: Changes): void {
    const absolute = this.#absolute(bucket, path);
    const placed = pathToKey(path);
    if (placed === undefined) {
      throw new Error(`expected a directory but found a file: ${absolute}`);
    }
    const second = this.#tree.fallbackPath(bucket, placed.key);
    this.#makeParents(bucket, second, change);
    this.#rename(bucket, { from: absolute }, second, change);
    change.touched.push(parentOf(absolute));
  }

  /**
   * Moves a file into place. An existing file is moved to the trash first, because renaming over it
   * makes ext4 flush the new file immediately, which blocks the thread for 800 µs instead of 115.
   * Concurrent readers find the object in the journal.
   */
  #rename(bucket: string, source: Source, path: string, change: Changes): void {
    const { names, temps } = this.#tree;
    const { from, isAtomic } = source;
    const to = this.#absolute(bucket, path);
    const rename = () =>
      names.preservingMtime(to, () => {
        if (isAtomic) {
          // The link defers freeing the file's blocks, which takes seconds if it is large.
          const name = temps.newName(bucket);
          if (this.#files.link(to, temps.path(name))) change.trash.push(name);
        } else if (this.#files.stat(to) !== undefined) this.#moveToTrash(bucket, to, change);
        try {
          this.#files.rename(from, to);
        } catch (error) {
          if (!isOtherFileSystem(error)) throw error;
          this.#copyInto(source, to);
        }
      });
    const folder = parentOf(from);
    const isTemp = folder === temps.folder() || folder === temps.folder(bucket);
    if (isTemp || (folder === parentOf(to) && from.endsWith(NEW_FILE))) rename();
    else names.preservingMtime(from, rename);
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
      files.setMtime(beside, files.stat(from)?.mtimeMs ?? 0);
      applyAccess(files, beside, wanted);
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
      if (!isOtherFileSystem(error)) throw error;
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
