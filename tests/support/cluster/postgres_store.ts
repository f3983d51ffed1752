/** Runs a cluster in this process, with an emptied PostgreSQL index and in-memory blocks. */

import { systemRandom } from "../../../src/base/async/clock.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { DatabaseNode } from "../../../src/cluster/postgres/database_node.ts";
import type { BlockBlob } from "../../../src/cluster/blocks/blobs/block_blobs.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import { Database, type DatabaseOptions } from "../../../src/cluster/postgres/index/database.ts";
import { bindQuery, statement } from "../../../src/cluster/postgres/index/statement.ts";
import type { PostgresIndex } from "../../../src/cluster/postgres/index/postgres_index.ts";
import { findIdentity, prepareSchema } from "../../../src/cluster/postgres/index/schema.ts";
import type { Store } from "../../../src/store/store.ts";
import { MemoryBlocks } from "../../sim/disk/memory_blocks.ts";
import { MemoryNetwork } from "./memory_network.ts";
import { VERSION } from "../../../src/base/version.ts";

/** The tables that a server writes to. */
export const FILLED_TABLES = [
  "buckets",
  "objects",
  "versions",
  "uploads",
  "parts",
  "completed",
  "refs",
  "forgotten",
  "receipts",
  "events",
  "nodes",
];
/** For a few rows, DELETE is ten times as fast as TRUNCATE. */
const EMPTY = FILLED_TABLES.map((table) => bindQuery(statement(`DELETE FROM ${table}`)));

export interface PostgresStores extends AsyncDisposable {
  readonly stores: readonly Store<BlockBlob, PostgresIndex>[];
  readonly nodes: readonly DatabaseNode[];
}

export async function openPostgresStores(url: string, count: number): Promise<PostgresStores> {
  await using opened = new AsyncDisposableStack();
  const databases = Array.from({ length: count }, () => opened.use(connect(url)));
  const { nodes, stores } = opened.use(await openStoresOn(url, databases));
  const kept = opened.move();
  return { nodes, stores, [Symbol.asyncDispose]: () => kept[Symbol.asyncDispose]() };
}

/** Returns a database whose connections are opened on first use. */
export function connect(url: string, openPool?: DatabaseOptions["openPool"]): Database {
  const pool = openPool && { openPool };
  return new Database({ address: parsePostgresUrl(url), timers: systemTimers, ...pool });
}

/** Starts one server on each database. Their connections stay open for the next test. */
export async function openStoresOn(
  url: string,
  databases: readonly Database[],
): Promise<PostgresStores> {
  await using opened = new AsyncDisposableStack();
  await emptyDatabase(url);
  const network = new MemoryNetwork();
  const nodes: DatabaseNode[] = [];
  for (const [index, database] of databases.entries()) {
    await findIdentity(database);
    nodes.push(opened.use(openNode(database, network, index)));
  }
  for (const node of nodes) await node.start();
  const kept = opened.move();
  return {
    nodes,
    stores: nodes.map(({ store }) => store),
    [Symbol.asyncDispose]: () => kept[Symbol.asyncDispose](),
  };
}

async function emptyDatabase(url: string): Promise<void> {
  await using database = connect(url);
  await prepareSchema(database);
  await database.transact([], () => ({ writes: EMPTY, answer: undefined }));
}

function openNode(database: Database, network: MemoryNetwork, index: number): DatabaseNode {
  const self = { id: String(index + 1).padStart(40, "a"), address: `127.0.0.1:${9000 + index}` };
  const node = new DatabaseNode({
    database,
    blocks: MemoryBlocks.make({ timers: systemTimers, syncDelayMs: () => 0 }),
    transport: network.transportOf(self),
    timers: systemTimers,
    random: systemRandom,
    terms: { replicas: 3, writeQuorum: 2, readQuorum: 2 },
    gcGraceMs: 600_000,
    goneAfterMs: 900_000,
    encryptionKeys: [{ name: "k", bytes: new Uint8Array(32) }],
    id: self.id,
    describe: () => ({
      address: self.address,
      zone: "",
      version: VERSION,
      totalBytes: 10,
      freeBytes: 9,
    }),
    onFault: (what, error) => {
      throw new Error(what, { cause: error });
    },
  });
  network.attach(self, (from, message) => node.handle(from, message));
  return node;
}
