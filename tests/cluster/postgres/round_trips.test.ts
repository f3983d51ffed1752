/** Counts the sequential round trips to the database that a request of an IAM identity takes. */

import { assertEquals } from "@std/assert";
import { AsyncLocalStorage } from "node:async_hooks";
import { Database } from "../../../src/cluster/postgres/index/database.ts";
import { administrator, allow, makeUser, sessionOf } from "../../support/clients/actions.ts";
import { checkListings } from "../../support/cluster/listing_round_trips.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { openPostgresStores } from "../../support/cluster/postgres_store.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";

/**
 * The round trips of each method. postgres_resources.test.ts counts those of a change on the wire.
 */
const METHODS = { find: 1, read: 1, write: 1, commit: 1, transact: 2 };

const url = await openTestDatabase();

async function untilIdle() {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setTimeout(resolve));
}

/**
 * Returns the status and the round trips of a request. Its calls are held until the node is idle,
 * and are then answered together, 30 virtual ms later. Background jobs are not counted.
 */
async function count(send) {
  await untilIdle(); // The request must not join a batch that the previous one has started.
  using patches = new DisposableStack();
  const request = new AsyncLocalStorage();
  const held = [];
  for (const [name, trips] of Object.entries(METHODS)) {
    const method = Database.prototype[name];
    patches.defer(() => Database.prototype[name] = method);
    Database.prototype[name] = function (...args) {
      if (!request.getStore()) return method.apply(this, args);
      const result = request.run(false, () => method.apply(this, args));
      return new Promise((resolve) => held.push({ trips, result, resolve }));
    };
  }
  let trips = 0;
  let isDone = false;
  const startMs = performance.now();
  performance.now = () => startMs + 30 * trips;
  patches.defer(() => delete performance.now);
  const answer = request.run(true, send).finally(() => isDone = true);
  while (!isDone) {
    await untilIdle();
    const calls = held.splice(0);
    await Promise.allSettled(calls.map(({ result }) => result));
    trips += Math.max(0, ...calls.map((call) => call.trips));
    for (const { result, resolve } of calls) resolve(result);
  }
  return [(await answer).status, trips];
}

Deno.test("a user's GET takes one round trip to PostgreSQL, and a revocation is immediate", {
  ignore: url === undefined,
}, async () => {
  await using cluster = await openPostgresStores(url, 2);
  const [server, other] = await Promise.all(
    cluster.stores.map((store) => openTestServer({ store, isCluster: true })),
  );
  const admin = administrator(other);
  await admin.s3("PUT", "/bucket");
  await admin.s3("PUT", "/bucket/key", "text");
  const user = await makeUser(server, "ann", allow(["s3:GetObject", "s3:PutObject"]));
  const session = sessionOf(server, await user.do("GetSessionToken"));
  const { accessKeyId, secretKey } = user.keys;
  const token = {
    s3(method, path, body) {
      const authorization = `Bearer ${accessKeyId}:${secretKey}`;
      const headers = { host: "localhost", authorization, "content-length": body?.length ?? 0 };
      return server.fetch(new Request(`http://localhost${path}`, { method, headers, body }));
    },
  };
  const countAll = async (caller) => ({
    get: await count(() => caller.s3("GET", "/bucket/key")),
    head: await count(() => caller.s3("HEAD", "/bucket/key")),
    inlinePut: await count(() => caller.s3("PUT", `/bucket/${crypto.randomUUID()}`, "text")),
    blockPut: await count(() => caller.s3("PUT", "/bucket/block", "text".repeat(2000))),
  });
  const expected = { get: [200, 1], head: [200, 1], inlinePut: [200, 2], blockPut: [200, 3] };
  assertEquals(await countAll(user), expected);
  assertEquals(await countAll(session), expected);

  const quota = JSON.stringify({ bytes: 1e6, whenFull: "evict" });
  await server.store.updateBucket("bucket", { settings: { quota } });
  // A write to a bucket with a quota reads the size of the object that it replaces.
  assertEquals(await countAll(token), { ...expected, inlinePut: [200, 3] });

  await admin.do("DeleteAccessKey", { UserName: "ann", AccessKeyId: accessKeyId });
  assertEquals((await user.s3("GET", "/bucket/key")).code, "InvalidAccessKeyId");
  assertEquals((await token.s3("GET", "/bucket/key")).status, 401);
});

Deno.test("a user's listing takes two round trips to PostgreSQL, and sees every change", {
  ignore: url === undefined,
}, async () => {
  await using cluster = await openPostgresStores(url, 2);
  const [server, other] = await Promise.all(
    cluster.stores.map((store) => openTestServer({ store, isCluster: true })),
  );
  await checkListings(server, other, count);
});
