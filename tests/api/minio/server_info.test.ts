import { assertEquals } from "@std/assert";
import { getServerInfo } from "../../../src/api/minio/server_info.ts";

async function describe(status: object) {
  const operator = { summarize: () => Promise.resolve({ version: "2", ...status }) };
  const request = { headers: new Headers({ host: "here:1" }) };
  return JSON.parse(
    JSON.stringify(
      await getServerInfo({
        operator,
        request,
        services: { webhooks: [], store: { listBuckets: () => [{}] } },
      }),
    ),
  );
}

Deno.test("mc admin info marks totals that are unknown, incomplete or stale", async () => {
  const totals = { buckets: 1, objects: 2, bytes: 3, countedAgeSeconds: 0 };
  assertEquals((await describe(totals)).objects, { count: 2 });
  for (
    const [status, count, error] of [
      [{}, null, "are unknown, not 0"],
      [{ ...totals, indexing: { filesAdded: 2, foldersLeft: 1 } }, 2, "are still being counted"],
      [{ ...totals, countedAgeSeconds: 120 }, 2, "were counted 2 minutes ago"],
    ]
  ) {
    const { buckets, objects, servers } = await describe(status);
    assertEquals([buckets, objects], [{ count: 1 }, {
      count,
      error: `usage and objects ${error}`,
    }]);
    assertEquals(servers[0].version, `zs3 2 (${objects.error})`);
  }
});

Deno.test("mc admin info shows each node's own state, version and uptime", async () => {
  const { mode, servers } = await describe({
    isReady: false,
    objects: 0,
    nodes: [
      { address: "a:1", isReachable: true, silentSeconds: 0, version: "1", uptimeSeconds: 7 },
      { address: "b:1", isReachable: false, silentSeconds: 1 },
    ],
  });
  assertEquals([mode, ...servers], [
    "initializing",
    { endpoint: "a:1", state: "online", uptime: 7, version: "zs3 1" },
    { endpoint: "b:1", state: "offline", version: "zs3 of an unknown version" },
  ]);
});
