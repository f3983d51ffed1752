/**
 * Runs queries and transactions on PostgreSQL. Transient errors are retried briefly, and then
 * become ServiceUnavailable.
 *
 * Each change inserts a receipt row in its transaction. If the connection breaks before the commit
 * is confirmed, the client tries to insert a refusal with the same id. If the receipt exists, the
 * change was committed. Otherwise the refusal guarantees that it never will be.
 */

import { retryOn } from "../../../base/async/backoff.ts";
import { allSettled } from "../../../base/async/concurrency.ts";
import { afterExcludingPauses, sleep, type Timers } from "../../../base/async/timers.ts";
import type { PostgresAddress } from "./address.ts";
import { Connector } from "./connector.ts";
import { Conflict, isBroken, isTemporary, isUnusable, translateError } from "./database_errors.ts";
import { type Connection, type Pool, SessionPool, SharedConnections } from "./pool.ts";
import type { RawOutcome } from "./session.ts";
import { insertState, RECEIPT_HORIZON } from "./state_rows.ts";
import { bindQuery, type Query, type Row, type Statement, statement } from "./statement.ts";

export const DATABASE_WAIT_MS = 3_000;
export const DATABASE_RETRY_MS = 100;
export const DATABASE_TRIES_MAX = 100; // attempts of a transaction that conflicts
const RECEIPT_MS = 600_000; // how long the receipt of a committed write is retained
const RECEIPT_PURGE_BATCH = 5_000; // expired receipts deleted per statement

/** The writes and the result that a transaction computes from its reads. */
export interface Decision<Answer> {
  readonly writes: readonly Query[];
  readonly answer: Answer;
}

export interface DatabaseOptions {
  readonly address: PostgresAddress;
  readonly timers: Timers;
  /** Replaces the connection pool in tests. */
  readonly openPool?: (connector: Connector) => Pool;
}

/**
 * Wraps a statement that changes at most one row, so that it also inserts a receipt if it does.
 * `values` is the number of parameters in `text`.
 */
export function single(text: string, values: number): Statement {
  const receipt = `INSERT INTO receipts SELECT $${values + 1}::bigint, false FROM done`;
  return statement(`WITH done AS (${text} RETURNING 1) ${receipt}`);
}

/**
 * Wraps a statement so that it inserts a receipt, and fails with a Conflict unless it changes the
 * expected number of rows. `also` is a second statement that commits with the first. `values` is
 * the number of parameters in both. The expected row count is passed as one more parameter.
 */
export function allOrNone(text: string, values: number, also?: string): Statement {
  return statement(
    `WITH done AS (${text} RETURNING 1)${also === undefined ? "" : `, also AS (${also})`}
      INSERT INTO receipts SELECT $${values + 2}::bigint, CASE WHEN count(*) = $${
      values + 1
    } THEN false END FROM done`,
  );
}

/** Retries the work after a Conflict. Throws SlowDown after `DATABASE_TRIES_MAX` attempts. */
export function retryConflicts<T>(work: () => Promise<T>): Promise<T> {
  return retryOn(Conflict, DATABASE_TRIES_MAX, work);
}

export class Database implements AsyncDisposable {
  readonly #connector: Connector;
  readonly #pool: Pool;
  readonly #shared: SharedConnections;
  readonly #timers: Timers;
  readonly #disposed = new AbortController();
  #queries = 0;
  /** The id below which the next purge deletes receipts. */
  #horizon = "0";
  /** Receives the receipt of each committed change. */
  onCommit: ((receipt: string) => void) | undefined;

  constructor(options: DatabaseOptions) {
    const { address, timers } = options;
    this.#timers = timers;
    this.#connector = new Connector(address);
    this.#pool = options.openPool?.(this.#connector) ?? new SessionPool(this.#connector);
    this.#shared = new SharedConnections(this.#connector);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#shared.shrink(0);
    await this.#pool.end();
    this.#disposed.abort();
  }

  /**
   * Closes all connections for good as soon as a statement has waited for `DATABASE_WAIT_MS`, and
   * returns true then. Returns false on disposal. A stopping node would otherwise wait for each
   * commit to time out, for example while the synchronous standby is missing.
   */
  async abortWhenStalled(): Promise<boolean> {
    const { signal } = this.#disposed;
    for (;;) {
      const isStalled = this.#connector.watchPending();
      await sleep(this.#timers, DATABASE_WAIT_MS, signal);
      if (signal.aborted) return false;
      if (isStalled()) break;
    }
    this.#connector.abort(new Error("the node is stopping"));
    return true;
  }

  /** The number of statements sent since startup. */
  get queries(): number {
    return this.#queries;
  }

  /** Makes every later connection verify that it leads to the database with this identity. */
  requireIdentity(identity: string): void {
    this.#connector.identity = identity;
  }

  /** Adapts to the number of running nodes. A pooler divides the connections by itself. */
  async shareConnections(threads = 1): Promise<void> {
    if (this.#connector.isBehindPooler) return;
    const [row] = await this.read(FIND_SHARE);
    this.#connector.share = Math.max(1, Math.floor(Number(row?.["share"]) / threads));
    this.#pool.shrink?.();
    void this.#shared.shrink();
  }

  inspectConnections(inspect: Connector["inspect"]): void {
    this.#connector.inspect = inspect;
  }

  /**
   * Runs a read-only query on a shared connection. The query must be short, because others are
   * pipelined behind it. Throws ServiceUnavailable.
   */
  async find(order: Query): Promise<readonly Row[]> {
    if (this.#connector.isBehindPooler) return await this.read(order);
    this.#queries++;
    try {
      return (await this.#shared.query(order)).rows;
    } catch (error) {
      if (!isUnusable(error)) throw translateError(error);
      return await this.read(order);
    }
  }

  /** Runs a read-only or idempotent statement, with retries. Throws ServiceUnavailable. */
  async read(order: Query): Promise<readonly Row[]> {
    return await this.#withRetries(() => this.#readOnce(order));
  }

  /**
   * Runs a `single` or `allOrNone` statement, and returns whether it was applied. Throws Conflict
   * or ServiceUnavailable.
   */
  async write({ values, ...statement }: Query): Promise<boolean> {
    const plan = (receipt: string) => [bindQuery(statement, ...values, receipt)];
    return await this.#finish(await this.#connect(), plan);
  }

  /**
   * Runs a transaction in one round trip. One of its statements must insert the receipt. Throws
   * Conflict or ServiceUnavailable.
   */
  async commit(plan: (receipt: string) => readonly Query[]): Promise<void> {
    await this.#finish(await this.#connect(), (receipt) => [BEGIN, ...plan(receipt), COMMIT]);
  }

  /**
   * Runs a transaction in two round trips: the reads, and then the writes that `decide` returns.
   * Throws the errors of `decide`, Conflict or ServiceUnavailable. The caller retries a Conflict.
   */
  async transact<Answer>(
    reads: readonly Query[],
    decide: (found: readonly (readonly Row[])[]) => Decision<Answer>,
  ): Promise<Answer> {
    const { connection, found } = await this.#withRetries(() => this.#begin(reads));
    let decision: Decision<Answer>;
    try {
      decision = decide(found.map(({ rows }) => rows));
    } catch (error) {
      await this.#rollBack(connection);
      throw error;
    }
    const { writes, answer } = decision;
    if (writes.length === 0) await this.#rollBack(connection);
    else await this.#finish(connection, (id) => [...writes, bindQuery(INSERT_RECEIPT, id), COMMIT]);
    return answer;
  }

  /**
   * Waits until everything that is visible now has reached the synchronous standby, if there is
   * one. A commit whose wait was interrupted is visible on the primary without being replicated.
   * A later commit proves that it has been, because the log is replicated in order.
   */
  async confirm(): Promise<void> {
    await this.read(bindQuery(SETTLE_RECEIPT, this.#newReceipt()));
  }

  async #readOnce(order: Query): Promise<readonly Row[]> {
    const connection = await this.#pool.connect();
    const [outcome] = await this.#run(connection, [order]).catch((error) => {
      connection.release(isUnusable(error));
      throw error;
    });
    connection.release();
    return outcome?.rows ?? [];
  }

  async #connect(): Promise<Connection> {
    return await this.#withRetries(() => this.#pool.connect());
  }

  /** Begins a transaction and runs its reads. It is safe to retry, because nothing is committed. */
  async #begin(reads: readonly Query[]): Promise<{ connection: Connection; found: RawOutcome[] }> {
    const connection = await this.#pool.connect();
    try {
      const [, ...found] = await this.#run(connection, [BEGIN, ...reads]);
      return { connection, found };
    } catch (error) {
      await this.#abandon(connection, error);
      throw error;
    }
  }

  /** Ends the transaction after an error, and releases the connection. */
  async #abandon(connection: Connection, error: unknown): Promise<void> {
    if (isUnusable(error)) connection.release(true);
    else await this.#rollBack(connection);
  }

  /**
   * Sends the statements that commit a change with a new receipt, and releases the connection.
   * Returns false if a `single` statement has changed no row.
   */
  async #finish(connection: Connection, plan: (receipt: string) => Query[]): Promise<boolean> {
    const receipt = this.#newReceipt();
    try {
      const outcomes = await this.#run(connection, plan(receipt));
      connection.release();
      if (outcomes.length === 1 && outcomes[0]?.rowCount === 0) return false;
    } catch (error) {
      await this.#abandon(connection, error);
      if (!isBroken(error)) throw translateError(error);
      if (!await this.#isCommitted(receipt)) {
        throw new Conflict("the connection to the database broke", { cause: error });
      }
    }
    this.onCommit?.(receipt);
    return true;
  }

  /**
   * Returns whether the change with this receipt was committed. Waits if the change is still in
   * flight, and otherwise prevents it from committing later.
   */
  async #isCommitted(receipt: string): Promise<boolean> {
    const [row] = await this.read(bindQuery(SETTLE_RECEIPT, receipt));
    return row?.["is_refusal"] === false;
  }

  /** Returns a transaction's first query, which takes an advisory lock until its end. */
  lock(number: number): Query {
    return bindQuery(LOCK, number);
  }

  /**
   * Deletes the receipts that had expired at the previous call, so that all servers can look up
   * theirs after a long outage. Concurrent servers skip each other's rows.
   */
  async deleteExpiredReceipts(): Promise<void> {
    const before = this.#horizon;
    const [row] = await this.read(bindQuery(MOVE_HORIZON, "", before, ""));
    // One fast clock must not expire the receipts of all servers.
    this.#horizon = receiptAt(Math.min(this.#timers.now(), Number(row?.["now"])) - RECEIPT_MS, 0);
    const forget = bindQuery(FORGET_RECEIPTS, before, RECEIPT_PURGE_BATCH);
    for (let count = Infinity; count >= RECEIPT_PURGE_BATCH;) {
      count = (await this.read(forget)).length;
    }
  }

  /**
   * Returns a time-ordered receipt id, so that inserts append to the index. A collision only causes
   * a Conflict.
   */
  #newReceipt(): string {
    return receiptAt(this.#timers.now(), Math.floor(Math.random() * 2 ** RECEIPT_BITS));
  }

  async #rollBack(connection: Connection): Promise<void> {
    await this.#run(connection, [ROLLBACK]).then(
      () => connection.release(),
      () => connection.release(true),
    );
  }

  /**
   * Pipelines the statements, and throws the first error. In a transaction, the statements after a
   * failed one have no effect.
   */
  async #run(connection: Connection, orders: readonly Query[]): Promise<RawOutcome[]> {
    this.#queries += orders.length;
    return await allSettled(orders.map((order) => connection.query(order)));
  }

  /** Retries transient errors for up to `DATABASE_WAIT_MS`, to ride out a restart or failover. */
  async #withRetries<T>(work: () => Promise<T>): Promise<T> {
    let isLate = false;
    const cancel = afterExcludingPauses(this.#timers, DATABASE_WAIT_MS, () => isLate = true);
    try {
      for (;;) {
        try {
          return await work();
        } catch (error) {
          const isFinal = isLate || this.#connector.isAborted || !isTemporary(error);
          if (isFinal) throw translateError(error);
          await sleep(this.#timers, DATABASE_RETRY_MS);
        }
      }
    } finally {
      cancel();
    }
  }
}

const BEGIN = bindQuery(statement("BEGIN"));
const COMMIT = bindQuery(statement("COMMIT"));
const ROLLBACK = bindQuery(statement("ROLLBACK"));
/** A fifth of the connections is left for starting nodes, commands and other programs. */
const FIND_SHARE = bindQuery(statement(
  `SELECT current_setting('max_connections')::int * 4 / 5 / greatest(count(*), 1) AS share
    FROM nodes WHERE seen > extract(epoch FROM clock_timestamp()) * 1000 - 60000`,
));
const LOCK = statement("SELECT pg_advisory_xact_lock($1)");
const INSERT_RECEIPT = statement("INSERT INTO receipts VALUES ($1, false)");
/** Writes even if the receipt exists, so that the commit waits for the synchronous standby. */
const SETTLE_RECEIPT = statement(
  `INSERT INTO receipts VALUES ($1, true)
    ON CONFLICT (id) DO UPDATE SET is_refusal = receipts.is_refusal RETURNING is_refusal`,
);
const MOVE_HORIZON = statement(
  `${insertState(RECEIPT_HORIZON)} DO UPDATE SET revision = greatest(objects.revision, $2)
    RETURNING (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS now`,
);
const FORGET_RECEIPTS = statement(
  `DELETE FROM receipts WHERE id = ANY(ARRAY(
    SELECT id FROM receipts WHERE id < $1 ORDER BY id LIMIT $2 FOR UPDATE SKIP LOCKED)) RETURNING 1`,
);

/** The number of random bits below the timestamp in a receipt id. */
const RECEIPT_BITS = 20;

function receiptAt(timeMs: number, randomBits: number): string {
  return String((BigInt(timeMs) << BigInt(RECEIPT_BITS)) + BigInt(randomBits));
}
