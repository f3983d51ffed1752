/**
 * The SQLite file behind a `UseTable`. A listing can rebuild everything in it except the times of
 * reads, so it is never synced, and its failure never fails a request: a corrupt file is replaced
 * with an empty one, and a statement that fails for another reason has no effect.
 */

import { Buffer } from "node:buffer";
import { dirname } from "node:path";
import { type Database, migrate, openDatabase } from "../../base/disk/database.ts";
import { isDamage } from "../../base/disk/database_failure.ts";
import { PRIVATE_FOLDER } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { openRebuildable, removeDatabase } from "../../base/disk/rebuildable_database.ts";
import { Statements } from "../../base/disk/statements.ts";

export interface DatedUse {
  readonly key: string;
  /** The size of all versions of the key. */
  readonly bytes: number;
  /** The latest reading of the clock at a read or write. */
  readonly usedMs: number;
}

export interface Use extends DatedUse {
  /** The place of the last use in the sequence of uses. It follows the clock, but only forward. */
  readonly position: number;
}

export interface UseTotals {
  bytes: number;
  entries: number;
  /** Whether a whole listing has been merged. Until then, the totals are lower bounds. */
  isCounted: boolean;
}

export interface UseFileOptions {
  readonly path: string;
  readonly onFault: (error: unknown) => void;
  /** Called after a corrupt file was replaced. */
  readonly onReplaced: () => void;
}

type Columns = [bytes: number, position: number, usedMs: number];

// Keys are blobs, because node:sqlite ends a string at a NUL. They sort as in a listing.
const MIGRATIONS: readonly string[] = [
  `
  CREATE TABLE uses(key BLOB PRIMARY KEY, bytes INTEGER NOT NULL, usedMs INTEGER NOT NULL)
    WITHOUT ROWID;
  CREATE INDEX uses_by_time ON uses(usedMs);
  CREATE TABLE totals(bytes INTEGER NOT NULL, entries INTEGER NOT NULL, isCounted INTEGER NOT NULL);
  INSERT INTO totals VALUES(0, 0, 0);
  CREATE TRIGGER added AFTER INSERT ON uses BEGIN
    UPDATE totals SET bytes = bytes + new.bytes, entries = entries + 1;
  END;
  CREATE TRIGGER resized AFTER UPDATE OF bytes ON uses WHEN new.bytes != old.bytes BEGIN
    UPDATE totals SET bytes = bytes + new.bytes - old.bytes;
  END;
  CREATE TRIGGER removed AFTER DELETE ON uses BEGIN
    UPDATE totals SET bytes = bytes - old.bytes, entries = entries - 1;
  END;
  `,
  // The times of existing entries serve as their positions, so no row is rewritten.
  `
  ALTER TABLE uses RENAME COLUMN usedMs TO position;
  ALTER TABLE uses ADD COLUMN usedMs INTEGER;
  `,
];

const COLUMNS = "bytes, position, coalesce(usedMs, position)";

const UPSERT = "INSERT INTO uses VALUES(?, ?, ?, ?) ON CONFLICT DO UPDATE SET " +
  "bytes = excluded.bytes, position = excluded.position, usedMs = excluded.usedMs";

export class UseFile implements Disposable {
  readonly #options: UseFileOptions;
  #database: Database | undefined;
  #statements: Statements;
  #isFailing = false;

  constructor(options: UseFileOptions) {
    this.#options = options;
    this.#statements = this.#open();
  }

  readTotals(): UseTotals {
    const row = this.#try((sql) => sql.tuples<[number, number, number]>("SELECT * FROM totals")[0]);
    const [bytes = 0, entries = 0, isCounted = 0] = row ?? [];
    return { bytes, entries, isCounted: isCounted === 1 };
  }

  find(key: string): Use | undefined {
    const query = `SELECT ${COLUMNS} FROM uses WHERE key = ?`;
    const row = this.#try((sql) => sql.tuples<Columns>(query, Buffer.from(key))[0]);
    return row && toUse(key, row);
  }

  /** Returns the position of the latest use, or 0 if there is none. */
  findLastPosition(): number {
    const query = "SELECT max(position) FROM uses";
    return this.#try((sql) => sql.tuples<[number | null]>(query)[0]?.[0]) ?? 0;
  }

  /** Lists the entries that follow `after` in the order of their last use. */
  listOldest(after: Use | undefined, limit: number): Use[] {
    const { position = Number.MIN_SAFE_INTEGER, key = "" } = after ?? {};
    const clause = "WHERE (position, key) > (?, ?) ORDER BY position, key LIMIT ?";
    return this.#list(clause, position, keyBound(key), limit);
  }

  /** Lists the entries whose keys follow `after`, up to and including `last` if it is given. */
  listRange(after: string, last: string | undefined, limit: number): Use[] {
    const end = last === undefined ? Uint8Array.of(0xff) : Buffer.from(last);
    const clause = "WHERE key > ? AND key <= ? ORDER BY key LIMIT ?";
    return this.#list(clause, keyBound(after), end, limit);
  }

  /** Stores entries, or removes those that are undefined. Returns whether it succeeded. */
  write(changes: Iterable<readonly [string, Use | undefined]>): boolean {
    const isWritten = this.#try((sql) => {
      sql.run("BEGIN");
      try {
        for (const [key, use] of changes) {
          if (use === undefined) sql.run("DELETE FROM uses WHERE key = ?", Buffer.from(key));
          else sql.run(UPSERT, Buffer.from(key), use.bytes, use.position, use.usedMs);
        }
        sql.run("COMMIT");
      } catch (error) {
        try {
          sql.run("ROLLBACK");
        } catch { /* SQLite rolls back by itself after an I/O error. */ }
        throw error;
      }
      return true;
    });
    if (isWritten) this.#isFailing = false;
    return isWritten === true;
  }

  markCounted(): void {
    this.#try((sql) => sql.run("UPDATE totals SET isCounted = 1"));
  }

  /** Closes the file. Afterwards it appears empty and ignores writes. */
  [Symbol.dispose](): void {
    this.#database?.close();
    this.#database = undefined;
  }

  #list(clause: string, ...values: (number | string | Uint8Array)[]): Use[] {
    const query = `SELECT key, ${COLUMNS} FROM uses ${clause}`;
    const rows = this.#try((sql) => sql.tuples<[Uint8Array, ...Columns]>(query, ...values));
    return (rows ?? []).map(([key, ...columns]) => toUse(KEYS.decode(key), columns));
  }

  #try<T>(work: (statements: Statements) => T): T | undefined {
    if (this.#database === undefined) return undefined;
    try {
      return work(this.#statements);
    } catch (error) {
      if (!this.#isFailing) this.#options.onFault(error);
      this.#isFailing = true;
      if (isDamage(error)) this.#replace();
      return undefined;
    }
  }

  #replace(): void {
    this[Symbol.dispose]();
    this.#statements = this.#open(true);
    this.#options.onReplaced();
  }

  /** Falls back to a database in memory, for example on a full disk. */
  #open(isDamaged = false): Statements {
    const { path, onFault } = this.#options;
    try {
      diskFiles.makeDirectory(dirname(path), PRIVATE_FOLDER);
      if (isDamaged) removeDatabase(path);
      this.#database = openRebuildable({ path, onDamage: onFault }, prepare);
    } catch (error) {
      onFault(error);
      this.#database = prepare(openDatabase(":memory:"));
    }
    return new Statements(this.#database);
  }
}

const KEYS = new TextDecoder("utf-8", { ignoreBOM: true });

function toUse(key: string, [bytes, position, usedMs]: Columns): Use {
  return { key, bytes, position, usedMs };
}

/** Returns a lower bound for keys. An empty blob would be bound as NULL, and text sorts first. */
function keyBound(key: string): Uint8Array | string {
  return key === "" ? "" : Buffer.from(key);
}

function prepare(database: Database): Database {
  // A checkpoint blocks the event loop, so the log is kept short.
  database.exec(
    `PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL;
      PRAGMA wal_autocheckpoint = 100; PRAGMA journal_size_limit = 1048576;
      PRAGMA temp_store = MEMORY`,
  );
  migrate(database, MIGRATIONS, "the table of last uses");
  return database;
}
