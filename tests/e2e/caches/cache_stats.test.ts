/** The cache statistics and metrics of real servers: with workers, and in both kinds of cluster. */

import {
  assert,
  assertEquals,
  assertMatch,
  assertNotMatch,
  assertObjectMatch,
  assertStringIncludes,
} from "@std/assert";
import {
  allow,
  endpointOf,
  makeUserAs,
  sessionOf,
  TestUser,
} from "../../support/clients/actions.ts";
import { LocalCluster } from "../../support/cluster/local_cluster.ts";
import { readMetric } from "../../support/programs/metric.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { ThreadConnections, THREADS } from "../../support/programs/thread_connections.ts";
import { until } from "../../support/until.ts";

const ROOT = { accessKeyId: "minioadmin", secretKey: "minioadmin" };
const METRICS_TOKEN = "a-token-for-prometheus";
const ENTRY = "x".repeat(100_000);

async function createCache(program: Program) {
  const root = new TestUser(endpointOf(program), ROOT);
  const request = JSON.stringify({ name: "builds", size: "1M" });
  const { text } = await root.s3("POST", "/_zs3/caches/create", request, { "x-zs3-command": "1" });
  const { writeToken } = JSON.parse(text);
  return async (endpoint, method: string, key: string, init = {}) => {
    const headers = { authorization: `Bearer ${writeToken}`, ...init.headers };
    const url = `${endpoint.origin}/builds/${key}`;
    const response = await endpoint.fetch(new Request(url, { method, ...init, headers }));
    await response.arrayBuffer();
    return response.status;
  };
}

/** Returns the report, or an empty object if it is unavailable. */
async function readReport(program: Program) {
  const root = new TestUser(endpointOf(program), ROOT);
  const { status, text } = await root.s3("GET", "/_zs3/cache-stats?bucket=builds");
  return status === 200 ? JSON.parse(text) : {};
}

Deno.test("the statistics cover all threads", { ignore: Deno.build.os !== "linux" }, async () => {
  await using program = await Program.start({
    flags: [`--threads=${THREADS}`, "--buckets=plain"],
    environment: { ZS3_METRICS_TOKEN: METRICS_TOKEN },
  });
  using threads = await ThreadConnections.open(program);
  const send = await createCache(program);
  await until(async () => (await readReport(program)).caches?.[0].usedBytes === 0, "the size");
  assertEquals((await readReport(program)).caches[0].hitRate, null);

  const server = endpointOf(program);
  const root = new TestUser(server, ROOT);
  const ann = await makeUserAs(root, server, "ann", allow("s3:*"));
  for (const [n, endpoint] of threads.endpoints.entries()) {
    assertEquals(await send(endpoint, "GET", `${n}`), 404);
    assertEquals(await send(endpoint, "PUT", `${n}`, { body: ENTRY }), 200);
    assertEquals(await send(endpoint, "HEAD", `${n}`), 200);
    assertEquals(await send(endpoint, "GET", `${n}`), 200);
    const signed = new TestUser(endpoint, ann.keys);
    for (const range of ["bytes=0-49999", "bytes=50000-"]) {
      assertEquals((await signed.s3("GET", `/builds/${n}`, undefined, { range })).status, 206);
    }
    assertEquals((await signed.s3("PUT", `/plain/${n}`, "12345")).status, 200);
    const session = sessionOf(endpoint, await signed.do("GetSessionToken"));
    assertEquals((await session.s3("GET", `/plain/${n}`)).text, "12345");
  }
  await sessionOf(server, await root.do("GetSessionToken")).s3("GET", "/plain/0");
  assert(!JSON.stringify(await readReport(program)).includes(ROOT.accessKeyId));
  const { scope, nodes, accessKeys, caches: [cache] } = await readReport(program);
  assertMatch(scope, /^Counted since the server started at \d{4}-\S+Z\.$/);
  assertEquals(nodes, undefined);
  assertObjectMatch(cache, { hits: 6, misses: 3, servedBytes: 600_000, usedBytes: 300_000 });
  assertObjectMatch(cache.accessKeys[0], { requests: 12, receivedBytes: 300_000 });
  assertObjectMatch(cache.accessKeys[1], { user: "ann", requests: 6, sentBytes: 300_000 });
  const rowOf = (key) => accessKeys.find(({ accessKey }) => accessKey === key);
  assertEquals(rowOf(ann.keys.accessKeyId).requests, 12);
  assertObjectMatch(rowOf("(temporary)"), { user: "ann", requests: 3, sentBytes: 15 });
  const sessions = 'zs3_access_key_requests_total{access_key="(temporary)",user="ann"}';
  const headers = { authorization: `Bearer ${METRICS_TOKEN}` };
  const scraped = await (await fetch(`${program.url}/_zs3/metrics`, { headers })).text();
  assertStringIncludes(scraped, `\n${sessions} 3\n`);
  // A local process without credentials learns no access key or user name.
  for (const [path, status] of [["cache-stats", 403], ["metrics", 200], ["status", 200]]) {
    const response = await fetch(`${program.url}/_zs3/${path}`);
    assertNotMatch(await response.text(), /"ann"|cache-builds-write/);
    assertEquals(response.status, status);
  }
  assertEquals(await readMetric(program, 'zs3_cache_hits_total{bucket="builds"}'), 6);

  for (let n = 3; n < 20; n++) await send(server, "PUT", `${n}`, { body: ENTRY });
  let full;
  await until(async () => {
    [full] = (await readReport(program)).caches;
    return full.evictedBytes + full.usedBytes === 2_000_000;
  }, () => JSON.stringify(full));
  assert(full.evictions >= 10 && full.evictedAgeSeconds !== null, JSON.stringify(full));
  const port = `--port=${new URL(program.url).port}`;
  const { stdout } = await runProgram(["cache", "stats", "builds", port]);
  assert(stdout.includes(scope) && /\b6[67](\.\d)?%/.test(stdout), stdout);
});

/** Uses a cache through the first two nodes, and then kills the second. */
async function sumNodes(programs: readonly Program[]): Promise<void> {
  const [first, second] = programs;
  const total = programs.length;
  const send = await createCache(first);
  const one = endpointOf(first);
  const two = endpointOf(second);
  assertEquals(await send(one, "PUT", "entry", { body: ENTRY }), 200);
  assertEquals(await send(one, "GET", "entry"), 200);
  await until(async () => await send(two, "HEAD", "entry") === 200, () => "the second node");
  assertEquals([await send(two, "GET", "entry"), await send(two, "GET", "none")], [200, 404]);
  for (const program of [first, second]) {
    let report;
    await until(async () => {
      report = await readReport(program);
      return report.nodes?.counted === total && report.caches[0].usedBytes === 100_000;
    }, () => JSON.stringify(report));
    assertMatch(report.scope, new RegExp(`^Counted on all ${total} nodes since they started `));
    assertObjectMatch(report.caches[0], { hits: 2, misses: 1, servedBytes: 200_000 });
    assertEquals(await readMetric(program, 'zs3_cache_hits_total{bucket="builds"}'), 1);
  }

  await second.stop("SIGKILL");
  let report;
  await until(
    async () => (report = await readReport(first)).nodes?.counted === total - 1,
    () => JSON.stringify(report),
  );
  assertEquals(report.nodes.total, total);
  assertMatch(report.scope, new RegExp(`too low, because \\S+:${new URL(second.url).port} sent`));
  assertEquals(report.caches[0].hits, 1);
}

Deno.test("the statistics sum the nodes of a cluster of peers", async () => {
  await using cluster = await LocalCluster.start({ nodes: 3 });
  await sumNodes(cluster.programs);
});

const database = await openTestDatabase();

Deno.test("the statistics sum the nodes with PostgreSQL", { ignore: !database }, async () => {
  const options = {
    flags: ["--distributed", `--index=${database}`],
    environment: { ZS3_CLUSTER_SECRET: crypto.randomUUID() },
  };
  await using first = await Program.start(options);
  await using second = await Program.start(options);
  await sumNodes([first, second]);
});
