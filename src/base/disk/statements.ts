/** A cache of prepared statements for one database connection. */

import type { Database, SqlValue, Statement } from "./database.ts";
import { isDamage, setDamageMarker } from "./database_failure.ts";

export class Statements {
  #database: Database;
  readonly #prepared = new Map<string, Statement>();
  readonly #preparedTuples = new Map<string, Statement>();
  readonly #path: string | undefined;
  #writes = 0;

  /** With `path`, a statement that meets a damaged page records that for the status. */
  constructor(database: Database, path?: string) {
    this.#path = path;
    this.#database = database;
  }

  /**
   * The number of write statements that have succeeded. A statement that throws changes nothing.
   */
  get writes(): number {
    return this.#writes;
  }

  /** Runs all later statements on another connection. */
  reconnect(database: Database): void {
    this.#database = database;
    this.#prepared.clear();
    this.#preparedTuples.clear();
  }

  get<T>(sql: string, ...values: SqlValue[]): T | undefined {
    try {
      return this.#statement(sql).get(...values) as T | undefined;
    } catch (error) {
      throw this.#noteFailure(error);
    }
  }

  all<T>(sql: string, ...values: SqlValue[]): T[] {
    try {
      return this.#statement(sql).all(...values) as T[];
    } catch (error) {
      throw this.#noteFailure(error);
    }
  }

  /** Returns the rows as arrays of columns. */
  tuples<T extends readonly SqlValue[]>(sql: string, ...values: SqlValue[]): T[] {
    try {
      return this.#statement(sql, true).all(...values) as T[];
    } catch (error) {
      throw this.#noteFailure(error);
    }
  }

  run(sql: string, ...values: SqlValue[]): ReturnType<Statement["run"]> {
    try {
      const result = this.#statement(sql).run(...values);
      this.#writes++;
      return result;
    } catch (error) {
      throw this.#noteFailure(error);
    }
  }

  /** Runs a write with a RETURNING clause. Returns the row, or undefined if no row changed. */
  runReturning<T>(sql: string, ...values: SqlValue[]): T | undefined {
    const row = this.get<T>(sql, ...values);
    this.#writes++;
    return row;
  }

  #noteFailure(error: unknown): unknown {
    if (this.#path !== undefined && isDamage(error)) setDamageMarker(this.#path, true);
    return error;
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
