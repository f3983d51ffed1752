// Tags: slow

/** Tests the copy on targets that are slow, busy or full, or that reorder writes. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { KiB } from "../../../src/base/limits.ts";
import { S3Client } from "../../../src/copies/remote/s3_client.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply, type Quirk } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, openRemote } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { startSource } from "../../support/copies/whole_server.ts";

const CAP = errorReply(403, "AccessDenied", "Cannot upload files, storage cap exceeded.");
const LARGE = Buffer.alloc(100 * KiB);

/** Backblaze documents that writes of one name within a second may be applied in any order. */
const reordersWrites: Quirk = async (request, next, memory) => {
  if (request.method !== "PUT" || Object.keys(request.query).length > 0) return await next(request);
  const isEarly = performance.now() - (memory.get(request.key) ?? -Infinity) < 1000;
  memory.set(request.key, performance.now());
  return isEarly ? { status: 200, headers: {}, body: Buffer.of() } : await next(request);
};

async function openWorld(...faults: Quirk[]) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  for (const fault of faults) target.faults.add(fault);
  const source = stack.use(await startSource({ dataDir: path, buckets: ["photos"] }));
  const add = (...words: string[]) =>
    source.replication(target, "add", ...words, `--to=${target.url}/copy`);
  return { target, source, add, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

Deno.test("an upload may stay silent while the kernel is still sending it", async () => {
  let requests = 0;
  await using server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (it) => {
    requests++;
    await it.bytes();
    await new Promise((resolve) => setTimeout(resolve, 200));
    return new Response();
  });
  const origin = `http://127.0.0.1:${server.addr.port}`;
  using client = new S3Client({ origin, accessKeyId: "a", secretKey: "b" }, 50);
  await client.call({ method: "PUT", bucket: "b", key: "k", body: Buffer.alloc(1000 * KiB) });
  assertEquals(requests, 1);
});

Deno.test("no request is sent before the time in Retry-After", async () => {
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  const delays = ["1"];
  const timesMs = [];
  target.faults.add(async (request, next) => {
    timesMs.push(performance.now());
    const reply = errorReply(503, "SlowDown");
    const delay = delays.shift();
    return delay ? { ...reply, headers: { "retry-after": delay } } : await next(request);
  });
  using remote = openRemote(target, "copy");
  await remote.ping();
  assert(timesMs[1] - timesMs[0] >= 990, `${timesMs}`);
  delays.push(new Date(Date.now() + 600_000).toUTCString());
  for (const _ of [1, 2]) {
    await assertRejects(() => remote.ping({ isSingleAttempt: true }), Error, "SlowDown");
  }
  assertEquals(timesMs.length, 3);
});

Deno.test("a target that reorders quick writes ends up with the last one", async () => {
  await using world = await openWorld(reordersWrites);
  const { source, target } = world;
  const { code, output } = await world.add("photos");
  assertEquals(code, 0, output);
  using remote = openRemote(target.direct, "copy");
  const read = (key: string) =>
    remote.call(key, { method: "GET" }).then(({ text }) => text, String);
  await Promise.all(["a", "b", "c"].map(async (key) => {
    await source.must("PUT", `/photos/${key}`, "old");
    await until(async () => await read(key) === "old", "the first copy");
    await source.must("PUT", `/photos/${key}`, "new");
    await until(async () => await read(key) === "new", "the second copy");
  }));
});

Deno.test("a full target pauses, and is probed with small writes until it has room", async () => {
  await using world = await openWorld();
  const { source, target } = world;
  await world.add("--all");
  await source.settle();
  target.faults.add(async (request, next) => request.method === "PUT" ? CAP : await next(request));
  target.requests.length = 0;
  for (let n = 0; n < 20; n++) await source.must("PUT", `/photos/${n}`, LARGE);
  const countPuts = (keys: RegExp) =>
    target.requests.filter(({ method, key }) => method === "PUT" && keys.test(key)).length;
  await until(() => countPuts(/\.zs3-probe\//) >= 4, "the probes");
  const uploads = countPuts(/^photos\/\d+$/);
  assert(uploads < 10, `${uploads} uploads`);
  const { problems, replication: [{ state }] } = await source.status();
  assertEquals(state, "down");
  assertMatch(`${problems}`, /storage cap exceeded/);
  target.faults.clear();
  await source.settle();
  using remote = openRemote(target.direct, "copy");
  assertEquals((await Array.fromAsync(remote.list("photos/"))).length, 20);
});

Deno.test("a nearly full target gets small files and deletions, but few large files", async () => {
  await using world = await openWorld();
  const { source, target } = world;
  await source.must("PUT", "/photos/old", "old");
  await world.add("photos", "--deletions");
  await untilCopied(source);
  let refused = 0;
  target.faults.add(async (request, next) =>
    request.body.length >= LARGE.length ? (refused++, CAP) : await next(request)
  );
  for (let n = 0; n < 20; n++) await source.must("PUT", `/photos/${n}`, LARGE);
  await source.must("PUT", "/photos/small", "small");
  await source.must("DELETE", "/photos/old");
  using remote = openRemote(target.direct, "copy");
  await until(async () => (await source.status()).replication[0].failedObjects === 20, "failures");
  await until(async () => await remote.head("small") && !await remote.head("old"), "the others");
  assert(refused < 10, `${refused} uploads`);
});

Deno.test("add refuses a target that cannot answer the requests of a restore", async () => {
  await using world = await openWorld();
  const refusals = {
    // The first two are the documented limits of AWS's directory buckets.
    "start with a prefix": ({ query }) => /\.zs3-probe\/.*[^/]$/.test(query.prefix ?? ""),
    "after a name": ({ query }) => "start-after" in query,
    "second page": ({ query }) => "continuation-token" in query,
    "part of an object": ({ headers }) => "range" in headers,
  };
  for (const [what, isRefused] of Object.entries(refusals)) {
    world.target.faults.clear();
    world.target.faults.add(async (request, next) =>
      isRefused(request) ? errorReply(400, "InvalidRequest") : await next(request)
    );
    await assertRejects(() => world.add("--all"), Error, `${what}, which a restore needs`);
  }
});
