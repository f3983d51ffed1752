/** A cache of prepared statements for one database connection. */

import type { Database, SqlValue, Statement } from "./database.ts";

export class Statements {
  readonly #database: Database;
  readonly #prepared = new Map<string, Statement>();
  readonly #preparedTuples = new Map<string, Statement>();
  #writes = 0;

  constructor(database: Database) {
    this.#database = database;
  }

  /**
   * The number of write statements that have succeeded. A statement that throws changes nothing.
   */
  get writes(): number {
    return this.#writes;
  }

  get<T>(sql: string, ...values: SqlValue[]): T | undefined {
    return this.#statement(sql).get(...values) as T | undefined;
  }

  all<T>(sql: string, ...values: SqlValue[]): T[] {
    return this.#statement(sql).all(...values) as T[];
  }

  /** Returns the rows as arrays of columns. */
  tuples<T extends readonly SqlValue[]>(sql: string, ...values: SqlValue[]): T[] {
    return this.#statement(sql, true).all(...values) as T[];
  }

  run(sql: string, ...values: SqlValue[]): ReturnType<Statement["run"]> {
    const result = this.#statement(sql).run(...values);
    this.#writes++;
    return result;
  }

  /** Runs a write with a RETURNING clause. Returns the row, or undefined if no row changed. */
  runReturning<T>(sql: string, ...values: SqlValue[]): T | undefined {
    const row = this.#statement(sql).get(...values) as T | undefined;
    this.#writes++;
    return row;
  }

  /**
   * Hides a LIMIT parameter from the query planner with a unary plus. SQLite 3.53 otherwise
   * compiles the statement again after every binding, which makes a short query 14 times slower.
   */
  #statement(sql: string, returnsArrays = false): Statement {
    const cache = returnsArrays ? this.#preparedTuples : this.#prepared;
    let statement = cache.get(sql);
    if (statement === undefined) {
      statement = this.#database.prepare(sql.replaceAll("LIMIT ?", "LIMIT +?"));
      if (returnsArrays) statement.setReturnArrays(true);
      cache.set(sql, statement);
    }
    return statement;
  }
}
