/**
 * Counts the bytes that deduplication saves. The database keeps no totals, because all writes would
 * contend for their row, so they are counted in short queries when they are asked for.
 */

import { Buffer } from "node:buffer";
import { StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { sleep, systemTimers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import type { BlockRef } from "../blocks/block.ts";
import type { Database } from "./index/database.ts";
import { decodeBlocks } from "./index/rows.ts";
import { bindQuery, type Statement, statement } from "./index/statement.ts";

const PAGE_ROWS = 1000;
const PAGE_LIST_BYTES = 256 * 1024; // the block lists of one page, which name 7,000 blocks
const BLOCKS_PER_QUERY = 5000;
// A count of this many rows and blocks is repeated even if the statistics show no change, because
// they can lag by ten seconds.
const CHEAP_ITEMS_MAX = 1000;
// A longer count pauses for a multiple of each page's time, so that requests and repair go first.
const UNPACED_ITEMS_MAX = 100_000;
const PAUSE_FACTOR = 4;

export interface BlockTotals {
  /** The logical size of all versions and parts that are stored in blocks. */
  readonly referencedBytes: number;
  /** The total size of the referenced blocks after deduplication. */
  readonly distinctBytes: number;
}

interface Table {
  /** The columns of a unique index. */
  readonly columns: readonly string[];
  /** The values that sort before every row. */
  readonly start: readonly unknown[];
  readonly page: Statement;
}

interface Count extends BlockTotals {
  /** The number of rows and blocks that were read. */
  readonly items: number;
}

const TABLES: readonly Table[] = [
  describeTable("objects", { bucket: -1, key: Buffer.alloc(0) }),
  describeTable("versions", { bucket: -1, key: Buffer.alloc(0), place: "" }),
  describeTable("parts", { upload: "", number: 0 }),
];

/** A number that changes with the references, or NULL if the server keeps no statistics. */
const FIND_CHANGES = statement(
  `SELECT sum(n_tup_ins + n_tup_del)::text AS changes FROM pg_stat_user_tables
    WHERE relid IN ('refs'::regclass, 'forgotten'::regclass) AND current_setting('track_counts')::boolean`,
);
/** Sums the blocks that no live body with a lower id has, so that each block counts once. */
const SUM_FIRST = statement(
  `SELECT coalesce(sum(size), 0)::text AS bytes
    FROM unnest($1::bytea[], $2::bigint[], $3::int[]) AS block(hash, body, size)
    WHERE (
      SELECT 1 FROM refs WHERE refs.hash = block.hash AND refs.body < block.body
        AND NOT EXISTS(SELECT 1 FROM forgotten WHERE forgotten.body = refs.body) LIMIT 1
    ) IS NULL`,
);

/**
 * Returns a cache of the totals. A count reads no snapshot, so it is exact only if no references
 * change in the meantime. It is not repeated while the cluster is at rest.
 */
export function surveyBlocks(
  database: Database,
  signal: AbortSignal,
  onFault: (error: unknown) => void,
): StaleWhileRevalidate<BlockTotals> {
  let last:
    | { readonly value: Count; readonly tookMs: number; readonly changes: unknown }
    | undefined;
  return new StaleWhileRevalidate<BlockTotals>(async () => {
    const startMs = performance.now();
    const [row] = await database.read(bindQuery(FIND_CHANGES));
    const changes = row?.["changes"] ?? undefined;
    const isUnchanged = changes !== undefined && changes === last?.changes;
    if (last !== undefined && isUnchanged && last.value.items > CHEAP_ITEMS_MAX) return last;
    const value = await count(database, signal);
    return last = { value, tookMs: performance.now() - startMs, changes };
  }, (error) => {
    // The status reports an unavailable database itself.
    if (!signal.aborted && !(error instanceof S3Error)) onFault(error);
  });
}

async function count(database: Database, signal: AbortSignal): Promise<Count> {
  const totals = { referencedBytes: 0, distinctBytes: 0, items: 0 };
  for (const { columns, start, page } of TABLES) {
    for (let after = start;;) {
      signal.throwIfAborted();
      const startMs = performance.now();
      const rows = await database.read(bindQuery(page, ...after));
      const last = rows.at(-1);
      if (last === undefined) break;
      after = columns.map((column) => last[column]);
      const bodies = rows.map(({ body, blocks }) => ({ body, blocks: decodeBlocks(blocks) }));
      for (const { blocks } of bodies) {
        totals.items += 1 + blocks.length;
        for (const { size } of blocks) totals.referencedBytes += size;
      }
      totals.distinctBytes += await sumFirst(database, bodies);
      if (totals.items <= UNPACED_ITEMS_MAX) continue;
      await sleep(systemTimers, PAUSE_FACTOR * (performance.now() - startMs), signal);
    }
  }
  return totals;
}

/** Returns the size of the distinct blocks for which one of these bodies is the first. */
async function sumFirst(
  database: Database,
  bodies: readonly { readonly body: unknown; readonly blocks: readonly BlockRef[] }[],
): Promise<number> {
  const refs = bodies.flatMap(({ body, blocks }) =>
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

/** Describes a table by the lowest values of its unique index. */
function describeTable(name: string, lowest: Readonly<Record<string, unknown>>): Table {
  const columns = Object.keys(lowest);
  const key = columns.join(", ");
  const page = statement(
    `SELECT ${key}, body, blocks FROM (
      SELECT ${key}, body, blocks,
        sum(length(blocks)) OVER (ORDER BY ${key}) - coalesce(length(blocks), 0) AS earlier
      FROM (
        SELECT ${key}, body, blocks FROM ${name}
        WHERE (${key}) > (${columns.map((_, index) => `$${index + 1}`).join(", ")})
        ORDER BY ${key} LIMIT ${PAGE_ROWS}
      ) AS following
    ) AS page WHERE coalesce(earlier, 0) < ${PAGE_LIST_BYTES} ORDER BY ${key}`,
  );
  return { columns, start: Object.values(lowest), page };
}
