/**
 * The persistent state of a node's upkeep: the blocks that need a visit, their leases, and the ages
 * of the unreferenced ones. A block that is referenced and in place has no entry, so the ledger of
 * an idle, healthy node is empty.
 *
 * Nothing that happens to the ledger can shorten a grace period:
 * - Times are measured in running time, which ignores the wall clock and stands still while the
 *   node is stopped.
 * - A block without an age cannot be deleted, so a lost entry only starts the period again.
 * - Changes are buffered. Before a block with an age is leased, a marker is therefore fsynced, and
 *   a ledger that is opened with that marker discards all ages.
 */

import type { Timers } from "../../../base/async/timers.ts";
import { type Database, migrate, openDatabase } from "../../../base/disk/database.ts";
import { openRebuildable } from "../../../base/disk/rebuildable_database.ts";
import { Statements } from "../../../base/disk/statements.ts";
import { statePath } from "../../../base/disk/state_names.ts";
import { hashToBytes } from "../block.ts";

/** The `dueMs` of a block that has changed since its last visit. */
export const CHANGED = 0;
/** The disk space that blocks leave free for each block's entry and missing copy. */
export const LEDGER_BYTES_PER_BLOCK = 256;
const CLOCK_SAVE_MS = 60_000; // the running time that a crash can lose while ages are recorded
const UNSYNCED_MAX = 10_000; // removed ages at which the ledger is fsynced

/** The state of one block. All times are values of `Ledger.nowMs`. */
export interface LedgerEntry {
  /** The time of the last lease renewal. */
  readonly leasedMs: number | null;
  /** The time at which the block was first found unreferenced. */
  readonly unreferencedMs: number | null;
  /** The time of the next visit. */
  readonly dueMs: number;
}

/** The blocks that have changed since the watch began. */
export interface Watch extends Disposable {
  readonly changed: ReadonlySet<string>;
}

const MIGRATIONS: readonly string[] = [
  `
  CREATE TABLE entries(
    hash BLOB PRIMARY KEY, leasedMs INTEGER, unreferencedMs INTEGER, dueMs INTEGER NOT NULL
  ) WITHOUT ROWID;
  CREATE INDEX entries_by_due ON entries(dueMs);
  CREATE TABLE state(clockMs INTEGER NOT NULL, hasBufferedLeases INTEGER NOT NULL);
  INSERT INTO state VALUES(1, 0);
  CREATE TABLE missing_copies(
    member TEXT, hash BLOB, foundMs INTEGER NOT NULL, PRIMARY KEY(member, hash)
  ) WITHOUT ROWID;
  `,
];

/** Creates a ledger's database in memory, for a node that collects no garbage and for tests. */
export function openMemoryLedger(): Database {
  return prepare(openDatabase(":memory:"));
}

/** Opens the ledger's database in a locked data directory. A corrupt one is recreated. */
export function openLedgerFile(dataDir: string): Database & Disposable {
  const database = openRebuildable({ path: statePath(dataDir, "upkeep.db") }, prepare);
  return Object.assign(database, { [Symbol.dispose]: () => database.close() });
}

export class Ledger {
  /** The connection, which the repair queue shares. */
  readonly statements: Statements;
  readonly #database: Database;
  readonly #timers: Timers;
  readonly #clockOffsetMs: number;
  /** The entries that have changed since the last flush. */
  readonly #buffer = new Map<string, { leasedMs?: number; resetsAge?: true }>();
  /** The blocks whose removed age a power failure could bring back. */
  readonly #unsynced = new Set<string>();
  readonly #watches = new Set<Set<string>>();
  #isMarked = false;
  #savedMs: number;
  #aged = 0;

  /** The caller remains responsible for closing the database, after a last `flush`. */
  constructor(database: Database, timers: Timers) {
    this.#database = database;
    this.#timers = timers;
    this.statements = new Statements(database);
    const state = this.statements.get<{ clockMs: number; hasBufferedLeases: number }>(
      "SELECT * FROM state",
    );
    this.#savedMs = state?.clockMs ?? 1;
    this.#clockOffsetMs = this.#savedMs - timers.elapsed();
    if (state?.hasBufferedLeases !== 0) {
      this.statements.run(`UPDATE entries SET unreferencedMs = NULL, dueMs = ${CHANGED}`);
    }
    // The fsync also covers whatever a killed process has left in the page cache.
    this.#mark();
    this.flush();
    this.#countAged();
  }

  /** The total running time of this node, in whole milliseconds. */
  get nowMs(): number {
    return Math.max(this.#savedMs, Math.round(this.#clockOffsetMs + this.#timers.elapsed()));
  }

  /** The number of blocks that are known to be unreferenced. */
  get aged(): number {
    return this.#aged;
  }

  /** Returns the block's entry, including its buffered changes. */
  find(hash: string): LedgerEntry | undefined {
    const stored = this.#findStored(hash);
    const change = this.#buffer.get(hash);
    if (change === undefined) return stored;
    return {
      leasedMs: change.leasedMs ?? stored?.leasedMs ?? null,
      unreferencedMs: change.resetsAge ? null : stored?.unreferencedMs ?? null,
      dueMs: CHANGED,
    };
  }

  /** Returns those of the blocks that have an entry, using one query. */
  findListed(hashes: readonly string[]): Set<string> {
    const stored = this.statements.tuples<[string]>(
      "SELECT value FROM json_each(?) WHERE EXISTS(SELECT 1 FROM entries WHERE hash = unhex(value))",
      JSON.stringify(hashes),
    ).map(([hash]) => hash);
    return new Set([...stored, ...hashes.filter((hash) => this.#buffer.has(hash))]);
  }

  /** Records a lease. Throws if the block has an age and the ledger cannot be written. */
  noteLease(hash: string): void {
    const hasAge = () =>
      this.#unsynced.has(hash) ||
      (this.#aged > 0 && (this.#findStored(hash)?.unreferencedMs ?? null) !== null);
    if (!this.#isMarked && hasAge()) this.#mark();
    this.#change(hash).leasedMs = this.nowMs;
  }

  /** Schedules a visit of the block, and starts its grace period again. */
  noteChange(hash: string): void {
    this.#change(hash).resetsAge = true;
  }

  watch(): Watch {
    const changed = new Set<string>();
    this.#watches.add(changed);
    return { changed, [Symbol.dispose]: () => void this.#watches.delete(changed) };
  }

  /** Writes the buffered changes and the clock, without an fsync. */
  flush(): void {
    if (this.#unsynced.size >= UNSYNCED_MAX) this.#mark();
    const isClockDue = this.#aged > 0 && this.nowMs - this.#savedMs >= CLOCK_SAVE_MS;
    if (this.#buffer.size === 0 && !this.#isMarked && !isClockDue) return;
    this.transact(() => {
      for (const hash of this.#buffer.keys()) this.put(hash, this.find(hash));
      this.statements.run("UPDATE state SET hasBufferedLeases = 0");
    });
    this.#buffer.clear();
    this.#isMarked = false;
  }

  /** Replaces or removes a block's stored entry. Must be called inside `transact`. */
  put(hash: string, entry: LedgerEntry | undefined): void {
    const id = hashToBytes(hash);
    const ageBefore = this.#findStored(hash)?.unreferencedMs ?? null;
    const age = entry?.unreferencedMs ?? null;
    if (entry === undefined) this.statements.run("DELETE FROM entries WHERE hash = ?", id);
    else {
      const sql = "REPLACE INTO entries VALUES(?, ?, ?, ?)";
      this.statements.run(sql, id, entry.leasedMs, age, entry.dueMs);
    }
    this.#aged += Number(age !== null) - Number(ageBefore !== null);
    if (ageBefore !== null && age === null) this.#unsynced.add(hash);
  }

  /** Runs `write` in a transaction that also saves the clock. */
  transact(write: () => void): void {
    this.#database.exec("BEGIN");
    try {
      write();
      this.#savedMs = this.nowMs;
      this.statements.run("UPDATE state SET clockMs = ?", this.#savedMs);
      this.#database.exec("COMMIT");
    } catch (error) {
      try {
        this.#database.exec("ROLLBACK");
      } catch { /* SQLite rolls back by itself after an I/O error. */ }
      this.#countAged();
      throw error;
    }
  }

  /** Lists the flushed changes whose hashes sort after `after`, in ascending order. */
  listChanged(after: string, limit: number): string[] {
    const sql =
      `SELECT hash FROM entries WHERE dueMs = ${CHANGED} AND hash > ? ORDER BY hash LIMIT ?`;
    return this.#listHashes(sql, hashToBytes(after), limit);
  }

  /** Lists the unchanged blocks whose visit is due, the most overdue first. */
  listDue(limit: number): string[] {
    const sql =
      `SELECT hash FROM entries WHERE dueMs > ${CHANGED} AND dueMs <= ? ORDER BY dueMs LIMIT ?`;
    return this.#listHashes(sql, this.nowMs, limit);
  }

  #listHashes(sql: string, bound: Uint8Array | number, limit: number): string[] {
    return this.statements.all<{ hash: Uint8Array }>(sql, bound, limit).map(({ hash }) =>
      hash.toHex()
    );
  }

  #findStored(hash: string): LedgerEntry | undefined {
    const sql = "SELECT leasedMs, unreferencedMs, dueMs FROM entries WHERE hash = ?";
    return this.statements.get<LedgerEntry>(sql, hashToBytes(hash));
  }

  #change(hash: string): { leasedMs?: number; resetsAge?: true } {
    for (const watch of this.#watches) watch.add(hash);
    return this.#buffer.getOrInsert(hash, {});
  }

  /** Durably sets the marker, which the next flush removes. */
  #mark(): void {
    this.#database.exec("PRAGMA synchronous = FULL");
    try {
      // The increment guarantees a write, and therefore an fsync, even if the marker is set.
      this.statements.run("UPDATE state SET hasBufferedLeases = hasBufferedLeases + 1");
    } finally {
      this.#database.exec("PRAGMA synchronous = NORMAL");
    }
    this.#isMarked = true;
    this.#unsynced.clear();
  }

  #countAged(): void {
    const sql = "SELECT count(unreferencedMs) AS aged FROM entries";
    this.#aged = this.statements.get<{ aged: number }>(sql)?.aged ?? 0;
  }
}

function prepare(database: Database): Database {
  database.exec(
    `PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL;
      PRAGMA wal_autocheckpoint = 250; PRAGMA journal_size_limit = 1048576`,
  );
  migrate(database, MIGRATIONS, "the ledger of blocks");
  // Reads every page, so that damage is found now, when the file can be replaced.
  database.exec(
    `SELECT count(leasedMs) FROM entries NOT INDEXED;
      SELECT count(*) FROM entries WHERE dueMs >= 0;
      SELECT count(foundMs) FROM missing_copies; SELECT * FROM state`,
  );
  return database;
}
