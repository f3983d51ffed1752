/** Tests PutObject with `x-amz-write-offset-bytes` against AWS's contract. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { checksumOf } from "../../../../src/base/hashes/checksum.ts";
import { md5 } from "../../../support/bytes.ts";
import { encode, textOf } from "../../../support/clients/s3_client.ts";
import { BUCKET, openBucketServer } from "../../../support/clients/uploads.ts";

const PATH = `/${BUCKET}/log`;
const OFFSET = "x-amz-write-offset-bytes";
const SSE = { "x-amz-server-side-encryption": "AES256" };
const bytesOf = (text: string) => new TextEncoder().encode(text);

async function openLogServer() {
  const server = await openBucketServer();
  const { send } = server;
  return {
    ...server,
    append: (offset: number | string, body: string, headers = {}) =>
      send("PUT", PATH, { body, headers: { [OFFSET]: String(offset), ...headers } }),
    read: async () => (await send("GET", PATH)).text,
  };
}

Deno.test("an append answers with the new size and ETag, and keeps the metadata", async () => {
  const { send, append, clock } = await openLogServer();
  const first = { "content-type": "text/plain", "x-amz-meta-a": "1", "x-amz-tagging": "t=1" };
  const created = await append(0, "one ", first);
  assertEquals([created.status, created.headers.get("x-amz-object-size")], [200, "4"]);
  clock.nowMs += 5000;
  const reply = await append(4, "two", { "content-type": "text/html", "x-amz-meta-a": "2" });
  assertEquals([reply.status, reply.headers.get("x-amz-object-size")], [200, "7"]);
  assertEquals(reply.headers.get("etag"), `"${md5(bytesOf("one two"))}-1"`);
  const { text, headers } = await send("GET", PATH);
  assertEquals(text, "one two");
  assertEquals(
    ["etag", "content-type", "x-amz-meta-a", "x-amz-tagging-count", "last-modified"]
      .map((name) => headers.get(name)),
    [reply.headers.get("etag"), "text/plain", "1", "1", new Date(clock.nowMs).toUTCString()],
  );
  assertEquals(textOf((await send("GET", `/${BUCKET}?list-type=2`)).text, "Size"), "7");
});

Deno.test("in a bucket that evicts, an append to a missing log advises a new key", async () => {
  const { append, store } = await openLogServer();
  const advice = /may have been evicted\. Continue under a new key/;
  assertNotMatch((await append(1, "x")).text, advice);
  const quota = JSON.stringify({ bytes: 1000, whenFull: "evict" });
  await store.updateBucket(BUCKET, { settings: { quota } });
  for (const headers of [{}, { "if-match": "*" }]) {
    const { status, code, text } = await append(1, "x", headers);
    assertEquals([status, code], [404, "NoSuchKey"]);
    assertMatch(text, advice);
  }
});

Deno.test("a refused append has AWS's error, and changes nothing", async () => {
  const { append, read } = await openLogServer();
  assertEquals((await append(1, "x")).code, "NoSuchKey");
  assertEquals((await append(0, "")).status, 200);
  const etag = (await append(0, "abc")).headers.get("etag");
  const wrongCrc = { "x-amz-checksum-crc32": checksumOf("CRC32", bytesOf("abcx")) };
  const wrongMd5 = { "content-md5": checksumOf("MD5", bytesOf("abcx")) };
  const refusals = [
    [0, "x", {}, 400, "InvalidWriteOffset"],
    [4, "x", {}, 400, "InvalidWriteOffset"],
    [4, "x", { "if-match": `"${md5(bytesOf(""))}"` }, 412, "PreconditionFailed"],
    [3, "x", { "if-none-match": "*" }, 412, "PreconditionFailed"],
    [3, "", {}, 400, "InvalidArgument"],
    [3, "x", wrongCrc, 400, "BadDigest"],
    [3, "x", wrongMd5, 400, "BadDigest"],
    [3, "x", { "x-amz-object-lock-legal-hold": "ON" }, 400, "InvalidRequest"],
    ["", "x", {}, 400, "InvalidArgument"],
    ["-3", "x", {}, 400, "InvalidArgument"],
    ["3.0", "x", {}, 400, "InvalidArgument"],
    ["9".repeat(20), "x", {}, 400, "InvalidArgument"],
  ] as const;
  for (const [offset, body, headers, ...expected] of refusals) {
    const { status, code } = await append(offset, body, headers);
    assertEquals([status, code], expected, JSON.stringify([offset, body, headers]));
  }
  assertMatch(textOf((await append(3, "")).text, "Message"), /^Request body cannot be empty/);
  assertEquals(await read(), "abc");
  const md5OfBody = { "content-md5": checksumOf("MD5", bytesOf("d")) };
  assertEquals((await append(3, "d", { "if-match": etag, ...md5OfBody })).status, 200);
  const large = "e".repeat(100_000);
  assertEquals((await append(4, large, md5OfBody)).code, "BadDigest");
  const md5OfLarge = { "content-md5": checksumOf("MD5", bytesOf(large)) };
  assertEquals((await append(4, large, md5OfLarge)).status, 200);
});

Deno.test("the object's checksum covers all bytes, whichever one a request has", async () => {
  const expectations = { CRC32: "CRC32", CRC32C: "CRC32C", SHA256: "CRC64NVME" } as const;
  for (const [first, kept] of Object.entries(expectations)) {
    const { send, append } = await openLogServer();
    const sent = (algorithm, text: string) => ({
      [`x-amz-checksum-${algorithm.toLowerCase()}`]: checksumOf(algorithm, bytesOf(text)),
    });
    await send("PUT", PATH, { body: "a", headers: sent(first, "a") });
    const reply = await append(1, "b", sent("SHA1", "b"));
    assertEquals(reply.headers.get("x-amz-checksum-sha1"), checksumOf("SHA1", bytesOf("b")));
    await append(2, "c");
    const { headers } = await send("HEAD", PATH, { headers: { "x-amz-checksum-mode": "ENABLED" } });
    for (const [name, value] of Object.entries(sent(kept, "abc"))) {
      assertEquals(headers.get(name), value);
    }
    assertEquals(headers.get("x-amz-checksum-type"), "FULL_OBJECT");
  }
});

Deno.test("where zs3 cannot append, it says why, and never advises an overwrite", async () => {
  const versioning = (status: string) =>
    `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
  const encryption = "<ServerSideEncryptionConfiguration><Rule>" +
    "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>" +
    "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
  const cases = [
    { reason: /versioning/, first: [`/${BUCKET}?versioning`, { body: versioning("Enabled") }] },
    { reason: /versioning/, first: [`/${BUCKET}?versioning`, { body: versioning("Suspended") }] },
    { reason: /encryption/, first: [`/${BUCKET}?encryption`, { body: encryption }] },
    { reason: /encryption/, first: [PATH, { body: "abc", headers: SSE }] },
    { reason: /encryption/, headers: SSE },
    { reason: /Only a PutObject/, headers: { "x-amz-copy-source": encode(PATH.slice(1)) } },
  ];
  for (const { reason, first, headers } of cases) {
    const { send, append, read } = await openLogServer();
    await append(0, "abc");
    if (first) assertEquals((await send("PUT", ...first)).status, 200);
    const { status, text } = await append(3, "d", headers);
    assertEquals(status, 501, text);
    assertMatch(text, reason);
    assert(!/omit/i.test(text), text);
    assertEquals(await read(), "abc");
  }
});

Deno.test("a presigned URL with the offset in its query appends", async () => {
  const server = await openLogServer();
  await server.append(0, "abc");
  const put = (offset: string) =>
    server.as("anonymous")("PUT", server.presign("admin", "PUT", `${PATH}?${OFFSET}=${offset}`), {
      body: "d",
    });
  assertEquals((await put("")).code, "InvalidArgument");
  assertEquals((await put("3")).status, 200);
  assertEquals(await server.read(), "abcd");
});

Deno.test("an append needs the permission to write, and to overwrite", async () => {
  const server = await openLogServer();
  await server.append(0, "abc");
  const request = { body: "d", headers: { [OFFSET]: "3" } };
  assertEquals((await server.as("reader")("PUT", PATH, request)).status, 403);
  const statement = {
    Effect: "Allow",
    Principal: "*",
    Action: "s3:PutObject",
    Resource: `arn:aws:s3:::${BUCKET}/*`,
    Condition: { Null: { "s3:if-none-match": "false" } },
  };
  const body = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  assertEquals((await server.send("PUT", `/${BUCKET}?policy`, { body })).status, 204);
  const alice = server.as("alice");
  assertEquals((await alice("PUT", PATH, request)).status, 403);
  const headers = { ...request.headers, "if-none-match": "*" };
  assertEquals((await alice("PUT", PATH, { ...request, headers })).status, 412);
  assertEquals(await server.read(), "abc");
});
