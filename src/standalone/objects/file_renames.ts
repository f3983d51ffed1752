/**
 * Renames a file or folder as its owner would, and records that like a move by hand. The new keys
 * first get rows in the table `missing`. Whichever request finds their files, even after a crash,
 * therefore restores their metadata. In a versioned bucket, the current version moves with its
 * file, because an edit in place would also change a hard link under the old key. The old key
 * retains a copy only if the new key's history cannot show the version from the time of its write.
 */

import { TimeSlice } from "../../base/async/concurrency.ts";
import { KeyedQueue } from "../../base/async/keyed_queue.ts";
import { DiskStalled } from "../../base/disk/disk_channel.ts";
import { asStorageError, isMissing } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { ObjectDamaged } from "../../store/damaged_objects.ts";
import type { Rename } from "../../store/key_index.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { findQuota } from "../../store/quota.ts";
import { cannotRename, namesTaken, renamedKey } from "../../store/rename.ts";
import type { ObjectRow } from "../../store/rows/catalog_rows.ts";
import {
  bucketInfo,
  decodeMeta,
  objectInfo,
  versionOf,
  withArrival,
  withLinkTarget,
} from "../../store/rows/object_row.ts";
import { isMadeAfter, newVersionId, placeOfNull, readTime } from "../../store/version_id.ts";
import type { CatalogChange } from "../catalog/catalog.ts";
import { RESCAN_BATCH } from "../catalog/catalog_session.ts";
import { followTarget } from "../catalog/moved_links.ts";
import { type EntryMove, EntryMoves } from "../files/entry_moves.ts";
import { keyToPath, pathToKey } from "../files/key_path.ts";
import { versionPlace } from "../files/version_files.ts";
import type { JournalEntry } from "../journal/journal_entry.ts";
import type { FileReconciler } from "./file_reconciler.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { requireFolderNames } from "./owners_files.ts";
import { askEach, look } from "../../base/disk/lookups.ts";
import { checkPathLength, choosePath } from "../files/new_paths.ts";

/** An object that one of the moves takes along. */
interface Item {
  readonly move: EntryMove;
  readonly row: ObjectRow;
  readonly parts: string | null;
  readonly newKey: string;
  /** The version's id in the history of the old key, if the bucket is versioned. */
  readonly oldId: string | undefined;
  /** The object at the new key, if the request replaces it. */
  readonly replaced: ObjectRow | undefined;
  /** The temp file with a copy of the version, if the old key retains it. */
  retained?: string | undefined;
  /** The journal entry for `retained`, if it has been committed but not yet scheduled. */
  pendingEntry?: JournalEntry | undefined;
}

/** The attempts to settle the journal entries of both names. */
const FLUSHES_MAX = 3;
const MOVE_ATTEMPTS_MAX = 8;
const OBJECTS_MAX = LIMITS.consoleObjectsMax;

export class FileRenames {
  readonly #context: FileStoreContext;
  readonly #reconciler: FileReconciler;
  readonly #queue = new KeyedQueue();
  /** The running rename of each bucket, with both names without a final slash. */
  readonly #running = new Map<string, { names: readonly string[]; ended: Promise<void> }>();
  /** The items of each bucket's running move, by their old and their new keys. */
  readonly #moving = new Map<string, Map<string, Item>>();

  constructor(context: FileStoreContext, reconciler: FileReconciler) {
    this.#context = context;
    this.#reconciler = reconciler;
    // A reader may notice the move first. It must find the retained version, and the final ids.
    reconciler.onMissing = (change, { bucket, key }) => {
      const item = this.#moving.get(bucket)?.get(key);
      if (item?.row.key !== key) return;
      this.#recordRetained(change, item);
      this.#backdate(change, item, key);
    };
    reconciler.onReturned = (change, { bucket, key }) => {
      const item = this.#moving.get(bucket)?.get(key);
      if (item?.newKey === key) this.#backdate(change, item, key);
    };
  }

  /** Returns the end of a running rename for which a change of the key must wait. */
  findRunning({ bucket, key }: KeyAddress): Promise<void> | undefined {
    const running = this.#running.get(bucket);
    return running?.names.some((name) => key.startsWith(name)) ? running.ended : undefined;
  }

  /** Implements `KeyIndex.rename`. */
  run(rename: Rename): Promise<void> {
    const { bucket } = rename;
    return this.#queue.run(bucket, async () => {
      const { promise: ended, resolve } = Promise.withResolvers<void>();
      const names = [rename.from, rename.to].map((name) => name.replace(/\/$/, ""));
      this.#running.set(bucket, { names, ended });
      try {
        await this.#rename(rename);
      } catch (error) {
        throw explain(error);
      } finally {
        this.#running.delete(bucket);
        resolve();
      }
    });
  }

  async #rename(rename: Rename): Promise<void> {
    const { catalog, damaged, folders, journal, objectClock, tree } = this.#context;
    const { bucket, from, to } = rename;
    for (const key of [from, to]) await folders.prepareWrite(bucket, key);
    await this.#settleJournal(rename);
    const entries = new EntryMoves(tree, bucket);
    const whole = await this.#findPaths(rename);
    if (whole === undefined) return;
    const plan = from.endsWith("/")
      ? await entries.plan(whole, await look(() => tree.isExact(bucket)))
      : { moves: [whole], merged: [], hasCollision: false };
    const { items, blocked, obstacle } = await this.#listItems(rename, entries, whole, plan.moves);
    const versioning = catalog.read.findBucket(bucket)?.versioning ?? null;
    const objects = items.map(({ row }) => objectInfo(row, versioning));
    const replaced = items[0]?.replaced && objectInfo(items[0].replaced, versioning);
    await rename.admit(objects, objectClock.now(), replaced);
    await look(() => requireFolderNames(this.#context, bucket, to));
    if (obstacle !== undefined) throw obstacle;
    if (objects.some((it) => damaged.has(it))) {
      throw new ObjectDamaged(tree.places.folders.has(bucket));
    }
    await look(() =>
      askEach(items, ({ newKey }) => checkPathLength(tree, bucket, newKey, versioning !== null))
    );
    const moves = plan.moves.filter((move) => !blocked.has(move));
    const moving = items.filter(({ move }) => !blocked.has(move));
    try {
      await this.#retainVersions(bucket, moving);
      this.#moving.set(
        bucket,
        new Map(moving.flatMap((it) => [[it.row.key, it], [it.newKey, it]])),
      );
      await this.#move(rename, entries, whole, moves, moving);
    } finally {
      this.#moving.delete(bucket);
      this.#scheduleRetained(moving);
      const used = new Set(journal.temps());
      const copies = moving.flatMap(({ retained }) => retained ?? []);
      await tree.temps.discard(copies.filter((temp) => !used.has(temp)));
    }
    await entries.removeEmptied(whole.from, plan.merged);
    if (plan.hasCollision || blocked.size > 0) throw namesTaken();
  }

  /** Waits until the files of both names show every commit, and no replay could change them. */
  async #settleJournal({ bucket, from, to }: Rename): Promise<void> {
    const { catalog, journal } = this.#context;
    const hasEntries = (name: string): boolean =>
      catalog.read.findJournal(bucket, name) !== undefined ||
      (name.endsWith("/") &&
        catalog.read.findJournalKeyAfter(bucket, name)?.startsWith(name) === true);
    for (let flushes = 0;; flushes++) {
      await catalog.transact(() => {}); // Waits for the changes that have already begun.
      if (![from, to].some(hasEntries)) return;
      if (flushes === FLUSHES_MAX) throw new S3Error("SlowDown");
      await journal.flush(bucket);
    }
  }

  /** Returns undefined for a folder whose objects all have fallback paths. Throws NoSuchKey. */
  async #findPaths({ bucket, from, to }: Rename): Promise<EntryMove | undefined> {
    const { catalog, tree } = this.#context;
    if (from.endsWith("/")) {
      const folderOf = (prefix: string): string => parentOf(keyToPath(`${prefix}x`));
      const move = { from: folderOf(from), to: folderOf(to) };
      if (parentOf(await look(() => choosePath(tree, bucket, `${to}x`))) !== move.to) {
        throw cannotRename("The disk does not allow a folder with the new name");
      }
      if (await look(() => tree.findFolder(bucket, move.from)) !== undefined) return move;
      const [first] = catalog.read.scanObjects(bucket, { from, isFromIncluded: true }, 1);
      if (first?.key.startsWith(from)) return undefined;
    } else if (await this.#findRow(bucket, from, true) !== undefined) {
      const isFile = (path: string): boolean =>
        ["file", "symlink"].includes(tree.findEntry(bucket, path)?.kind ?? "");
      const path = await look(() =>
        tree.placesOf(bucket).map((toPath) => toPath(from)).find(isFile)
      );
      if (path !== undefined) {
        return {
          from: path,
          to: await look(() => choosePath(tree, bucket, to)),
        };
      }
    }
    throw new S3Error("NoSuchKey", { details: { Key: from } });
  }

  /**
   * Finds the objects of the moves, and the moves that are blocked because a new key exists.
   * The obstacle names a file, which only an authorized caller may learn.
   */
  async #listItems(
    rename: Rename,
    entries: EntryMoves,
    whole: EntryMove,
    moves: readonly EntryMove[],
  ): Promise<{ items: Item[]; blocked: Set<EntryMove>; obstacle: S3Error | undefined }> {
    const { read } = this.#context.catalog;
    const { bucket } = rename;
    const isVersioned = Boolean(read.findBucket(bucket)?.versioning);
    const items = new Map<string, Item>();
    const blocked = new Set<EntryMove>();
    let obstacle: S3Error | undefined;
    for (const move of moves) {
      for await (const { path, isLink } of entries.walk(move.from)) {
        const key = pathToKey(path)?.key;
        const row = key === undefined ? undefined : await this.#findRow(bucket, key, true);
        if (
          isLink && !rename.repairsLinks &&
          await entries.misleadsLink(whole, path, row !== undefined)
        ) {
          obstacle = cannotRename(`The symbolic link ${path} would no longer lead to its target`);
        }
        if (row === undefined) continue;
        const newKey = renamedKey(rename, row.key);
        const existing = await this.#findRow(bucket, newKey);
        const replaced = rename.mayReplace ? existing : undefined;
        if (existing !== replaced) blocked.add(move);
        if (replaced && (isVersioned || !await canReplace(entries, move, row, replaced))) {
          obstacle = cannotRename("A rename cannot replace this object");
        }
        const parts = read.findObjectParts(bucket, row.key) ?? null;
        const oldId = isVersioned
          ? row.version ?? placeOfNull(row, read.findLastVersion(bucket, row.key)?.id)
          : undefined;
        if (items.set(row.key, { move, row, parts, newKey, oldId, replaced }).size > OBJECTS_MAX) {
          throw cannotRename(`One rename can move at most ${OBJECTS_MAX} objects`);
        }
      }
    }
    return { items: [...items.values()], blocked, obstacle };
  }

  /** A source may keep growing, because its later bytes move with the file and are found there. */
  async #findRow(bucket: string, key: string, isSource = false): Promise<ObjectRow | undefined> {
    const located = await this.#reconciler.find(bucket, key, isSource);
    return located.kind === "absent" ? undefined : located.hot.row;
  }

  /**
   * Copies the versions that `#backdate` cannot date, because the new key has changed since they
   * were written. Neither key would otherwise have them in between.
   */
  async #retainVersions(bucket: string, items: readonly Item[]): Promise<void> {
    const { catalog: { read }, folders, versions } = this.#context;
    const bucketRow = read.findBucket(bucket);
    if (!bucketRow?.versioning) return;
    const { settings } = bucketInfo(bucketRow);
    if (settings?.replication !== undefined) return;
    const turn = new TimeSlice();
    for (const item of items) {
      if (turn.isOver) await turn.rest();
      const { row, newKey, oldId } = item;
      const last = read.findLastVersion(bucket, newKey);
      if (!oldId || !last || !isMadeAfter(last.id, readTime(oldId))) continue;
      if (findQuota(settings) !== undefined) {
        throw cannotRename("The old name must retain a version, which counts toward the quota");
      }
      await look(() => folders.reserveOf(bucket).require(row.size));
      item.retained = await versions.copyCurrentToTemp(row);
      if (item.retained === undefined) throw new S3Error("SlowDown");
    }
  }

  /** Performs the moves until one fails, and records those that have happened. */
  async #move(
    rename: Rename,
    entries: EntryMoves,
    whole: EntryMove,
    moves: readonly EntryMove[],
    items: readonly Item[],
  ): Promise<void> {
    const { bucket } = rename;
    const made = await entries.makeParents(whole.to);
    const done = new Set<EntryMove>();
    let uncertain: EntryMove | undefined;
    try {
      await this.#inBatches(bucket, items, (change, item) => this.#expect(change, rename, item));
      for (const move of moves) {
        await moveEntry(entries, move, rename.mayReplace, made).catch((error) => {
          // The disk may still perform the move, whose files then need their metadata.
          if (error instanceof DiskStalled) uncertain = move;
          throw error;
        });
        done.add(move);
      }
      const changed = [...made, ...moves.flatMap(({ from, to }) => [to, from])];
      await this.#sync(bucket, changed.map(parentOf));
    } finally {
      await this.#inBatches(bucket, items, (change, item) => {
        if (done.has(item.move)) this.#record(change, rename, item);
        else if (item.move !== uncertain) this.#withdraw(change, item);
      });
      await this.#dropLinks(items.filter(({ move, retained }) => done.has(move) && !retained));
    }
  }

  #expect(change: CatalogChange, rename: Rename, { row, parts, newKey }: Item): void {
    const { bucket } = row;
    const sinceMs = Math.max(this.#context.clock.now(), change.findBucket(bucket)?.created ?? 0);
    // The target of a link may move with it.
    const { linkTarget } = decodeMeta(row.meta);
    const isAlong = rename.from.endsWith("/") && linkTarget?.startsWith(rename.from);
    const meta = isAlong
      ? withLinkTarget(row.meta, renamedKey(rename, linkTarget ?? ""))
      : row.meta;
    preservingRow(change, { bucket, key: newKey }, () => {
      change.putObject({ ...row, key: newKey, meta }, parts);
      change.setObjectMissing(bucket, newKey, sinceMs);
    });
  }

  /** Undoes `#expect`, so that no other file gets the object's metadata. */
  #withdraw(change: CatalogChange, { row: { bucket }, newKey: key }: Item): void {
    preservingRow(change, { bucket, key }, () => change.restoreObject(bucket, key, null));
  }

  /** Records both halves of a move, unless a reader has already noticed them. */
  #record(change: CatalogChange, rename: Rename, item: Item): void {
    const { row, newKey, oldId, replaced } = item;
    const { bucket, key, size, mtime, ctime } = row;
    const bucketRow = change.findBucket(bucket);
    if (bucketRow === undefined) return;
    // Through the reconciler's hooks, each half also gets its retained version or its id.
    if (change.findObject(bucket, key)) this.#reconciler.noteMissing(change, bucket, key);
    // `noteFound` recognizes the moved file by its time, which a replaced duplicate has too.
    if (replaced?.mtime === mtime) change.deleteObject(bucket, newKey);
    const current = change.findObject(bucket, newKey);
    if (current === undefined || current.mtime === replaced?.mtime) {
      const stat = { kind: "file", size, mtimeMs: mtime, dev: 0, ino: null } as const;
      this.#reconciler.noteFound(change, bucket, newKey, stat);
    }
    const common = { bucket: bucketInfo(bucketRow), timeMs: this.#context.objectClock.now() };
    if (common.bucket.settings?.replication) change.moves.noteRename(bucket, key, newKey);
    const moved = change.findObject(bucket, newKey);
    if (moved === undefined) return;
    followTarget(change, key, moved, common.timeMs);
    // The files of a folder keep their change times, and so need not be hashed again.
    if (typeof moved.ctime !== "number" && ctime) change.updateObject({ ...moved, ctime });
    const last = oldId === undefined ? undefined : change.findLastVersion(bucket, key);
    if (last?.meta === null) change.putVersion({ ...last, etag: `${bucket}/${newKey}` }, null);
    const created = { kind: "object", info: objectInfo(moved, bucketRow.versioning) } as const;
    const outcomes = [
      { key: newKey, old: replaced && objectInfo(replaced, null), added: created },
      { key, old: objectInfo(row, bucketRow.versioning), added: last && versionOf(last) },
    ];
    for (const { key, ...outcome } of outcomes) {
      for (const event of rename.announce({ ...common, ...outcome })) {
        change.events.add({ bucket, key, ...event }, common.timeMs);
      }
    }
  }

  /** Stores the retained copy as a noncurrent version of the old key, below its delete marker. */
  #recordRetained(change: CatalogChange, item: Item): void {
    const { row: { version, ...facts }, parts, oldId: id, retained: temp } = item;
    const { bucket, key } = facts;
    if (id === undefined || temp === undefined) return;
    change.putVersion({ ...facts, id, is_null: version === null ? 1 : 0 }, parts);
    const action = { bucket, key: versionPlace(key, id), action: "moveVersion", temp } as const;
    const entry = this.#context.journal.plan(change, action);
    change.onCommit(() => {
      item.pendingEntry = entry;
      this.#moving.get(bucket)?.delete(key);
    });
  }

  #scheduleRetained(items: readonly Item[]): void {
    for (const item of items) {
      if (item.pendingEntry !== undefined) {
        this.#context.journal.scheduleFileChange(item.pendingEntry);
      }
      item.pendingEntry = undefined;
    }
  }

  /**
   * Dates the id of the moved version, or of the old key's delete marker, to the original write.
   * Without a copy, ids are the only record of the past, which would otherwise lack the object.
   */
  #backdate(change: CatalogChange, item: Item, key: string): void {
    const { row: { bucket }, newKey, oldId, retained } = item;
    const bucketRow = change.findBucket(bucket);
    if (oldId === undefined || retained || bucketRow === undefined) return;
    if (bucketInfo(bucketRow).settings?.replication) return;
    const { objectClock, random } = this.#context;
    const timeMs = Math.min(readTime(oldId), objectClock.now());
    const newId = (): string =>
      newVersionId(timeMs, change.findLastVersion(bucket, key)?.id, random);
    if (key === newKey) {
      const moved = change.findObject(bucket, key);
      return moved && change.updateObject({ ...moved, version: newId() });
    }
    const marker = change.findLastVersion(bucket, key);
    if (marker?.meta !== null) return;
    change.deleteVersion(bucket, key, marker.id);
    change.putVersion({ ...marker, id: newId() }, null);
  }

  /** Removes the links to moved files that a promotion or a failed write left in `.versions`. */
  async #dropLinks(items: readonly Item[]): Promise<void> {
    const { catalog, journal, versions } = this.#context;
    const turn = new TimeSlice();
    for (const { row: { bucket, key }, oldId } of items) {
      if (turn.isOver) await turn.rest();
      if (oldId === undefined || !await look(() => versions.find(bucket, key, oldId))) continue;
      const drop = { bucket, key: versionPlace(key, oldId), action: "dropVersion" } as const;
      journal.scheduleFileChange(await catalog.transact((change) => journal.plan(change, drop)));
    }
  }

  async #inBatches(
    bucket: string,
    items: readonly Item[],
    apply: (change: CatalogChange, item: Item) => void,
  ): Promise<void> {
    for (let at = 0; at < items.length; at += RESCAN_BATCH) {
      const batch = items.slice(at, at + RESCAN_BATCH);
      await this.#reconciler.transact(bucket, [], (change) => {
        for (const item of batch) apply(change, item);
      });
      this.#scheduleRetained(batch);
    }
  }

  async #sync(bucket: string, folders: readonly string[]): Promise<void> {
    const { isStrict, tree } = this.#context;
    for (const folder of new Set(isStrict ? folders : [])) {
      await tree.folderSyncs.sync(tree.absolute(bucket, folder));
    }
  }
}

/**
 * Performs a move, and adds to `made` the folders that it had to create again. The deletion of
 * another key removes the folders that it leaves empty, which may be those of the new name.
 */
async function moveEntry(
  entries: EntryMoves,
  move: EntryMove,
  mayReplace: boolean,
  made: string[],
): Promise<void> {
  for (let attempt = 1;; attempt++) {
    try {
      if (attempt > 1) made.push(...await entries.makeParents(move.to));
      return await entries.move(move, mayReplace);
    } catch (error) {
      if (!isMissing(error) || attempt === MOVE_ATTEMPTS_MAX) throw error;
    }
  }
}

/** After a crash, only the time of the file shows which of two different objects it holds. */
async function canReplace(
  entries: EntryMoves,
  move: EntryMove,
  row: ObjectRow,
  replaced: ObjectRow,
): Promise<boolean> {
  const [ours, theirs] = [row, replaced].map(({ meta }) => withArrival(meta, undefined));
  const isDuplicate = row.etag === replaced.etag && ours === theirs;
  return (row.mtime !== replaced.mtime || isDuplicate) && await entries.areTwoFiles(move);
}

/** Runs `work`, which edits the table `missing` by way of the key's row, and restores that row. */
function preservingRow(change: CatalogChange, { bucket, key }: KeyAddress, work: () => void): void {
  const row = change.findObject(bucket, key);
  const parts = change.findObjectParts(bucket, key);
  work();
  if (row === undefined) change.deleteObject(bucket, key);
  else change.putObject(row, parts ?? null);
}

function explain(error: unknown): unknown {
  if (error instanceof Deno.errors.AlreadyExists) return namesTaken();
  if (!(error instanceof Deno.errors.PermissionDenied)) return asStorageError(error);
  const message = "The server's user may not move these files.";
  return new S3Error("AccessDenied", { message, cause: error });
}
