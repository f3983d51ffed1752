/** ListenBucketNotification: authorization, the subscriber limit and slow subscribers. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { REREAD_MS } from "../../../src/api/auth/keyring.ts";
import { openLines } from "../../../src/api/s3/notification/event_lines.ts";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { memoryFor } from "../../../src/base/memory.ts";
import type { FileStore } from "../../../src/standalone/file_store.ts";
import { administrator, allow, makeUser } from "../../support/clients/actions.ts";
import { openTestServer, type TestServer, type Who } from "../../support/clients/s3_client.ts";

const EVENTS = "events=s3%3AObjectCreated%3A%2A";

function listen(server: TestServer, who: Who, target: string): Promise<Response> {
  const headers = server.headers(who, "GET", target);
  return server.fetch(new Request(`http://localhost:9000${target}`, { headers }));
}

Deno.test("owners can subscribe to their buckets, and administrators to all buckets", async () => {
  const server = await openTestServer();
  await server.as("alice")("PUT", "/bkt");
  const statuses = [];
  for (
    const [who, target] of [
      ["alice", `/bkt?${EVENTS}`],
      ["admin", `/?${EVENTS}`],
      ["bob", `/bkt?${EVENTS}`],
      ["alice", `/?${EVENTS}`],
      ["anonymous", `/bkt?${EVENTS}`],
      ["alice", `/nothere?${EVENTS}`],
      ["alice", "/bkt?events=s3%3ANothing"],
    ] as const
  ) {
    const { status, body } = await listen(server, who, target);
    await body?.cancel();
    statuses.push(status);
  }
  assertEquals(statuses, [200, 200, 403, 403, 403, 404, 400]);
});

Deno.test("a subscriber receives only its bucket's events, as JSON lines", async () => {
  const server = await openTestServer();
  const send = server.as("admin");
  for (const bucket of ["bkt", "other"]) await send("PUT", `/${bucket}`);
  const { body } = await listen(server, "admin", `/bkt?${EVENTS}&prefix=a`);
  await send("PUT", "/other/a", { body: "1" });
  await send("PUT", "/bkt/b", { body: "1" });
  await send("PUT", "/bkt/a/c", { body: "1" });
  const { listeners } = server.store as FileStore;
  listeners.endAll();
  const text = await new Response(body).text();
  assertMatch(text, /^\{"EventName":"s3:ObjectCreated:Put","Key":"bkt\/a\/c",[^\n]*\}\n$/);
  assert(listeners.isEmpty);
});

Deno.test("a subscriber who loses permission receives no more events", async () => {
  const server = await openTestServer();
  const admin = administrator(server);
  const send = server.as("admin");
  await send("PUT", "/bkt");
  const ann = await makeUser(server, "ann", allow("s3:*"));
  const url = await ann.presign(`/bkt?${EVENTS}`);
  const { status, body } = await listen(server, "anonymous", url);
  assertEquals(status, 200);
  await send("PUT", "/bkt/a", { body: "1" });
  const key = { UserName: "ann", AccessKeyId: ann.keys?.accessKeyId ?? "" };
  await admin.do("UpdateAccessKey", { ...key, Status: "Inactive" });
  await delay(2 * REREAD_MS);
  await send("PUT", "/bkt/b", { body: "1" });
  (server.store as FileStore).listeners.endAll();
  assertMatch(await new Response(body).text(), /^[^\n]*"bkt\/a"[^\n]*\n$/);
});

Deno.test("a previous owner receives no events from a recreated bucket", async () => {
  const server = await openTestServer();
  await server.as("alice")("PUT", "/bkt");
  const { body } = await listen(server, "alice", `/bkt?${EVENTS}`);
  await server.as("alice")("DELETE", "/bkt");
  await server.as("bob")("PUT", "/bkt");
  await server.as("bob")("PUT", "/bkt/a", { body: "1" });
  (server.store as FileStore).listeners.endAll();
  assertEquals(await new Response(body).text(), "");
});

Deno.test("a long bucket policy does not limit how many events a subscriber receives", async () => {
  const server = await openTestServer();
  const send = server.as("alice");
  await send("PUT", "/bkt");
  const Statement = {
    Effect: "Deny",
    Principal: "*",
    Action: "s3:*",
    Resource: ["arn:aws:s3:::bkt", "arn:aws:s3:::bkt/*"],
    Condition: { StringEquals: { "aws:SecureTransport": Array(4000).fill("a") } },
  };
  const body = JSON.stringify({ Version: "2012-10-17", Statement });
  assertEquals((await send("PUT", "/bkt?policy", { body })).status, 204);
  const lines = (await listen(server, "alice", `/bkt?${EVENTS}`)).body
    ?.pipeThrough(new TextDecoderStream()).getReader();
  for (let n = 0; n < 100; n++) {
    await send("PUT", `/bkt/${n}`, { body: "1" });
    let line = " "; // The server sends a space to keep an idle connection alive.
    while (line === " ") line = (await lines?.read())?.value ?? "";
    assertMatch(line, new RegExp(`"bkt/${n}"`));
  }
  await lines?.cancel();
});

Deno.test("a subscriber that does not read is disconnected", async () => {
  const server = await openTestServer();
  await server.as("admin")("PUT", "/bkt");
  const { body } = await listen(server, "admin", `/bkt?${EVENTS}`);
  const { listeners } = server.store as FileStore;
  const event = { name: "ObjectCreated:Put", timeMs: 0, bucket: "bkt", key: "a" } as const;
  const rest = { versionId: undefined, bucketOwner: undefined, cause: {} };
  for (let i = 0; i < 10_000; i++) listeners.notify({ ...event, ...rest });
  const text = await new Response(body).text();
  assert(text.length < 2 ** 21, `${text.length} characters`);
  assert(listeners.isEmpty);
});

Deno.test("stalled subscribers share one budget, and one that reads loses no event", async () => {
  const line = `${"x".repeat(9_999)}\n`;
  const count = 100; // Each backlog stays below its own limit.
  const open = () => openLines(() => line, () => Promise.resolve());
  const stalled = Array.from({ length: 60 }, open);
  const reading = open();
  const received = new Response(reading.readable).text();
  for (let n = 0; n < count; n++) {
    for (const { listener } of [...stalled, reading]) listener.notify({});
    await nextTurn();
  }
  for (const { listener } of [...stalled, reading]) listener.end();
  assertEquals((await received).length, count * line.length);
  const texts = await Promise.all(stalled.map(({ readable }) => new Response(readable).text()));
  const heldBytes = texts.reduce((sum, text) => sum + text.length, 0);
  assert(heldBytes > 0 && heldBytes <= memoryFor("events"), `${heldBytes} bytes`);
});

Deno.test("the number of concurrent subscribers is limited", async () => {
  const server = await openTestServer();
  await server.as("admin")("PUT", "/bkt");
  const statuses = new Set<number>();
  const bodies = [];
  for (let i = 0; i < 201; i++) {
    const { status, body } = await listen(server, "admin", `/bkt?${EVENTS}`);
    statuses.add(status);
    bodies.push(body);
  }
  for (const body of bodies) await body?.cancel();
  assertEquals([...statuses], [200, 503]);
});
