/** Tests when a node trusts its database with deletions. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { cpSync } from "node:fs";
import { LocalPostgres } from "../../../scripts/local_postgres.ts";
import { systemRandom as random } from "../../../src/base/async/clock.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { parsePostgresUrl } from "../../../src/cluster/postgres/index/address.ts";
import { Database } from "../../../src/cluster/postgres/index/database.ts";
import { removeHold, ROLLED_BACK } from "../../../src/cluster/postgres/index/holds.ts";
import {
  addEvent,
  listEvents,
  removeEvents,
} from "../../../src/cluster/postgres/index/postgres_events.ts";
import { prepareSchema } from "../../../src/cluster/postgres/index/schema.ts";
import { bindQuery, statement } from "../../../src/cluster/postgres/index/statement.ts";
import { openMarkFile } from "../../../src/cluster/postgres/mark_file.ts";
import { DatabaseMarks } from "../../../src/cluster/postgres/marks.ts";
import { PostgresReferences } from "../../../src/cluster/postgres/references.ts";
import {
  emptyDatabase,
  hasPostgres,
  openTestDatabase,
  sql,
} from "../../support/cluster/postgres.ts";
import { connect } from "../../support/cluster/postgres_store.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const url = await openTestDatabase();
const PING = bindQuery(statement("SELECT 1"));
const commit = (database) => database.transact([], () => ({ writes: [PING], answer: undefined }));
const dump = (name) => sql(url, `CREATE TABLE ${name} AS TABLE objects`);
const restore = (name) => sql(url, "DELETE FROM objects", `INSERT INTO objects TABLE ${name}`);
const beat = async (
  marks,
  options?,
) => (await marks.advance(options), marks.holds.map(({ kind }) => kind));

function test(name: string, body): void {
  Deno.test(`marks: ${name}`, { ignore: url === undefined }, async () => {
    await emptyDatabase(url);
    await using database = connect(url);
    await prepareSchema(database);
    await body((id, savedMark) => new DatabaseMarks({ id, database, random, savedMark }), database);
  });
}

test(
  "an earlier or a diverged database stops all nodes from collecting",
  async (open, database) => {
    const marks = open("a");
    const references = new PostgresReferences(database, marks);
    await references.catchUp();
    await dump("early");
    for (let count = 0; count < 20; count++) assertEquals(await beat(marks), []);
    await dump("late");
    for (const name of ["early", "late"]) {
      await restore(name);
      const newcomer = open(name);
      await beat(newcomer);
      await assertRejects(() => references.catchUp(), Error, "awaits confirmation");
      assertEquals(await beat(newcomer), [ROLLED_BACK.kind]);
      await removeHold(database, ROLLED_BACK);
      await references.catchUp();
    }
  },
);

test("a new connection notices a rollback before the next heartbeat", async (open, database) => {
  const marks = open("a");
  await dump("early");
  await beat(marks);
  await restore("early");
  assert(marks.isTrusted);
  await sql(
    url,
    `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
    WHERE datname = current_database() AND pid <> pg_backend_pid()`,
  );
  await database.read(PING);
  assert(!marks.isTrusted);
});

test("new nodes wait for an earlier node or for the operator", async (open) => {
  await beat(open("gone"));
  const one = open("b");
  const other = open("c");
  for (const marks of [one, other, one, other]) {
    assertEquals(await beat(marks), ["cluster-unconfirmed"]);
  }
  assertEquals(await beat(one, { isConfirmed: true }), []);
  assertEquals(await beat(other), []);
});

test("the heartbeat of an earlier release stands for its mark", async (open) => {
  await sql(url, "INSERT INTO nodes VALUES ('old', '', '', '', 1, 1, 1, false)");
  const marks = open("new");
  assertEquals(await beat(marks), ["cluster-unconfirmed"]);
  await sql(url, "UPDATE nodes SET seen = 2");
  assertEquals(await beat(marks), []);
  assertEquals(await beat(open("old")), []);
  await sql(url, "DELETE FROM objects");
  assertEquals(await beat(open("old", { isCopy: true })), ["cluster-unconfirmed"]);
});

test(
  "a mark is saved after changes, and is not copied with its directory",
  async (open, database) => {
    await using temp = await TempDir.make();
    const fileOf = (name) => openMarkFile(`${temp.path}/${name}`, (error) => assert(!error));
    Deno.mkdirSync(`${temp.path}/node/.index`, { recursive: true });
    Deno.writeTextFileSync(`${temp.path}/node/.node_id`, "a");
    await sql(url, "DELETE FROM receipts");
    const marks = open("a", await fileOf("node"));
    await beat(marks);
    const { mark } = await fileOf("node");
    await beat(marks);
    assertEquals((await fileOf("node")).mark, mark, "an idle node writes nothing");
    await dump("early");
    await commit(database);
    await marks.close();
    cpSync(`${temp.path}/node`, `${temp.path}/copy`, { recursive: true, preserveTimestamps: true });
    assert((await fileOf("copy")).isCopy);
    assertEquals(await beat(open("a", await fileOf("copy"))), ["cluster-unconfirmed"]);
    assertEquals(await beat(open("a", await fileOf("node"))), []);
    await restore("early");
    assertEquals(await beat(open("a", await fileOf("node"))), [ROLLED_BACK.kind]);
  },
);

test("a fast clock stops neither the saving of marks nor the watch", async (open, database) => {
  const timers = Object.create(systemTimers, { now: { value: () => Date.now() + 3_600_000 } });
  await using fast = new Database({ address: parsePostgresUrl(url), timers });
  await commit(fast);
  for (let round = 0; round < 2; round++) await fast.deleteExpiredReceipts();
  const saved = [];
  const marks = open("a", { save: (mark) => saved.push(mark) });
  await beat(marks);
  await using other = connect(url);
  await commit(other);
  await beat(marks);
  assertEquals(saved.length, 2);
  await commit(database);
  await sql(url, "DELETE FROM receipts");
  assertEquals(await beat(marks), [ROLLED_BACK.kind]);
});

test("a checkpoint applies only to the next process", async (open) => {
  const saved = { mark: undefined, save: (mark) => saved.mark = mark };
  const marks = open("a", saved);
  await marks.open();
  await marks.close("checkpoint");
  const snapshot = { ...saved };
  assertEquals(await open("a", saved).open(), "checkpoint");
  assertEquals(await open("a", saved).open(), undefined);
  assertEquals(await open("a", snapshot).open(), undefined);
});

test("an expired receipt is not a lost commit", async (open, database) => {
  const marks = open("a");
  await beat(marks);
  database.onCommit("1");
  for (let round = 0; round < 2; round++) await database.deleteExpiredReceipts();
  assertEquals(await beat(marks), []);
});

test("a delivered event does not remove another one that has its number", async (_, database) => {
  const queue = { bucket: "bkt", target: "hook" };
  await database.read(addEvent({ ...queue, key: "a", text: "lost" }));
  const delivered = await listEvents(database, queue, 1);
  await sql(url, "TRUNCATE events RESTART IDENTITY");
  await database.read(addEvent({ ...queue, key: "a", text: 'a "new" one' }));
  await removeEvents(database, delivered);
  const waiting = await listEvents(database, queue, 1);
  assertEquals(waiting[0].sequencer, delivered[0].sequencer);
  await removeEvents(database, waiting);
  assertEquals(await listEvents(database, queue, 1), []);
});

Deno.test(
  "marks: a failover is reported only if it lost a commit",
  { ignore: !hasPostgres() },
  async () => {
    await using primary = await LocalPostgres.startTemporary(false);
    await using standby = await primary.startStandby();
    const both = primary.url().replace(/\/postgres$/, `,127.0.0.1:${standby.port}$&`);
    await using unlucky = connect(both);
    await using lucky = connect(both);
    await prepareSchema(lucky);
    const marks = [lucky, unlucky].map((database, id) =>
      new DatabaseMarks({ id: `${id}`, database, random })
    );
    for (const each of marks) await beat(each, { isConfirmed: true });
    await commit(lucky);
    const [{ lsn }] = await sql(primary.url(), "SELECT pg_current_wal_lsn() AS lsn");
    const replayed = `SELECT 1 WHERE pg_last_wal_replay_lsn() >= '${lsn}'`;
    await until(async () => (await sql(standby.url(), replayed)).length > 0, "the standby");
    await sql(standby.url(), "SELECT pg_promote()");
    await commit(unlucky);
    await primary.stop("immediate");
    await commit(unlucky);
    assertEquals(await beat(marks[0]), []);
    assert(!marks[0].mayCollect, "the other node has not looked for its commits");
    await sql(standby.url(), "UPDATE objects SET modified = 0");
    assertEquals(await beat(marks[0]), ["commits-unverified"]);
    assertEquals(await beat(marks[1]), [ROLLED_BACK.kind]);
    await removeHold(lucky, ROLLED_BACK);
    assertEquals([await beat(marks[0]), marks[0].mayCollect], [[], true]);
  },
);

test("only a node that died around a failover needs a confirmation", async (open, database) => {
  const failOver = () => sql(url, "UPDATE objects SET meta = 'earlier' WHERE meta <> ''");
  const saved = { mark: undefined, save: (mark) => saved.mark = mark };
  const stopped = open("a", saved);
  await beat(stopped);
  await beat(open("retired"), { isConfirmed: true });
  await sql(url, "UPDATE objects SET modified = 0");
  await beat(stopped);
  await stopped.close();
  await failOver();
  assertEquals(await beat(open("a", saved)), []);
  await failOver();
  const marks = open("a", saved);
  assertEquals(await beat(marks), ["commits-unverified"]);
  const references = new PostgresReferences(database, marks);
  await assertRejects(() => references.catchUp(), Error, "awaits confirmation");
  assertEquals(await beat(marks, { isConfirmed: true }), []);
  await references.catchUp();
});
