/** The standalone store's SQLite catalog, with group commit and a cache of recently read rows. */

import { catalogFile } from "../../base/disk/database_damage.ts";
import { CATALOG_MIGRATIONS, upgradeCatalogRows } from "./catalog_schema.ts";
import type { BucketRow, ObjectRow, VersionRow } from "../../store/rows/catalog_rows.ts";
import { CatalogSession } from "./catalog_session.ts";
import type { ChangedKeys } from "./changed_keys.ts";
import {
  type Database,
  openDatabase,
  openDatabaseToRead,
  pageCachePragma,
  readInSnapshot,
} from "../../base/disk/database.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { explainDatabaseFailure } from "../../base/disk/database_failure.ts";
import { GroupCommit, type GroupCommitOptions, watchFile } from "../../base/disk/group_commit.ts";
import { type HotObject, HotObjects } from "./hot_objects.ts";
import { needMainThread } from "../../base/main_thread_needed.ts";
import { objectId } from "../../store/names.ts";
import { Statements } from "../../base/disk/statements.ts";

export type { Durability } from "../../base/disk/group_commit.ts";

export interface CatalogOptions extends
  Omit<
    GroupCommitOptions,
    "title" | "migrations" | "upgradeRows" | "beforeCommit" | "onReconnect"
  > {
  /** Receives the keys that each commit changes, so that workers can invalidate their caches. */
  readonly changedKeys?: ChangedKeys;
}

/**
 * Ends the reader's transaction and begins another, whose first query takes the new snapshot. The
 * queries between two commits thus share one lock, which would cost each of them two system calls.
 * No lock is held during a commit and its checkpoint. The savepoint lets END succeed even if no
 * transaction is open.
 */
const RENEW_SNAPSHOT = "SAVEPOINT reading; END; BEGIN";

/** The component that commits changes. Workers use `readOnlyWriter` instead. */
type Writer = Pick<GroupCommit, Exclude<keyof GroupCommit, "abandoned">>;

/**
 * A session inside a write transaction. Validate before writing, because a change that throws after
 * its first write fails every change in its group commit.
 */
export interface CatalogChange extends CatalogSession {
  /** Registers a callback that runs synchronously when the change becomes visible to readers. */
  onCommit(then: () => void): void;
}

/**
 * Returns the revision of a cached row (see `ChangedKeys.revisionOf`). The result is constant on
 * the main thread, where `Change` invalidates the cache directly.
 */
type FindRevision = (id: string) => number;

/** Reads the committed state and caches recently used rows. */
class Reader extends CatalogSession {
  readonly hot = new HotObjects();
  readonly #buckets = new Map<string, { readonly row: BucketRow; readonly revision: number }>();
  readonly #findRevision: FindRevision;

  constructor(statements: Statements, findRevision: FindRevision) {
    super(statements);
    this.#findRevision = findRevision;
  }

  override findBucket(name: string): BucketRow | undefined {
    const revision = this.#findRevision(name);
    const known = this.#buckets.get(name);
    if (known?.revision === revision) return known.row;
    const row = super.findBucket(name);
    if (row === undefined) this.#buckets.delete(name);
    else this.#buckets.set(name, { row, revision });
    return row;
  }

  findHotObject(bucket: string, key: string): HotObject | undefined {
    const revision = this.#findRevision(objectId(bucket, key));
    const known = this.hot.find(bucket, key);
    if (known?.revision === revision) return known;
    const row = this.findObject(bucket, key);
    if (row === undefined) return undefined;
    return this.hot.add(row, this.findBucket(bucket)?.versioning ?? null, revision);
  }

  /** Returns whether the object is unchanged since `hot` was read. */
  isCurrent(hot: HotObject): boolean {
    return this.hot.has(hot) &&
      hot.revision === this.#findRevision(hot.id);
  }

  /** See `ChangedKeys.revisionOf`. */
  revisionOf(bucket: string, key: string): number {
    return this.#findRevision(objectId(bucket, key));
  }

  forgetAll(): void {
    this.hot.clear();
    this.#buckets.clear();
  }

  forgetBucket(name: string): void {
    this.#buckets.delete(name);
  }
}

/** Writes to the catalog, and invalidates the cache of `Reader` synchronously at commit. */
class Change extends CatalogSession implements CatalogChange {
  onDeleteObject: (bucket: string, key: string) => void = () => {};
  readonly #group: Writer;
  readonly #reader: Reader;
  /** The rows that the open transaction has changed, for which the reader is out of date. */
  readonly #changed = {
    group: 0,
    buckets: new Set<string>(),
    objects: new Set<string>(),
    all: false,
    isCounted: false,
  };
  readonly #runId = crypto.randomUUID();

  constructor(group: Writer, reader: Reader) {
    super(group.statements);
    this.#group = group;
    this.#reader = reader;
  }

  onCommit(then: () => void): void {
    this.#group.onCommit(then);
  }

  override findBucket(name: string): BucketRow | undefined {
    return this.#changes().buckets.has(name)
      ? super.findBucket(name)
      : this.#reader.findBucket(name);
  }

  override putBucket(row: BucketRow): void {
    // Cached objects have no version ids, which they need once versioning is enabled.
    const isFirstVersioned = row.versioning !== null && !this.findBucket(row.name)?.versioning;
    if (isFirstVersioned) this.#changesAll();
    this.#changesBucket(row.name);
    super.putBucket(row);
  }

  override deleteBucket(name: string): void {
    this.#changesBucket(name);
    super.deleteBucket(name);
  }

  override deleteBucketContents(name: string, limit: number): boolean {
    this.#changesAll();
    return super.deleteBucketContents(name, limit);
  }

  override putVersion(row: VersionRow, parts: string | null): void {
    this.#changesObject(row.bucket, row.key);
    super.putVersion(row, parts);
  }

  override deleteVersion(bucket: string, key: string, id: string): void {
    this.#changesObject(bucket, key);
    super.deleteVersion(bucket, key, id);
  }

  override findObject(bucket: string, key: string): ObjectRow | undefined {
    const { all, objects } = this.#changes();
    return all || objects.has(objectId(bucket, key))
      ? super.findObject(bucket, key)
      : this.#reader.findHotObject(bucket, key)?.row;
  }

  override putObject(row: ObjectRow, parts: string | null): void {
    this.#changesObject(row.bucket, row.key);
    super.putObject(row, parts);
  }

  override setObjectMeta(bucket: string, key: string, modified: number, meta: string): void {
    this.#changesObject(bucket, key);
    super.setObjectMeta(bucket, key, modified, meta);
  }

  override restoreObject(bucket: string, key: string, version: string | null): void {
    this.#changesObject(bucket, key);
    super.restoreObject(bucket, key, version);
  }

  override deleteObject(bucket: string, key: string): void {
    this.#changesObject(bucket, key);
    super.deleteObject(bucket, key);
    this.onDeleteObject(bucket, key);
  }

  /**
   * The ids of the buckets and objects that the open transaction changes. An undefined element
   * means all of them.
   */
  get changedIds(): (string | undefined)[] {
    const { all, buckets, objects } = this.#changes();
    return [...buckets, ...objects, ...(all ? [undefined] : [])];
  }

  /** Counts the open transaction once, if it changes objects. */
  count(): void {
    const changed = this.#changes();
    if (changed.isCounted || changed.objects.size === 0) return;
    this.countCommit(this.#runId);
    changed.isCounted = true;
  }

  /** Returns the changes of the open transaction, after discarding those of an earlier one. */
  #changes() {
    const changed = this.#changed;
    if (changed.group !== this.#group.groupNumber) {
      changed.group = this.#group.groupNumber;
      changed.buckets.clear();
      changed.objects.clear();
      changed.all = false;
      changed.isCounted = false;
    }
    return changed;
  }

  #changesAll(): void {
    this.#changes().all = true;
    this.onCommit(() => this.#reader.hot.clear());
  }

  #changesObject(bucket: string, key: string): void {
    this.#changes().objects.add(objectId(bucket, key));
    this.onCommit(() => this.#reader.hot.forget(bucket, key));
  }

  #changesBucket(name: string): void {
    this.#changes().buckets.add(name);
    this.onCommit(() => this.#reader.forgetBucket(name));
  }
}

/** Converts a failure of the catalog at `path` into an error that says how to recover. */
export function explainFailure(error: unknown, path: string): unknown {
  return explainDatabaseFailure(error, catalogFile(path));
}

function openReader(options: CatalogOptions): Database {
  const reader = (options.openDatabase ?? openDatabase)(options.path);
  try {
    reader.exec(`PRAGMA query_only = ON; ${pageCachePragma()}`);
    return reader;
  } catch (error) {
    reader.close();
    throw error;
  }
}

function readOnlyWriter(statements: Statements, isInPlace: () => boolean): Writer {
  return {
    statements,
    groupNumber: 0,
    exclusive: undefined,
    get wasGone() {
      return !isInPlace();
    },
    get commits() {
      return needMainThread();
    },
    transact: needMainThread,
    onCommit: needMainThread,
    findWriteOutage: needMainThread,
    isInPlace,
    requireInPlace: () => isInPlace() || needMainThread(),
    idle: () => Promise.resolve(),
    close: () => Promise.resolve(),
  };
}

export class Catalog {
  /** Runs within each transaction that deletes an object's row. */
  onDeleteObject: (bucket: string, key: string) => void = () => {};
  /** A reader that sees only committed changes. */
  readonly read: Reader;
  /** The state of the database file and its commits. */
  readonly file: Omit<Writer, "statements" | "transact" | "onCommit" | "close">;
  readonly #group: Writer;
  /** The connection of `read`, which is the writer's own while that is exclusive. */
  #connection: Database;
  readonly #statements: Statements;
  readonly #change: Change;

  private constructor(
    group: Writer,
    connection: Database,
    path: string,
    findRevision: FindRevision,
  ) {
    this.file = this.#group = group;
    this.#connection = connection;
    this.#statements = new Statements(connection, path);
    this.read = new Reader(this.#statements, findRevision);
    this.#change = new Change(group, this.read);
    this.#change.onDeleteObject = (bucket, key) => this.onDeleteObject(bucket, key);
  }

  /** Opens or creates the catalog. Throws if the file is not a catalog or a newer zs3 wrote it. */
  static open({ changedKeys, ...options }: CatalogOptions): Catalog {
    const group: GroupCommit = GroupCommit.open({
      ...options,
      title: "the catalog",
      migrations: CATALOG_MIGRATIONS,
      upgradeRows: upgradeCatalogRows,
      beforeCommit: () => {
        catalog.#connection.exec(RENEW_SNAPSHOT);
        return changedKeys && catalog.#publishChanges(changedKeys);
      },
      onReconnect: (): void => {
        catalog.read.forgetAll();
        catalog.#connection = group.exclusive ?? openReader(options);
        catalog.#statements.reconnect(catalog.#connection);
      },
    });
    using opened = new DisposableStack();
    opened.defer(() => void group.close().catch(() => {}));
    const reader = group.exclusive ?? openReader(options);
    opened.move();
    // This instance is the only writer, and `Change` invalidates its cache, so it needs no
    // revisions.
    const catalog = new Catalog(group, reader, options.path, () => 0);
    return catalog;
  }

  /** Opens the catalog read-only for a worker. Any attempt to write throws MainThreadNeeded. */
  static openForWorker(path: string, changedKeys: ChangedKeys): Catalog {
    // A watch that began after the file's removal would take its absence for the usual state.
    const isInPlace = watchFile(diskFiles, path);
    const database = openDatabaseToRead(path, CATALOG_MIGRATIONS.length, "the catalog");
    const findRevision: FindRevision = (id) => changedKeys.revisionOf(id);
    const writer = readOnlyWriter(new Statements(database), isInPlace);
    return new Catalog(writer, database, path, findRevision);
  }

  #publishChanges(changedKeys: ChangedKeys): () => void {
    const ids = this.#change.changedIds;
    for (const id of ids) changedKeys.begin(id);
    return () => ids.forEach((id) => changedKeys.end(id));
  }

  /** See `GroupCommit.transact`. */
  async transact<T>(change: (session: CatalogChange) => T): Promise<T> {
    return await this.#group.transact(() => {
      const result = change(this.#change);
      this.#change.count();
      return result;
    });
  }

  /**
   * Runs `read` on one snapshot. It must not use the cache (`findBucket`, `findHotObject`), because
   * an outdated row from the snapshot would be cached as current. The main thread needs no
   * transaction, because nothing commits while `read` runs.
   */
  inSnapshot<T>(read: () => T): T {
    return this.isWriter ? read() : readInSnapshot(this.#connection, read);
  }

  get isWriter(): boolean {
    return this.#group instanceof GroupCommit;
  }

  /** Throws MainThreadNeeded in a worker. Call this before starting work that ends in a write. */
  requireWriter(): void {
    if (!this.isWriter) needMainThread();
  }

  /** Waits for changes in flight and closes the database. */
  async close(): Promise<void> {
    await this.#group.idle();
    if (this.#group.exclusive === undefined) this.#connection.close();
    await this.#group.close();
  }
}
