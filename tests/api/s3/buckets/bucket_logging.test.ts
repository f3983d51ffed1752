import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { S3Error } from "../../../../src/base/errors.ts";
import { LIMITS } from "../../../../src/base/limits.ts";
import type { PutRequest } from "../../../../src/store/object_store.ts";
import { changedStore, openMemoryStore } from "../../../support/stores/memory_store.ts";
import {
  openTestServer,
  type TestServer,
  textOf,
  texts,
} from "../../../support/clients/s3_client.ts";
import { ACCESS_LOG_CHARS_MAX } from "../../../../src/api/s3/access_log/access_logs.ts";

const status = (content: string) =>
  `<BucketLoggingStatus xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${content}</BucketLoggingStatus>`;
const enabled = (bucket: string, prefix = "web/", more = "") =>
  status(
    `<LoggingEnabled><TargetBucket>${bucket}</TargetBucket><TargetPrefix>${prefix}</TargetPrefix>${more}</LoggingEnabled>`,
  );
const format = (content: string) => `<TargetObjectKeyFormat>${content}</TargetObjectKeyFormat>`;
const partitioned = (date: string) =>
  format(
    `<PartitionedPrefix><PartitionDateSource>${date}</PartitionDateSource></PartitionedPrefix>`,
  );

async function openWorld(body?: string, store?: TestServer["store"]): Promise<TestServer> {
  const server = await openTestServer(store && { store });
  for (const name of ["site", "logs"]) await server.as("alice")("PUT", `/${name}`);
  await server.as("bob")("PUT", "/bobs");
  if (body !== undefined) {
    assertEquals((await server.as("alice")("PUT", "/site?logging", { body })).status, 200);
  }
  return server;
}

/** Returns the keys and the lines of the log objects. */
async function readLogs({ as }: TestServer): Promise<{ keys: string[]; lines: string[] }> {
  const keys = texts((await as("alice")("GET", "/logs")).text, "Key");
  const contents = await Promise.all(keys.map((key) => as("alice")("GET", `/logs/${key}`)));
  return { keys, lines: contents.flatMap(({ text }) => text.trimEnd().split("\n")) };
}

Deno.test("logging can be enabled, read back and disabled", async () => {
  const send = (await openWorld()).as("alice");
  assertStringIncludes((await send("GET", "/site?logging")).text, status(""));
  for (
    const body of [
      enabled("logs"),
      enabled("site", ""),
      enabled("logs", "a", format("<SimplePrefix></SimplePrefix>")),
      enabled("logs", "a", partitioned("DeliveryTime")),
    ]
  ) {
    assertEquals((await send("PUT", "/site?logging", { body })).status, 200);
    assertStringIncludes((await send("GET", "/site?logging")).text, body);
  }
  await send("PUT", "/site?logging", { body: status("") });
  assertStringIncludes((await send("GET", "/site?logging")).text, status(""));
});

Deno.test("an invalid logging configuration is rejected and changes nothing", async () => {
  const kept = enabled("logs");
  const send = (await openWorld(kept)).as("alice");
  const refused = [
    ["", "MalformedXML"],
    [status("<LoggingEnabled/>"), "MalformedXML"],
    [enabled("logs").replace(/<TargetPrefix>.*<\/TargetPrefix>/, ""), "MalformedXML"],
    [enabled("logs", "a", format("")), "MalformedXML"],
    [enabled("logs", "a", partitioned("Sometime")), "MalformedXML"],
    [enabled("logs", "a", format("<SimplePrefix/><PartitionedPrefix/>")), "MalformedXML"],
    [enabled("logs", "../"), "InvalidArgument"],
    [enabled("logs", "x".repeat(1000)), "InvalidArgument"],
    [enabled("logs", "a", "<TargetGrants><Grant/></TargetGrants>"), "NotImplemented"],
    [enabled("none"), "InvalidTargetBucketForLogging"],
    [enabled("bobs"), "InvalidTargetBucketForLogging"],
    [enabled("logs", " ".repeat(LIMITS.xmlBytesMax)), "MaxMessageLengthExceeded"],
  ] as const;
  for (const [body, code] of refused) {
    assertEquals((await send("PUT", "/site?logging", { body })).code, code, body.slice(0, 300));
  }
  assertStringIncludes((await send("GET", "/site?logging")).text, kept);
});

Deno.test("the caller needs write access to the target bucket", async () => {
  const server = await openWorld();
  const policy = (Action: string, name: string) =>
    JSON.stringify({
      Version: "2012-10-17",
      Statement: [{
        Effect: "Allow",
        Principal: { AWS: "arn:aws:iam:::user/BOBKEY" },
        Action,
        Resource: `arn:aws:s3:::${name}`,
      }],
    });
  const alice = server.as("alice");
  await alice("PUT", "/site?policy", { body: policy("s3:PutBucketLogging", "site") });
  const put = () => server.as("bob")("PUT", "/site?logging", { body: enabled("logs") });
  assertEquals((await put()).code, "AccessDenied");
  await alice("PUT", "/logs?policy", { body: policy("s3:PutObject", "logs/web/*") });
  assertEquals((await put()).status, 200);
});

Deno.test("only requests for the source bucket are logged to the target", async () => {
  const server = await openWorld(enabled("logs"));
  const alice = server.as("alice");
  await alice("PUT", "/site/a", { body: "hello" });
  await server.as("anonymous")("GET", "/site/a");
  await alice("PUT", "/logs/b", { body: "x" });
  await alice("DELETE", "/logs/b");
  await server.accessLogs.deliver();
  const { keys, lines } = await readLogs(server);
  assertEquals(keys.length, 1);
  assertMatch(keys[0] ?? "", /^web\/\d{4}-\d\d-\d\d-\d\d-\d\d-\d\d-[0-9A-F]{16}$/);
  const told = lines.map((line) => line.split(" ").filter((_, at) => [0, 1, 5, 7, 8].includes(at)));
  assertEquals(told, [
    ["ALICEKEY", "site", "ALICEKEY", "REST.PUT.LOGGING_STATUS", "-"],
    ["ALICEKEY", "site", "ALICEKEY", "REST.PUT.OBJECT", "a"],
    ["ALICEKEY", "site", "-", "REST.GET.OBJECT", "a"],
  ]);
  await server.accessLogs.deliver();
  assertEquals((await readLogs(server)).keys.length, 1, "nothing new, so no new object");
});

Deno.test("a copy's read is logged in the source bucket without the destination", async () => {
  const server = await openWorld(enabled("logs"));
  const alice = server.as("alice");
  const bob = server.as("bob");
  await alice("PUT", "/site/a%20b", { body: "x", headers: { "x-amz-acl": "public-read" } });
  const headers = { "x-amz-copy-source": "/site/a%20b" };
  assertEquals((await bob("PUT", "/bobs/hidden", { headers })).status, 200);
  const uploadId = textOf((await bob("POST", "/bobs/hidden?uploads")).text, "UploadId");
  await bob("PUT", `/bobs/hidden?uploadId=${uploadId}&partNumber=1`, { headers });
  await bob("PUT", "/bobs/hidden", { headers: { "x-amz-copy-source": "/site/private" } });
  await server.accessLogs.deliver();
  const { lines } = await readLogs(server);
  const copies = lines.filter((line) => line.includes("BOBKEY"));
  assertEquals(copies.map((line) => line.split(" ").slice(5, 11).toSpliced(1, 1)), [
    ["BOBKEY", "REST.COPY.OBJECT_GET", "a%20b", "-", "200"],
    ["BOBKEY", "REST.COPY.PART_GET", "a%20b", "-", "200"],
    ["BOBKEY", "REST.COPY.OBJECT_GET", "private", "-", "403"],
  ]);
  assertEquals(copies.join().includes("hidden"), false);
});

Deno.test("each key that DeleteObjects names is logged", async () => {
  const server = await openWorld(enabled("logs"));
  const alice = server.as("alice");
  await alice("PUT", "/site/a%20b", { body: "x" });
  const keys = ["a b", "../c"].map((key) => `<Object><Key>${key}</Key></Object>`).join("");
  const body = `<Delete><Quiet>true</Quiet>${keys}</Delete>`;
  assertEquals((await alice("POST", "/site?delete", { body })).status, 200);
  await server.accessLogs.deliver();
  const { lines } = await readLogs(server);
  const deletions = lines.filter((line) => line.includes(" BATCH."));
  assertEquals(deletions.map((line) => line.split(" ").slice(7, 12)), [
    ["BATCH.DELETE.OBJECT", "a%20b", "-", "204", "-"],
    ["BATCH.DELETE.OBJECT", "../c", "-", "400", "InvalidArgument"],
  ]);
});

Deno.test("log delivery is not logged when a bucket is its own target", async () => {
  const server = await openWorld(enabled("site", "log/"));
  for (let count = 1; count < 4; count++) {
    await server.accessLogs.deliver();
    const { text } = await server.as("alice")("GET", "/site?prefix=log/");
    assertEquals(texts(text, "Key").length, count);
  }
});

Deno.test("log keys can be partitioned by bucket and event date", async () => {
  const server = await openWorld(enabled("logs", "", partitioned("EventTime")));
  await server.as("alice")("GET", "/site/a");
  server.clock.nowMs += 86_400_000;
  await server.as("alice")("GET", "/site/b");
  await server.accessLogs.deliver();
  const { keys } = await readLogs(server);
  assertEquals(keys.map((key) => key.slice(0, -16)), [
    "ALICEKEY/us-east-1/site/2026/01/02/2026-01-02-00-00-00-",
    "ALICEKEY/us-east-1/site/2026/01/03/2026-01-03-00-00-00-",
  ]);
});

Deno.test("failed deliveries are retried, up to the buffer limit", async () => {
  const store = await openMemoryStore();
  let isFull = false;
  const server = await openWorld(
    enabled("logs"),
    changedStore(store, {
      put: (request) => isFull ? Promise.reject(new S3Error("StorageFull")) : store.put(request),
    }),
  );
  await server.as("alice")("GET", "/site/first");
  const record = server.records.at(-1);
  if (record === undefined) throw new Error("no record");
  isFull = true;
  const request = new Request("http://s3.test/site/a", {
    headers: { "user-agent": "x".repeat(7000) },
  });
  const count = Math.ceil(ACCESS_LOG_CHARS_MAX / 7000) + 10;
  const sent = Promise.resolve();
  for (let number = 0; number < count; number++) {
    server.accessLogs.add({ record, request, replyHeaders: {} }, sent);
  }
  await sent;
  await server.accessLogs.deliver();
  isFull = false;
  await server.accessLogs.deliver();
  const { lines } = await readLogs(server);
  assertEquals(lines.length > count / 2 && lines.length < count, true, `${lines.length}/${count}`);
  await server.as("alice")("GET", "/site/last");
  await server.accessLogs.deliver();
  assertStringIncludes((await readLogs(server)).lines.join("\n"), "/site/last");
});

Deno.test("a log that its target rejects does not use the buffer of other logs", async () => {
  const store = await openMemoryStore();
  const put = (request: PutRequest) =>
    request.bucket === "bobs"
      ? Promise.reject(new S3Error("XMinioAdminBucketQuotaExceeded"))
      : store.put(request);
  const server = await openWorld(enabled("logs"), changedStore(store, { put }));
  await server.as("bob")("PUT", "/bobs?logging", { body: enabled("bobs") });
  const record = server.records.at(-1);
  if (record === undefined) throw new Error("no record");
  const headers = { "user-agent": "x".repeat(7000) };
  const request = new Request("http://s3.test/bobs/a", { headers });
  const sent = Promise.resolve();
  for (let chars = 0; chars < ACCESS_LOG_CHARS_MAX; chars += 7000) {
    server.accessLogs.add({ record, request, replyHeaders: {} }, sent);
  }
  await sent;
  await server.accessLogs.deliver();
  await server.as("alice")("GET", "/site/wanted", { headers });
  await server.accessLogs.deliver();
  assertStringIncludes((await readLogs(server)).lines.join("\n"), "/site/wanted");
});

Deno.test("logs are not delivered to a target that has changed owner", async () => {
  const server = await openWorld(enabled("logs"));
  await server.as("alice")("DELETE", "/logs");
  await server.accessLogs.deliver();
  await server.as("bob")("PUT", "/logs");
  await server.as("alice")("GET", "/site/a");
  await server.accessLogs.deliver();
  assertEquals(texts((await server.as("bob")("GET", "/logs")).text, "Key"), []);
});

Deno.test("logging stops when the bucket is deleted, even if another owner reuses the name", async () => {
  const server = await openWorld(enabled("logs"));
  await server.as("alice")("DELETE", "/site");
  await server.as("bob")("PUT", "/site");
  await server.as("bob")("PUT", "/site/private-plans", { body: "x" });
  await server.accessLogs.deliver();
  assertEquals((await readLogs(server)).keys, []);
});
