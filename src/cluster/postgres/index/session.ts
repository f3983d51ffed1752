/**
 * One connection to a primary, through the `pg` package. Queries are pipelined, and run with the
 * settings that zs3 depends on, whatever the defaults of the server, database or role are.
 *
 * A pooler such as PgBouncer may run each transaction on another server connection. Behind one,
 * a session therefore keeps no state on the server: statements are unnamed, and every transaction
 * applies the settings and checks that it runs on a primary.
 */

import { Buffer } from "node:buffer";
import type { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import pg from "pg";
import { allSettled } from "../../../base/async/concurrency.ts";
import type { PostgresAddress, PostgresHost } from "./address.ts";
import type { Query, Row } from "./statement.ts";
import type { TlsAttempt } from "./tls_attempts.ts";

export interface RawOutcome {
  readonly rows: readonly Row[];
  readonly rowCount: number | null;
}

/** The part of `pg.Client` that is used. */
interface Client extends EventEmitter {
  readonly connection: EventEmitter & { readonly stream: Socket };
  /** The process id that the server announced at login. */
  readonly processID: number;
  connect(): Promise<void>;
  query(query: string | Omit<Query, "name">): Promise<RawOutcome>;
  end(): Promise<void>;
}

/** The server accepted the login, but must not be used. */
export class UnsuitableServer extends Error {
  override readonly name = "UnsuitableServer";
}

export const STANDBY = "the server is a standby, and zs3 uses only the primary";
const BEGIN = "BEGIN ISOLATION LEVEL READ COMMITTED";
const PROBE = `SELECT pg_backend_pid() AS pid, pg_is_in_recovery() AS is_standby,
  current_setting('transaction_read_only') AS read_only`;

export class Session {
  /** Resolves when the socket is closed, by either side. */
  readonly closed: Promise<void>;
  /** The numbers of statements sent and finished. They finish in the order of sending. */
  sent = 0;
  answered = 0;
  readonly #address: PostgresAddress;
  readonly #client: Client;
  /** The reason why no further result may be trusted. */
  #failure: Error | undefined;
  /** The statement that applies the settings in each transaction behind a pooler. */
  #preamble: string | undefined;
  #isInTransaction = false;

  constructor(address: PostgresAddress, host: PostgresHost, ssl: TlsAttempt) {
    this.#address = address;
    this.#client = new pg.Client({
      ...address.login,
      ...host,
      ssl,
      enableChannelBinding: address.tls.requiresChannelBinding,
      query_timeout: address.queryMs,
      keepAlive: true,
      pipeline: true,
      types: { getTypeParser },
    });
    this.closed = new Promise((resolve) => this.#client.once("end", resolve));
    this.#client.on("error", (error: Error) => this.abort(error));
    // When the wait for a synchronous standby is canceled, PostgreSQL only warns, and then reports
    // a successful commit. The warning has no SQLSTATE of its own, and its text is translated.
    this.#client.on("notice", ({ routine }: { readonly routine?: string }) => {
      if (routine !== "SyncRepWaitForLSN") return;
      this.abort(new Error("the synchronous standby did not confirm the commit"));
    });
  }

  get isBehindPooler(): boolean {
    return this.#preamble !== undefined;
  }

  get isUsable(): boolean {
    return this.#failure === undefined;
  }

  /** Logs in and applies the settings. Throws UnsuitableServer, or the error of the connection. */
  async open(): Promise<void> {
    const { tls, requiresWritable, queryMs } = this.#address;
    if (tls.requiresChannelBinding) this.#requireChannelBinding();
    await this.#client.connect().catch((error) => Promise.reject(this.#failure ?? error));
    const { rows: [server = {}] } = await this.#send(PROBE);
    if (server["is_standby"] === true) throw new UnsuitableServer(STANDBY);
    if (requiresWritable && server["read_only"] === "on") {
      throw new UnsuitableServer("the server is read-only (default_transaction_read_only)");
    }
    // A pooler announces a process id of its own.
    const isBehindPooler = server["pid"] !== this.#client.processID;
    const configure = configuration(queryMs, isBehindPooler);
    if (isBehindPooler) {
      // Not pipelined, so that the refusal of a pooler in statement mode can be read.
      await this.#send("BEGIN");
      await this.#send("ROLLBACK");
      this.#preamble = configure;
      return;
    }
    await Promise.all([
      this.#send(configure),
      this.#send("SET default_transaction_isolation = 'read committed'"),
    ]);
  }

  query(order: Query): Promise<RawOutcome> {
    if (this.#preamble === undefined) return this.#send(order);
    const { text, values } = order;
    if (text === "BEGIN") {
      this.#isInTransaction = true;
      return this.#begin(this.#preamble);
    }
    const endsTransaction = text === "COMMIT" || text === "ROLLBACK";
    if (endsTransaction) this.#isInTransaction = false;
    if (endsTransaction || this.#isInTransaction) return this.#send({ text, values });
    return this.#transactOne(this.#begin(this.#preamble), this.#send({ text, values }));
  }

  /** Closes an idle session gracefully. */
  close(): void {
    if (this.#failure !== undefined) return;
    this.#failure = new Error("the connection is closed");
    void this.#client.end();
  }

  /** Closes the socket immediately. Pending and later queries fail with the reason. */
  abort(reason: Error): void {
    this.#failure ??= reason;
    this.#client.connection.stream.destroy();
  }

  async #send(query: string | Omit<Query, "name">): Promise<RawOutcome> {
    let outcome: RawOutcome;
    this.sent++;
    try {
      outcome = await this.#client.query(query);
    } catch (error) {
      throw this.#failure ?? error;
    } finally {
      this.answered++;
    }
    if (this.#failure !== undefined) throw this.#failure;
    return outcome;
  }

  /**
   * Begins a transaction behind a pooler. Aborts the session on failure, because the statements
   * that follow have already been sent.
   */
  async #begin(configure: string): Promise<RawOutcome> {
    try {
      const [begun, { rows }] = await Promise.all([this.#send(BEGIN), this.#send(configure)]);
      if (rows[0]?.["is_standby"] === true) throw new Error(STANDBY);
      return begun;
    } catch (cause) {
      const failure = new Error((cause as Error).message, { cause });
      this.abort(failure);
      throw failure;
    }
  }

  /** Commits a single statement. After a failed statement, COMMIT rolls back. */
  async #transactOne(begun: Promise<RawOutcome>, done: Promise<RawOutcome>): Promise<RawOutcome> {
    await allSettled([begun, done, this.#send("COMMIT")]);
    return await done;
  }

  /**
   * Refuses every login method without channel binding before the password is sent. `pg` alone only
   * prefers channel binding.
   */
  #requireChannelBinding(): void {
    const { connection } = this.#client;
    const refuse = () => this.abort(new Error("the server did not use channel binding"));
    let isProven = false;
    connection.on("authenticationCleartextPassword", refuse);
    connection.on("authenticationMD5Password", refuse);
    connection.on("authenticationSASL", ({ mechanisms }: { readonly mechanisms: string[] }) => {
      if (!("encrypted" in connection.stream && mechanisms.includes("SCRAM-SHA-256-PLUS"))) {
        refuse();
      }
    });
    connection.on("authenticationSASLFinal", () => isProven = true);
    connection.once("readyForQuery", () => isProven || refuse());
  }
}

/** Returns the statement that applies the settings to the session, or only to the transaction. */
function configuration(queryMs: number, isLocal: boolean): string {
  const settings = {
    // A node that has died must not hold locks or keep queries running for long.
    idle_in_transaction_session_timeout: `'${queryMs}'`,
    statement_timeout: `'${queryMs}'`,
    ...POSTGRES_SETTINGS,
  };
  const calls = Object.entries(settings)
    .map(([name, value]) => `set_config('${name}', ${value}, ${isLocal})`);
  return `SELECT pg_is_in_recovery() AS is_standby, ${calls.join(", ")}`;
}

/** The values are SQL expressions. */
const POSTGRES_SETTINGS = {
  // An acknowledged write must be on disk, and on the synchronous standby if there is one.
  synchronous_commit: `CASE WHEN current_setting('synchronous_commit') IN ('off', 'local')
    THEN 'on' ELSE current_setting('synchronous_commit') END`,
  // The warning about an unconfirmed commit must arrive.
  client_min_messages: "'warning'",
  // Writers of the same key wait for each other, limited by statement_timeout.
  lock_timeout: "'0'",
  standard_conforming_strings: "'on'",
  bytea_output: "'hex'",
  // Without statistics on a bucket, the planner assumes few keys, and sorts them all to return the
  // first 1000 (700 ms for 1M keys instead of 0.4 ms). A plan that scans a small table would also
  // stay cached after the table has grown.
  enable_seqscan: "'off'",
  enable_bitmapscan: "'off'",
  // Compiling a plan that looks expensive takes 200 ms.
  jit: "'off'",
  plan_cache_mode: "'force_generic_plan'",
};

const { BYTEA, INT8 } = pg.types.builtins;
const HEX_PREFIX = "\\x";

/** Parses bigint as a number, because all stored values are below 2^53, and bytea as a Buffer. */
function getTypeParser(type: number, format?: string): (value: string) => unknown {
  if (type === BYTEA) return parseBytes;
  return type === INT8 ? Number : pg.types.getTypeParser(type, format);
}

/**
 * Decodes the hex format natively. The driver would use Deno's `Buffer.from`, which decodes hex in
 * JavaScript and is several times slower.
 */
function parseBytes(text: string): Buffer {
  if (!text.startsWith(HEX_PREFIX)) return pg.types.getTypeParser(BYTEA)(text);
  const digits = text.slice(HEX_PREFIX.length);
  const bytes = Buffer.allocUnsafe(digits.length / 2);
  bytes.setFromHex(digits);
  return bytes;
}
