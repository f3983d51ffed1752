/** The subset of SQLite's API that zs3 uses, and schema migration. */

import { basename, dirname, join } from "node:path";
import { backup, DatabaseSync } from "node:sqlite";
import { MiB } from "../limits.ts";
import { scaleToBudget } from "../memory.ts";
import { isExhausted } from "./ballast.ts";

/** The page cache of each SQLite connection. The kernel caches the file too. */
export const PAGE_CACHE_BYTES_MAX = 4 * MiB;

/** A connection: `DatabaseSync` of node:sqlite, or a fault-injecting replacement in tests. */
export interface Database {
  exec(sql: string): void;
  prepare(sql: string): Statement;
  close(): void;
}

export type SqlValue = string | number | null | Uint8Array;

export interface Statement {
  /** Makes the statement return rows as arrays, which takes half as long as building objects. */
  setReturnArrays(isWanted: boolean): void;
  get(...values: SqlValue[]): unknown;
  all(...values: SqlValue[]): unknown[];
  run(...values: SqlValue[]): { changes: number | bigint; lastInsertRowid: number | bigint };
}

/** Adapts rows whose meaning has changed since `fromVersion`. The tables are already current. */
export type RowUpgrade = (database: Database, fromVersion: number) => void;

export function openDatabase(path: string, readOnly = false): Database {
  // Deno 2.9.6 implements `setReturnArrays`, but its type declarations omit it.
  return new DatabaseSync(resolveDatabasePath(path), { readOnly }) as unknown as Database;
}

/**
 * Resolves the links in the directory of a database. Since 2.9.7, Deno refuses a SQLite path that
 * contains a symbolic link (denoland/deno#36357).
 */
export function resolveDatabasePath(path: string): string {
  return path === ":memory:" ? path : join(Deno.realPathSync(dirname(path)), basename(path));
}

/**
 * How long a reader waits for another process that is opening, closing or recovering the database.
 */
const BUSY_MS_MAX = 10_000;
/** The wait on a full disk, where a server may keep the database locked until there is room. */
const FULL_BUSY_MS_MAX = 1_000;

/** Returns the statement that sizes a connection's page cache. A negative size is in KiB. */
export function pageCachePragma(): string {
  return `PRAGMA cache_size = -${Math.ceil(scaleToBudget(PAGE_CACHE_BYTES_MAX) / 1024)}`;
}

/**
 * Opens a database read-only, concurrently with its writer. Throws if the schema version differs,
 * unless the database is older and `migrations` are given. In that case views present the current
 * schema, and the file is not modified. `title` names the database in errors.
 */
export function openDatabaseToRead(
  path: string,
  version: number,
  title: string,
  migrations?: readonly string[],
): Database {
  const database = openDatabase(path, true);
  try {
    const busyMs = isExhausted(dirname(path)) ? FULL_BUSY_MS_MAX : BUSY_MS_MAX;
    database.exec(`PRAGMA busy_timeout = ${busyMs}; ${pageCachePragma()}`);
    const found = versionOf(database);
    if (found === version) return database;
    if (migrations !== undefined && found > 0 && found < version) {
      emulateSchema(database, migrations);
      return database;
    }
    throw new Error(
      `${title} has version ${found}, but this zs3 supports version ${version}: ` +
        (found > version ? "use a newer zs3" : "start the server once to migrate it"),
    );
  } catch (error) {
    database.close();
    throw error;
  }
}

interface Column {
  readonly name: string;
  readonly dflt_value: string | null;
}

/**
 * Shadows each outdated or missing table with a temporary view that has the current columns. This
 * is sufficient as long as migrations only add tables and columns.
 */
function emulateSchema(database: Database, migrations: readonly string[]): void {
  const columnsOf = (source: Database, table: string) =>
    source.prepare(`PRAGMA main.table_info(${table})`).all() as Column[];
  const current = openDatabase(":memory:");
  try {
    current.exec(migrations.join(";"));
    database.exec("PRAGMA temp_store = MEMORY");
    const sql = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT LIKE 'sqlite_%'";
    for (const { name: table } of current.prepare(sql).all() as { name: string }[]) {
      const present = new Set(columnsOf(database, table).map(({ name }) => name));
      const wanted = columnsOf(current, table);
      if (wanted.length === present.size) continue;
      const columns = wanted.map(({ name, dflt_value }) =>
        present.has(name) ? `"${name}"` : `${dflt_value ?? "NULL"} AS "${name}"`
      );
      const rows = present.size === 0 ? "WHERE 0" : `FROM main.${table}`;
      database.exec(`CREATE TEMP VIEW ${table} AS SELECT ${columns.join(", ")} ${rows}`);
    }
  } finally {
    current.close();
  }
}

/**
 * Runs `read` in a transaction, so that it sees one snapshot. Keep it short, because the
 * write-ahead log grows while the transaction is open.
 */
export function readInSnapshot<T>(database: Database, read: () => T): T {
  database.exec("BEGIN");
  try {
    return read();
  } finally {
    database.exec("COMMIT");
  }
}

/** The number of pages that are copied per step (8 MB). */
const COPIED_PAGES = 2048;

/**
 * Copies the committed state to a new file at `path`, without syncing it. `VACUUM INTO` is not an
 * option, because Deno lets a program attach databases only if it has all permissions.
 */
export async function copyDatabase(database: Database, path: string): Promise<void> {
  database.exec("BEGIN");
  try {
    versionOf(database); // The first read pins a snapshot, so writes do not restart the copy.
    await backup(database as unknown as DatabaseSync, resolveDatabasePath(path), {
      rate: COPIED_PAGES,
    });
  } finally {
    database.exec("COMMIT");
  }
  const copy = openDatabase(path);
  try {
    copy.exec("PRAGMA journal_mode = DELETE"); // The copy then needs no -wal or -shm file.
  } finally {
    copy.close();
  }
}

/**
 * Migrates an empty or older database to the current version. Migration n upgrades `user_version` n
 * to n + 1. All migrations and `upgradeRows` run in one transaction.
 *
 * Throws if a newer zs3 wrote the database. `title` names it in errors, such as "the catalog".
 */
export function migrate(
  database: Database,
  migrations: readonly string[],
  title: string,
  upgradeRows?: RowUpgrade,
): void {
  const version = versionOf(database);
  if (version > migrations.length) {
    throw new Error(
      `${title} has version ${version}, but this zs3 supports up to version ${migrations.length}: use a newer zs3`,
    );
  }
  if (version === migrations.length) return;
  database.exec(`BEGIN; ${migrations.slice(version).join(";")}`);
  upgradeRows?.(database, version);
  database.exec(`PRAGMA user_version = ${migrations.length}; COMMIT`);
}

export function versionOf(database: Database): number {
  const row = database.prepare("PRAGMA user_version").get() as { user_version: number };
  return row.user_version;
}
