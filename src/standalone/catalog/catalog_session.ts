/** The catalog's queries as typed methods on one database connection. */

import type {
  BucketRow,
  DirectoryRow,
  JournalRow,
  ListedRow,
  ObjectRow,
  TextRange,
  VersionRow,
} from "../../store/rows/catalog_rows.ts";
import { CatalogEvents } from "./catalog_events.ts";
import { CatalogMoves } from "./catalog_moves.ts";
import { CatalogRemovals } from "./catalog_removals.ts";
import { CatalogStatements, rangeSql, rangeValues, tableOf } from "./catalog_statements.ts";
import { CatalogUploads } from "./catalog_uploads.ts";
import type { SqlValue } from "../../base/disk/database.ts";
import { type Fold, skipScanSql, skipScanValues } from "./skip_scan.ts";
import {
  SCANNED_COLUMNS,
  type ScannedTuple,
  type ScannedVersion,
  scannedVersion,
} from "./scanned_version.ts";
import type { Statements } from "../../base/disk/statements.ts";
import { NULL_VERSION } from "../../store/version_id.ts";

export const RESCAN_BATCH = 1000; // rows that a scan of the catalog reads or deletes at a time

/** The columns of ListedRow. */
const LISTED_COLUMNS = "key, etag, size, modified, mtime, part_count, meta, version, ctime";
const OBJECT_COLUMNS = "bucket, key, etag, size, modified, mtime, part_count, meta, version";
const DIRECTORY_COLUMNS = "prefix, path, mtime, ino";
const VERSION_COLUMNS = "bucket, key, id, is_null, etag, size, modified, mtime, part_count, meta";

type WithParts<Row> = Row & { readonly parts: string | null };
type NewJournalRow = Omit<JournalRow, "seq" | "size"> & { readonly body: Uint8Array | null };

export interface ObjectSums {
  readonly objects: number;
  readonly bytes: number;
  /** The last key of the batch, or null if it is empty. */
  readonly key: string | null;
}

const BUCKETS = tableOf<BucketRow>(
  "buckets",
  "name, created, owner, acl, cors, tags, region, policy, versioning, settings",
);
const OBJECTS = tableOf<WithParts<ObjectRow>>("objects", `${OBJECT_COLUMNS}, ctime, growth, parts`);
const VERSIONS = tableOf<WithParts<VersionRow>>("versions", `${VERSION_COLUMNS}, parts`);
const DIRECTORIES = tableOf<DirectoryRow>("directories", "bucket, prefix, path, mtime");
const JOURNAL = tableOf<NewJournalRow>(
  "journal",
  "bucket, key, action, body, temp, mtime, baseline",
);
const VERSIONS_OF_KEY = `SELECT ${VERSION_COLUMNS} FROM versions WHERE bucket = ? AND key = ?`;

export class CatalogSession {
  readonly uploads: CatalogUploads;
  readonly events: CatalogEvents;
  readonly moves: CatalogMoves;
  readonly removals: CatalogRemovals;
  readonly #rows: CatalogStatements;

  constructor(statements: Statements) {
    this.#rows = new CatalogStatements(statements);
    this.uploads = new CatalogUploads(this.#rows);
    this.moves = new CatalogMoves(this.#rows);
    this.removals = new CatalogRemovals(this.#rows);
    this.events = new CatalogEvents(this.#rows);
  }

  /**
   * Frees the connection's cached pages. Call it on the writer after a burst of writes. In Deno's
   * build of SQLite, all connections share one pool of pages. Large transactions take over the
   * pages of the readers and keep them, until the readers have no cache at all.
   */
  releaseCache(): void {
    // `run` would count this as a write, which makes the commit sync the log.
    this.#rows.get("PRAGMA shrink_memory");
  }

  // Buckets.

  findBucket(name: string): BucketRow | undefined {
    return this.#rows.get("SELECT * FROM buckets WHERE name = ?", name);
  }

  listBuckets(): BucketRow[] {
    return this.#rows.all("SELECT * FROM buckets ORDER BY name");
  }

  listBucketNames(): string[] {
    return this.#rows.tuples<[string]>("SELECT name FROM buckets").flat();
  }

  countBuckets(): number {
    return this.#rows.value<number>("SELECT count(*) FROM buckets") ?? 0;
  }

  putBucket(row: BucketRow): void {
    this.#rows.put(BUCKETS, row);
  }

  /** Deletes only the bucket's own rows. See `deleteBucketContents` for the rest. */
  deleteBucket(name: string): void {
    this.#rows.run("DELETE FROM buckets WHERE name = ?", name);
    this.#rows.run("DELETE FROM arrived WHERE bucket = ?", name);
    this.#rows.run("DELETE FROM searched WHERE bucket = ?", name);
  }

  findSearchedMs(bucket: string): number | undefined {
    return this.#rows.value("SELECT time FROM searched WHERE bucket = ?", bucket);
  }

  /** Does nothing if the bucket has been deleted. */
  setSearchedMs(bucket: string, timeMs: number): void {
    this.#rows.run(
      "REPLACE INTO searched(bucket, time) SELECT name, ? FROM buckets WHERE name = ?",
      timeMs,
      bucket,
    );
  }

  /**
   * Deletes the rows of up to `limit` objects, keys with versions, and directories. Returns false
   * if none were left.
   */
  deleteBucketContents(name: string, limit: number): boolean {
    const remove = (table: string, column: string) =>
      this.#rows.run(
        `DELETE FROM ${table} WHERE bucket = ? AND ${column} IN (SELECT ${column} FROM ${table} WHERE bucket = ? LIMIT ?)`,
        name,
        name,
        limit,
      );
    return remove("objects", "key") + remove("versions", "key") + remove("directories", "prefix") >
      0;
  }

  // Current objects.

  findObject(bucket: string, key: string): ObjectRow | undefined {
    const sql = `SELECT ${LISTED_COLUMNS}, growth FROM objects WHERE bucket = ? AND key = ?`;
    const [row] = this.#rows.tuples<readonly [...ListedRow, growth: string | null]>(
      sql,
      bucket,
      key,
    );
    if (row === undefined) return undefined;
    const [, etag, size, modified, mtime, part_count, meta, version, ctime, growth] = row;
    return { bucket, key, etag, size, modified, mtime, part_count, meta, version, ctime, growth };
  }

  /** Returns the object's parts as JSON (see object_row.ts). */
  findObjectParts(bucket: string, key: string): string | undefined {
    return this.#rows.value("SELECT parts FROM objects WHERE bucket = ? AND key = ?", bucket, key);
  }

  /** Returns objects in the order of their keys' UTF-8 bytes. */
  scanObjects(bucket: string, range: TextRange, limit: number): ObjectRow[] {
    const sql = scanSql("objects", "key", OBJECT_COLUMNS, range);
    return this.#rows.all(sql, bucket, ...rangeValues(range), limit);
  }

  firstObjects(bucket: string, limit: number, after = ""): ObjectRow[] {
    return this.scanObjects(bucket, { from: after, isFromIncluded: false }, limit);
  }

  /** Returns up to `limit` objects that are spread evenly over the bucket. It reads all keys. */
  sampleObjects(bucket: string, limit: number): ObjectRow[] {
    const count = this.#rows.value<number>("SELECT count(*) FROM objects WHERE bucket = ?", bucket);
    const skipped = Math.ceil((count ?? 0) / limit) - 1;
    const sql = `SELECT ${OBJECT_COLUMNS} FROM objects WHERE bucket = ? AND key > ? ` +
      "ORDER BY key LIMIT 1 OFFSET ?";
    const sample = this.firstObjects(bucket, 1);
    for (const { key } of sample) {
      sample.push(...this.#rows.all<ObjectRow>(sql, bucket, key, skipped));
    }
    return sample;
  }

  /** Works like `scanObjects`, but returns compact tuples. */
  scanListed(bucket: string, range: TextRange, limit: number): ListedRow[] {
    const sql = scanSql("objects", "key", LISTED_COLUMNS, range);
    return this.#rows.tuples(sql, bucket, ...rangeValues(range), limit);
  }

  /** Returns the last of up to `limit` keys, their number, and those modified after a time. */
  scanModified(
    bucket: string,
    range: TextRange,
    limit: number,
    afterMs: number,
  ): [last: string, count: number, keys: string[]] {
    const rows = `(${scanSql("objects", "key", "key, modified", range)})`;
    const values = [bucket, ...rangeValues(range), limit];
    const [[last, count] = ["", 0]] = this.#rows
      .tuples<[string, number]>(`SELECT coalesce(max(key), ''), count(*) FROM ${rows}`, ...values);
    const later = this.#rows
      .tuples<[string]>(`SELECT key FROM ${rows} WHERE modified > ?`, ...values, afterMs);
    return [last, count, later.flat()];
  }

  /** Works like `scanListed`, but returns only the first key of each common prefix. */
  skipScan(bucket: string, range: TextRange, fold: Fold, limit: number): ListedRow[] {
    return this.#rows.tuples(
      skipScanSql("objects", "key", LISTED_COLUMNS, range),
      ...skipScanValues(bucket, range, fold, limit),
    );
  }

  /**
   * Yields the keys after `after` ("" for all) in batches. Each batch is a separate query, so keys
   * may be added or removed in between.
   */
  *scanKeys(
    bucket: string,
    after: string,
    batch: number,
    before?: string,
  ): Generator<readonly string[]> {
    for (let from = after;;) {
      const range = { from, isFromIncluded: false, before };
      const keys = this.scanListed(bucket, range, batch).map(([key]) => key);
      const last = keys.at(-1);
      if (last === undefined) return;
      yield keys;
      from = last;
    }
  }

  /**
   * Returns the objects with keys in `(after, last]` that have no parts, and either have an ETag
   * with a part count or are larger than `bytes`.
   */
  listWithoutMd5(bucket: string, after: string, last: string, bytes: number): ObjectRow[] {
    return this.#rows.all(
      `SELECT ${OBJECT_COLUMNS} FROM objects WHERE bucket = ? AND key > ? AND key <= ? ` +
        "AND part_count IS NULL AND (etag LIKE '%-%' OR size > ?)",
      bucket,
      after,
      last,
      bytes,
    );
  }

  putObject(row: ObjectRow, parts: string | null): void {
    this.#rows.put(OBJECTS, { ...row, parts });
  }

  /** Replaces an object's row, and keeps its parts. */
  updateObject(row: ObjectRow): void {
    this.putObject(row, this.findObjectParts(row.bucket, row.key) ?? null);
  }

  /** Updates an object's metadata without changing its content. */
  setObjectMeta(bucket: string, key: string, modified: number, meta: string): void {
    this.#rows.run(
      "UPDATE objects SET modified = ?, meta = ? WHERE bucket = ? AND key = ?",
      modified,
      meta,
      bucket,
      key,
    );
  }

  deleteObject(bucket: string, key: string): void {
    this.#rows.run("DELETE FROM objects WHERE bucket = ? AND key = ?", bucket, key);
  }

  // Noncurrent versions and delete markers.

  /** Returns a noncurrent version or a delete marker by its S3 version id. */
  findVersion(bucket: string, key: string, versionId: string): VersionRow | undefined {
    return versionId === NULL_VERSION
      ? this.#rows.get(`${VERSIONS_OF_KEY} AND is_null = 1`, bucket, key)
      : this.#rows.get(`${VERSIONS_OF_KEY} AND is_null = 0 AND id = ?`, bucket, key, versionId);
  }

  /** Returns a version by its internal id, which the version "null" also has. */
  findVersionAt(bucket: string, key: string, id: string): VersionRow | undefined {
    return this.#rows.get(`${VERSIONS_OF_KEY} AND id = ?`, bucket, key, id);
  }

  /** Returns the newest of the key's noncurrent versions and delete markers. */
  findLastVersion(bucket: string, key: string): VersionRow | undefined {
    return this.#rows.get(`${VERSIONS_OF_KEY} ORDER BY id DESC LIMIT 1`, bucket, key);
  }

  findVersionParts(bucket: string, key: string, id: string): string | undefined {
    const sql = "SELECT parts FROM versions WHERE bucket = ? AND key = ? AND id = ?";
    return this.#rows.value(sql, bucket, key, id);
  }

  /**
   * Returns versions ordered by key, then newest first. With `beforeId`, the key `range.from`
   * contributes only the versions older than that id.
   */
  scanVersions(
    bucket: string,
    range: TextRange,
    beforeId: string | undefined,
    limit: number,
  ): ScannedVersion[] {
    return this.#versions(
      bucket,
      `SELECT ${SCANNED_COLUMNS} FROM versions WHERE bucket = ? AND ${rangeSql("key", range)} ` +
        "AND (key <> ? OR id < ?) ORDER BY key, id DESC LIMIT ?",
      // "~" sorts after every id.
      [bucket, ...rangeValues(range), range.from, beforeId ?? "~", limit],
    );
  }

  /**
   * Returns the versions of up to `limit` keys, taking only the first key of each common prefix.
   * The versions of a key are unordered.
   */
  skipScanVersions(bucket: string, range: TextRange, fold: Fold, limit: number): ScannedVersion[] {
    return this.#versions(
      bucket,
      skipScanSql("versions", "key", SCANNED_COLUMNS, range),
      skipScanValues(bucket, range, fold, limit),
    );
  }

  #versions(bucket: string, sql: string, values: readonly SqlValue[]): ScannedVersion[] {
    return this.#rows.tuples<ScannedTuple>(sql, ...values).map((row) =>
      scannedVersion(bucket, row)
    );
  }

  /** Yields a bucket's rows in `versions` from a key on. Each batch is a separate query. */
  *allVersions(bucket: string, batch: number, from = ""): Generator<readonly VersionRow[]> {
    let beforeId: string | undefined;
    for (;;) {
      const rows = this.scanVersions(bucket, { from, isFromIncluded: true }, beforeId, batch);
      const last = rows.at(-1);
      if (last === undefined) return;
      yield rows;
      from = last.key;
      beforeId = last.id;
    }
  }

  hasVersions(bucket: string): boolean {
    return this.#rows.get("SELECT 1 FROM versions WHERE bucket = ? LIMIT 1", bucket) !== undefined;
  }

  putVersion(row: VersionRow, parts: string | null): void {
    this.#rows.put(VERSIONS, { ...row, parts });
  }

  deleteVersion(bucket: string, key: string, id: string): void {
    this.#rows.run("DELETE FROM versions WHERE bucket = ? AND key = ? AND id = ?", bucket, key, id);
  }

  // Objects whose files are missing.

  /** Moves the object's row to the table `missing`, because its file has disappeared. */
  setObjectMissing(bucket: string, key: string, sinceMs: number): void {
    const columns = `${OBJECT_COLUMNS}, parts, growth`;
    this.#rows.run(
      `REPLACE INTO missing(${columns}, since) SELECT ${columns}, ? FROM objects ` +
        "WHERE bucket = ? AND key = ?",
      sinceMs,
      bucket,
      key,
    );
    this.deleteObject(bucket, key);
  }

  /**
   * Returns whether the file may be the key's missing file. It needs the same size, and also the
   * same mtime if the key has another row by now. Rows from an earlier bucket with the same name
   * are ignored.
   */
  isReturned(bucket: string, key: string, file: { size: number; mtimeMs: number }): boolean {
    const found = this.#rows.get<{ mtime: number }>(
      "SELECT mtime FROM missing JOIN buckets ON name = bucket WHERE bucket = ? AND key = ? AND size = ? " +
        "AND since >= buckets.created",
      bucket,
      key,
      file.size,
    );
    if (found === undefined) return false;
    const current = this.findObject(bucket, key);
    return current === undefined || (found.mtime === file.mtimeMs && current.mtime !== found.mtime);
  }

  /** Restores the row that `setObjectMissing` saved, under the given version id. */
  restoreObject(bucket: string, key: string, version: string | null): void {
    const columns = "bucket, key, etag, size, modified, mtime, part_count, meta, parts, growth";
    this.#rows.run(
      `REPLACE INTO objects(${columns}, version) SELECT ${columns}, ? FROM missing ` +
        "WHERE bucket = ? AND key = ?",
      version,
      bucket,
      key,
    );
    this.#rows.run("DELETE FROM missing WHERE bucket = ? AND key = ?", bucket, key);
  }

  // Buckets that are mount points.

  listMounted(): string[] {
    return this.#rows.tuples<[string]>("SELECT bucket FROM mounted").flat();
  }

  setMounted(bucket: string, isMounted: boolean): void {
    if (isMounted) this.#rows.run("REPLACE INTO mounted(bucket) VALUES(?)", bucket);
    else this.#rows.run("DELETE FROM mounted WHERE bucket = ?", bucket);
  }

  // The journal.

  /** Returns the journal entries in commit order. */
  listJournal(): JournalRow[] {
    return this.#rows.all(
      `SELECT seq, bucket, key, action, length(body) AS size, temp, mtime, baseline
       FROM journal ORDER BY seq`,
    );
  }

  /** Returns the body of a `write` or of a small `append`. */
  findJournalBody(seq: number): Uint8Array<ArrayBuffer> | undefined {
    return this.#rows.value("SELECT body FROM journal WHERE seq = ?", seq);
  }

  /** Returns the key's journal entry. A transaction also sees its own uncommitted entry. */
  findJournal(
    bucket: string,
    key: string,
  ): Pick<JournalRow, "seq" | "action" | "temp" | "baseline"> | undefined {
    return this.#rows.get(
      "SELECT seq, action, temp, baseline FROM journal WHERE bucket = ? AND key = ?",
      bucket,
      key,
    );
  }

  findJournalKeyAfter(bucket: string, key: string): string | undefined {
    const sql = "SELECT key FROM journal WHERE bucket = ? AND key > ? ORDER BY key LIMIT 1";
    return this.#rows.get<{ key: string }>(sql, bucket, key)?.key;
  }

  /** Replaces the key's journal entry and returns the new sequence number. */
  putJournal(entry: NewJournalRow): number {
    return this.#rows.put(JOURNAL, entry);
  }

  deleteJournal(seq: number): void {
    this.#rows.run("DELETE FROM journal WHERE seq = ?", seq);
  }

  // The catalog's own history.

  countCommit(runId: string): void {
    const sql = "INSERT INTO runs VALUES(?, 1) ON CONFLICT DO UPDATE SET commits = commits + 1";
    this.#rows.run(sql, runId);
  }

  /** Returns whether this catalog has every commit that `earlier` has counted. */
  continues(earlier: CatalogSession): boolean {
    const sql = "SELECT id, commits FROM runs";
    const own = new Map(this.#rows.tuples<[string, number]>(sql));
    return earlier.#rows.tuples<[string, number]>(sql)
      .every(([id, commits]) => commits <= (own.get(id) ?? 0));
  }

  // Totals.

  /** Yields the totals of the objects in batches, the last of which is empty. */
  *sumObjects(bucket: string, batch: number): Generator<ObjectSums> {
    const sql = "SELECT count(*) AS objects, total(size) AS bytes, max(key) AS key FROM " +
      "(SELECT key, size FROM objects WHERE bucket = ? AND key > ? ORDER BY key LIMIT ?)";
    for (let after: string | null = ""; after !== null;) {
      const sums: ObjectSums | undefined = this.#rows.get(sql, bucket, after, batch);
      if (sums !== undefined) yield sums;
      after = sums?.key ?? null;
    }
  }

  /** Yields the objects of more than `bytes`. Each step examines at most `batch` rows. */
  *listLarger(bucket: string, bytes: number, batch: number): Generator<ObjectRow[]> {
    const sql = `SELECT ${OBJECT_COLUMNS}, growth FROM objects ` +
      "WHERE bucket = ? AND key > ? AND key <= ? AND size > ?";
    let after = "";
    for (const { key: last } of this.sumObjects(bucket, batch)) {
      if (last === null) return;
      yield this.#rows.all(sql, bucket, after, last, bytes);
      after = last;
    }
  }

  // Directories.

  /** Marks all of the bucket's directories as needing a scan. */
  invalidateDirectories(bucket: string): void {
    this.#rows.run("UPDATE directories SET mtime = NULL WHERE bucket = ?", bucket);
  }

  /** Marks the directory with this inode as needing a scan, under whichever name it is known. */
  invalidateInode(bucket: string, ino: number): void {
    this.#rows.run(
      "UPDATE directories SET mtime = NULL, ino = NULL WHERE bucket = ? AND ino = ?",
      bucket,
      ino,
    );
  }

  findDirectory(bucket: string, prefix: string): DirectoryRow | undefined {
    return this.#rows.get(
      "SELECT * FROM directories WHERE bucket = ? AND prefix = ?",
      bucket,
      prefix,
    );
  }

  /** Adds a directory that needs a scan. Does nothing if the directory is already known. */
  addDirectory(bucket: string, prefix: string, path: string): void {
    this.#rows.run(
      "INSERT OR IGNORE INTO directories(bucket, prefix, path, mtime) VALUES(?, ?, ?, NULL)",
      bucket,
      prefix,
      path,
    );
  }

  putDirectory(row: DirectoryRow): void {
    this.#rows.put(DIRECTORIES, row);
  }

  setDirectoryMtime(
    bucket: string,
    prefix: string,
    mtime: number | null,
    ino: number | null = null,
  ): void {
    this.#rows.run(
      "UPDATE directories SET mtime = ?, ino = ? WHERE bucket = ? AND prefix = ?",
      mtime,
      ino,
      bucket,
      prefix,
    );
  }

  deleteDirectory(bucket: string, prefix: string): void {
    this.#rows.run("DELETE FROM directories WHERE bucket = ? AND prefix = ?", bucket, prefix);
  }

  scanDirectories(bucket: string, range: TextRange, limit: number): DirectoryRow[] {
    const sql = scanSql("directories", "prefix", DIRECTORY_COLUMNS, range);
    return this.#directories(bucket, sql, [bucket, ...rangeValues(range), limit]);
  }

  /** Returns the directories that need a scan, starting at the prefix `from`. */
  listUnscanned(bucket: string, from: string, limit: number): DirectoryRow[] {
    return this.#directories(
      bucket,
      `SELECT ${DIRECTORY_COLUMNS} FROM directories WHERE bucket = ? AND prefix >= ? AND mtime IS NULL ORDER BY prefix LIMIT ?`,
      [bucket, from, limit],
    );
  }

  countUnscanned(): number {
    return this.#rows.value<number>("SELECT count(*) FROM directories WHERE mtime IS NULL") ?? 0;
  }

  countDirectories(bucket: string): number {
    const sql = "SELECT count(*) FROM directories WHERE bucket = ?";
    return this.#rows.value<number>(sql, bucket) ?? 0;
  }

  /** Works like `scanDirectories`, but returns only the first directory of each common prefix. */
  skipScanDirectories(bucket: string, range: TextRange, fold: Fold, limit: number): DirectoryRow[] {
    return this.#directories(
      bucket,
      skipScanSql("directories", "prefix", DIRECTORY_COLUMNS, range),
      skipScanValues(bucket, range, fold, limit),
    );
  }

  #directories(bucket: string, sql: string, values: readonly SqlValue[]): DirectoryRow[] {
    type Columns = [prefix: string, path: string, mtime: number | null, ino: number | null];
    return this.#rows.tuples<Columns>(sql, ...values)
      .map(([prefix, path, mtime, ino]) => ({ bucket, prefix, path, mtime, ino }));
  }
}

function scanSql(table: string, order: string, columns: string, range: TextRange): string {
  const within = rangeSql(order, range);
  return `SELECT ${columns} FROM ${table} WHERE bucket = ? AND ${within} ORDER BY ${order} LIMIT ?`;
}
