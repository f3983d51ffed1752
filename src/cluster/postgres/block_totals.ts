/**
 * Counts the bytes that deduplication saves. The database keeps no totals, because all writes would
 * contend for their row. A small index is counted when the totals are asked for. A large one is
 * counted by one node, at most once a day and only after changes, so that neither monitoring nor
 * an idle cluster reads it.
 */

import { Buffer } from "node:buffer";
import { StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { S3Error } from "../../base/errors.ts";
import { type BlockList, readBlockLists } from "./block_lists.ts";
import type { Database } from "./index/database.ts";
import { insertState, TOTALS } from "./index/state_rows.ts";
import { bindQuery, statement } from "./index/statement.ts";

const BLOCKS_PER_QUERY = 5000;
// A count of this many rows and blocks is repeated even if the statistics show no change, because
// they can lag by ten seconds.
const CHEAP_ITEMS_MAX = 1000;
const ON_DEMAND_ITEMS_MAX = 100_000; // the rows and blocks of a small index
const RECOUNT_MS = 24 * 3_600_000;

export interface BlockTotals {
  /** The logical size of all versions and parts that are stored in blocks. */
  readonly referencedBytes: number;
  /** The total size of the referenced blocks after deduplication. */
  readonly distinctBytes: number;
}

export interface DatedTotals extends BlockTotals {
  /** The time at which the count began. */
  readonly countedMs: number;
  /** The number of rows and blocks that were read. */
  readonly items: number;
  /** The changes that the statistics showed at that time, if this was a background count. */
  readonly changes?: unknown;
}

/**
 * Returns the estimated number of rows, and a number that changes with the references. The latter
 * is NULL if the server keeps no statistics. `reltuples` survives a reset of the statistics.
 */
const FIND_STATISTICS = statement(
  `SELECT sum(greatest(n_live_tup, reltuples::bigint))::text AS items,
      sum(n_tup_ins + n_tup_del) FILTER (
        WHERE c.relname IN ('refs', 'forgotten') AND current_setting('track_counts')::boolean
      )::text AS changes
    FROM pg_stat_user_tables JOIN pg_class c ON c.oid = relid
    WHERE relid = ANY('{objects,versions,parts,refs,forgotten}'::regclass[])`,
);
const FIND_TOTALS = statement(`SELECT etag FROM objects WHERE bucket = ${TOTALS}`);
const SAVE_TOTALS = statement(`${insertState(TOTALS)} DO UPDATE SET etag = $3`);
/** Sums the blocks that no live body with a lower id has, so that each block counts once. */
const SUM_FIRST = statement(
  `SELECT coalesce(sum(size), 0)::text AS bytes
    FROM unnest($1::bytea[], $2::bigint[], $3::int[]) AS block(hash, body, size)
    WHERE (
      SELECT 1 FROM refs WHERE refs.hash = block.hash AND refs.body < block.body
        AND NOT EXISTS(SELECT 1 FROM forgotten WHERE forgotten.body = refs.body) LIMIT 1
    ) IS NULL`,
);

/** The latest totals. A count is exact only if no references change while it runs. */
export class BlockSurvey implements AsyncDisposable {
  readonly #database: Database;
  readonly #refreshes: StaleWhileRevalidate<void>;
  #totals: DatedTotals | undefined;
  /** The changes that the statistics showed before the last costly count on demand. */
  #countedChanges: unknown;
  /** Whether the last count on demand found a large index, contrary to the statistics. */
  #isUnderestimated = false;
  #isClosed = false;

  constructor(database: Database, onFault: (error: unknown) => void) {
    this.#database = database;
    this.#refreshes = new StaleWhileRevalidate(async () => {
      const startMs = performance.now();
      return { value: await this.#countIfSmall(), tookMs: performance.now() - startMs };
    }, (error) => {
      // The status reports an unavailable database itself.
      if (!(error instanceof S3Error)) onFault(error);
    });
  }

  /** Returns the totals, or undefined if they have never been counted. Never rejects. */
  async latest(): Promise<DatedTotals | undefined> {
    await this.#refreshes.latest();
    return this.#totals;
  }

  /**
   * Loads the totals of a large index. The responsible node also counts them if they are absent or
   * outdated, and calls `pause` after each query.
   */
  async update(
    isResponsible: boolean,
    nowMs: number,
    pause: () => Promise<void> | void,
  ): Promise<void> {
    const [row] = await this.#database.read(bindQuery(FIND_TOTALS));
    const saved: DatedTotals | undefined = row && JSON.parse(String(row["etag"]));
    if (saved && saved.countedMs > (this.#totals?.countedMs ?? -Infinity)) this.#totals = saved;
    if (!isResponsible) return;
    if (Math.abs(nowMs - (this.#totals?.countedMs ?? -Infinity)) < RECOUNT_MS) return;
    const [{ items, changes } = {}] = await this.#database.read(bindQuery(FIND_STATISTICS));
    if (Number(items) <= ON_DEMAND_ITEMS_MAX && !this.#isUnderestimated) return;
    if (changes !== null && changes === this.#totals?.changes) return;
    const totals = await count(this.#database, async () => (await pause(), !this.#isClosed));
    if (totals === undefined) return;
    this.#totals = { ...totals, changes };
    await this.#database.read(bindQuery(SAVE_TOTALS, "", 0, JSON.stringify(this.#totals)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#refreshes.idle();
  }

  async #countIfSmall(): Promise<void> {
    const [{ items, changes } = {}] = await this.#database.read(bindQuery(FIND_STATISTICS));
    if (Number(items) > ON_DEMAND_ITEMS_MAX) return;
    if (changes !== null && changes === this.#countedChanges) return;
    // The limit applies again, because the statistics may be far too low.
    const totals = await count(
      this.#database,
      (read) => read <= ON_DEMAND_ITEMS_MAX && !this.#isClosed,
    );
    this.#countedChanges = totals && totals.items <= CHEAP_ITEMS_MAX ? undefined : changes;
    this.#isUnderestimated = totals === undefined;
    this.#totals = totals ?? this.#totals;
  }
}

/** Returns undefined if `mayContinue`, which receives the number of items read, ends the count. */
async function count(
  database: Database,
  mayContinue: (items: number) => Promise<boolean> | boolean,
): Promise<DatedTotals | undefined> {
  const totals = { referencedBytes: 0, distinctBytes: 0, items: 0, countedMs: Date.now() };
  for await (const lists of readBlockLists(database)) {
    for (const { blocks } of lists) {
      totals.items += 1 + blocks.length;
      for (const { size } of blocks) totals.referencedBytes += size;
    }
    if (!await mayContinue(totals.items)) return undefined;
    totals.distinctBytes += await sumFirst(database, lists);
  }
  return totals;
}

/** Returns the size of the distinct blocks for which one of these bodies is the first. */
async function sumFirst(
  database: Database,
  bodies: readonly BlockList[],
): Promise<number> {
  const refs = bodies.flatMap(({ row: { body }, blocks }) =>
    Array.from(
      new Map(blocks.map(({ hash, size }) => [hash, size])),
      ([hash, size]) => ({ hash: Buffer.from(hash, "hex"), body, size }),
    )
  );
  let bytes = 0;
  for (let at = 0; at < refs.length; at += BLOCKS_PER_QUERY) {
    const batch = refs.slice(at, at + BLOCKS_PER_QUERY);
    const columns = (["hash", "body", "size"] as const).map((name) =>
      batch.map((ref) => ref[name])
    );
    const [row] = await database.read(bindQuery(SUM_FIRST, ...columns));
    bytes += Number(row?.["bytes"]);
  }
  return bytes;
}
