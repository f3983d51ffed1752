/** Restores the folders and symbolic links of a path, which the copies record apart from files. */

import { parentsOf } from "../../base/disk/paths.ts";
import { isPublic, markPublic } from "../../base/public_reasons.ts";
import type { FolderEntry, Link } from "../../store/folder_tree.ts";
import type { Store } from "../../store/store.ts";
import { ObjectProblem } from "../import/source_content.ts";
import {
  type BucketPast,
  extrasAt,
  type Folders,
  foldersAt,
  LATEST_MS,
  listKeptLinks,
  listRemovedLinks,
  predatesLinks,
  standsForLink,
} from "../replication/past/bucket_past.ts";
import type { Policy } from "./plan/plan_step.ts";
import { type Emit, type FolderRequest, isSelected } from "./plan/restore_contract.ts";
import type { Offer, Task, Writer } from "./plan/task.ts";
import type { Restore } from "./restore.ts";
import { isTouched, type ListedKey, type Sources } from "./sources/sources.ts";

export interface TreeOptions {
  readonly request: FolderRequest;
  readonly sources: Sources;
  readonly writer: Writer;
  readonly restore: Restore;
  readonly policy: Policy;
  /** The time of the wanted tree. With Infinity, it also has the removed folders and links. */
  readonly treeMs: number;
  readonly store?: Store<unknown> | undefined;
  readonly emit?: Emit;
  readonly admits?: ((key: string) => Promise<boolean>) | undefined;
}

/** Merges the records of several copies. For each name, the nearest copy decides. */
export class RestoredTree {
  /** The nearest copy's record of the folders. */
  recorded: Folders | undefined;
  readonly #options: TreeOptions;
  /** The prefixes of the folders that have been made. */
  readonly #prefixes = new Set<string>();
  /** The links of the wanted tree, and the names that its copies leave out. */
  readonly #extras = new Map<string, FolderEntry>();
  /** The removed links that return, unless a copy has a later file of that name. */
  readonly #removed = new Map<string, Link>();
  /** The removed links whose names no file has taken. They return if a copy has their object. */
  readonly #vacated = new Map<string, Link>();
  /** The links on the disk, if the restore removes whatever is later than its time. */
  #onDisk: ReadonlyMap<string, Link> | undefined;
  #hasFirstRecord = false;
  /** The keys of the later links, whose removal has been tried. */
  readonly #laterLinkKeys = new Set<string>();

  constructor(options: TreeOptions) {
    this.#options = options;
  }

  /** Whether the path names or contains a recorded folder. */
  get hasFolder(): boolean {
    const { path } = this.#options.request;
    return this.#prefixes.values().some((prefix) => prefix !== "" && isSelected(path, prefix));
  }

  /** Lists the selected links on the disk, which the copies may not have recorded yet. */
  async listLinksOnDisk(): Promise<void> {
    const { request: { bucket, path }, sources, store } = this.#options;
    const tree = store?.index.tree;
    if (tree === undefined) return;
    await tree.flush();
    const recorded = await sources.findWatchedFolders();
    const folders = recorded
      ? [{ extras: extrasAt(recorded, path, LATEST_MS) }]
      : tree.listFolders(bucket);
    const links = new Map<string, Link>();
    for await (const { extras = [] } of folders) {
      for (const it of extras) {
        if ("target" in it && isSelected(path, it.key)) links.set(it.key, it);
      }
    }
    this.#onDisk = links;
  }

  /** Removes later links, makes the folders of a record, and notes its links for `makeLinks`. */
  async applyRecord(record: BucketPast | undefined): Promise<void> {
    const folders = record?.folders ?? {};
    this.recorded ??= record?.folders;
    this.#noteExtras(folders);
    if (!this.#hasFirstRecord) await this.#removeLaterLinks(record);
    this.#hasFirstRecord = true;
    await this.#makeFolders(folders);
    if (this.#options.treeMs === Infinity) this.#noteRemovedLinks(folders);
  }

  /** Returns whether the key was a link that is later than the restore's time. */
  wasLinkCreatedLater(key: string): boolean {
    return this.#laterLinkKeys.has(key);
  }

  /** Decides whether the key returns as a removed link, and not as a file. */
  async claimAsLink(listed: ListedKey): Promise<boolean> {
    const { key } = listed;
    const link = this.#removed.get(key) ?? this.#vacated.get(key);
    if (link && await isLostLink(link, listed, this.#vacated.has(key)).catch(() => false)) {
      this.#removed.set(key, link);
      return true;
    }
    this.#removed.delete(key);
    return false;
  }

  /** Makes the task remove, like any later file, a plain file that has taken a link's name. */
  makeWayForLink(task: Task): Task {
    async function* offers(): AsyncGenerator<Offer> {
      for await (const it of task.offers) {
        const isLink = it.kind === "object" && it.file?.isLink && it.knownMs === undefined;
        yield isLink ? { kind: "absent" } : it;
      }
    }
    return this.#onDisk?.has(task.key) === false ? { ...task, offers: offers() } : task;
  }

  /** Makes the links, and enters the names that the copies leave out in the account. */
  makeLinks(): Promise<void> {
    const { restore, writer } = this.#options;
    return restore.makeEntries(writer, [...this.#extras.values(), ...this.#removed.values()]);
  }

  #noteExtras(folders: Folders): void {
    const { request: { path, undeletes }, policy: { existing }, treeMs } = this.#options;
    for (const extra of extrasAt(folders, path, treeMs)) {
      if (undeletes?.has(extra.key) === false) continue;
      const entry = existing === "replace" ? { ...extra, existing } : extra;
      if (isSelected(path, extra.key)) this.#extras.getOrInsert(extra.key, entry);
    }
  }

  async #removeLaterLinks(record: BucketPast | undefined): Promise<void> {
    const { request: { bucket }, restore, writer, policy, emit, admits } = this.#options;
    for (const [key, link] of this.#onDisk ?? []) {
      if (this.#extras.has(key) || await admits?.(key) === false) continue;
      const offer = await this.#findAbsence(key, record);
      if (offer === undefined) continue;
      const task = { key, policy, offers: [offer] };
      await restore.runTask(linkRemover(writer, bucket, link, emit), task);
      this.#laterLinkKeys.add(key);
    }
  }

  /** Returns undefined if a file had the link's key at that time, because its task replaces it. */
  async #findAbsence(key: string, record: BucketPast | undefined): Promise<Offer | undefined> {
    const { request: { bucket, atMs = Infinity }, sources, store, policy } = this.#options;
    let offer: Offer | undefined;
    for await (offer of sources.taskOf({ key, readers: new Map() }, policy).offers) break;
    if (offer === undefined || offer.kind === "object") return undefined;
    // The copies record links with a delay, so a missing record alone does not prove an absence.
    const isLater = store && await isTouched(store, { bucket, key }, atMs);
    const isProved = isLater && record?.folders && !predatesLinks(record, atMs);
    return offer.kind === "absent" && !isProved ? { kind: "absent", knownMs: 0 } : offer;
  }

  async #makeFolders(recorded: Folders): Promise<void> {
    const { request: { path, undeletes }, restore, writer, treeMs } = this.#options;
    const needed = undeletes && enclosingPrefixes(undeletes);
    // The enclosing folders count too, because their permissions protect the files.
    const folders = foldersAt(recorded, "", treeMs)
      .filter(({ prefix }) => isSelected(path, prefix) || path.startsWith(prefix))
      .filter(({ prefix }) => !this.#prefixes.has(prefix) && needed?.has(prefix) !== false);
    await restore.makeEntries(writer, folders);
    for (const { prefix } of folders) this.#prefixes.add(prefix);
  }

  #noteRemovedLinks(folders: Folders): void {
    const { path } = this.#options.request;
    const isWanted = ({ key }: Link): boolean => isSelected(path, key) && !this.#extras.has(key);
    for (const link of listKeptLinks(folders).filter(isWanted)) {
      this.#removed.getOrInsert(link.key, { ...link, existing: "keep" });
    }
    for (const link of listRemovedLinks(folders).filter(isWanted)) {
      const group = link.modifiedMs === undefined ? this.#removed : this.#vacated;
      group.getOrInsert(link.key, { ...link, existing: "keep" });
    }
  }
}

/** Returns the folders that contain the keys. A key that ends with a slash is a folder itself. */
function enclosingPrefixes(keys: ReadonlySet<string>): ReadonlySet<string> {
  return new Set(keys.values().flatMap(parentsOf).map((path) => `${path}/`)).add("");
}

/** Returns a writer that prints the link's target, because no copy may have recorded it yet. */
function linkRemover({ makeEntries }: Writer, bucket: string, link: Link, emit?: Emit): Writer {
  const apply = async (): Promise<void> => {
    const [failure] = await makeEntries?.([{ ...link, isUnwanted: true }]) ?? [];
    if (failure !== undefined) {
      const problem = new ObjectProblem(failure.reason);
      throw isPublic(failure) ? markPublic(problem) : problem;
    }
    const message = `removed the link ${bucket}/${link.key}, which led to ${link.target}`;
    await emit?.({ kind: "remark", message });
  };
  return { inspect: () => ({ present: { size: 0, modifiedMs: 0, hasContent: false }, apply }) };
}

/** Returns false if the link's object was deleted through S3, or a file has replaced the link. */
async function isLostLink(
  { modifiedMs = 0 }: Link,
  { readers }: ListedKey,
  isVacated: boolean,
): Promise<boolean> {
  const [found] = readers.values();
  const state = await found?.at(Infinity);
  if (state?.kind !== "object" || !standsForLink(state.info, modifiedMs)) return false;
  // A copy without a past does not record the removal of an object.
  return (isVacated && state.info.meta.linkTarget !== undefined) ||
    (await found?.listVersions(Infinity))?.isRemoved === true;
}
