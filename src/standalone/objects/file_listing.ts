/**
 * Lists objects from the catalog, after verifying the page against the files. The cost depends on
 * the page and not on the size of the bucket. Unless files were changed externally, a page needs
 * one stat per directory in its range, and periodically one stat per file.
 */

import { LRUCache } from "lru-cache";
import { S3Error } from "../../base/errors.ts";
import { LIMITS, MiB } from "../../base/limits.ts";
import { type BucketRow, exactly, type ListedRow } from "../../store/rows/catalog_rows.ts";
import { type DirectoryScan, textRange } from "./directory_scan.ts";
import type { KeyRange } from "./key_ranges.ts";
import { PageDirectories } from "./page_directories.ts";
import type { FileStoreContext } from "./file_store_context.ts";
import { isUnreadable, unlessUnreadable } from "../../base/disk/files.ts";
import { placeholderEtag } from "../../store/etag_hash.ts";
import { keyToPath } from "../files/key_path.ts";
import { findFold, type Fold } from "../catalog/skip_scan.ts";
import {
  foldRows,
  type KeyPlace,
  listedEntry,
  type ListedVersion,
  listPage,
  markerPosition,
  mergeVersionPages,
  mergeVersions,
  NEWEST,
  objectFold,
  orderToFollow,
  type RowSource,
  type ScanRange,
  versionFold,
  versionPage,
  type VersionPlace,
  versionsOfObjects,
} from "../../store/listing.ts";
import { compareUtf8, prefixEnd } from "../../store/names.ts";
import type {
  ListPage,
  ListPosition,
  ListQuery,
  VersionPage,
  VersionQuery,
} from "../../store/object_store.ts";
import { ListedObject, versionOf } from "../../store/rows/object_row.ts";
import type { FileReconciler } from "./file_reconciler.ts";
import { recordUnhashed } from "./growing_files.ts";
import { BUSY_FILE_BYTES_MIN } from "../../store/key_index.ts";
import { NULL_VERSION } from "../../store/version_id.ts";
import { inTimeSlice } from "../../base/async/batch_slices.ts";
import { eachLimited, TimeSlice } from "../../base/async/concurrency.ts";
import { FILE_RECHECK_MS } from "../files/folder_names.ts";
import { askEach, look } from "../../base/disk/lookups.ts";

const PAGE_HASH_BYTES_MAX = 256 * MiB; // bytes of found files hashed for one list page
const RECHECKED_PAGES_MAX = 4096;
const REFRESH_CONCURRENCY = 64;
/** The time slice for comparing files. A page of cached files fits, and so needs no pause. */
const COMPARING_MS = 25;
const STILL_INDEXING = "The bucket's files are still being indexed; try again.";

/** A list page read from the catalog, with the rows that produced it. */
interface CatalogPage {
  readonly page: ListPage;
  readonly objects: readonly ListedObject[];
  readonly prefixes: ReadonlySet<string>;
  /** The first object under each common prefix, which proves that the prefix exists. */
  readonly witnesses: readonly ListedObject[];
}

/** The keys whose files one request failed to read. They are listed without verification. */
type Unreadable = Set<string>;

/** The work that one request has done on the files of its page. */
interface PageProgress {
  readonly unreadable: Unreadable;
  /** The number of times that each key was refreshed. */
  readonly recorded: Map<string, number>;
  /** The keys that exceeded the request's budget, and are hashed in the background. */
  readonly deferred: Set<string>;
  /** Whether the page has been compared with its files before. */
  isRepeated?: boolean;
}

export class FileListing {
  /** The time of the watcher's last report, which outdates all earlier comparisons. */
  reportedMs = -Infinity;
  readonly #context: FileStoreContext;
  readonly #reconciler: FileReconciler;
  readonly #scan: DirectoryScan;
  /** When each page's files were last compared with their rows, keyed by the page's bounds. */
  readonly #checkedAt = new LRUCache<string, number>({
    maxSize: RECHECKED_PAGES_MAX,
    sizeCalculation: () => 1,
  });

  constructor(context: FileStoreContext, reconciler: FileReconciler, scan: DirectoryScan) {
    this.#context = context;
    this.#reconciler = reconciler;
    this.#scan = scan;
  }

  async list(bucket: string, query: ListQuery): Promise<ListPage> {
    return await this.#listFiles(bucket, query, false, (page) => page);
  }

  async listVersions(
    bucket: string,
    query: VersionQuery,
    versioning: BucketRow["versioning"],
  ): Promise<VersionPage> {
    const isVersioned = versioning !== null;
    // Hashing a file gives it a new version ID, so a versioned listing cannot defer that.
    const skipsHashing = query.skipsHashing === true && !isVersioned;
    const after: ListPosition = query.after
      ? markerPosition(query.after.key, query)
      : { kind: "start" };
    const newest = { ...query, after, skipsHashing };
    return await this.#listFiles(bucket, newest, isVersioned, (page) => {
      const versions = versionsOfObjects(page);
      if (!isVersioned) return versions;
      return mergeVersionPages(versions, this.#noncurrentVersions(bucket, query), query.limit);
    });
  }

  /**
   * Reads a page and reconciles it with the files until both agree. Returns the result of
   * `complete`, which runs on the same catalog snapshot as the page. After the time limit, only the
   * directories are compared, and a difference throws SlowDown. A retry repeats no finished scan.
   */
  async #listFiles<Page>(
    bucket: string,
    query: ListQuery,
    hasVersionIds: boolean,
    complete: (page: ListPage) => Page,
  ): Promise<Page> {
    await this.#context.journal.recordNewDirectories();
    // A command has no client that times out or retries.
    const end = this.#context.tree.disks.isServing
      ? performance.now() + LIMITS.listMsMax
      : Infinity;
    const unreadable: Unreadable = new Set();
    const progress: PageProgress = { unreadable, recorded: new Map(), deferred: new Set() };
    const { catalog, tree } = this.#context;
    using directories = new PageDirectories(catalog.read, this.#scan, tree);
    for (;;) {
      const { found, page } = catalog.inSnapshot(() => {
        const found = this.#catalogPage(bucket, query, hasVersionIds, unreadable);
        return { found, page: complete(found.page) };
      });
      const isLate = performance.now() > end;
      if (query.limit <= 0) return page;
      const missing = await this.#reconcileDirectories(bucket, query, found, directories);
      if (missing === undefined) {
        if (isLate) throw new S3Error("SlowDown", { message: STILL_INDEXING });
      } else if (isLate || await this.#reconcileFiles(bucket, query, found, missing, progress)) {
        return page;
      }
    }
  }

  /**
   * Lists the table `versions`, plus the first key's current version if it belongs on the page (see
   * `#currentVersionOf`).
   */
  #noncurrentVersions(bucket: string, query: VersionQuery): VersionPage {
    const { after } = query;
    const order = after?.versionId === undefined
      ? undefined
      : this.#orderOf(bucket, after.key, after.versionId);
    const fold = findFold(query);
    const scan = (range: ScanRange<VersionPlace>, limit: number, fold?: Fold) =>
      this.#scanNoncurrent(bucket, range, limit, fold);
    const skipScan: typeof scan = (range, limit) => scan(range, limit, fold);
    const source = { scan, skipScan: fold && skipScan };
    return versionPage(foldRows(source, versionFold(query, order)));
  }

  #orderOf(bucket: string, key: string, versionId: string): string {
    const { read } = this.#context.catalog;
    const version = read.findVersion(bucket, key, versionId);
    if (versionId === NULL_VERSION) return version?.id ?? NEWEST;
    const newest = version === undefined ? read.findObject(bucket, key) : undefined;
    return orderToFollow(versionId, newest?.version === null ? newest.modified : undefined);
  }

  /**
   * Scans noncurrent versions. With `fold`, only the first key of each common prefix is returned.
   */
  #scanNoncurrent(
    bucket: string,
    { from, to }: ScanRange<VersionPlace>,
    limit: number,
    fold: Fold | undefined,
  ): ListedVersion[] {
    const { read } = this.#context.catalog;
    const place = from.kind === "after" ? from.place : undefined;
    const range = {
      from: from.kind === "after" ? from.place.key : from.key,
      isFromIncluded: true,
      before: to,
    };
    const rows = fold === undefined
      ? read.scanVersions(bucket, range, place?.order, limit)
      // One extra key is needed if all versions of the first key precede the marker.
      : read.skipScanVersions(bucket, range, fold, limit + 1);
    const isBehind = ({ key, order }: VersionPlace) => key !== place?.key || order < place.order;
    const newest = place === undefined
      ? []
      : this.#currentVersionOf(bucket, place.key).filter(isBehind);
    const older = rows.map((row) => ({
      key: row.key,
      order: row.id,
      entry: listedEntry(versionOf(row), row.isLatest),
    })).filter(isBehind);
    return mergeVersions(newest, older, limit);
  }

  /**
   * Returns the key's current version. A page must include it if the version marker of the request
   * names a newer version that has since been deleted.
   */
  #currentVersionOf(bucket: string, key: string): ListedVersion[] {
    return this.#context.catalog.read.scanListed(bucket, exactly(key), 1).map((row) => {
      const object = new ListedObject(bucket, row, true);
      const order = row[7] ?? NEWEST;
      return { key, order, entry: { kind: "object", object, isLatest: true } };
    });
  }

  /**
   * Compares the page with its directories, and returns the witnesses whose files are missing.
   * Returns undefined if the catalog was updated and the page must be read again.
   */
  async #reconcileDirectories(
    bucket: string,
    query: ListQuery,
    found: CatalogPage,
    directories: PageDirectories,
  ): Promise<ListedObject[] | undefined> {
    const missing = await this.#filter(
      bucket,
      found.witnesses,
      (witness) => !isProven(() => this.#exists(witness)),
    );
    const page = { bucket, query, range: pageRange(query, found.page), prefixes: found.prefixes };
    if (await directories.reconcile(page, missing.map(({ key }) => key))) return missing;
    // The scan may have restored the row of a missing file for another file of the same size.
    this.#checkedAt.clear();
  }

  /**
   * Compares the page with the files. Returns false if the catalog was updated and the page must be
   * read again. A growing file is `recorded` twice at most; the first time may predate the request.
   * After the first comparison, a row that has been replaced since the page was read stays listed.
   * Otherwise concurrent writes could delay the listing until its time limit.
   */
  async #reconcileFiles(
    bucket: string,
    query: ListQuery,
    found: CatalogPage,
    missing: readonly ListedObject[],
    progress: PageProgress,
  ): Promise<boolean> {
    const { unreadable, recorded, deferred, isRepeated } = progress;
    progress.isRepeated = true;
    const isRecentEnough = ({ key, modifiedMs }: ListedObject) =>
      recorded.get(key) === 2 ||
      (isRepeated && this.#context.catalog.read.findObject(bucket, key)?.modified !== modifiedMs);
    const changed = [...await this.#changedFiles(bucket, found, query), ...missing]
      .filter((it) => !unreadable.has(it.key) && !(!awaitsHash(it, query) && isRecentEnough(it)));
    let unread = PAGE_HASH_BYTES_MAX;
    const refresh = async ({ key, size }: ListedObject): Promise<void> => {
      unread -= size;
      try {
        const mayRead = unread >= 0 && !deferred.has(key);
        if (!mayRead) deferred.add(key);
        const isSkipped = (query.skipsHashing || query.skipsLargeFiles) &&
          await recordUnhashed(this.#context, this.#reconciler, { bucket, key }) !== undefined;
        const isRecorded = isSkipped || await this.#reconciler.refresh(bucket, key, mayRead);
        if (isRecorded) recorded.set(key, recorded.has(key) ? 2 : 1);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        unreadable.add(key);
        this.#context.tree.skipped.note(bucket, keyToPath(key));
      }
    };
    await eachLimited(changed, REFRESH_CONCURRENCY, (it) => inTimeSlice(() => refresh(it)));
    return changed.length === 0;
  }

  #catalogPage(
    bucket: string,
    query: ListQuery,
    hasVersionIds: boolean,
    unreadable: Unreadable,
  ): CatalogPage {
    const listed = (row: ListedRow) =>
      new ListedObject(bucket, withEtag(bucket, row, unreadable), hasVersionIds);
    const { read } = this.#context.catalog;
    const fold = findFold(query);
    const source: RowSource<KeyPlace, ListedObject> = {
      scan: (range, limit) => read.scanListed(bucket, textRange(range), limit).map(listed),
      skipScan: fold &&
        ((range, limit) => read.skipScan(bucket, textRange(range), fold, limit).map(listed)),
    };
    const folded = foldRows(source, objectFold(query));
    const objects: ListedObject[] = [];
    const prefixes = new Set<string>();
    const witnesses: ListedObject[] = [];
    for (const entry of folded.entries) {
      if (entry.kind === "row") objects.push(entry.row);
      else {
        prefixes.add(entry.prefix);
        witnesses.push(entry.first);
      }
    }
    return { page: listPage(folded), objects, prefixes, witnesses };
  }

  /** Yields to other requests in between, because each test may wait for a cold disk. */
  async #filter<T>(bucket: string, items: readonly T[], test: (item: T) => boolean): Promise<T[]> {
    const { disks } = this.#context.tree;
    const kept: T[] = [];
    const turn = new TimeSlice(COMPARING_MS);
    if (disks.isSeparate(bucket)) {
      for (const batch of disks.split(bucket, items)) {
        const results = await look(() => askEach(batch, test));
        kept.push(...batch.filter((_, at) => results[at]));
      }
      return kept;
    }
    for (const item of items) {
      if (test(item)) kept.push(item);
      if (turn.isOver) await turn.rest();
    }
    return kept;
  }

  #exists({ bucket, key }: ListedObject): boolean {
    const { journal, tree } = this.#context;
    // The journal is checked first, because a stat of a missing file costs ten times as much.
    return journal.findPending(bucket, key) !== undefined ||
      tree.findPlainFile(bucket, key) !== undefined || tree.findFile(bucket, key) !== undefined;
  }

  /** Returns the page's objects whose files were modified in place or have not been hashed yet. */
  async #changedFiles(
    bucket: string,
    { objects }: CatalogPage,
    query: ListQuery,
  ): Promise<ListedObject[]> {
    const id = [bucket, objects.at(0)?.key, objects.at(-1)?.key, objects.length].join("\n");
    const now = this.#context.clock.now();
    const age = now - (this.#checkedAt.peek(id) ?? -Infinity);
    const isFresh = age >= 0 && age < Math.min(FILE_RECHECK_MS, Math.abs(now - this.reportedMs));
    const isUnhashed = (object: ListedObject): boolean => awaitsHash(object, query);
    if (isFresh) return objects.filter(isUnhashed);
    const changed = await this.#filter(
      bucket,
      objects,
      (object) => isUnhashed(object) || !isProven(() => this.#isUnchanged(object)),
    );
    if (changed.length === 0) this.#checkedAt.set(id, now);
    return changed;
  }

  #isUnchanged(object: ListedObject): boolean {
    const { bucket, key } = object;
    const { journal, tree } = this.#context;
    if (journal.findPending(bucket, key) !== undefined) return true;
    const plain = tree.findPlainFile(bucket, key);
    if (plain !== undefined && object.hasLinkMark) return false;
    if (plain !== undefined && this.#reconciler.isUnchanged(bucket, object.file, plain)) {
      return true;
    }
    const found = tree.findFile(bucket, key);
    return found !== undefined && this.#reconciler.isUnchanged(bucket, object.file, found.stat);
  }
}

function awaitsHash({ etag, size }: ListedObject, query: ListQuery): boolean {
  return etag === "" && !query.skipsHashing &&
    !(query.skipsLargeFiles && size > BUSY_FILE_BYTES_MIN);
}

/** Gives an unreadable file a provisional ETag. It is not stored, so the file is hashed later. */
function withEtag(bucket: string, row: ListedRow, unreadable: Unreadable): ListedRow {
  if (row[1] !== null || !unreadable.has(row[0])) return row;
  const [key, , size, modified, mtimeMs, ...rest] = row;
  return [key, placeholderEtag(bucket, key, { size, mtimeMs }), size, modified, mtimeMs, ...rest];
}

/**
 * Returns the result of `test`, or false if it cannot read a file. The caller then refreshes the
 * key, which reports the file.
 */
function isProven(test: () => boolean): boolean {
  return unlessUnreadable(test) ?? false;
}

/** Returns the range of keys that the page covers, including keys that do not exist. */
function pageRange(query: ListQuery, page: ListPage): KeyRange {
  const last = page.next === undefined ? undefined : page.entries.at(-1);
  return { from: lowerKey(query), to: last === undefined ? prefixEnd(query.prefix) : endOf(last) };
}

function lowerKey({ after, prefix }: ListQuery): string {
  const least = after.kind === "start"
    ? prefix
    : after.kind === "key"
    ? after.key
    : prefixEnd(after.prefix) ?? after.prefix;
  return compareUtf8(least, prefix) < 0 ? prefix : least;
}

function endOf(entry: ListPage["entries"][number]): string | undefined {
  return entry.kind === "object" ? `${entry.object.key}\0` : prefixEnd(entry.prefix);
}
