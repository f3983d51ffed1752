/** Each way of setting up a database either works, or is refused at startup with the reason. */

import { assertEquals, assertGreater, assertRejects, assertStringIncludes } from "@std/assert";
import pg from "pg";
import { LocalPostgres } from "../../../scripts/local_postgres.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { StartError } from "../../../src/base/start_error.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import { Connector } from "../../../src/cluster/postgres/index/connector.ts";
import { Database } from "../../../src/cluster/postgres/index/database.ts";
import { checkForServing } from "../../../src/cluster/postgres/index/database_check.ts";
import {
  findIdentity,
  MIGRATIONS,
  prepareSchema,
} from "../../../src/cluster/postgres/index/schema.ts";
import { bindQuery, statement } from "../../../src/cluster/postgres/index/statement.ts";
import {
  BUCKET,
  createBucket,
  listAllNames,
  PLAIN_META,
  put,
  readText,
} from "../../contract/object_store/support.ts";
import { administrator, endpointOf } from "../../support/clients/actions.ts";
import { findPgBouncer, startPgBouncer } from "../../support/cluster/pgbouncer.ts";
import { hasPostgres, sql } from "../../support/cluster/postgres.ts";
import { openPostgresStores } from "../../support/cluster/postgres_store.ts";
import { Program } from "../../support/programs/program.ts";

const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };

const ignore = !hasPostgres();
const postgres = ignore ? undefined : await LocalPostgres.startTemporary(false);
Deno.test.afterAll(() => postgres?.[Symbol.asyncDispose]());

let databases = 0;

/** Creates a database and a role of the same name that owns it. `$` in SQL stands for that name. */
async function createDatabase(options = "") {
  const name = `db${++databases}`;
  const adminUrl = postgres?.url(name) ?? "";
  await sql(
    postgres?.url() ?? "",
    `CREATE ROLE ${name} LOGIN`,
    `CREATE DATABASE ${name} OWNER ${name} TEMPLATE template0 ${options}`,
  );
  return {
    adminUrl,
    url: adminUrl.replace("postgres@", `${name}@`),
    run: (...statements: string[]) =>
      sql(adminUrl, ...statements.map((text) => text.replaceAll("$", name))),
  };
}

function open(url: string): Database {
  return new Database({ address: parsePostgresUrl(url), timers: systemTimers });
}

async function start(url: string): Promise<string> {
  await using database = open(url);
  await prepareSchema(database);
  return await findIdentity(database);
}

/** Exercises text, ordering and concurrent transactions through two nodes. */
async function assertWorks(url: string): Promise<void> {
  await using fixture = await openPostgresStores(url, 2);
  const [one, other] = fixture.stores;
  if (one === undefined || other === undefined) throw new Error("there are two stores");
  await createBucket(one, BUCKET);
  const keys = ["B", "a", "a-b", "a/1", "a/2", "ab", "é", "日本"];
  const meta = { ...PLAIN_META, tags: { city: "東京 \\ 🙂" } };
  await Promise.all(keys.map((key) => put(one, key, key, { meta })));
  assertEquals(await readText(other, "日本"), "日本");
  assertEquals((await other.head({ bucket: BUCKET, key: "é" })).meta.tags, meta.tags);
  assertEquals(
    await listAllNames(other, { delimiter: "/" }),
    ["B", "a", "a-b", "a/", "ab", "é", "日本"],
  );
  await one.updateBucket(BUCKET, { versioning: "Enabled" });
  await Promise.all(Array.from({ length: 40 }, (_, n) => put(n % 2 ? one : other, "v", `${n}`)));
  const query = { prefix: "v", delimiter: "", after: undefined, limit: 100 };
  assertEquals((await one.listVersions(BUCKET, query)).entries.length, 40);
  assertEquals(await one.findOutage("writes"), undefined);
}

const HOSTILE_DEFAULTS = {
  default_transaction_isolation: "repeatable read",
  synchronous_commit: "off",
  client_min_messages: "error",
  client_encoding: "LATIN1",
  standard_conforming_strings: "off",
  bytea_output: "escape",
  lock_timeout: "1ms",
  statement_timeout: "10s",
};

/** Checks the settings inside a transaction and outside of one. */
async function assertSettings(url: string): Promise<void> {
  await using database = open(url);
  const show = bindQuery(statement(
    `SELECT ARRAY[current_setting('transaction_isolation'), current_setting('synchronous_commit'),
      current_setting('statement_timeout'), current_setting('enable_seqscan')] AS settings`,
  ));
  const expected = [{ settings: ["read committed", "on", "30s", "off"] }];
  assertEquals(await database.read(show), expected);
  assertEquals(await database.find(show), expected);
  const rows = await database.transact([show], ([found]) => ({ writes: [], answer: found }));
  assertEquals(rows, expected);
}

Deno.test("the defaults of a database do not weaken or break anything", { ignore }, async () => {
  const { url, run } = await createDatabase();
  const defaults = Object.entries(HOSTILE_DEFAULTS);
  await run(...defaults.map(([name, value]) => `ALTER DATABASE $ SET ${name} = '${value}'`));
  await assertWorks(url);
  await assertSettings(url);
});

Deno.test("binary columns are read exactly, in both formats", { ignore }, async () => {
  await using database = open((await createDatabase()).url);
  const echo = statement("SELECT $1::bytea AS bytes, set_config('bytea_output', $2, true)");
  const values = [0, 1, 256, 3000, 100_000]
    .map((length) => Uint8Array.from({ length }, (_, index) => index + length));
  for (const format of ["hex", "escape"]) {
    const reads = values.map((bytes) => database.read(bindQuery(echo, bytes, format)));
    const found = await Promise.all(reads);
    const wrong = values.filter((bytes, index) =>
      bytes.toHex() !== (found[index]?.[0]?.["bytes"] as Uint8Array).toHex()
    );
    assertEquals(wrong.map(({ length }) => `${length} bytes as ${format}`), []);
  }
});

Deno.test("a linguistic collation and SQL_ASCII work", { ignore }, async () => {
  await assertWorks((await createDatabase("LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")).url);
  await assertWorks((await createDatabase("ENCODING 'SQL_ASCII'")).url);
});

Deno.test("a role with few connections and no right to create works", { ignore }, async () => {
  const { url, adminUrl, run } = await createDatabase();
  await start(adminUrl);
  await run(
    "ALTER DATABASE $ OWNER TO postgres",
    "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO $",
  );
  await assertRejects(() => start(url), StartError, "GRANT USAGE ON public.events_seq_seq TO");
  await run("GRANT USAGE ON events_seq_seq TO $", "ALTER ROLE $ CONNECTION LIMIT 12");
  await assertWorks(url);
});

Deno.test("the tables may live in any schema of the search path", { ignore }, async () => {
  const { url, run } = await createDatabase();
  const identity = await start(url);
  // The default search path puts a schema named after the role before "public".
  await run("CREATE SCHEMA $ AUTHORIZATION $", "CREATE SCHEMA own AUTHORIZATION $");
  assertEquals(await start(url), identity);
  await assertWorks(`${url}?options=-c%20search_path%3Down`);
  assertEquals(await run("SELECT name FROM own.buckets"), [{ name: BUCKET }]);
});

Deno.test("an unsuitable database is refused, and nothing is created", { ignore }, async () => {
  const latin = await createDatabase("ENCODING 'LATIN1'");
  await assertRejects(() => start(latin.url), StartError, "encoding LATIN1");
  const { url, run } = await createDatabase();
  const cases = [
    [
      "ALTER DATABASE $ OWNER TO postgres",
      "GRANT CREATE ON SCHEMA public",
      "GRANT CREATE ON SCHEMA public TO $",
    ],
    ["ALTER ROLE $ SET search_path = absent", "search_path", "ALTER ROLE $ RESET ALL"],
    ["ALTER ROLE $ SET default_transaction_read_only = on", "read-only", "ALTER ROLE $ RESET ALL"],
    ["CREATE TABLE events(id int, name text)", "the table events", "DROP TABLE events"],
    [
      "CREATE TABLE schema_version(version text)",
      "the table schema_version",
      "DROP TABLE schema_version",
    ],
  ] as const;
  for (const [damage, reason, repair] of cases) {
    await run(damage);
    await assertRejects(() => start(url), StartError, reason);
    await run(repair);
    assertEquals(await run("SELECT 1 FROM pg_tables WHERE schemaname = 'public'"), []);
  }
  await start(url);
});

Deno.test(
  "unusable tables are refused with the statement that repairs them",
  { ignore },
  async () => {
    const { url, run } = await createDatabase();
    await start(url);
    for (
      const damage of [
        "REVOKE UPDATE, DELETE ON refs FROM $",
        "ALTER TABLE refs ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY",
        "ALTER TABLE objects SET UNLOGGED",
        "ALTER TABLE versions REPLICA IDENTITY DEFAULT; CREATE PUBLICATION p FOR ALL TABLES",
        "ALTER TABLE objects REPLICA IDENTITY NOTHING",
      ]
    ) {
      await run(damage);
      const { message } = await assertRejects(() => start(url), StartError);
      await run(message.replace(/.*: /, ""));
    }
    await assertWorks(url);
    await run("DROP TABLE parts");
    await assertRejects(() => start(url), StartError, "the table parts is missing");
  },
);

Deno.test(
  "a database that is reconfigured later gives 503 until repaired",
  { ignore },
  async () => {
    const cases = [
      ["REVOKE INSERT ON receipts FROM $", "GRANT INSERT ON receipts TO $", "permission denied"],
      [
        "ALTER ROLE $ SET default_transaction_read_only = on",
        "ALTER ROLE $ RESET ALL",
        "read-only",
      ],
      ["ALTER ROLE $ SET search_path = absent", "ALTER ROLE $ RESET ALL", "does not exist"],
      ["ALTER ROLE $ NOLOGIN", "ALTER ROLE $ LOGIN", "not permitted to log in"],
      [
        "UPDATE identity SET id = id || 'x'",
        "UPDATE identity SET id = rtrim(id, 'x')",
        "another zs3",
      ],
    ] as const;
    await Promise.all(cases.map(async ([damage, repair, reason]) => {
      const { url, run } = await createDatabase();
      await using fixture = await openPostgresStores(url, 1);
      for (const store of fixture.stores) {
        await createBucket(store, BUCKET);
        await run(
          damage,
          "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '$'",
        );
        const [error, outage] = await Promise.all([
          assertRejects(() => put(store, "key", "refused"), S3Error),
          store.findOutage("writes"),
        ]);
        assertEquals([error.code, typeof outage], ["ServiceUnavailable", "string"], damage);
        assertStringIncludes(String(error.cause), reason);
        await run(repair);
        await put(store, "key", "accepted");
        assertEquals(await store.findOutage("writes"), undefined);
      }
    }));
  },
);

Deno.test(
  "a publication that is created while servers run breaks nothing",
  { ignore },
  async () => {
    const { url, run } = await createDatabase();
    await using fixture = await openPostgresStores(url, 1);
    const [store] = fixture.stores;
    await createBucket(store, BUCKET);
    await store.updateBucket(BUCKET, { versioning: "Enabled" });
    const { versionId } = await put(store, "key", "first");
    await put(store, "key", "second");
    await run("CREATE PUBLICATION everything FOR ALL TABLES");
    await store.delete({ bucket: BUCKET, key: "key", versionId });
    // PostgreSQL refuses even an empty delete from a published table that has no replica identity.
    const tables = await run("SELECT tablename FROM pg_publication_tables");
    assertGreater(tables.length, 10);
    await run(...tables.map(({ tablename }) => `DELETE FROM ${tablename} WHERE false`));
  },
);

Deno.test("an upgrade adds the replica identity, or starts without it", { ignore }, async (t) => {
  const FIX = "ALTER TABLE versions REPLICA IDENTITY USING INDEX versions_by_key";
  /** Returns a database with the schema of 0.3.0. */
  const createOld = async () => {
    const created = await createDatabase();
    await using database = open(created.url);
    await prepareSchema(database, MIGRATIONS.slice(0, 1));
    return created;
  };
  const isWarned = async (url: string) => {
    await using database = open(url);
    await prepareSchema(database);
    return (await checkForServing(database) ?? "").includes(FIX);
  };

  await t.step("in a database that is already published", async () => {
    const { url, run } = await createOld();
    await run("CREATE PUBLICATION everything FOR ALL TABLES");
    assertEquals(await isWarned(url), false);
    await run("DELETE FROM versions");
  });
  await t.step("an identity that the operator chose stays", async () => {
    const { url, run } = await createOld();
    await run("ALTER TABLE versions REPLICA IDENTITY FULL");
    assertEquals(await isWarned(url), false);
    const found = await run("SELECT relreplident FROM pg_class WHERE relname = 'versions'");
    assertEquals(found, [{ relreplident: "f" }]);
  });
  await t.step("a role that does not own the table gets a warning", async () => {
    const { url, run } = await createOld();
    await run("ALTER TABLE versions OWNER TO postgres", "GRANT ALL ON versions TO $");
    assertEquals(await isWarned(url), true);
    await run(FIX);
    assertEquals(await isWarned(url), false);
  });
  await t.step("a long reader, such as pg_dump, does not stop the upgrade", async () => {
    const { url } = await createOld();
    const reader = new pg.Client({ connectionString: url, ssl: false });
    await reader.connect();
    await using _ending = { [Symbol.asyncDispose]: () => reader.end() };
    await reader.query("BEGIN; LOCK TABLE versions IN ACCESS SHARE MODE");
    assertEquals(await isWarned(url), true);
  });
  await t.step("a read-only database can still be opened for a backup", async () => {
    const { url, run } = await createOld();
    await run("ALTER ROLE $ SET default_transaction_read_only = on");
    await start(url);
  });
});

Deno.test("the program names what is wrong with its database", { ignore }, async () => {
  const { url, run } = await createDatabase();
  const startProgram = () =>
    Program.start({ flags: ["--distributed"], environment: { ZS3_INDEX: url } });
  {
    await using program = await startProgram();
    await run("REVOKE SELECT ON buckets FROM $");
    const { code } = await administrator(endpointOf(program), ROOT).s3("GET", "/bucket/key");
    assertEquals(code, "ServiceUnavailable");
    const { stderr } = await program.stop();
    assertStringIncludes(stderr, "permission denied for table buckets");
    assertStringIncludes(stderr, "fsync = off");
  }
  await run("GRANT SELECT ON buckets TO $", "ALTER ROLE $ SET default_transaction_read_only = on");
  await assertRejects(startProgram, Error, "zs3: --index: the database is read-only");
});

Deno.test("a host that never answers is skipped after connect_timeout", { ignore }, async () => {
  using silent = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { url } = await createDatabase();
  const hosts = url.replace("@", `@127.0.0.1:${silent.addr.port},`);
  const session = await new Connector(parsePostgresUrl(`${hosts}?connect_timeout=3`)).connect();
  assertEquals((await session.query(bindQuery(statement("SELECT 1 AS one")))).rows, [{ one: 1 }]);
  session.close();
  await session.closed;
});

Deno.test("PgBouncer in statement mode is refused with its reason", {
  ignore: ignore || findPgBouncer() === undefined,
}, async () => {
  await using pooler = await startPgBouncer(postgres?.port ?? 0, "pool_mode = statement");
  const connector = new Connector(parsePostgresUrl(pooler.url));
  await assertRejects(() => connector.connect(), Error, "not allowed in statement pooling mode");
});

for (const mode of ["session", "transaction"]) {
  Deno.test(`PgBouncer works in ${mode} mode, with fewer connections than the nodes ask for`, {
    ignore: ignore || findPgBouncer() === undefined,
  }, async () => {
    await sql(postgres?.url() ?? "", "ALTER DATABASE postgres SET synchronous_commit = off");
    await sql(
      postgres?.url() ?? "",
      "ALTER DATABASE postgres SET default_transaction_isolation = 'repeatable read'",
    );
    await using pooler = await startPgBouncer(
      postgres?.port ?? 0,
      `pool_mode = ${mode}`,
      "default_pool_size = 8",
    );
    await assertWorks(pooler.url);
    await assertSettings(pooler.url);
    // No setting leaks to other clients of the pooler.
    assertEquals(await sql(pooler.url, "SHOW enable_seqscan"), [{ enable_seqscan: "on" }]);
  });
}
