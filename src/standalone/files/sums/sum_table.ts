/**
 * The file `.index/sums.db`, to which every thread has its own connection. It is never synced, and
 * no failure of it reaches a caller: a run that cannot be read or written is merely missing.
 */

import { type Database, openDatabase, type Statement } from "../../../base/disk/database.ts";
import { isDamage } from "../../../base/disk/database_failure.ts";
import { diskFiles, type Files } from "../../../base/disk/files.ts";
import { watchFile } from "../../../base/disk/group_commit.ts";
import { removeDatabase } from "../../../base/disk/rebuildable_database.ts";
import { prepareSharedMemory } from "../../../base/disk/shared_memory.ts";
import { statePath } from "../../../base/disk/state_names.ts";
import { messageOf, unlessThrown } from "../../../base/errors.ts";
import type { Run } from "./piece_sums.ts";

/** The checkpoints are frequent, because they need no fsync and keep the log at 256 KiB. */
const SETUP = `
  PRAGMA busy_timeout = 250;
  PRAGMA synchronous = OFF;
  PRAGMA cache_size = -256;
  PRAGMA wal_autocheckpoint = 64;
  PRAGMA journal_size_limit = 524288;
`;
const SCHEMA = `
  PRAGMA auto_vacuum = FULL;
  PRAGMA journal_mode = WAL;
  CREATE TABLE IF NOT EXISTS runs(
    id INTEGER NOT NULL, stop INTEGER NOT NULL, start INTEGER NOT NULL, sums BLOB NOT NULL,
    PRIMARY KEY(id, stop)
  ) WITHOUT ROWID;
`;

/** The errors of a file that has a damaged schema, or that another user has left behind. */
const UNUSABLE = /^(malformed database schema|no such column|table runs has no|.* readonly data)/;

export function sumsPath(dataDir: string): string {
  return statePath(dataDir, "sums.db");
}

class Connection {
  readonly database: Database;
  readonly isInPlace: () => boolean;
  readonly #statements = new Map<string, Statement>();

  constructor(path: string) {
    this.isInPlace = watchFile(diskFiles, path);
    this.database = openDatabase(path);
  }

  setUp(): void {
    this.database.exec(SETUP);
    const hasTable = this.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'runs'").get();
    if (hasTable === undefined) this.database.exec(SCHEMA);
  }

  prepare(sql: string): Statement {
    return this.#statements.getOrInsertComputed(sql, () => this.database.prepare(sql));
  }
}

export class SumTable implements Disposable {
  readonly #path: string;
  readonly #files: Pick<Files, "create">;
  #connection: Connection | undefined;
  #isClosed = false;

  /** `files` creates the file, and so decides its owner. */
  constructor(dataDir: string, files: Pick<Files, "create">) {
    this.#path = sumsPath(dataDir);
    this.#files = files;
  }

  /** Returns up to `limit` runs in order, from the first one that ends after `offset`. */
  list(id: number, offset: number, limit: number): Run[] {
    const sql = "SELECT start, stop AS end, sums FROM runs WHERE id = ? AND stop > ? " +
      "ORDER BY stop LIMIT ?";
    const rows = this.#use(false, (it) => it.prepare(sql).all(id, offset, limit) as Run[]) ?? [];
    return rows.filter(({ start, end, sums }) =>
      Number.isInteger(start) && start >= 0 && Number.isInteger(end) && sums instanceof Uint8Array
    );
  }

  /** Returns up to `limit` ids after `after` in order, each with the end of its last run. */
  listIds(after: number, limit: number): { id: number; end: number }[] {
    const sql =
      "SELECT id, max(stop) AS end FROM runs WHERE id > ? GROUP BY id ORDER BY id LIMIT ?";
    return this.#use(false, (it) => it.prepare(sql).all(after, limit) as []) ?? [];
  }

  /** Atomically replaces the runs that end within consecutive `runs`. Returns whether it did. */
  replace(id: number, runs: readonly Run[]): boolean {
    return this.#use(true, (connection) => {
      connection.prepare("BEGIN IMMEDIATE").run();
      connection.prepare("DELETE FROM runs WHERE id = ? AND stop > ? AND stop <= ?")
        .run(id, runs[0]?.start ?? 0, runs.at(-1)?.end ?? 0);
      const insert = connection.prepare("INSERT INTO runs VALUES(?, ?, ?, ?)");
      for (const { start, end, sums } of runs) insert.run(id, end, start, sums);
      connection.prepare("COMMIT").run();
      return true;
    }) ?? false;
  }

  /** Removes up to `limit` runs from the end, and returns whether there may be more. */
  remove(id: number, limit: number): boolean {
    const sql = "DELETE FROM runs WHERE id = ?1 AND stop IN " +
      "(SELECT stop FROM runs WHERE id = ?1 ORDER BY stop DESC LIMIT ?2)";
    return this.#use(false, (it) => it.prepare(sql).run(id, limit).changes) === limit;
  }

  [Symbol.dispose](): void {
    this.#isClosed = true;
    this.#disconnect();
  }

  /** Returns undefined if `work` fails. Replaces a corrupt file, as a power cut can leave one. */
  #use<T>(mayCreate: boolean, work: (connection: Connection) => T, isAgain = false): T | undefined {
    if (this.#isClosed) return undefined;
    try {
      const connection = this.#connect(mayCreate);
      return connection && work(connection);
    } catch (error) {
      this.#disconnect(); // This also rolls back an open transaction.
      if (isAgain || !(isDamage(error) || UNUSABLE.test(messageOf(error)))) return undefined;
      unlessThrown(Error, () => removeDatabase(this.#path));
      return this.#use(mayCreate, work, true);
    }
  }

  #connect(mayCreate: boolean): Connection | undefined {
    if (this.#connection?.isInPlace()) return this.#connection;
    const wasConnected = this.#connection !== undefined;
    this.#disconnect();
    if (diskFiles.stat(this.#path, true) === undefined) {
      if (!mayCreate) return undefined;
      // The other threads may still use the log of a file that was removed by hand.
      if (wasConnected) { for (const end of ["-wal", "-shm"]) diskFiles.remove(this.#path + end); }
      unlessThrown(Deno.errors.AlreadyExists, () => this.#files.create(this.#path).close());
    }
    if (!prepareSharedMemory(this.#path)) return undefined;
    this.#connection = new Connection(this.#path);
    this.#connection.setUp();
    return this.#connection;
  }

  #disconnect(): void {
    unlessThrown(Error, () => this.#connection?.database.close());
    this.#connection = undefined;
  }
}
