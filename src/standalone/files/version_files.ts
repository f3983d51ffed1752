/**
 * The files of noncurrent versions. The current version is the key's plain file. Noncurrent
 * versions are stored where a person can find them:
 *
 *     DATA_DIR/.versions/BUCKET/DIRECTORIES OF THE KEY/%~=NAME/VERSION_ID
 *
 * The file is hard-linked there before its successor is committed, so that its only copy is never
 * at a path that is about to be overwritten.
 */

import { allSettled, eachLimited } from "../../base/async/concurrency.ts";
import { applyAccess, makePrivate, PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import {
  type FileAccess,
  type Files,
  type FileStat,
  ifOwner,
  isMissing,
  isUnreadable,
  unlessUnavailable,
} from "../../base/disk/files.ts";
import { isWithin, join, parentOf, parentsOf } from "../../base/disk/paths.ts";
import type { FileTree, FoundFile } from "./file_tree.ts";
import { keyToAliasPath, keyToPortablePath, pathToKey } from "./key_path.ts";
import { BUCKET_VERSIONS, RESTORED } from "./temp_files.ts";
import type { TreeChange } from "./tree_writer.ts";
import type { ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import { describesFile } from "../../store/rows/object_row.ts";
import type { CatalogSession } from "../catalog/catalog_session.ts";
import { isVersionId } from "../../store/version_id.ts";
import { withoutStalling } from "../../base/disk/disk.ts";
import { look } from "../../base/disk/lookups.ts";
import { linkFile, removeFile, renameFile } from "./file_steps.ts";
import { fallbackPath } from "./new_paths.ts";

interface VersionFile {
  /** The bucket's versions directory that contains the file. */
  readonly root: string;
  readonly path: string;
  readonly stat: FileStat;
}

interface VersionLink {
  /** The path of the version's file. */
  readonly name: string;
  /** The directories whose entries may have changed. */
  readonly changed: readonly string[];
  /** The directories of the path, from the data directory or the bucket's own folder inwards. */
  readonly parents: readonly string[];
  /** Whether an earlier call or process created the file. */
  readonly existed: boolean;
  /** The key's file, if it could not be linked and must be copied. */
  readonly source: FoundFile | undefined;
}

export const VERSION_STEPS = [linkVersion, endVersionCopy, protectVersions, removeVersionFolders];

/** A version usually changes two directories: that of its key, and the parent. */
const FOLDER_SYNC_CONCURRENCY = 2;

/** The most directories whose syncs are remembered. A forgotten directory is synced again. */
const KNOWN_FOLDERS_MAX = 1000;

/** The properties of a file that its copy must be given. */
interface Attributes {
  readonly mtimeMs: number;
  readonly access: FileAccess | undefined;
}

export class VersionFiles {
  readonly #tree: FileTree;
  readonly #files: Files;
  readonly #isStrict: boolean;
  /** The running calls of `keep`. A file counts as retained only when its call has succeeded. */
  readonly #keeping = new Map<string, Promise<void>>();
  /**
   * The directories whose sync began after their last change. Any other directory may have entries
   * that are not durable, also from a process that crashed.
   */
  readonly #synced = new Map<string, { isDurable: boolean }>();
  /** The places where `keep` has failed, and may have left directories that are not durable. */
  readonly #unfinished = new Set<string>();

  constructor(tree: FileTree, isStrict: boolean = true) {
    this.#tree = tree;
    this.#files = tree.files;
    this.#isStrict = isStrict;
  }

  /**
   * Durably preserves the key's file as the version `id`. Does nothing if `isStill` reports that
   * the file now belongs to another version.
   */
  async keep(bucket: string, key: string, id: string, isStill: () => boolean): Promise<void> {
    const place = `${bucket}/${versionPlace(key, id)}`;
    const attempt = () => this.#keep(bucket, key, id, isStill);
    // A write to `a/b` moves the file of `a`, possibly between its lookup and its copy.
    const retryIfMoved = (error: unknown) => isMissing(error) ? attempt() : Promise.reject(error);
    const start = () => attempt().catch(retryIfMoved).finally(() => this.#keeping.delete(place));
    await this.#keeping.getOrInsertComputed(place, start);
  }

  async #keep(bucket: string, key: string, id: string, isStill: () => boolean): Promise<void> {
    if (!isStill()) return;
    const place = `${bucket}/${versionPlace(key, id)}`;
    const isRetry = this.#unfinished.has(place);
    this.#unfinished.add(place);
    // No change of a newer version can be queued before this step.
    const link = await this.#tree.run(bucket, linkVersion, bucket, key, id);
    if (link !== undefined) {
      for (const folder of isRetry ? link.parents : link.changed) this.#synced.delete(folder);
      const isThere = !link.source || await this.#copy(bucket, link.source, link.name, isStill);
      if (isThere && this.#isStrict) await this.#syncOrRemove(bucket, link);
    }
    this.#unfinished.delete(place);
  }

  /**
   * Makes a version's file durable. On failure a new file is removed, so that a retry recreates it.
   * A file that existed stays, because a concurrent change may have committed it as a version.
   *
   * The syncs need no order, because the system may store a name before any of them. They start
   * together, so the versions of one commit group share the sync of their parent directory.
   */
  async #syncOrRemove(bucket: string, link: VersionLink): Promise<void> {
    const { name, changed, parents, existed } = link;
    if (this.#synced.size > KNOWN_FOLDERS_MAX) this.#synced.clear();
    // A copy gets its name long after the link step, so an earlier sync does not cover `changed`.
    const folders = parents.filter((folder) =>
      changed.includes(folder) || this.#synced.get(folder)?.isDurable !== true
    );
    const syncFolder = async (folder: string): Promise<void> => {
      // A link that is made during the sync removes this state from the map.
      const state = this.#synced.getOrInsert(folder, { isDurable: false });
      await this.#tree.folderSyncs.sync(folder);
      state.isDurable = true;
    };
    try {
      await allSettled([
        this.#files.sync(name),
        eachLimited(folders, FOLDER_SYNC_CONCURRENCY, syncFolder),
      ]);
    } catch (error) {
      for (const folder of folders) this.#synced.delete(folder);
      if (!existed) await this.#tree.run(bucket, removeFile, name);
      throw error;
    }
  }

  /**
   * Creates the directories for a version's file. Returns the file's path and the directories to
   * sync.
   */
  makePlace(bucket: string, key: string, id: string): { name: string; changed: string[] } {
    const [root] = rootsOf(this.#tree, bucket);
    const folder = fallbackPath(this.#tree, bucket, key);
    const changed = [`${root}/${folder}`, ...this.#makeFolders(root, folder)];
    return { name: `${root}/${folder}/${id}`, changed };
  }

  /**
   * Copies the file, for file systems without hard links. Returns false if the version was replaced
   * during the copy.
   */
  async #copy(
    bucket: string,
    source: FoundFile,
    name: string,
    isStill: () => boolean,
  ): Promise<boolean> {
    const { temps } = this.#tree;
    const temp = temps.newName(bucket);
    const copy = temps.path(temp);
    try {
      await this.#tree.run(bucket, endVersionCopy, await this.#copyFile(source, copy), copy);
      // A power cut must not leave a partial copy under the name, which a later call would accept.
      if (this.#isStrict) await this.#files.sync(copy);
      if (!isStill()) return false;
      await this.#tree.run(bucket, renameFile, copy, name);
      return true;
    } finally {
      await temps.discard([temp]); // This does nothing after a successful rename.
    }
  }

  /** Reads the access first, because a folder may have the file's name by the end of the copy. */
  async #copyFile(
    { path, stat }: Pick<FoundFile, "path" | "stat">,
    to: string,
  ): Promise<Attributes> {
    const access = await look(() => this.#files.findAccess(path));
    await this.#files.copy(path, to);
    return { mtimeMs: stat.mtimeMs, access };
  }

  /**
   * Returns the absolute path and status of a version's file, or undefined if it is missing. See
   * `Files.stat` for `isHint`.
   */
  find(bucket: string, key: string, id: string, isHint = false): VersionFile | undefined {
    // Both forms are checked, because the data directory may come from another system.
    const folders = new Set([keyToAliasPath(key), keyToPortablePath(key)]);
    for (const root of rootsOf(this.#tree, bucket)) {
      for (const folder of folders) {
        const path = `${root}/${folder}/${id}`;
        const stat = this.#files.stat(path, isHint);
        if (stat?.kind === "file") return { root, path, stat };
      }
    }
    return undefined;
  }

  /**
   * Returns the file with a row's bytes, which is a temp file while the journal is replacing them.
   * Throws for an inaccessible file instead of reporting it as missing.
   */
  findExpected(
    read: Pick<CatalogSession, "findJournal">,
    { bucket, key, id }: VersionRow,
  ): Omit<VersionFile, "root"> | undefined {
    const temp = read.findJournal(bucket, versionPlace(key, id))?.temp;
    const path = temp ? this.#tree.temps.path(temp) : undefined;
    const stat = path === undefined ? undefined : this.#files.statExpected(path);
    const found = path && stat ? { path, stat } : this.find(bucket, key, id);
    if (found !== undefined) return found;
    for (const root of rootsOf(this.#tree, bucket)) {
      this.#files.statExpected(`${root}/${fallbackPath(this.#tree, bucket, key)}/${id}`);
    }
    return undefined;
  }

  /**
   * Returns whether a version that the catalog still has is known to lack its file, or a part of
   * it. A longer file may hold bytes that exist nowhere else, so it is left to the scrub.
   */
  isLost(read: Pick<CatalogSession, "findJournal" | "findVersionAt">, row: VersionRow): boolean {
    if (row.meta === null) return false;
    const isShort = (): boolean => (this.findExpected(read, row)?.stat.size ?? -1) < row.size;
    const lacksFile = unlessUnavailable(isShort) === true;
    return lacksFile && read.findVersionAt(row.bucket, row.key, row.id) !== undefined;
  }

  /** Closes the versions directories that an earlier release or a copy has left open to others. */
  async protect(): Promise<void> {
    const tree = this.#tree;
    protectVersions(tree, `${tree.dataDir}/.versions`);
    await allSettled(Array.from(tree.temps.mounts, (bucket) => {
      const [root] = rootsOf(tree, bucket);
      return withoutStalling(root, async () => await tree.run(bucket, protectVersions, root));
    }));
  }

  /** Returns the directory that receives the bucket's new version files. */
  rootOf(bucket: string): string {
    return rootsOf(this.#tree, bucket)[0];
  }

  /** Returns whether the bucket has a versions directory. */
  exists(bucket: string): boolean {
    return rootsOf(this.#tree, bucket).some((root) => this.#files.stat(root) !== undefined);
  }

  /** Yields the versions that have a file, in no order, and reports unreadable directories. */
  async *list(
    bucket: string,
    onUnreadable: (path: string, error: unknown) => void,
  ): AsyncGenerator<{ readonly key: string; readonly id: string }> {
    for (const root of rootsOf(this.#tree, bucket)) {
      const folders = [""];
      for (let folder = folders.pop(); folder !== undefined; folder = folders.pop()) {
        try {
          for await (const { name, kind } of this.#files.readDirectory(join(root, folder))) {
            if (kind === "directory") folders.push(join(folder, name));
            const key = kind === "file" && isVersionId(name) ? pathToKey(folder)?.key : undefined;
            if (key !== undefined) yield { key, id: name };
          }
        } catch (error) {
          if (!isUnreadable(error)) throw error;
          onUnreadable(join(root, folder).replace(`${this.#tree.dataDir}/`, ""), error);
        }
      }
    }
  }

  /**
   * Links or copies a version's file to a temp file, from which it can be promoted to current.
   * Returns undefined if the file is missing.
   */
  async copyToTemp(bucket: string, key: string, id: string): Promise<string | undefined> {
    const found = await look(() => this.find(bucket, key, id));
    if (found === undefined) return undefined;
    const { temps } = this.#tree;
    const temp = temps.newName(bucket) + RESTORED;
    await temps.create(temp, this.#isStrict, async (path) => {
      if (await this.#tree.run(bucket, linkFile, found.path, path, found.stat.size)) return;
      await this.#tree.run(bucket, endVersionCopy, await this.#copyFile(found, path), path);
    });
    return temp;
  }

  /** Copies the key's file to a temp file. Returns undefined unless it matches the row. */
  async copyCurrentToTemp(row: ObjectRow): Promise<string | undefined> {
    const { bucket, key } = row;
    const find = () => look(() => this.#tree.findFile(bucket, key));
    const found = await find();
    if (found === undefined) return undefined;
    const { temps } = this.#tree;
    const temp = temps.newName(bucket) + RESTORED;
    try {
      await temps.create(temp, this.#isStrict, async (path) => {
        await this.#tree.run(bucket, endVersionCopy, await this.#copyFile(found, path), path);
      });
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw error;
    }
    const after = await find();
    if (after !== undefined && describesFile(row, after.stat)) return temp;
    await temps.discard([temp]);
    return undefined;
  }

  /** Renames the file `from` over a version's file. A replay may find that already done. */
  replace(bucket: string, key: string, id: string, from: string): TreeChange {
    const { name, changed } = this.makePlace(bucket, key, id);
    if (this.#files.statExpected(from) !== undefined) {
      const old = this.find(bucket, key, id)?.path;
      applyAccess(this.#files, from, old === undefined ? undefined : this.#files.findAccess(old));
      if (old !== undefined && old !== name) this.#files.remove(old);
      this.#files.rename(from, name);
    }
    return { touched: changed, made: [], trash: [] };
  }

  /** Removes a version's file and any directories that become empty. */
  remove(bucket: string, key: string, id: string): TreeChange {
    const found = this.find(bucket, key, id);
    if (found === undefined) return { touched: [], made: [], trash: [] };
    const { root } = found;
    const [own] = rootsOf(this.#tree, bucket);
    const temp = this.#tree.temps.newName(root === own ? bucket : undefined);
    this.#files.rename(found.path, this.#tree.temps.path(temp));
    const touched = [];
    for (const folder of parentsOf(found.path.slice(root.length + 1)).reverse()) {
      touched.push(`${root}/${folder}`);
      if (!this.#files.removeDirectory(`${root}/${folder}`)) break;
    }
    return { touched, made: [], trash: [temp] };
  }

  /** Creates the missing directories of a path, and returns their parents, which need a sync. */
  #makeFolders(root: string, folder: string): string[] {
    const own = [parentOf(root), root];
    const paths = [...own, ...[...parentsOf(folder), folder].map((name) => `${root}/${name}`)];
    // Most of them exist, and a lookup costs a fifth of a failed attempt to create one.
    const make = (path: string): boolean =>
      this.#files.stat(path, true)?.kind !== "directory" &&
      this.#files.makeDirectory(path, own.includes(path) ? PRIVATE_FOLDER : undefined);
    return paths.filter(make).map(parentOf);
  }
}

/**
 * Links the key's file to the place of a version, unless the version has a file already. Returns
 * undefined if the key has no file.
 */
function linkVersion(
  tree: FileTree,
  bucket: string,
  key: string,
  id: string,
): VersionLink | undefined {
  const found = tree.findFile(bucket, key);
  if (found === undefined) return undefined;
  const versions = new VersionFiles(tree);
  // If a failing disk hides the version's file, the version only gets the same bytes again.
  const kept = versions.find(bucket, key, id, true);
  const { name, changed } = kept
    ? { name: kept.path, changed: [parentOf(kept.path)] }
    : versions.makePlace(bucket, key, id);
  const top = isWithin(tree.bucketPath(bucket), name) ? tree.bucketPath(bucket) : tree.dataDir;
  const parents = parentsOf(name).filter((folder) => isWithin(top, folder));
  const existed = kept !== undefined;
  const isLinked = existed || tree.files.link(found.path, name);
  return { name, changed, parents, existed, source: isLinked ? undefined : found };
}

/** Gives a copy the time and the access of its source. */
function endVersionCopy(
  { files }: FileTree,
  { mtimeMs, access }: Attributes,
  copy: string,
): void {
  ifOwner(() => files.setMtime(copy, mtimeMs));
  applyAccess(files, copy, access);
}

function protectVersions({ files }: FileTree, path: string): void {
  unlessUnavailable(() => makePrivate(files, path));
}

/** Removes the bucket's versions directories if they are empty. */
export function removeVersionFolders(tree: FileTree, bucket: string): void {
  for (const root of rootsOf(tree, bucket)) tree.files.removeDirectory(root);
}

/**
 * Returns the directories that may hold the bucket's versions. New files go to the first, which is
 * on the bucket's file system. The second holds files from before a disk was mounted or unmounted
 * there.
 */
function rootsOf(tree: FileTree, bucket: string): readonly [string, string] {
  const own = `${tree.bucketPath(bucket)}/${BUCKET_VERSIONS}`;
  const common = `${tree.dataDir}/.versions/${bucket}`;
  return tree.temps.mounts.has(bucket) ? [own, common] : [common, own];
}

/**
 * The journal key of a version's file. It cannot collide with an object key, which never has the
 * component "..".
 */
const PLACE = /^\.\.\/([^/]*)\/([^]*)$/;

export function versionPlace(key: string, id: string): string {
  return `../${id}/${key}`;
}

export function parseVersionPlace(place: string): { readonly key: string; readonly id: string } {
  const [, id = "", key = ""] = PLACE.exec(place) ?? [];
  return { key, id };
}
