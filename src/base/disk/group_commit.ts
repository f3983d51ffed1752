/**
 * Group commit for SQLite, used by the standalone catalog and by a cluster node's records.
 *
 * Everything except the fsync runs on the caller's thread. A change is applied immediately inside
 * the open transaction, which is committed once the previous group has been synced. The change's
 * promise resolves after an fdatasync of the write-ahead log that started after that commit.
 * Changes are thus serialized without locks, and a whole group shares one fsync. The measurements
 * are in src/standalone/README.md.
 *
 * SQLite needs disk space for the memory that its connections share. Without that space, the
 * database is opened exclusively until there is room. Readers then use the same connection, so each
 * change is committed by itself, and only the fsync is shared.
 */

import { dirname } from "node:path";
import { nextTurn } from "../async/concurrency.ts";
import { messageOf, S3Error, unlessThrown } from "../errors.ts";
import { Histogram } from "../metrics/histogram.ts";
import { systemReason } from "../start_error.ts";
import { dropBallast, isExhausted, reclaimLog, spendBallastOnLog } from "./ballast.ts";
import {
  type Database,
  migrate,
  openDatabase,
  pageCachePragma,
  type RowUpgrade,
} from "./database.ts";
import { updateDamageMarker } from "./database_damage.ts";
import { hasDamageMarker } from "./database_failure.ts";
import { asStorageError, type Files, isDiskFull, type OpenFile } from "./files.ts";
import { prepareSharedMemory } from "./shared_memory.ts";
import { Statements } from "./statements.ts";
import { DiskStalled } from "./disk_channel.ts";

const COMMIT_GATHER_MS_MAX = 10; // the longest delay for collecting a group commit
const REOPEN_INTERVAL_MS = 1_000; // between the looks for room, while the connection is exclusive
const GROWTH_DELAY_MS = 2_000; // from a commit until the database file is extended for its pages

export type Durability = "strict" | "relaxed";

export interface GroupCommitOptions {
  /** The absolute path of the database file. Its directory must exist. */
  readonly path: string;
  /** The name of the database in errors, such as "the catalog". */
  readonly title: string;
  readonly durability: Durability;
  readonly files: Files;
  /** The size of the write-ahead log that triggers a checkpoint. */
  readonly logBytesMax?: number;
  /** A replacement for node:sqlite, for tests. */
  readonly openDatabase?: (path: string) => Database;
  /** The schema migrations. See `migrate` in database.ts. */
  readonly migrations: readonly string[];
  readonly upgradeRows?: RowUpgrade;
  /**
   * Called right before a group becomes visible to other connections. An error fails the group. The
   * returned function is called after the commit or rollback.
   */
  readonly beforeCommit?: () => (() => void) | undefined;
  /** Called when the database file disappears from its path, and when it returns. */
  readonly onMoved?: (isGone: boolean) => void;
  /**
   * Enables the measures for a disk without any space. It is called when readers must discard their
   * caches and connect again, to `exclusive` if that is set.
   */
  readonly onReconnect?: () => void;
}

interface Connection {
  readonly database: Database;
  /** The write-ahead log, with strict durability. */
  readonly log: OpenFile | undefined;
  readonly isExclusive: boolean;
}

const PAGE_BYTES = 4096;
const LOG_PAGES_MAX = 4000;
const TRUNCATE_LOG = "PRAGMA busy_timeout = 200; PRAGMA wal_checkpoint(TRUNCATE)";
const DATABASE_BYTES =
  "SELECT page_count * page_size AS bytes FROM pragma_page_count, pragma_page_size";

const BATCH_BOUNDS = [1, 2, 4, 8, 16, 32, 64, 128, 256];
const TIME_BOUNDS = [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1];

export type CommitMetrics = GroupCommit["commits"];

interface Waiter {
  resolve(outcome: "repeat" | void): void;
  reject(error: unknown): void;
}

export class GroupCommit {
  /**
   * The statements of the writing connection, which also see the open transaction. Write only
   * inside `transact`.
   */
  readonly statements: Statements;
  /** Histograms of the non-empty commits: changes per commit, and seconds until it was durable. */
  readonly commits = { changes: new Histogram(BATCH_BOUNDS), seconds: new Histogram(TIME_BOUNDS) };
  readonly #options: GroupCommitOptions;
  #connection: Connection;
  readonly #isOpenedFileThere: () => boolean;
  #reopenTimer: ReturnType<typeof setInterval> | undefined;
  #growthTimer: ReturnType<typeof setTimeout> | undefined;
  /** Whether the log has been recreated since its directory was last synced. */
  #hasNewLog = false;
  /** The number of calls of `#makeRoom` since the last commit. */
  #roomAttempts = 0;
  /** Callbacks to run when the open transaction commits. */
  readonly #onCommit: (() => void)[] = [];
  /** The callers waiting for the open transaction, or undefined if none is open. */
  #waiters: Waiter[] | undefined;
  #writesAtBegin = 0;
  /**
   * The end time and duration of the last group, and the expected size of the next group if each of
   * its clients sends another change.
   */
  #last = { endMs: 0, tookMs: 0, changes: 0 };
  #groups = 0;
  #committing: Promise<void> | undefined;
  #fault: unknown;
  /** The error of the last failed BEGIN or COMMIT, until a later change has been committed. */
  #writeError: unknown;
  #abandoned = 0;
  #isGone = false;

  private constructor(options: GroupCommitOptions, connection: Connection) {
    this.statements = new Statements(connection.database, options.path);
    this.#options = options;
    this.#connection = connection;
    this.#isOpenedFileThere = watchFile(options.files, options.path);
    if (connection.isExclusive) {
      this.#reopenTimer = setInterval(() => this.#reopenIfRoom(), REOPEN_INTERVAL_MS);
    }
  }

  /** The only connection, while no other can be opened. */
  get exclusive(): Database | undefined {
    return this.#connection.isExclusive ? this.#database : undefined;
  }

  get #database(): Database {
    return this.#connection.database;
  }

  get #log(): OpenFile | undefined {
    return this.#connection.log;
  }

  /**
   * Opens or creates the database. Throws if a newer zs3 wrote it, or if the file is not a database
   * or is not writable.
   */
  static open(options: GroupCommitOptions): GroupCommit {
    // A backup may have replaced the damaged file.
    if (hasDamageMarker(options.path)) updateDamageMarker(options.path);
    return new GroupCommit(options, connectAnyhow(options));
  }

  /**
   * Applies `change` immediately and atomically, and resolves with its result once it is durable.
   *
   * If `change` throws, the error is rethrown once the state that it read is durable. Throws
   * StorageFull if the disk is full. In both cases the change has no effect. A change must validate
   * before it writes, because throwing after the first write fails the whole group. If the cause is
   * a stalled disk, the group's other changes run again instead.
   */
  async transact<T>(change: () => T): Promise<T> {
    this.#assertNoFault();
    let outcome: { readonly value: T } | { readonly error: unknown };
    try {
      this.#begin();
      outcome = { value: this.exclusive ? this.#applyAlone(change) : this.#apply(change) };
    } catch (error) {
      outcome = { error: asStorageError(error) };
    }
    // `look` runs an interrupted change again itself.
    const isStalled = "error" in outcome && outcome.error instanceof DiskStalled;
    if (await this.#groupEnd() === "repeat" && !isStalled) return await this.transact(change);
    if ("error" in outcome) throw outcome.error;
    return outcome.value;
  }

  /** A number that identifies the open transaction. It increases with each group. */
  get groupNumber(): number {
    return this.#groups;
  }

  /**
   * Registers a callback that runs synchronously after the current change commits. It is dropped on
   * a rollback.
   */
  onCommit(then: () => void): void {
    this.#onCommit.push(then);
  }

  /** The number of groups that were rolled back. */
  get abandoned(): number {
    return this.#abandoned;
  }

  /**
   * Returns whether the open database file is still at its path. SQLite silently continues to write
   * to a file that was removed or moved.
   */
  isInPlace(): boolean {
    const isGone = !this.#isOpenedFileThere();
    if (isGone !== this.#isGone) this.#options.onMoved?.(isGone);
    this.#isGone = isGone;
    return !isGone;
  }

  /** Whether the last call of `isInPlace` found the file missing. */
  get wasGone(): boolean {
    return this.#isGone;
  }

  /** Throws ServiceUnavailable if the database file is not at its path. */
  requireInPlace(): void {
    if (this.isInPlace()) return;
    throw new S3Error("ServiceUnavailable", { message: "The server's data directory is missing." });
  }

  /**
   * Returns the reason why changes fail, or undefined if they succeed. After a failed commit it
   * also starts a trial write, because a load balancer sends no writes to an unhealthy server.
   */
  findWriteOutage(): string | undefined {
    if (this.#fault !== undefined) return this.#faultMessage;
    const error = this.#writeError;
    if (error === undefined) return undefined;
    const rewriteHeader = `PRAGMA user_version = ${this.#options.migrations.length}`;
    this.transact(() => this.statements.run(rewriteHeader)).catch(() => {});
    return `${this.#options.title} cannot be written: ${systemReason(error)}`;
  }

  /** Resolves when no change is in flight. */
  async idle(): Promise<void> {
    await this.#committing;
  }

  /** Waits for changes in flight and closes the database. */
  async close(): Promise<void> {
    clearInterval(this.#reopenTimer);
    await this.idle();
    clearTimeout(this.#growthTimer);
    this.#disconnect();
  }

  #disconnect(): void {
    const { path, onReconnect } = this.#options;
    const close = () => this.#database.close();
    this.#log?.close();
    const isShort = this.exclusive || (onReconnect && isExhausted(dirname(path)));
    if (isShort) return reclaimLog(dirname(path), `${path}-wal`, close);
    // Closing empties the log only if no reader is connected, such as a worker that is starting.
    unlessThrown(Error, () => this.#database.exec(TRUNCATE_LOG));
    close();
  }

  /** Replaces an exclusive connection, so that workers and commands can read the database again. */
  #reopenIfRoom(): void {
    const options = this.#options;
    const isBusy = this.#committing !== undefined || this.#fault !== undefined;
    if (isBusy || isExhausted(dirname(options.path)) || !this.#isOpenedFileThere()) return;
    unlessThrown(Error, () => this.#disconnect()); // An earlier attempt may have closed it.
    try {
      this.#connection = connectAnyhow(options);
      this.#hasNewLog = true;
      this.statements.reconnect(this.#database);
      options.onReconnect?.();
      if (!this.exclusive) clearInterval(this.#reopenTimer);
    } catch (error) {
      this.#writeError = error; // The status reports it, and the next look tries again.
    }
  }

  /**
   * Returns whether a commit that found the disk full is worth repeating. After a checkpoint, the
   * log is overwritten from its start. If that is not enough, the ballast is released.
   */
  #makeRoom(error: unknown): boolean {
    const { path, onReconnect } = this.#options;
    if (onReconnect === undefined || error instanceof S3Error || !isDiskFull(error)) return false;
    if (!isExhausted(dirname(path)) || ++this.#roomAttempts > 2) return false;
    unlessThrown(Error, () => {
      if (this.#roomAttempts === 2) dropBallast(dirname(path));
      this.#database.exec("PRAGMA wal_checkpoint(PASSIVE)");
    });
    return true;
  }

  /**
   * Runs an early checkpoint if the log has pages beyond the end of the database file. Once the
   * disk is full, such pages would make every checkpoint fail, and the log could never be reused.
   */
  #growSoon(): void {
    const { path, onReconnect } = this.#options;
    if (onReconnect === undefined || this.#growthTimer !== undefined) return;
    this.#growthTimer = setTimeout(() => {
      this.#growthTimer = undefined;
      if (this.#fault !== undefined) return;
      if (this.#committing !== undefined) return this.#growSoon();
      // A failure loses nothing, because the pages stay in the log.
      unlessThrown(Error, () => {
        const { bytes = 0 } = this.statements.get<{ bytes: number }>(DATABASE_BYTES) ?? {};
        if (bytes > Deno.statSync(path).size) this.#database.exec("PRAGMA wal_checkpoint(PASSIVE)");
      });
    }, GROWTH_DELAY_MS);
  }

  #begin(): void {
    if (this.#waiters !== undefined) return;
    if (!this.exclusive) this.#execute("BEGIN IMMEDIATE");
    this.#waiters = [];
    this.#groups++;
    this.#writesAtBegin = this.statements.writes;
  }

  #execute(sql: string): void {
    try {
      this.#database.exec(sql);
    } catch (error) {
      // DiskReserve reports a full disk.
      if (!isDiskFull(error)) this.#writeError = error;
      throw error;
    }
  }

  /** Resolves when the open group is durable, or immediately if the group was rolled back. */
  #groupEnd(): Promise<"repeat" | void> {
    if (this.#waiters === undefined) return Promise.resolve();
    const { promise, resolve, reject } = Promise.withResolvers<"repeat" | void>();
    this.#waiters.push({ resolve, reject });
    this.#committing ??= this.#commitGroups();
    return promise;
  }

  /**
   * Runs a change without a savepoint, which would add up to 10% to a small change. A change that
   * fails after writing therefore rolls back its whole group.
   */
  #apply<T>(change: () => T): T {
    const mark = this.#onCommit.length;
    const { writes } = this.statements;
    try {
      return change();
    } catch (error) {
      this.#onCommit.length = mark;
      if (this.statements.writes === writes) throw error;
      if (error instanceof DiskStalled) this.#waiters?.forEach(({ resolve }) => resolve("repeat"));
      this.#abandonGroup(error);
      throw error;
    }
  }

  /** Commits one change of the open group, because readers would see an open transaction. */
  #applyAlone<T>(change: () => T): T {
    let value: T;
    const { writes } = this.statements;
    try {
      this.requireInPlace();
      this.#execute("BEGIN IMMEDIATE");
      this.#groups++;
      value = change();
      this.#execute("COMMIT");
    } catch (error) {
      this.#rollBack();
      if (this.statements.writes !== writes) this.#options.onReconnect?.();
      if (this.#makeRoom(error)) return this.#applyAlone(change);
      throw error;
    }
    if (this.statements.writes !== writes) this.#roomAttempts = 0;
    for (const then of this.#onCommit.splice(0)) then();
    return value;
  }

  async #commitGroups(): Promise<void> {
    // Yields one microtask so that requests that became ready together share the first group.
    await Promise.resolve();
    while (this.#waiters !== undefined) {
      await this.#gather();
      const waiters = this.#waiters;
      if (waiters === undefined) break; // The group was rolled back during the wait.
      try {
        const isChanged = this.statements.writes !== this.#writesAtBegin;
        const startedMs = performance.now();
        this.#commit();
        // The group may have begun before a failed fsync and may depend on changes that are lost.
        this.#assertNoFault();
        if (isChanged) {
          this.#writeError = undefined;
          this.#roomAttempts = 0;
          this.#growSoon();
          await this.#syncLog();
          const endMs = performance.now();
          const tookMs = endMs - startedMs;
          const changes = waiters.length + (this.#waiters?.length ?? 0);
          this.#last = { endMs, tookMs, changes };
          this.commits.changes.observe(waiters.length);
          this.commits.seconds.observe(tookMs / 1000);
        }
        for (const waiter of waiters) waiter.resolve();
      } catch (error) {
        for (const waiter of waiters) waiter.reject(asStorageError(error));
      }
    }
    this.#committing = undefined;
  }

  /**
   * Waits briefly for the next requests of the clients that just received a response. Otherwise the
   * first request would commit alone and the others would wait for two syncs. The wait keeps the
   * CPU busy, so it is capped even after a slow sync.
   */
  async #gather(): Promise<void> {
    if (this.statements.writes === this.#writesAtBegin) return; // There is no sync to share.
    const { changes, endMs, tookMs } = this.#last;
    const nowMs = performance.now();
    if (nowMs > endMs + tookMs) return; // Those clients have had enough time.
    const untilMs = nowMs + Math.min(tookMs / 4, COMMIT_GATHER_MS_MAX);
    while ((this.#waiters?.length ?? 0) < changes && performance.now() < untilMs) {
      await nextTurn();
    }
  }

  #commit(): void {
    if (this.exclusive) {
      this.#waiters = undefined;
      return;
    }
    let afterCommit: (() => void) | undefined;
    try {
      this.requireInPlace();
      afterCommit = this.#options.beforeCommit?.();
      this.#execute("COMMIT");
      this.#waiters = undefined;
      for (const then of this.#onCommit.splice(0)) then();
    } catch (error) {
      this.#abandonGroup(error);
      throw error;
    } finally {
      afterCommit?.();
    }
  }

  #abandonGroup(cause: unknown): void {
    const waiters = this.#waiters ?? [];
    this.#waiters = undefined;
    this.#rollBack();
    const isRepeated = this.#makeRoom(cause);
    for (const waiter of waiters) {
      if (isRepeated) waiter.resolve("repeat");
      else waiter.reject(asStorageError(cause));
    }
  }

  #rollBack(): void {
    this.#onCommit.length = 0;
    this.#abandoned++;
    try {
      this.#database.exec("ROLLBACK");
    } catch {
      // SQLite has already rolled back, as it does when the disk is full.
    }
  }

  async #syncLog(): Promise<void> {
    if (this.#log === undefined) return;
    try {
      await this.#log.sync();
      if (this.#hasNewLog) await this.#options.files.sync(dirname(this.#options.path));
      this.#hasNewLog = false;
    } catch (error) {
      // After a failed fsync the kernel may drop the dirty pages and let the next fsync succeed, so
      // no later commit can be trusted.
      this.#fault = error;
      throw error;
    }
  }

  #assertNoFault(): void {
    if (this.#fault === undefined) return;
    throw new Error(this.#faultMessage, { cause: this.#fault });
  }

  get #faultMessage(): string {
    return `${this.#options.title} could not be synced to disk; restart zs3 after fixing the disk`;
  }
}

/** Returns a function that checks whether `path` still refers to the file that is there now. */
export function watchFile(
  files: Pick<Files, "stat" | "statExpected">,
  path: string,
): () => boolean {
  const opened = files.stat(path);
  return () => {
    try {
      const found = files.statExpected(path);
      return found?.ino === opened?.ino && found?.dev === opened?.dev;
    } catch {
      // Data written to a file that cannot be reached by its path is effectively lost.
      return false;
    }
  };
}

/** Connects exclusively if the disk has no room for an ordinary connection. */
function connectAnyhow(options: GroupCommitOptions): Connection {
  const folder = dirname(options.path);
  const mustShare = options.onReconnect === undefined;
  try {
    if (prepareSharedMemory(options.path) || mustShare) return connect(options, false);
  } catch (error) {
    // SQLite reports a shared-memory file that it cannot extend as an I/O error.
    if (mustShare || !isNoRoom(error) || !isExhausted(folder)) throw error;
  }
  spendBallastOnLog(folder, `${options.path}-wal`);
  return connect(options, true);
}

function isNoRoom(error: unknown): boolean {
  return isDiskFull(error) || /^(?:disk I\/O error|unable to open database)/.test(messageOf(error));
}

function connect(options: GroupCommitOptions, isExclusive: boolean): Connection {
  const database = (options.openDatabase ?? openDatabase)(options.path);
  try {
    if (isExclusive) database.exec("PRAGMA locking_mode = EXCLUSIVE");
    return { database, log: prepare(database, options), isExclusive };
  } catch (error) {
    database.close();
    throw error;
  }
}

/** Leaves the frames in the log if the database cannot grow. */
function checkpoint(database: Database): void {
  try {
    database.exec("PRAGMA wal_checkpoint(RESTART)");
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

/**
 * Configures and migrates the database. With strict durability, returns the write-ahead log for the
 * caller to sync.
 */
function prepare(database: Database, options: GroupCommitOptions): OpenFile | undefined {
  const isStrict = options.durability === "strict";
  // A reader in another process locks the database briefly if it is the first to open it.
  database.exec("PRAGMA busy_timeout = 2000; PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 0");
  // With NORMAL, SQLite syncs only around checkpoints. `#syncLog` syncs each group.
  database.exec(`PRAGMA synchronous = ${isStrict ? "NORMAL" : "OFF"}`);
  // On macOS only F_FULLFSYNC flushes the drive's cache. Other systems ignore these settings.
  if (isStrict) database.exec("PRAGMA fullfsync = ON; PRAGMA checkpoint_fullfsync = ON");
  const logPages = Math.min(
    LOG_PAGES_MAX,
    Math.floor((options.logBytesMax ?? Infinity) / PAGE_BYTES),
  );
  database.exec(
    `PRAGMA wal_autocheckpoint = ${logPages}; ${pageCachePragma()}; PRAGMA temp_store = MEMORY`,
  );
  // SQLite opens a read-only file without an error. Detect that now instead of at the first PUT.
  database.exec("BEGIN IMMEDIATE; ROLLBACK");
  // If an fsync failed in the previous process, its frames may exist only in the page cache. Later
  // frames would be lost with them in a power cut, so they are moved into the database first.
  if (isStrict) checkpoint(database);
  migrate(database, options.migrations, options.title, options.upgradeRows);
  const log = isStrict ? options.files.open(`${options.path}-wal`, true) : undefined;
  if (isStrict && log === undefined) {
    throw new Error(`${options.path}-wal is missing, so commits cannot be synced`);
  }
  return log;
}
