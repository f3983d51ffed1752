/**
 * Tests that servers of adjacent versions coexist during a migration, and that others are refused.
 */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import { Database } from "../../../src/cluster/postgres/index/database.ts";
import {
  MIGRATIONS,
  type Migrations,
  prepareSchema,
  SCHEMA_SUFFIX,
} from "../../../src/cluster/postgres/index/schema.ts";
import { bindQuery, statement } from "../../../src/cluster/postgres/index/statement.ts";
import { allVersions, infoOf } from "../../../src/store/all_versions.ts";
import type { ObjectStore } from "../../../src/store/object_store.ts";
import { NULL_VERSION } from "../../../src/store/version_id.ts";
import { openTestDatabase, sql } from "../../support/cluster/postgres.ts";
import { FILLED_TABLES, openPostgresStores } from "../../support/cluster/postgres_store.ts";
import { runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import {
  BUCKET,
  createBucket,
  createUpload,
  listAllNames,
  pattern,
  put,
  putPart,
  readText,
  targetOf,
} from "../../contract/object_store/support.ts";
import { until } from "../../support/until.ts";

const TABLES = [...FILLED_TABLES, "identity"];

/** A plausible future schema, which adds columns, an index and a table. */
const NEXT: Migrations = [...MIGRATIONS, [
  ...TABLES.map((table) => `ALTER TABLE ${table} ADD COLUMN later text NOT NULL DEFAULT 'x'`),
  "CREATE INDEX objects_by_size ON objects(bucket, size)",
  "CREATE TABLE laters(id int PRIMARY KEY)",
]];
const AFTER_NEXT: Migrations = [...NEXT, ["ALTER TABLE objects DROP COLUMN etag"]];

const url = await openTestDatabase();

if (url !== undefined) {
  const openDatabase = () => new Database({ address: parsePostgresUrl(url), timers: systemTimers });

  Deno.test("servers keep running, and can start, while the next version migrates the schema", async () => {
    await using database = openDatabase();
    await emptyServer(database);
    await using fixture = await openPostgresStores(url, 2);
    const [first, second] = fixture.stores;
    if (first === undefined || second === undefined) throw new Error("there are two");
    await useAll(first, second);
    await createBucket(first, BUCKET);
    let isMigrated = false;
    const writing = fixture.stores.map(async (store, index) => {
      for (let after = 0; after < 20;) {
        if (isMigrated) after++;
        await put(store, `${index}`, `${after}`);
        assertEquals(await readText(store, `${index}`), `${after}`);
      }
    });
    await prepareSchema(database, NEXT);
    isMigrated = true;
    await Promise.all(writing);
    await removeBucket(first);
    for (const { registry, upkeep } of fixture.nodes) {
      await registry.report();
      await upkeep.scan();
    }
    await useAll(second, first);
    await prepareSchema(database, MIGRATIONS);
  });

  Deno.test("no server starts next to a running one without a valid version", async () => {
    await using database = openDatabase();
    await emptyServer(database);
    await prepareSchema(database);
    const now = "(extract(epoch FROM clock_timestamp()) * 1000)::bigint";
    const version = `nightly${SCHEMA_SUFFIX}`;
    await sql(url, `INSERT INTO nodes VALUES ('id', 'a:1', '', '${version}', 1, 1, ${now}, false)`);
    let outcome;
    prepareSchema(database).then(() => outcome = "started", (error) => outcome = error.message);
    await until(async () => {
      await sql(url, `UPDATE nodes SET seen = ${now}`);
      return outcome !== undefined;
    }, "the end of the start");
    assertMatch(outcome, /^a:1 reports no valid version.* Nothing was changed$/);
  });

  Deno.test("non-adjacent versions never write to the same tables", async () => {
    await using database = openDatabase();
    await emptyServer(database);
    {
      await using _running = await openPostgresStores(url, 1);
      // If this migration were accepted, no background job would fail before the assertion.
      await assertRejects(
        () => prepareSchema(database, [...NEXT, ["DROP TABLE laters"]]),
        Error,
        "a running cluster mixes only with the previous release",
      );
    }
    await database.read(bindQuery(statement("DELETE FROM nodes")));
    await prepareSchema(database, AFTER_NEXT);
    await using dir = await TempDir.make();
    const { code, stderr } = await runProgram(
      ["--distributed", "--port=0", `--data-dir=${dir.path}`],
      { ZS3_INDEX: url },
    );
    assertEquals({ code, stderr }, {
      code: 1,
      stderr:
        "zs3: --index: a later version of zs3 has changed the database: upgrade this server\n",
    });
  });
}

async function emptyServer(database: Database): Promise<void> {
  for (const text of ["DROP SCHEMA public CASCADE", "CREATE SCHEMA public"]) {
    await database.read(bindQuery(statement(text)));
  }
}

/** Reads and changes every table through both servers, and cleans up afterwards. */
async function useAll(one: ObjectStore, other: ObjectStore): Promise<void> {
  await createBucket(one, BUCKET);
  await put(other, "small", "1");
  await put(one, "large", pattern(300_000));
  await other.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(one, "small", "2");
  await other.delete({ bucket: BUCKET, key: "large" });
  const upload = targetOf(await createUpload(one, "parts"));
  const { number, etag } = await putPart(other, upload, 1, pattern(100_000));
  await one.completeUpload({ ...upload, parts: [{ number, etag }] });
  assertEquals(await listAllNames(other, { delimiter: "/" }), ["parts", "small"]);
  const { entries } = await one.listVersions(BUCKET, {
    prefix: "",
    delimiter: "",
    after: undefined,
    limit: 10,
  });
  assertEquals(entries.length, 5);
  await removeBucket(other);
}

async function removeBucket(store: ObjectStore): Promise<void> {
  for await (const versions of allVersions(store, BUCKET)) {
    for (const version of versions) {
      const { key, versionId = NULL_VERSION } = infoOf(version);
      await store.delete({ bucket: BUCKET, key, versionId });
    }
  }
  await store.deleteBucket(BUCKET);
}
