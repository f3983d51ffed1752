/**
 * Defines the schema and its migrations. Servers of two adjacent schema versions may run
 * concurrently. A migration may therefore add only what the previous version can ignore, and
 * obsolete parts are dropped one version later. Statements name the columns that they read, because
 * a prepared `SELECT *` fails permanently once a column is added.
 */

import { type Database, retryConflicts } from "./database.ts";
import { FIND_IDENTITY } from "./connector.ts";
import { checkAfterMigration, checkBeforeMigration, type Tables } from "./database_check.ts";
import { bindQuery, type Query, type Row, statement } from "./statement.ts";
import { sleep, systemTimers } from "../../../base/async/timers.ts";
import { describeOlderNode, findReleaseRefusal } from "../../transport/older_release.ts";

/** The statements of each migration, in order. */
export type Migrations = readonly (readonly string[])[];

/**
 * Entry n migrates from version n to n + 1. Never edit a released entry; append a new one.
 *
 * Object keys are `bytea`, because `text` cannot hold NUL and is ordered by a collation. Metadata
 * that only the upper layers interpret is JSON in `text` columns. ../README.md describes each
 * table.
 */
export const MIGRATIONS: Migrations = [
  [
    `CREATE TABLE IF NOT EXISTS buckets(
      name text COLLATE "C" PRIMARY KEY, id bigint NOT NULL UNIQUE, revision bigint NOT NULL, info text NOT NULL)`,
    `CREATE TABLE IF NOT EXISTS objects(
      bucket bigint NOT NULL, key bytea NOT NULL, revision bigint NOT NULL, version text COLLATE "C", modified bigint NOT NULL,
      size bigint NOT NULL, etag text NOT NULL, part_count int, meta text NOT NULL, parts text, body bigint, blocks bytea, inline bytea,
      PRIMARY KEY(bucket, key))`,
    `CREATE TABLE IF NOT EXISTS versions(
      bucket bigint NOT NULL, key bytea NOT NULL, place text COLLATE "C" NOT NULL, is_null boolean NOT NULL, revision bigint NOT NULL,
      modified bigint NOT NULL, size bigint NOT NULL, etag text, part_count int, meta text, parts text, body bigint, blocks bytea, inline bytea)`,
    `CREATE UNIQUE INDEX IF NOT EXISTS versions_by_key ON versions(bucket, key, place DESC)`,
    `CREATE INDEX IF NOT EXISTS null_versions ON versions(bucket, key) WHERE is_null`,
    `CREATE TABLE IF NOT EXISTS uploads(
      id text COLLATE "C" PRIMARY KEY, bucket bigint NOT NULL, key bytea NOT NULL, initiated bigint NOT NULL, info text NOT NULL)`,
    `CREATE UNIQUE INDEX IF NOT EXISTS uploads_by_key ON uploads(bucket, key, id)`,
    `CREATE INDEX IF NOT EXISTS uploads_by_time ON uploads(initiated)`,
    `CREATE TABLE IF NOT EXISTS parts(
      upload text COLLATE "C" NOT NULL, number int NOT NULL, info text NOT NULL, body bigint, blocks bytea, PRIMARY KEY(upload, number))`,
    `CREATE TABLE IF NOT EXISTS completed(
      id text COLLATE "C" PRIMARY KEY, bucket bigint NOT NULL, key bytea NOT NULL, at bigint NOT NULL, object text NOT NULL)`,
    `CREATE INDEX IF NOT EXISTS completed_by_time ON completed(at)`,
    `CREATE TABLE IF NOT EXISTS refs(hash bytea NOT NULL, body bigint NOT NULL, PRIMARY KEY(hash, body))`,
    `CREATE TABLE IF NOT EXISTS forgotten(body bigint PRIMARY KEY, blocks bytea NOT NULL)`,
    `CREATE TABLE IF NOT EXISTS events(seq bigserial PRIMARY KEY, bucket text NOT NULL, key bytea NOT NULL, target text NOT NULL, text text NOT NULL)`,
    `CREATE INDEX IF NOT EXISTS events_by_target ON events(bucket, target, seq)`,
    `CREATE TABLE IF NOT EXISTS gate(id int PRIMARY KEY)`,
    `CREATE TABLE IF NOT EXISTS identity(id text PRIMARY KEY)`,
    `INSERT INTO identity SELECT md5(random()::text || clock_timestamp()::text) WHERE NOT EXISTS(SELECT 1 FROM identity)`,
    `CREATE TABLE IF NOT EXISTS nodes(
      id text COLLATE "C" PRIMARY KEY, address text NOT NULL, zone text NOT NULL, version text NOT NULL, total_bytes bigint NOT NULL,
      free_bytes bigint NOT NULL, seen bigint NOT NULL, is_removed boolean NOT NULL)`,
  ],
  // Logical replication needs a replica identity, and only `versions` has no primary key to serve
  // as one. The upgrade must not fail if the role does not own the table, or block the other
  // servers behind a long reader such as pg_dump. In both cases `checkForServing` warns instead.
  [
    `DO $$ BEGIN
      SET LOCAL lock_timeout = '2s';
      IF (SELECT relreplident FROM pg_class WHERE oid = 'versions'::regclass) = 'd' THEN
        ALTER TABLE versions REPLICA IDENTITY USING INDEX versions_by_key;
      END IF;
    EXCEPTION WHEN insufficient_privilege OR lock_not_available THEN NULL;
    END $$`,
  ],
  // 0.9.0 changes no table. The new version lets `raiseFloor` keep earlier releases out.
  [],
];

/** The schema version of the previous release. Older servers may not run next to this one. */
const PREVIOUS_VERSION = 3;
/** The time without a heartbeat after which an older server counts as stopped. */
const STOPPED_MS = 10_000;
const STOPPED_POLL_MS = 250;

/** The advisory lock id for migrations. It is arbitrary, but must never change. */
const MIGRATION_LOCK = 7_301_990_001;

/**
 * Creates or migrates the tables. If several servers start concurrently, only one migrates. Throws
 * if the schema is too new for this program, or if servers are running that are older than the
 * previous release.
 */
export async function prepareSchema(
  database: Database,
  migrations: Migrations = MIGRATIONS,
): Promise<void> {
  const existing = await checkBeforeMigration(database, TABLES);
  for (const [name, create] of FIRST_TABLES) {
    // IF NOT EXISTS needs the CREATE privilege, and looks only in the first schema of the path.
    if (!existing.has(name)) await retryConflicts(() => database.read(plain(create)));
  }
  const [found] = await database.read(FIND_VERSION);
  const version = Number(found?.["version"] ?? 0);
  const oldest = findOldestUsable(migrations);
  if (version > 0) await refuseIfOldServersRun(database, oldest);
  await retryConflicts(() => migrate(database, migrations));
  await checkAfterMigration(database, TABLES);
}

/**
 * Throws if the database is empty, for a node that has used one before. The operator may be about
 * to restore a dump into it, which new tables would obstruct.
 */
export async function requireSchema(database: Database): Promise<void> {
  if ((await checkBeforeMigration(database, TABLES)).has("identity")) return;
  throw new Error(
    "--index: the database is empty, but this node has blocks of another database: restore its dump first, or use an empty --data-dir",
  );
}

/** The tables that must exist before the first migration can run as a transaction. */
const FIRST_TABLES = new Map(
  Object.entries({
    schema_version: "id int PRIMARY KEY, version int NOT NULL, usable_since int NOT NULL",
    receipts: "id bigint PRIMARY KEY, is_refusal boolean NOT NULL",
  }).map(([name, columns]) => [name, `CREATE TABLE IF NOT EXISTS ${name}(${columns})`]),
);

/** The tables of the first schema, with the first two columns of each to recognize it by. */
const TABLES: Tables = new Map(
  [...FIRST_TABLES.values(), ...MIGRATIONS[0] ?? []].flatMap((text) => {
    const [, name, ...columns] =
      /TABLE IF NOT EXISTS (\w+)\(\s*(\w+)(?:[^,]*, (\w+))?/.exec(text) ?? [];
    return name === undefined ? [] : [[name, columns.filter((column) => column !== undefined)]];
  }),
);

const FIND_VERSION = plain(
  `SELECT version, usable_since, current_setting('transaction_read_only') AS read_only
    FROM schema_version`,
);
const SAVE_VERSION = statement(
  `INSERT INTO schema_version VALUES(1, $1, $2)
    ON CONFLICT (id) DO UPDATE SET version = excluded.version,
      usable_since = greatest(schema_version.usable_since, excluded.usable_since)`,
);
const DECLARED_VERSION = "substring(version FROM '[(]schema ([0-9]+)[)]')::int";
const LIST_RECENT = plain(
  `SELECT id, address, seen, split_part(version, ' ', 1) AS release, ${DECLARED_VERSION} AS schema
    FROM nodes WHERE abs(extract(epoch FROM clock_timestamp()) * 1000 - seen) < ${STOPPED_MS}`,
);

/** The part of `nodes.version` by which a node declares its schema version. */
export const SCHEMA_SUFFIX = ` (schema ${MIGRATIONS.length})`;

const RAISE_FLOOR = plain(
  `UPDATE schema_version SET usable_since = lowest
    FROM (SELECT min(greatest(${DECLARED_VERSION}, ${PREVIOUS_VERSION})) AS lowest
      FROM nodes WHERE NOT is_removed) AS registered
    WHERE usable_since < lowest`,
);

/** Makes the database refuse a release that is older than all nodes, or than the previous one. */
export async function raiseFloor(database: Database): Promise<void> {
  await database.read(RAISE_FLOOR);
}

/** Returns the version before the last change of a table, which can still use the tables. */
function findOldestUsable(migrations: Migrations): number {
  return Math.max(1, migrations.findLastIndex((steps) => steps.length > 0));
}

/**
 * Throws if a running server may be older than the previous release, or has a schema version below
 * `oldest`. A recent heartbeat may be the last one of a server that was stopped for this upgrade,
 * so only a further one counts.
 */
async function refuseIfOldServersRun(database: Database, oldest: number): Promise<void> {
  const findRefusal = ({ address, release, schema }: Row) =>
    Number(schema) < oldest
      ? describeOlderNode(String(address))
      : findReleaseRefusal(String(address), release);
  const list = async () => (await database.read(LIST_RECENT)).filter(findRefusal);
  let rows = await list();
  const firstSeen = new Map(rows.map(({ id, seen }) => [id, seen]));
  while (rows.length > 0) {
    await sleep(systemTimers, STOPPED_POLL_MS);
    rows = await list();
    const running = rows.find(({ id, seen }) => firstSeen.get(id) !== seen);
    if (running === undefined) continue;
    throw new Error(`${findRefusal(running)}. Nothing was changed`);
  }
}

async function migrate(database: Database, migrations: Migrations): Promise<void> {
  const known = migrations.length;
  await database.transact(
    [database.lock(MIGRATION_LOCK), FIND_VERSION],
    ([, found]) => {
      const { version = 0, usable_since = 0, read_only } = found?.[0] ?? {};
      if (Number(usable_since) > known) {
        throw new Error(
          "--index: a later version of zs3 has changed the database: upgrade this server",
        );
      }
      // A backup may read a read-only database. `checkForServing` refuses to serve one.
      if (Number(version) >= known || read_only === "on") return { writes: [], answer: undefined };
      const steps = migrations.slice(Number(version)).flat().map(plain);
      const note = bindQuery(SAVE_VERSION, known, findOldestUsable(migrations));
      return { writes: [...steps, note], answer: undefined };
    },
  );
}

function plain(text: string): Query {
  return bindQuery(statement(text));
}

/**
 * Returns the identity, which never changes and is the same in copies of the database. From then
 * on, `database` refuses connections that lead to a database with another identity.
 */
export async function findIdentity(database: Database): Promise<string> {
  const [row] = await database.read(FIND_IDENTITY);
  const identity = String(row?.["id"]);
  database.requireIdentity(identity);
  return identity;
}
