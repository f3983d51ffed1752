import { assertEquals, assertMatch } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { changedStore, openMemoryStore } from "../support/stores/memory_store.ts";
import type { ObjectStore } from "../../src/store/object_store.ts";
import { openTestServer, type Send, textOf } from "../support/clients/s3_client.ts";
import { expectFaults } from "../support/internal_errors.ts";

Deno.test("every response has a unique request id, which an error body repeats", async () => {
  const send = (await openTestServer()).as("admin");
  const replies = [await send("GET", "/"), await send("GET", "/none"), await send("HEAD", "/none")];
  const ids = replies.map(({ headers }) => headers.get("x-amz-request-id") ?? "");
  for (const id of ids) assertMatch(id, /^[0-9A-F]{16}$/);
  assertEquals(new Set(ids).size, 3);
  const [, error] = replies;
  assertEquals(textOf(error?.text ?? "", "RequestId"), ids[1]);
  assertEquals(textOf(error?.text ?? "", "Resource"), "/none");
});

Deno.test("an error response to HEAD has a status and no body", async () => {
  const send = (await openTestServer()).as("admin");
  await send("PUT", "/bkt");
  for (const [target, status] of [["/none", 404], ["/bkt/none", 404], ["/bkt?policy", 405]]) {
    const reply = await send("HEAD", String(target));
    assertEquals([reply.status, reply.bytes.length], [status, 0]);
  }
});

Deno.test("an unsupported method gets 405 with the allowed methods", async () => {
  const reply = await (await openTestServer()).as("admin")("PATCH", "/bkt/key", { body: "x" });
  assertEquals([reply.status, reply.code], [405, "MethodNotAllowed"]);
  assertEquals(reply.headers.get("allow"), "GET, HEAD, PUT, DELETE, OPTIONS");
});

Deno.test("more than 8 KB of headers are refused", async () => {
  const headers = { "x-padding": "p".repeat(8 * 1024) };
  const reply = await (await openTestServer()).as("admin")("GET", "/", { headers });
  assertEquals([reply.status, reply.code], [431, "RequestHeaderSectionTooLarge"]);
});

Deno.test("a request produces one log record, which contains no secrets", async () => {
  const server = await openTestServer();
  await server.as("alice")("PUT", "/bkt");
  await server.as("alice")("PUT", "/bkt/a%20b", { body: "hello" });
  await server.as("anonymous")("GET", "/bkt/a%20b?X-Amz-Signature=secret");
  await server.as("alice")("GET", "/bkt/a%20b");
  await server.as("anonymous")("GET", "/_zs3/health");
  const told = server.records.map((record) => {
    assertMatch(record.requestId, /^[0-9A-F]{16}$/);
    assertEquals([record.timeMs, record.durationMs], [server.clock.nowMs, 0]);
    const { method, operation, bucket, key, accessKeyId, status, errorCode, sentBytes } = record;
    const size = errorCode === undefined ? sentBytes : typeof sentBytes;
    return [method, operation, bucket, key, accessKeyId, status, errorCode, size];
  });
  const none = undefined;
  const bad = "AuthorizationQueryParametersError";
  assertEquals(told, [
    ["PUT", "CreateBucket", "bkt", none, "ALICEKEY", 200, none, 0],
    ["PUT", "PutObject", "bkt", "a b", "ALICEKEY", 200, none, 0],
    ["GET", "GetObject", "bkt", "a b", none, 400, bad, "number"],
    ["GET", "GetObject", "bkt", "a b", "ALICEKEY", 200, none, 5],
    ["GET", "Health", none, none, none, 200, none, 3],
  ]);
  assertEquals(JSON.stringify(server.records).includes("secret"), false);
});

const REFUSED: readonly [
  line: string,
  headers: Record<string, string>,
  told: readonly [operation: string | undefined, target: string, status: number, reason?: string],
][] = [
  ["PUT /bkt?inventory", {}, ["PutBucketInventoryConfiguration", "bkt", 501]],
  ["POST /bkt/a?restore", {}, ["RestoreObject", "bkt/a", 501]],
  ["PUT /bkt/a?newFeature", {}, ["PutObject", "bkt/a", 501, "newFeature"]],
  ["PUT /bkt/a?f3a9c", {}, ["PutObject", "bkt/a", 501]],
  [
    "PUT /bkt/a",
    { "x-amz-object-lock-event-hold": "ON" },
    ["PutObject", "bkt/a", 501, "x-amz-object-lock-event-hold"],
  ],
  ["PATCH /bkt/a", {}, [undefined, "bkt/a", 405]],
  ["POST /bkt?acl", {}, [undefined, "bkt", 405, "acl"]],
];

for (const [line, headers, told] of REFUSED) {
  Deno.test(`the log names the caller of the unsupported request ${line} ${Object.keys(headers)}`, async () => {
    const server = await openTestServer();
    await server.as("alice")("PUT", "/bkt");
    const [method = "", target = ""] = line.split(" ");
    for (const who of ["alice", "anonymous"] as const) {
      await server.as(who)(method, target, { headers, body: "x" });
    }
    const [, alices, strangers] = server.records.map((record) => {
      const { operation, bucket, key, status, reason } = record;
      const what = key === undefined ? bucket : `${bucket}/${key}`;
      return [record.accessKeyId, operation, what, status, ...(reason ? [reason] : [])];
    });
    assertEquals(alices, ["ALICEKEY", ...told]);
    assertEquals(strangers?.[0], undefined);
  });
}

Deno.test("the log gives the reason for a rejection and omits the signature", async () => {
  const server = await openTestServer();
  const stranger = server.as("anonymous");
  await server.as("alice")("PUT", "/bkt");
  await stranger("GET", "/bkt/key");
  await stranger("GET", "/bkt/key?AWSAccessKeyId=somebody&Signature=hush&Expires=hush");
  await stranger("GET", "/", { headers: { authorization: "AWS somebody:hush", date: "hush" } });
  const date = new Date(server.clock.nowMs).toUTCString();
  await stranger("GET", "/", { headers: { authorization: "AWS ALICEKEY:hush", date } });
  await server.as("bob")("GET", "/bkt/key");
  const Statement = [["Allow", "s3:GetObject"], ["Deny", "s3:PutObject"]]
    .map(([Effect, Action]) => ({
      Effect,
      Action,
      Principal: "*",
      Resource: "arn:aws:s3:::bkt/*",
    }));
  await server.as("alice")("PUT", "/bkt?policy", { body: JSON.stringify({ Statement }) });
  for (const method of ["GET", "PUT"]) {
    assertMatch((await server.as("bob")(method, "/bkt/key")).text, /<Message>Access Denied\.?</);
  }
  await server.as("reader")("PUT", "/bkt");
  const told = server.records.slice(1).map(({ clientAddress, errorCode, reason }) => {
    assertEquals(clientAddress, "10.0.0.5");
    return [errorCode, reason];
  });
  assertEquals(told, [
    ["AccessDenied", "not signed, and not public"],
    ["AccessDenied", "Invalid date (should be seconds since epoch)"],
    ["AccessDenied", "AWS authentication requires a valid Date or x-amz-date header"],
    [
      "SignatureDoesNotMatch",
      "wrong signature for access key ALICEKEY: it signs the headers content-md5;content-type;x-amz-*, and the request has host localhost:9000 and content-type (none)",
    ],
    ["AccessDenied", "s3:GetObject: not granted"],
    [undefined, undefined],
    ["AccessDenied", "s3:GetObject: the key is missing, and the caller lacks s3:ListBucket"],
    ["AccessDenied", "s3:PutObject: the bucket policy denies it"],
    ["AccessDenied", "s3:CreateBucket: not granted"],
  ]);
  assertEquals(JSON.stringify(server.records).includes("hush"), false);
});

Deno.test("the log records a rejected CORS preflight request", async () => {
  const server = await openTestServer({ usesDefaultKeys: true });
  const headers = { origin: "http://app.test", "access-control-request-method": "PUT" };
  const { text } = await server.as("anonymous")("OPTIONS", "/bkt/key", { headers });
  assertMatch(server.records[0]?.reason, /default credentials .* not on localhost/);
  assertEquals(textOf(text, "Message"), server.records[0]?.reason);
  const rule = "<AllowedOrigin>http://b.test</AllowedOrigin><AllowedMethod>PUT</AllowedMethod>";
  const body = `<CORSConfiguration><CORSRule>${rule}</CORSRule></CORSConfiguration>`;
  await server.as("admin")("PUT", "/bkt");
  await server.as("admin")("PUT", "/bkt?cors", { body });
  await server.as("anonymous")("OPTIONS", "/bkt/key", { headers });
  assertEquals(server.records.at(-1)?.reason, "no CORS rule allows the request");
});

Deno.test("unsupported parts of MinIO's APIs name an alternative", async () => {
  const server = await openTestServer();
  const reply = await server.as("anonymous")("GET", "/minio/admin/v3/heal/");
  assertEquals([reply.status, reply.code], [501, "NotImplemented"]);
  assertMatch(reply.text, /Use `zs3 scrub`/);
  assertEquals(server.records[0]?.operation, "MinioAdmin");
  const metrics = await server.as("anonymous")("GET", "/minio/metrics/v3/system");
  assertEquals(metrics.status, 501);
  assertMatch(metrics.text, /serves its metrics at \/_zs3\/metrics/);
});

async function openBroken(fault: unknown): Promise<ObjectStore> {
  return changedStore(await openMemoryStore(), {
    findBucket: () => {
      throw fault;
    },
    listBuckets: () => Promise.reject(fault),
  });
}

const FAULTS = [new Error("disk /dev/sda1 fell off"), "text", undefined];

for (const fault of FAULTS) {
  Deno.test(`the fault ${String(fault)} produces a 500 without details and one log entry`, async () => {
    expectFaults(/fell off/, / 500 InternalError/);
    const server = await openTestServer({ store: await openBroken(fault) });
    const asks: readonly [Send, string, string][] = [
      [server.as("admin"), "GET", "/"],
      [server.as("admin"), "HEAD", "/bkt"],
      [server.as("anonymous"), "GET", "/bkt/key"],
    ];
    for (const [send, method, target] of asks) {
      const reply = await send(method, target);
      assertEquals([reply.status, reply.text.includes("sda1")], [500, false]);
      if (method === "GET") assertEquals(reply.code, "InternalError");
    }
    assertEquals(server.faults, [fault, fault, fault]);
    assertEquals(server.records.map((record) => record.errorCode), Array(3).fill("InternalError"));
  });
}

Deno.test("an S3Error from the store is not logged as a fault", async () => {
  const server = await openTestServer({ store: await openBroken(new S3Error("SlowDown")) });
  const reply = await server.as("admin")("GET", "/");
  assertEquals([reply.status, reply.code, server.faults], [503, "SlowDown", []]);
});

Deno.test("virtual-hosted-style requests work under a configured domain", async () => {
  const send = (await openTestServer({ domains: ["s3.test"] })).as("admin");
  const host = "bkt.s3.test:9000";
  assertEquals((await send("PUT", "/", { host })).status, 200);
  assertEquals((await send("PUT", "/a/key", { host, body: "x" })).status, 200);
  assertEquals((await send("GET", "/a/key", { host: "BKT.s3.test" })).text, "x");
  assertEquals((await send("GET", "/bkt/a/key")).text, "x");
  assertEquals(textOf((await send("GET", "/?prefix=a", { host })).text, "Key"), "a/key");
});

const UNSIGNED_WRITES = [
  "PUT /bkt",
  "PUT /bkt/key",
  "POST /bkt?delete",
  "PUT /bkt?cors",
  "DELETE /bkt/key",
];

for (const line of UNSIGNED_WRITES) {
  Deno.test(`an unsigned ${line} is denied before a byte of its body is read`, async () => {
    const server = await openTestServer();
    await server.as("admin")("PUT", "/bkt");
    const [method = "", target = ""] = line.split(" ");
    let pulls = 0;
    const body = new ReadableStream<Uint8Array>({ pull: () => void pulls++ }, { highWaterMark: 0 });
    const headers = { host: "localhost", "content-length": "5" };
    const request = new Request(`http://localhost${target}`, { method, headers, body });
    const response = await server.fetch(request);
    assertEquals([response.status, pulls], [403, 0]);
    await response.body?.cancel();
  });
}
