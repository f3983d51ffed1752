/**
 * A pool of exclusive connections, and a few connections that many queries share.
 *
 * `pg.Pool` is not used because it ties a request to the connection that it opens for it. When a
 * pooler or `max_connections` grants fewer connections than `pool_size`, such a request would fail
 * although other connections become free.
 */

import type { Connector } from "./connector.ts";
import type { RawOutcome, Session } from "./session.ts";
import type { Query } from "./statement.ts";

/**
 * The lifetime of a connection to a pooler. In session mode each one occupies a server
 * connection that other nodes may be waiting for. Shorter than `DATABASE_WAIT_MS`.
 */
const POOLER_SESSION_MS = 2_000;
const DATABASE_SHARED_CONNECTIONS = 4;

export interface Connection {
  query(order: Query): Promise<RawOutcome>;
  /** Returns the connection to the pool, or closes it if `isBroken`. */
  release(isBroken?: boolean): void;
}

export interface Pool {
  connect(): Promise<Connection>;
  shrink?(): void;
  /** Resolves when all connections have been released and closed. */
  end(): Promise<void>;
}

export class SessionPool implements Pool {
  readonly #connector: Connector;
  /** One promise for each session, from the start of its connection attempt until it is closed. */
  readonly #lifetimes = new Set<Promise<void>>();
  readonly #sessions = new Set<Session>();
  readonly #idle: Session[] = [];
  readonly #expired = new WeakSet<Session>();
  readonly #waiters = new Set<PromiseWithResolvers<Session>>();
  #opening = 0;
  #isEnding = false;

  constructor(connector: Connector) {
    this.#connector = connector;
  }

  async connect(): Promise<Connection> {
    if (this.#isEnding) throw new Error("the connection pool is closed");
    const session = this.#takeIdle() ?? await this.#wait();
    return {
      query: (order) => session.query(order),
      release: (isBroken) => isBroken ? this.#discard(session) : this.#offer(session),
    };
  }

  async end(): Promise<void> {
    this.#isEnding = true;
    this.#rejectWaiters(new Error("the connection pool is closed"));
    for (const session of this.#idle.splice(0)) session.close();
    await Promise.all(this.#lifetimes);
  }

  /** Closes the sessions that exceed the share, each as soon as it is idle. */
  shrink(): void {
    for (const session of [...this.#sessions].slice(this.#sizeMax)) this.#expire(session);
  }

  get #sizeMax(): number {
    const { address, share } = this.#connector;
    return Math.min(address.poolSize, Math.max(2, share - countShared(share)));
  }

  #expire(session: Session): void {
    this.#expired.add(session);
    if (this.#idle.includes(session)) session.close();
  }

  #takeIdle(): Session | undefined {
    let session = this.#idle.pop();
    while (session?.isUsable === false) session = this.#idle.pop();
    return session;
  }

  /** Waits for whichever comes first: a released session or a new one. */
  async #wait(): Promise<Session> {
    const { connectMs, hosts } = this.#connector.address;
    const waiter = Promise.withResolvers<Session>();
    const giveUp = () => {
      this.#waiters.delete(waiter);
      waiter.reject(new Error("no connection became available within connect_timeout"));
    };
    const timer = setTimeout(giveUp, connectMs * hosts.length);
    this.#waiters.add(waiter);
    this.#grow();
    return await waiter.promise.finally(() => clearTimeout(timer));
  }

  #grow(): void {
    const isFull = this.#lifetimes.size >= this.#sizeMax;
    if (isFull || this.#opening >= this.#waiters.size) return;
    this.#opening++;
    const lifetime: Promise<void> = this.#connector.connect().then(async (session) => {
      this.#opening--;
      await this.#serve(session);
      this.#lifetimes.delete(lifetime);
      this.#grow();
    }, (error) => {
      this.#opening--;
      this.#lifetimes.delete(lifetime);
      const hasSessions = this.#lifetimes.size > this.#opening;
      if (!hasSessions) this.#rejectWaiters(error);
    });
    this.#lifetimes.add(lifetime);
  }

  /** Keeps the session in the pool until it is closed. */
  async #serve(session: Session): Promise<void> {
    const expire = () => this.#expire(session);
    this.#sessions.add(session);
    const timer = session.isBehindPooler ? setTimeout(expire, POOLER_SESSION_MS) : undefined;
    this.#offer(session);
    await session.closed;
    this.#sessions.delete(session);
    clearTimeout(timer);
    if (this.#idle.includes(session)) this.#idle.splice(this.#idle.indexOf(session), 1);
  }

  #offer(session: Session): void {
    const [waiter] = this.#waiters;
    if (this.#isEnding || !session.isUsable || this.#expired.has(session)) session.close();
    else if (waiter === undefined) this.#idle.push(session);
    else {
      this.#waiters.delete(waiter);
      waiter.resolve(session);
    }
  }

  /**
   * Closes a broken session and all idle ones, because each of those could take `query_timeout` to
   * fail.
   */
  #discard(session: Session): void {
    const reason = new Error("the connection was discarded");
    for (const each of [session, ...this.#idle.splice(0)]) each.abort(reason);
  }

  #rejectWaiters(error: unknown): void {
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#waiters.clear();
  }
}

/**
 * Pipelined connections for short read-only queries. A query takes half the CPU time that it takes
 * on an exclusive connection (52 µs instead of 105).
 */
export class SharedConnections {
  readonly #connector: Connector;
  readonly #sessions: (Promise<Session> | undefined)[];
  #next = 0;

  constructor(connector: Connector) {
    this.#connector = connector;
    this.#sessions = Array.from({ length: DATABASE_SHARED_CONNECTIONS });
  }

  async query(order: Query): Promise<RawOutcome> {
    const slot = this.#next++ % countShared(this.#connector.share);
    const session = await (this.#sessions[slot] ??= this.#open(slot));
    return await session.query(order);
  }

  /**
   * Closes all but the first sessions. `Database.find` repeats the queries that were using them.
   */
  async shrink(kept = countShared(this.#connector.share)): Promise<void> {
    await Promise.allSettled(
      this.#sessions.slice(kept).map(async (opening) => {
        const session = await opening;
        session?.close();
        await session?.closed;
      }),
    );
  }

  async #open(slot: number): Promise<Session> {
    const forget = () => this.#sessions[slot] = undefined;
    try {
      const session = await this.#connector.connect();
      void session.closed.then(forget);
      // A pooler may reassign the server connection between two pipelined transactions.
      if (session.isBehindPooler) session.abort(new Error("the connection cannot be shared"));
      return session;
    } catch (error) {
      forget();
      throw error;
    }
  }
}

function countShared(share: number): number {
  return Math.min(Math.ceil(share / 5), DATABASE_SHARED_CONNECTIONS);
}
