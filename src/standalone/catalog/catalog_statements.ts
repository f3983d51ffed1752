/** Runs statements on the catalog, escaping strings so that keys may contain any character. */

import type { SqlValue } from "../../base/disk/database.ts";
import type { Statements } from "../../base/disk/statements.ts";
import type { TextRange } from "../../store/rows/catalog_rows.ts";

interface Table<Row> {
  readonly sql: string;
  readonly columns: readonly (keyof Row)[];
}

/** Describes the columns that `CatalogStatements.put` writes. `list` separates them with ", ". */
export function tableOf<Row>(name: string, list: string): Table<Row> {
  const columns = list.split(", ") as (keyof Row)[];
  return { sql: `REPLACE INTO ${name}(${list}) VALUES(${columns.map(() => "?")})`, columns };
}

export class CatalogStatements {
  readonly #statements: Statements;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  get<T>(sql: string, ...values: SqlValue[]): T | undefined {
    return readable(this.#statements.get<T>(sql, ...values.map(storable)));
  }

  all<T>(sql: string, ...values: SqlValue[]): T[] {
    return this.#statements.all<T>(sql, ...values.map(storable)).map(readable);
  }

  /** Returns the rows as arrays. The first column must be a key or a prefix. */
  tuples<T extends readonly [string, ...SqlValue[]]>(sql: string, ...values: SqlValue[]): T[] {
    return this.#statements.tuples<T>(sql, ...values.map(storable)).map((row) =>
      row[0].includes(ESCAPE) ? [unescaped(row[0]), ...row.slice(1)] as unknown as T : row
    );
  }

  run(sql: string, ...values: SqlValue[]): number {
    return Number(this.#statements.run(sql, ...values.map(storable)).changes);
  }

  /** Returns the first column of the first row, or undefined if there is no row or it is null. */
  value<T extends SqlValue>(sql: string, ...values: SqlValue[]): T | undefined {
    return this.#statements.tuples<[T]>(sql, ...values.map(storable))[0]?.[0] ?? undefined;
  }

  /** Inserts or replaces a row, and returns its rowid. An absent field is stored as null. */
  put<Row>({ sql, columns }: Table<Row>, row: Row): number {
    const values = columns.map((name) => storable((row[name] ?? null) as SqlValue));
    return Number(this.#statements.run(sql, ...values).lastInsertRowid);
  }
}

export function rangeSql(column: string, range: TextRange): string {
  const lower = `${column} ${range.isFromIncluded ? ">=" : ">"} ?`;
  return range.before === undefined ? lower : `${lower} AND ${column} < ?`;
}

export function rangeValues(range: TextRange): string[] {
  return range.before === undefined ? [range.from] : [range.from, range.before];
}

// node:sqlite truncates a string at its first NUL, but keys may contain NULs. U+0000 and U+0001 are
// therefore stored as two characters each, in a way that preserves the sort order.
const ESCAPE = "\x01";

function storable(value: SqlValue): SqlValue {
  if (typeof value !== "string" || !(value.includes("\0") || value.includes(ESCAPE))) return value;
  return value.replaceAll(ESCAPE, ESCAPE + "\x02").replaceAll("\0", ESCAPE + ESCAPE);
}

function readable<T>(row: T): T {
  const columns = row as { key?: string; prefix?: string } | undefined;
  if (columns?.key?.includes(ESCAPE)) columns.key = unescaped(columns.key);
  if (columns?.prefix?.includes(ESCAPE)) columns.prefix = unescaped(columns.prefix);
  return row;
}

function unescaped(text: string): string {
  return text.replaceAll(ESCAPE + ESCAPE, "\0").replaceAll(ESCAPE + "\x02", ESCAPE);
}
