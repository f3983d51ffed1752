/**
 * Plans and performs the rename(2) calls that move a file or folder within one bucket. Each lookup
 * and step concerns one entry, so that a large folder neither blocks the main thread nor makes an
 * extra disk seem to hang.
 */

import { posix } from "node:path";
import { TimeSlice } from "../../base/async/concurrency.ts";
import { type FileAccess, type FileStat, isOtherFileSystem } from "../../base/disk/files.ts";
import { askEach, look } from "../../base/disk/lookups.ts";
import { isWithin, parentOf, parentsOf } from "../../base/disk/paths.ts";
import { cannotRename } from "../../store/rename.ts";
import { hasEntry, makeFolder, removeFolder, renameEntry } from "./file_steps.ts";
import type { FileTree } from "./file_tree.ts";
import { hasOwnAccess } from "./folder_access.ts";

/** Two paths that are relative to the bucket's directory. */
export interface EntryMove {
  readonly from: string;
  readonly to: string;
}

export interface MovePlan {
  readonly moves: EntryMove[];
  /** The folders that are merged into existing ones, innermost first. */
  readonly merged: string[];
  /** Whether an entry stays, because its new name is taken. */
  hasCollision: boolean;
}

/** The file operations of one rename. All paths are relative to the bucket's directory. */
export class EntryMoves {
  readonly #tree: FileTree;
  readonly #bucket: string;
  readonly #turn = new TimeSlice();

  constructor(tree: FileTree, bucket: string) {
    this.#tree = tree;
    this.#bucket = bucket;
  }

  /** Replaces nothing. With `mayMerge`, the entries of a folder move into an existing one. */
  async plan(
    { from, to }: EntryMove,
    mayMerge: boolean,
    plan: MovePlan = { moves: [], merged: [], hasCollision: false },
  ): Promise<MovePlan> {
    const existing = (await this.#stat(to))?.kind;
    if (existing === undefined) plan.moves.push({ from, to });
    else if (mayMerge && existing === "directory" && (await this.#stat(from))?.kind === existing) {
      for await (const { name } of this.#tree.files.readDirectory(this.#absolute(from))) {
        const move = { from: `${from}/${name}`, to: `${to}/${name}` };
        // Deno cannot address a name that is not UTF-8. Such an entry is no object, and stays.
        if (name.includes("\uFFFD") && await this.#stat(move.from) === undefined) continue;
        await this.plan(move, true, plan);
      }
      plan.merged.push(from);
    } else plan.hasCollision = true;
    return plan;
  }

  /**
   * Yields the entries at or below `path` that are not folders. It follows no link.
   * `onError` receives the error of each folder that cannot be read, and by default rethrows it.
   */
  async *walk(
    path: string,
    onError?: (error: unknown) => void,
    known?: FileStat["kind"],
  ): AsyncGenerator<{ readonly path: string; readonly isLink: boolean }> {
    if (this.#tree.isIgnored(this.#bucket, path)) return;
    if (this.#turn.isOver) await this.#turn.rest();
    const kind = known ?? (await this.#stat(path))?.kind;
    if (kind !== "directory") return yield { path, isLink: kind === "symlink" };
    try {
      for await (const entry of this.#tree.files.readDirectory(this.#absolute(path))) {
        yield* this.walk(`${path}/${entry.name}`, onError, entry.kind);
      }
    } catch (error) {
      if (onError === undefined) throw error;
      onError(error);
    }
  }

  /** Returns whether the move would break a link that is an object, or lead it to another file. */
  async misleadsLink(move: EntryMove, link: string, isObject: boolean): Promise<boolean> {
    const { files } = this.#tree;
    const from = this.#absolute(move.from);
    const to = this.#absolute(move.to);
    const moved = (path: string): string =>
      isWithin(from, path) ? to + path.slice(from.length) : path;
    const path = this.#absolute(link);
    const target = await look(() => files.findDetails(path)?.target);
    if (target === undefined) return false;
    const resolve = (path: string): string =>
      posix.isAbsolute(target) ? target : posix.join(parentOf(path), target);
    const after = resolve(moved(path));
    if (after === moved(resolve(path))) return false;
    if (isObject || posix.isAbsolute(target)) return isObject;
    return await this.#tree.run(this.#bucket, hasEntry, after);
  }

  /**
   * Returns whether both paths are regular files, and different ones. A link could lead to the file
   * that it replaces, and rename(2) does nothing with two names of one file.
   */
  async areTwoFiles({ from, to }: EntryMove): Promise<boolean> {
    const one = await this.#stat(from);
    const other = await this.#stat(to);
    return one?.kind === "file" && other?.kind === "file" && one.ino !== other.ino;
  }

  /** Creates the missing folders above `path`, and returns them. */
  async makeParents(path: string): Promise<string[]> {
    const made: string[] = [];
    const taken = () => cannotRename("A file or link has the name of a new folder");
    for (const parent of parentsOf(path)) {
      const found = await this.#stat(parent);
      if (found?.kind === "directory") continue;
      if (found !== undefined) throw taken();
      try {
        await this.#tree.run(this.#bucket, makeFolder, this.#bucket, this.#absolute(parent));
      } catch (error) {
        throw error instanceof Deno.errors.AlreadyExists ? taken() : error;
      }
      made.push(parent);
    }
    return made;
  }

  /** Renames an entry, after taking from it the rights that only its old folders have withheld. */
  async move(move: EntryMove, mayReplace: boolean): Promise<void> {
    const from = this.#absolute(move.from);
    const to = this.#absolute(move.to);
    const isLink = (await this.#stat(move.from))?.kind === "symlink";
    const passed = isLink ? [] : parentsOf(move.from).filter((path) => !isWithin(path, move.to));
    const left = await this.#findAccess(passed);
    const entered = await this.#findAccess(left.length === 0 ? [] : ["", ...parentsOf(move.to)]);
    try {
      await this.#tree.run(this.#bucket, renameEntry, from, to, { left, entered }, mayReplace);
    } catch (error) {
      throw isOtherFileSystem(error) ? cannotRename("The new name is on another disk") : error;
    }
  }

  /** Removes the empty `merged` folders, and the empty parents of `path` with the usual access. */
  async removeEmptied(path: string, merged: readonly string[]): Promise<void> {
    const { files } = this.#tree;
    for (const folder of merged) await this.#remove(folder);
    for (const folder of parentsOf(path).reverse()) {
      const isKept = await look(() => hasOwnAccess(files, this.#absolute(folder)));
      if (isKept || !await this.#remove(folder)) return;
    }
  }

  async #findAccess(paths: readonly string[]): Promise<FileAccess[]> {
    const { files } = this.#tree;
    return await look(() =>
      askEach(paths, (path) => files.findAccess(this.#absolute(path)) ?? []).flat()
    );
  }

  async #stat(path: string): Promise<FileStat | undefined> {
    if (this.#turn.isOver) await this.#turn.rest();
    return await look(() => this.#tree.files.statExpected(this.#absolute(path)));
  }

  async #remove(folder: string): Promise<boolean> {
    if (this.#turn.isOver) await this.#turn.rest();
    return await this.#tree.run(this.#bucket, removeFolder, this.#absolute(folder));
  }

  #absolute(path: string): string {
    return this.#tree.absolute(this.#bucket, path);
  }
}
