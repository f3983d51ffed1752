/**
 * Rewrites a database row by row. SQLite leaves deleted rows in free pages and in the gaps of used
 * ones, and a copy of the pages has them too. `VACUUM` is not an option, because Deno lets a
 * program attach databases only if it has all permissions.
 */

import { DatabaseSync, type SQLInputValue } from "node:sqlite";
import { TimeSlice } from "../async/concurrency.ts";
import { type Database, pageCachePragma, resolveDatabasePath, versionOf } from "./database.ts";
import { diskFiles } from "./files.ts";

interface SchemaEntry {
  readonly type: string;
  readonly name: string;
  readonly sql: string;
}

/** The counters of AUTOINCREMENT. SQLite creates this table itself. */
const SEQUENCES = "sqlite_sequence";

/**
 * Replaces a database that no connection uses with one that has only its live rows, and does not
 * sync it. `pace` is called regularly, and may throw to stop.
 */
export async function rebuildDatabase(path: string, pace: () => Promise<void>): Promise<void> {
  const rebuilt = `${path}.rebuilt`;
  {
    using from = new DatabaseSync(resolveDatabasePath(path), { readOnly: true });
    using to = new DatabaseSync(resolveDatabasePath(rebuilt));
    const schema = from.prepare("SELECT type, name, sql FROM sqlite_schema WHERE sql NOT NULL")
      .all() as unknown as SchemaEntry[];
    const own = schema.filter(({ name }) => !name.startsWith("sqlite_"));
    to.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; ${pageCachePragma()}`);
    to.exec("PRAGMA foreign_keys = OFF; BEGIN");
    // An index is filled with its table, because sorting it later would need a temporary file.
    for (const { type, sql } of own) if (type !== "trigger") to.exec(sql);
    for (const { type, name } of own) if (type === "table") await copyRows(from, to, name, pace);
    if (schema.some(({ name }) => name === SEQUENCES)) {
      to.exec(`DELETE FROM ${SEQUENCES}`);
      await copyRows(from, to, SEQUENCES, pace);
    }
    for (const { type, sql } of own) if (type === "trigger") to.exec(sql);
    to.exec(`PRAGMA user_version = ${versionOf(from as unknown as Database)}; COMMIT`);
  }
  diskFiles.rename(rebuilt, path);
}

async function copyRows(
  from: DatabaseSync,
  to: DatabaseSync,
  table: string,
  pace: () => Promise<void>,
): Promise<void> {
  const columns = from.prepare("SELECT name FROM pragma_table_info(?)").all(table);
  const insert = to.prepare(`INSERT INTO "${table}" VALUES(${columns.map(() => "?").join()})`);
  const select = from.prepare(`SELECT * FROM "${table}"`);
  select.setReadBigInts(true); // A number would lose precision, and be stored as a float.
  const turn = new TimeSlice();
  for (const row of select.iterate()) {
    insert.run(...Object.values(row) as SQLInputValue[]);
    if (!turn.isOver) continue;
    await turn.rest();
    await pace();
  }
}
