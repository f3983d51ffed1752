/** Counts the sequential round trips between peers that a request of an IAM identity takes. */

import { assert, assertEquals } from "@std/assert";
import { administrator, allow, makeUser, sessionOf } from "../../support/clients/actions.ts";
import { checkListings } from "../../support/cluster/listing_round_trips.ts";
import { openMemoryCluster } from "../../support/cluster/memory_cluster.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";

/** Holds the calls for records until the node is idle, and delivers them 30 virtual ms later. */
function countRoundTrips(nodes) {
  let held = undefined;
  let nowMs = 0;
  for (const node of nodes) {
    const handle = node.handle.bind(node);
    node.handle = async (from, message) => {
      if (held && /^record\.(read|write|changes|fetch)$/.test(message.kind)) {
        await new Promise((resolve) => held.push(resolve));
      }
      return await handle(from, message);
    };
  }
  return async (send) => {
    held = [];
    nowMs = performance.now();
    performance.now = () => nowMs;
    let trips = 0;
    let isDone = false;
    const answer = send().finally(() => isDone = true);
    while (!isDone) {
      for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setTimeout(resolve));
      if (held.length > 0 && !isDone) {
        trips = trips + 1;
        nowMs = nowMs + 30;
      }
      for (const deliver of held.splice(0)) deliver();
    }
    held = undefined;
    delete performance.now;
    return [(await answer).status, trips];
  };
}

Deno.test("a user's GET takes one round trip, and a revocation is immediate", async () => {
  await using cluster = await openMemoryCluster(3);
  const [server, other] = await Promise.all(
    cluster.nodes.map(({ store }) => openTestServer({ store, isCluster: true })),
  );
  const admin = administrator(other);
  await admin.s3("PUT", "/bucket");
  await admin.s3("PUT", "/bucket/key", "text");
  const user = await makeUser(server, "ann", allow(["s3:GetObject", "s3:PutObject"]));
  const session = sessionOf(server, await user.do("GetSessionToken"));
  const count = countRoundTrips(cluster.nodes);

  for (const caller of [user, session]) {
    assertEquals(await count(() => caller.s3("GET", "/bucket/key")), [200, 1]);
    assertEquals(await count(() => caller.s3("HEAD", "/bucket/key")), [200, 1]);
    const [status, trips] = await count(() => caller.s3("PUT", "/bucket/new", "text"));
    assert(status === 200 && trips <= 3, `${status} after ${trips} round trips`);
  }
  assertEquals((await user.s3("GET", "/bucket/missing")).code, "AccessDenied");

  const quota = JSON.stringify({ bytes: 1e6, whenFull: "evict" });
  await server.store.updateBucket("bucket", { settings: { quota } });
  const { accessKeyId, secretKey } = user.keys;
  const headers = { host: "localhost", authorization: `Bearer ${accessKeyId}:${secretKey}` };
  const getWithToken = () => server.fetch(new Request("http://localhost/bucket/key", { headers }));
  assertEquals(await count(getWithToken), [200, 1]);

  await admin.do("DeleteAccessKey", { UserName: "ann", AccessKeyId: accessKeyId });
  assertEquals((await user.s3("GET", "/bucket/key")).code, "InvalidAccessKeyId");
  assertEquals((await getWithToken()).status, 401);
});

Deno.test("a user's listing takes two round trips, and sees every acknowledged change", async () => {
  await using cluster = await openMemoryCluster(3);
  const [server, other] = await Promise.all(
    cluster.nodes.map(({ store }) => openTestServer({ store, isCluster: true })),
  );
  await checkListings(server, other, countRoundTrips(cluster.nodes));
});
