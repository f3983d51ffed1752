/**
 * Keeps a backup from following an accident. A removal that takes a bucket's marker or directory
 * with it was not aimed at the bucket's files alone. The server replaces both, so the backup must
 * check for itself what it is about to give up.
 */

import { catalogPath } from "../../base/disk/data_dir.ts";
import { findSpace } from "../../base/disk/disk_usage.ts";
import { ignoreUnreadable, unlessUnreadable } from "../../base/disk/files.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import { KEPT_FOLDER } from "../../jobs/maintenance/backup.ts";
import { isCache } from "../../store/quota.ts";
import { settingsOf } from "../../store/rows/object_row.ts";
import { MISSING_MS_MAX } from "../catalog/catalog_removals.ts";
import { crossesMounts } from "../files/bucket_disks.ts";
import { hashFile } from "../files/file_hash.ts";
import type { FileTree } from "../files/file_tree.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { type BackupSides, isPending } from "./backup_context.ts";
import { isAlike, listStamps } from "./kept_folder.ts";

type Previous = NonNullable<BackupSides["previous"]>;

interface FoundFile {
  readonly key: string;
  /** The absolute path. */
  readonly path: string;
}

/** The files of the previous backup that were removed by hand, and the number of all its files. */
interface Loss {
  readonly absent: readonly FoundFile[];
  readonly total: number;
}

export class BackupLosses {
  readonly #context: BackupSides;
  /** Whether the source's catalog has recorded every change since the previous backup. */
  readonly #isContinued: boolean;
  /** The result of `DiskRecords.findReplacement` for each bucket at the start of the backup. */
  readonly #replacements = new Map<string, string | undefined>();
  /** The number of absent files with which each bucket has passed. */
  readonly #passed = new Map<string, number>();

  constructor(context: BackupSides, buckets: readonly string[], isContinued: boolean) {
    this.#context = context;
    this.#isContinued = isContinued;
    for (const bucket of buckets) {
      this.#replacements.set(bucket, context.source.tree.records.findReplacement(bucket));
    }
  }

  /**
   * Throws StartError if a bucket has lost its marker or directory since the previous backup, and
   * most of that backup's files.
   */
  async requireMostFiles(): Promise<void> {
    const { previous } = this.#context;
    if (previous === undefined) return;
    for (const bucket of this.#replacements.keys()) {
      if (this.#isSuspect(previous, bucket)) await this.#requireMostOf(previous, bucket);
    }
  }

  /**
   * Records in the new backup which replacements it has checked. If this run gives up files, their
   * removal may still be running, so the next run checks once more.
   */
  async save(target: FileTree): Promise<void> {
    const { previous } = this.#context;
    for (const [bucket, id] of this.#replacements) {
      if (id === undefined) continue;
      const provisional = `${id} provisional`;
      const isFinal = !this.#passed.get(bucket) ||
        previous?.tree.records.findReplacement(bucket) === provisional;
      await target.records.saveCheckedReplacement(bucket, isFinal ? id : provisional);
    }
  }

  #isSuspect(previous: Previous, bucket: string): boolean {
    const { tree } = this.#context.source;
    const id = tree.records.findReplacement(bucket);
    const isReplaced = id !== undefined && id !== previous.tree.records.findReplacement(bucket);
    return this.#isGuarded(previous, bucket) && (isReplaced || tree.hasLostMarker(bucket));
  }

  /** Excludes caches, and the buckets that the operator has deleted or named. */
  #isGuarded(previous: Previous, bucket: string): boolean {
    const { source: { view }, acceptedRemovals = [] } = this.#context;
    if (acceptedRemovals.includes(bucket)) return false;
    const row = previous.view.read.findBucket(bucket);
    if (row === undefined) return true;
    const wasDeleted = this.#isContinued && view.read.findBucket(bucket)?.created !== row.created;
    return !wasDeleted && !isCache(settingsOf(row));
  }

  async #requireMostOf(previous: Previous, bucket: string): Promise<void> {
    const loss = await this.#findAbsent(previous, bucket);
    const { length } = loss.absent;
    if (2 * length > loss.total && this.#passed.get(bucket) !== length) {
      const lost = await this.#countUnmoved(previous, loss.absent);
      if (2 * lost > loss.total) throw this.#refusal(previous, bucket, lost, loss);
    }
    this.#passed.set(bucket, length);
  }

  async #findAbsent(previous: Previous, bucket: string): Promise<Loss> {
    const { files } = this.#context;
    const backedUpMs = files.statExpected(catalogPath(previous.tree.dataDir))?.mtimeMs ?? 0;
    const isRemembered = this.#isContinued && Date.now() - backedUpMs < MISSING_MS_MAX;
    const absent: FoundFile[] = [];
    let total = 0;
    for await (const file of this.#walk(previous.tree, bucket)) {
      total++;
      if (this.#isRemovedByHand(previous, bucket, file.key, isRemembered)) absent.push(file);
    }
    return { absent, total };
  }

  /**
   * The catalog records each removal by hand that it notices, but only for a limited time.
   * `isRemembered` says that it still has all such records since the previous backup.
   */
  #isRemovedByHand(
    previous: Previous,
    bucket: string,
    key: string,
    isRemembered: boolean,
  ): boolean {
    const { tree, view } = this.#context.source;
    const isAbsent = unlessUnreadable(() => !tree.findRecorded(bucket, key, undefined)) === true;
    return isAbsent && view.inSnapshot(() => {
      if (isPending(this.#context, view.read.findJournal(bucket, key))) return false;
      if (view.read.findObject(bucket, key) !== undefined) return true;
      const removal = view.read.removals.find(bucket, key);
      const isNew = removal?.sinceMs !== previous.view.read.removals.find(bucket, key)?.sinceMs;
      if (removal !== undefined && isNew) return !removal.isRequested;
      // The catalog lacks the files that no client has listed, so it has not seen them go either.
      return !isRemembered || previous.view.read.findObject(bucket, key) === undefined;
    });
  }

  /** Counts the files whose content has not arrived under another name, in any bucket. */
  async #countUnmoved(previous: Previous, absent: readonly FoundFile[]): Promise<number> {
    const { files, source: { tree } } = this.#context;
    const sizes = new Set(absent.map(({ path }) => files.stat(path)?.size));
    const arrived = new Map<number | undefined, Set<string | undefined>>();
    for (const bucket of this.#replacements.keys()) {
      for await (const { key, path } of this.#walk(tree, bucket)) {
        const stat = files.stat(path);
        // All empty files are equal, so a new one does not show that another has been renamed.
        if (!stat?.size || !sizes.has(stat.size)) continue;
        if (isAlike(previous.tree.findFile(bucket, key)?.stat, stat)) continue;
        const hash = await this.#hash(path);
        if (hash !== undefined) arrived.getOrInsert(stat.size, new Set()).add(hash);
      }
    }
    let lost = 0;
    for (const { path } of absent) {
      const candidates = arrived.get(files.stat(path)?.size);
      if (!candidates?.has(await this.#hash(path))) lost++;
    }
    return lost;
  }

  async *#walk(tree: FileTree, bucket: string): AsyncGenerator<FoundFile> {
    const root = tree.places.rootOf(bucket);
    for await (const entry of walkBucket(root)) {
      await this.#context.watch.pace(0);
      if (entry.kind === "file") yield { key: entry.key, path: `${root.path}/${entry.path}` };
    }
  }

  #measure(found: readonly FoundFile[]): number {
    return found.reduce(
      (bytes, { path }) => bytes + (this.#context.files.stat(path)?.size ?? 0),
      0,
    );
  }

  #hash(path: string): Promise<string | undefined> {
    const { files, watch } = this.#context;
    const size = files.stat(path)?.size ?? 0;
    return hashFile(files, path, size, { pace: (n) => watch.pace(n) }).catch(ignoreUnreadable);
  }

  #refusal(
    previous: Previous,
    bucket: string,
    lost: number,
    { absent, total }: Loss,
  ): StartError {
    const { files, source, acceptedRemovals = [] } = this.#context;
    const from = previous.tree.bucketPath(bucket);
    const to = source.tree.bucketPath(bucket);
    // Hard links need no room, but an edit would change the backup too.
    const needsCopies = !this.#context.mayLink &&
      2 * this.#measure(absent) < (findSpace(from)?.freeBytes ?? 0);
    const flags = !needsCopies && crossesMounts(files, from, to) === false ? "-aln" : "-an";
    const copy = shell`cp ${flags} ${`${from}/.`} ${to}`;
    const accept = shell`--accept-removals=${[...acceptedRemovals, bucket].join(",")}`;
    const kept = `${previous.tree.dataDir}/${KEPT_FOLDER}`;
    const hasKept = listStamps(files, previous.tree.dataDir)
      .some((stamp) => files.stat(`${kept}/${stamp}/${bucket}`) !== undefined);
    const share = total === 1 ? "the only file" : `${lost} of the ${total} files`;
    const them = lost === 1 ? "it" : "them";
    return new StartError(
      `${bucket} has lost ${share} that the earlier backup has, so that ` +
        `backup was not replaced: get ${them} back with \`${copy}\`, or add ${accept} if you ` +
        `removed ${them} on purpose` +
        (hasKept ? `. Files that earlier runs have dropped are in ${kept}` : ""),
    );
  }
}
