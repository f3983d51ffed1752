/**
 * Notices changes to the modes, groups, links and empty folders that a copy's past records. Each
 * folder has a hash, so that only the folders that may have changed are read.
 */

import { Buffer } from "node:buffer";
import { hash } from "node:crypto";
import { folderPrefixOf } from "../../../base/disk/paths.ts";
import {
  type FolderScope,
  type FolderTree,
  isInScope,
  type Link,
  type ListedFolder,
} from "../../../store/folder_tree.ts";
import { findRule } from "../../../store/rules/replication_targets.ts";
import { hashFolders } from "../past/bucket_past.ts";
import { HARD_LINKS_MAX, HardLinks } from "./hard_links.ts";
import type { TargetContext } from "./key_copier.ts";
import type { FoldersRecord } from "../targets/progress_records.ts";

/** The pause after reading some folders, for each of their files. A folder can be huge. */
const REST_MS_PER_FILE = 0.3;
/** The pause between two reads for dated uploads, because each rewrites the bucket's record. */
const DATED_REST_MS = 10_000;
const EMPTY_HASH = hash("sha256", "", "base64");
/** A bucket with more unusual folders is not watched, and so is always read as a whole. */
const FOLDERS_MAX = 20_000;
/** The changed folders that the stored progress names. */
const CHANGED_FOLDERS_MAX = 100;

interface Summary {
  readonly hash: bigint;
  readonly links: readonly Link[];
}

/** The result of reading the folders of `scope`, or else all of them. */
interface Total {
  /** The XOR of the hashes of all folders. */
  readonly hash: bigint;
  readonly previousHash: bigint | undefined;
  readonly timeMs: number;
  readonly scope: FolderScope | undefined;
}

type Context = Omit<TargetContext, "destination" | "log">;

export class FolderHashes {
  readonly hardLinks = new HardLinks();
  /** The folders that have anything to record, by prefix. */
  #folders = new Map<string, Summary>();
  #total: Total | undefined;
  readonly #unread = { trees: new Set<string>(), parents: new Set<string>() };
  #dueMs = -Infinity;
  /** The folders that have received dated files, and the time at which they count as changed. */
  readonly #dated = new Set<string>();
  #datedDueMs = -Infinity;

  /** Whether a folder may have changed, and has not been read since. */
  get hasUnread(): boolean {
    return this.#unread.trees.size + this.#unread.parents.size + this.#dated.size > 0;
  }

  listLinks(): Link[] {
    return [...this.#folders.values()].flatMap(({ links }) => links);
  }

  noteChanged({ trees, parents }: FolderScope = { trees: [""], parents: [] }): void {
    for (const prefix of trees) this.#unread.trees.add(prefix);
    for (const prefix of parents) this.#unread.parents.add(prefix);
  }

  /** Notes a file to which zs3 has given an earlier date. The watcher ignores zs3's own writes. */
  noteDated(key: string): void {
    this.#dated.add(folderPrefixOf(key));
  }

  /** Reads the changed folders if that is due, and makes the record due if they differ from it. */
  async update(context: Context): Promise<void> {
    const { store: { index: { tree } }, bucket, progress: { past }, timers } = context;
    const { trees, parents } = this.#unread;
    const isWhole = trees.has("");
    if (this.#dated.size > 0 && (isWhole || timers.elapsed() >= this.#datedDueMs)) {
      for (const prefix of this.#dated) parents.add(prefix);
      this.#dated.clear();
      if (!isWhole) this.#datedDueMs = timers.elapsed() + DATED_REST_MS;
    }
    if (trees.size + parents.size > 0 && (isWhole || timers.elapsed() >= this.#dueMs)) {
      const scope = isWhole ? undefined : { trees: [...trees], parents: [...parents] };
      // A copy without a past only needs the links, which are rare outside served folders.
      const isNeeded = tree && (past ?? tree.findServedFolder(bucket));
      const files = isNeeded ? await this.#read(tree, context, scope) : 0;
      trees.clear();
      parents.clear();
      if (!isWhole) this.#dueMs = timers.elapsed() + REST_MS_PER_FILE * files;
    }
    if (past !== undefined) this.#report(past);
  }

  #report(past: FoldersRecord): void {
    if (!this.#total || past.foldersHash === this.#total.hash.toString(36)) return;
    const { hash, timeMs, scope, previousHash } = this.#total;
    const isPending = past.foldersChangedMs !== undefined;
    const earlier = isPending ? findChangedFolders(past) : { trees: [], parents: [] };
    const trees = [...earlier?.trees ?? [], ...scope?.trees ?? []];
    const parents = [...earlier?.parents ?? [], ...scope?.parents ?? []];
    const isKnown = scope && earlier && past.foldersHash === previousHash?.toString(36) &&
      trees.length + parents.length <= CHANGED_FOLDERS_MAX;
    past.changedFolders = isKnown ? { trees, parents, timeMs } : undefined;
    past.foldersHash = hash.toString(36);
    past.foldersChangedMs = timeMs;
  }

  /** Returns the number of files in the folders that it has read. */
  async #read(tree: FolderTree, context: Context, scope: FolderScope | undefined): Promise<number> {
    const timeMs = context.timers.now();
    const folders = new Map(scope && this.#folders);
    let total = scope ? this.#total?.hash ?? 0n : 0n;
    const forget = (prefix: string): void => {
      total ^= folders.get(prefix)?.hash ?? 0n;
      folders.delete(prefix);
    };
    for (const prefix of folders.keys()) if (scope && isInScope(scope, prefix)) forget(prefix);
    const shared = new Map<string, string>();
    let files = 0;
    // A file outside the target's rules can be a link to one within them.
    async function* listFolders(bucket: string): AsyncGenerator<ListedFolder> {
      for await (const folder of tree.listFolders(bucket, scope)) {
        files += folder.files.length;
        for (const link of folder.sharedIds ?? []) {
          if (shared.size < HARD_LINKS_MAX) shared.set(...link);
        }
        yield folder;
      }
    }
    for await (const folder of listCovered({ listFolders }, context, true)) {
      const digest = await hashFolders(ReadableStream.from([folder]));
      if (digest === EMPTY_HASH) continue;
      const hash = Buffer.from(digest, "base64").readBigUInt64BE();
      const links = folder.extras?.filter((it) => "target" in it) ?? [];
      forget(folder.prefix);
      total ^= hash;
      if (folders.size < FOLDERS_MAX) folders.set(folder.prefix, { hash, links });
    }
    this.#folders = folders;
    this.hardLinks.update(shared, scope, context.timers.elapsed());
    this.#total = { hash: total, previousHash: this.#total?.hash, timeMs, scope };
    return files;
  }
}

/** Makes the bucket's record due for the folders of `scope`, or else for all folders. */
export function noteFoldersChanged(
  past: FoldersRecord,
  timeMs: number,
  scope: FolderScope | undefined,
): void {
  past.changedFolders = past.foldersChangedMs ? undefined : scope && { ...scope, timeMs };
  past.foldersChangedMs = timeMs;
}

/** Notes that the bucket's record has the change of `changedMs`. A later change stays due. */
export function noteFoldersRecorded(past: FoldersRecord, changedMs: number | undefined): void {
  if (past.foldersChangedMs === changedMs) past.foldersChangedMs = undefined;
}

/** Returns the folders whose changes are not recorded yet, or undefined if that may be any. */
export function findChangedFolders(past: Readonly<FoldersRecord>): FolderScope | undefined {
  return past.changedFolders?.timeMs === past.foldersChangedMs ? past.changedFolders : undefined;
}

/** Yields the folders and files that the target's rules cover. */
export async function* listCovered(
  tree: Pick<FolderTree, "listFolders">,
  { bucket, target, signal }: Pick<TargetContext, "bucket" | "target" | "signal">,
  hasTimes: boolean,
  scope?: FolderScope,
): AsyncGenerator<ListedFolder> {
  for await (const folder of tree.listFolders(bucket, scope)) {
    signal.throwIfAborted();
    const files = folder.files.filter(({ key }) => findRule(target, key))
      .map(({ times, ...file }) => hasTimes && times ? { ...file, times } : file);
    const extras = folder.extras?.filter(({ key }) => findRule(target, key));
    const isCovered = files.length > 0 || extras?.length || findRule(target, folder.prefix);
    if (isCovered) yield { ...folder, files, extras };
  }
}
