/** Tests how nodes wait for their database, and how many connections and round trips they use. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { findFreePorts } from "../../support/programs/free_ports.ts";
import { LocalPostgres } from "../../../scripts/local_postgres.ts";
import { AsyncLocalStorage } from "node:async_hooks";
import { Session } from "../../../src/cluster/postgres/index/session.ts";
import { hasPostgres, sql } from "../../support/cluster/postgres.ts";
import { openPostgresStores } from "../../support/cluster/postgres_store.ts";
import { Program } from "../../support/programs/program.ts";
import { until } from "../../support/until.ts";

const ignore = !hasPostgres();
const bucket = "bkt";
const put = (store, key) =>
  store.put({
    bucket,
    key,
    body: ReadableStream.from([new TextEncoder().encode(key.padEnd(5000))]),
    finalize: () => ({ headers: {}, user: {}, tags: {}, acl: "private" }),
  });

Deno.test(
  "twenty busy nodes leave some of the default 100 connections free",
  { ignore },
  async () => {
    await using postgres = await LocalPostgres.startTemporary(false);
    assertEquals(await sql(postgres.url(), "SHOW max_connections"), [{ max_connections: "100" }]);
    await using cluster = await openPostgresStores(postgres.url(), 20);
    await cluster.stores[0].createBucket(bucket, { acl: "private" });
    await Promise.all(
      cluster.stores.flatMap((store, node) =>
        Array.from({ length: 16 }, async (_, index) => {
          const key = `${node}/${index}`;
          await put(store, key);
          assertEquals((await store.head({ bucket, key })).size, 5000);
        })
      ),
    );
    const open = await sql(postgres.url(), "SELECT 1 FROM pg_stat_activity WHERE client_port > 0");
    assert(open.length <= 81, `${open.length} connections`);
  },
);

Deno.test("a change of an object with blocks takes two round trips", { ignore }, async () => {
  await using postgres = await LocalPostgres.startTemporary(false);
  await using cluster = await openPostgresStores(postgres.url(), 1);
  const [store] = cluster.stores;
  await store.createBucket(bucket, { acl: "private" });
  const counting = new AsyncLocalStorage();
  const { query } = Session.prototype;
  using _restore = { [Symbol.dispose]: () => Session.prototype.query = query };
  Session.prototype.query = function (order) {
    const isLogin = /FROM identity|^SELECT 1 FROM objects/.test(order.text);
    const count = isLogin ? undefined : counting.getStore();
    if (count && count.pending++ === 0) count.trips++;
    return query.call(this, order).finally(() => count && count.pending--);
  };
  const write = () => put(store, "key");
  for (const change of [write, write, () => store.delete({ bucket, key: "key" })]) {
    const count = { pending: 0, trips: 0 };
    await counting.run(count, change);
    assertEquals(count.trips, 2);
  }
});

Deno.test("a node waits for its database, but not with wrong settings", { ignore }, async () => {
  await using postgres = await LocalPostgres.startTemporary(false);
  const port = findFreePorts(1);
  const start = (url) =>
    Program.start({ flags: ["--distributed", `--port=${port}`, `--index=${url}`] });
  const probe = (path) =>
    fetch(`http://127.0.0.1:${port}${path}`, { method: "HEAD" }).then(
      ({ status }) => status,
      () => 0,
    );
  await assertRejects(() => start(postgres.url("other")), Error, '"other" does not exist');
  await postgres.stop();
  const starting = start(postgres.url());
  await until(async () => await probe("/minio/health/live") === 200, "the port");
  const health = await probe("/_zs3/health");
  await postgres.startExisting();
  await using _node = await starting;
  assertEquals([health, await probe("/_zs3/health")], [503, 200]);
});
