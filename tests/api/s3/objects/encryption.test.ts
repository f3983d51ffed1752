/** Server-side encryption through the S3 API: request headers, errors and response headers. */

import { assert, assertEquals } from "@std/assert";
import { createHash } from "node:crypto";
import { textOf } from "../../../support/clients/s3_client.ts";
import {
  BUCKET,
  type BucketServer,
  completion,
  createUpload,
  openBucketServer,
  PART_BYTES_MIN,
} from "../../../support/clients/uploads.ts";
import { md5, patternBytes } from "../../../support/bytes.ts";

const SSE = "x-amz-server-side-encryption";
const PATH = `/${BUCKET}/key`;
const body = patternBytes(100_000);
const AES = { [SSE]: "AES256" };
const KMS = { [SSE]: "aws:kms", [`${SSE}-bucket-key-enabled`]: "true" };
const CUSTOMER = customer(1);

/** Returns a response's encryption headers. */
function encryptionOf(headers: Headers): Record<string, string> {
  return Object.fromEntries([...headers].filter(([name]) => name.startsWith(SSE)));
}

function customer(byte: number, prefix = SSE): Record<string, string> {
  const key = new Uint8Array(32).fill(byte);
  return {
    [`${prefix}-customer-algorithm`]: "AES256",
    [`${prefix}-customer-key`]: key.toBase64(),
    [`${prefix}-customer-key-md5`]: createHash("md5").update(key).digest("base64"),
  };
}

function openServer(): Promise<BucketServer> {
  return openBucketServer({ allowsKeysOverHttp: true });
}

/** Returns the SSE-C headers that a response echoes, which are all except the key itself. */
function echoedHeaders({ [`${SSE}-customer-key`]: _, ...others }: Record<string, string>) {
  return others;
}

Deno.test("an object is encrypted as requested, and every response reports it", async () => {
  const { send, store } = await openServer();
  for (const headers of [AES, KMS, CUSTOMER]) {
    const put = await send("PUT", PATH, { body, headers });
    assertEquals(put.status, 200, put.text);
    const expected = echoedHeaders(headers);
    const { encryption } = (await store.head({ bucket: BUCKET, key: "key" })).meta;
    if (headers === KMS) expected[`${SSE}-aws-kms-key-id`] = encryption?.keyId ?? "";
    assertEquals(encryptionOf(put.headers), expected);
    assertEquals(put.headers.get("etag") === `"${md5(body)}"`, headers === AES);
    const reading = headers === CUSTOMER ? { headers } : {};
    for (const method of ["GET", "HEAD"]) {
      const reply = await send(method, PATH, reading);
      assertEquals(encryptionOf(reply.headers), expected);
      assertEquals(reply.headers.get("content-length"), String(body.length));
      if (method === "GET") assertEquals(md5(reply.bytes), md5(body));
    }
    const range = { ...reading.headers, range: "bytes=65530-65545" };
    const part = await send("GET", PATH, { headers: range });
    assertEquals([part.status, part.bytes], [206, body.subarray(65_530, 65_546)]);
  }
});

Deno.test("a multipart upload uses the encryption that it was created with", async () => {
  const { send } = await openServer();
  const parts = [patternBytes(PART_BYTES_MIN, 1), patternBytes(10, 2)];
  for (const headers of [AES, KMS, CUSTOMER]) {
    const own = headers === CUSTOMER ? { headers } : {};
    const uploadId = await createUpload(send, PATH, headers);
    const etags = [];
    for (const [index, part] of parts.entries()) {
      const target = `${PATH}?partNumber=${index + 1}&uploadId=${uploadId}`;
      const reply = await send("PUT", target, { body: part, ...own });
      assertEquals([reply.status, SSE in encryptionOf(reply.headers)], [200, headers !== CUSTOMER]);
      etags.push({ number: index + 1, etag: reply.headers.get("etag") ?? "" });
    }
    if (headers === CUSTOMER) {
      const target = `${PATH}?partNumber=3&uploadId=${uploadId}`;
      assertEquals((await send("PUT", target, { body })).code, "InvalidRequest");
      assertEquals(
        (await send("PUT", target, { body, headers: customer(2) })).code,
        "InvalidRequest",
      );
    }
    const copied = `${PATH}?partNumber=3&uploadId=${uploadId}`;
    await send("PUT", `/${BUCKET}/source`, { body, headers: customer(3) });
    const copy = await send("PUT", copied, {
      headers: {
        ...own.headers,
        "x-amz-copy-source": `${BUCKET}/source`,
        ...customer(3, "x-amz-copy-source-server-side-encryption"),
      },
    });
    assertEquals(copy.status, 200, copy.text);
    const done = await send("POST", `${PATH}?uploadId=${uploadId}`, { body: completion(etags) });
    assertEquals(
      [done.status, SSE in encryptionOf(done.headers)],
      [200, headers !== CUSTOMER],
      done.text,
    );
    const second = await send("GET", `${PATH}?partNumber=2`, own);
    assertEquals([second.status, second.bytes], [206, parts[1]]);
  }
});

Deno.test("a copy can change the encryption key or remove encryption", async () => {
  const { send } = await openServer();
  const source = { "x-amz-copy-source": `${BUCKET}/key` };
  const sourceKey = customer(1, "x-amz-copy-source-server-side-encryption");
  await send("PUT", PATH, { body, headers: CUSTOMER });
  const copy = (headers: Record<string, string>) =>
    send("PUT", `/${BUCKET}/copy`, { headers: { ...source, ...headers } });
  assertEquals((await copy({})).code, "InvalidRequest");
  assertEquals((await copy({ ...sourceKey, ...AES })).headers.get(SSE), "AES256");
  assertEquals((await send("GET", `/${BUCKET}/copy`)).bytes.length, body.length);
  const other = customer(2);
  assertEquals(
    encryptionOf((await copy({ ...sourceKey, ...other })).headers),
    echoedHeaders(other),
  );
  const got = await send("GET", `/${BUCKET}/copy`, { headers: other });
  assertEquals(md5(got.bytes), md5(body));
  assertEquals(encryptionOf((await copy(sourceKey)).headers), {});
  // Changing only the encryption is enough for a copy onto itself.
  const itself = await send("PUT", PATH, { headers: { ...source, ...sourceKey, ...AES } });
  assertEquals([itself.status, itself.headers.get(SSE)], [200, "AES256"]);
});

Deno.test("an object can be copied onto itself to make any change of its encryption", async () => {
  const { send } = await openServer();
  const first = customer(1);
  const second = customer(2);
  const changes = [
    { from: first, asked: {}, kind: null },
    { from: first, asked: second, kind: null },
    { from: first, asked: KMS, kind: "aws:kms" },
    { from: KMS, asked: {}, kind: "AES256" },
    { from: KMS, asked: first, kind: null },
    { from: AES, asked: KMS, kind: "aws:kms" },
    { from: {}, asked: first, kind: null },
  ];
  for (const { from, asked, kind } of changes) {
    await send("PUT", PATH, { body: "text", headers: from });
    const sourceKey = from === first ? customer(1, "x-amz-copy-source-server-side-encryption") : {};
    const headers = { "x-amz-copy-source": PATH, ...sourceKey, ...asked };
    const label = JSON.stringify({ from, asked });
    assertEquals((await send("PUT", PATH, { headers })).status, 200, label);
    const got = await send("GET", PATH, { headers: kind === null ? asked : {} });
    assertEquals([got.text, got.headers.get(SSE)], ["text", kind], label);
  }
  // Without its key, the last object stays as it is.
  const headers = { "x-amz-copy-source": PATH };
  assertEquals((await send("PUT", PATH, { headers })).status, 400);
  assertEquals((await send("GET", PATH, { headers: first })).text, "text");
});

Deno.test("invalid encryption headers and wrong keys get S3's errors", async () => {
  const { send } = await openServer();
  const [algorithm, key, keyMd5] = ["algorithm", "key", "key-md5"].map((name) =>
    `${SSE}-customer-${name}`
  );
  const without = (name = "") => {
    const { [name]: _, ...others } = CUSTOMER;
    return others;
  };
  const bad = (name = "", value: string) => ({ ...CUSTOMER, [name]: value });
  const writes: readonly (readonly [Record<string, string>, string])[] = [
    [{ [SSE]: "AES128" }, "InvalidArgument"],
    [{ ...AES, ...CUSTOMER }, "InvalidArgument"],
    [{ ...AES, [`${SSE}-aws-kms-key-id`]: "a" }, "InvalidArgument"],
    [{ ...KMS, [`${SSE}-aws-kms-key-id`]: "unknown" }, "KMS.NotFoundException"],
    [{ ...KMS, [`${SSE}-context`]: "{}" }, "InvalidArgument"],
    ...[algorithm, key, keyMd5].map((name) => [without(name), "InvalidArgument"] as const),
    [bad(algorithm, "AES128"), "InvalidArgument"],
    [bad(key, btoa("short")), "InvalidArgument"],
    [bad(key, "no base64"), "InvalidArgument"],
    [bad(keyMd5, "rL0Y20zC+Fzt72VPzMSk2A=="), "InvalidArgument"],
  ];
  for (const [headers, code] of writes) {
    const reply = await send("PUT", PATH, { body, headers });
    assertEquals([reply.status, reply.code], [400, code], JSON.stringify(headers));
    assert(!reply.text.includes(CUSTOMER[key ?? ""] ?? ""), "a reply repeats the key");
    assertEquals((await send("HEAD", PATH)).status, 404);
  }
  await send("PUT", PATH, { body, headers: CUSTOMER });
  await send("PUT", `/${BUCKET}/plain`, { body });
  const reads: readonly (readonly [string, Record<string, string>, number, string])[] = [
    [PATH, {}, 400, "InvalidRequest"],
    [PATH, customer(2), 403, "AccessDenied"],
    [`/${BUCKET}/plain`, CUSTOMER, 400, "InvalidRequest"],
    [`/${BUCKET}/plain`, AES, 400, "InvalidArgument"],
  ];
  for (const [target, headers, status, code] of reads) {
    const got = await send("GET", target, { headers });
    assertEquals([got.status, got.code], [status, code]);
    assertEquals((await send("HEAD", target, { headers })).status, status);
    const attributes = { ...headers, "x-amz-object-attributes": "ObjectSize" };
    const asked = await send("GET", `${target}?attributes`, { headers: attributes });
    assertEquals([asked.status, asked.code], [status, code]);
  }
});

Deno.test("SSE-C requires TLS, except from localhost or when explicitly allowed", async () => {
  const { send } = await openBucketServer();
  const put = await send("PUT", PATH, { body, headers: CUSTOMER });
  assertEquals([put.status, put.code], [400, "InvalidRequest"]);
  assertEquals((await send("GET", PATH, { headers: CUSTOMER })).code, "InvalidRequest");
});

Deno.test("a bucket's default encryption applies to new objects", async () => {
  const { send } = await openServer();
  const settings = `/${BUCKET}?encryption`;
  const rule = (inner: string, more = "") =>
    `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>${inner}</ApplyServerSideEncryptionByDefault>${more}</Rule></ServerSideEncryptionConfiguration>`;
  const missing = "ServerSideEncryptionConfigurationNotFoundError";
  assertEquals((await send("GET", settings)).code, missing);
  for (
    const document of [
      "",
      "<ServerSideEncryptionConfiguration/>",
      rule(""),
      rule("<SSEAlgorithm>AES128</SSEAlgorithm>"),
      rule("<SSEAlgorithm>AES256</SSEAlgorithm><Other/>"),
    ]
  ) {
    assertEquals((await send("PUT", settings, { body: document })).code, "MalformedXML", document);
  }
  assertEquals((await send("GET", settings)).code, missing);

  const aes = rule("<SSEAlgorithm>AES256</SSEAlgorithm>");
  assertEquals((await send("PUT", settings, { body: aes })).status, 200);
  assertEquals(textOf((await send("GET", settings)).text, "SSEAlgorithm"), "AES256");
  assertEquals(encryptionOf((await send("PUT", PATH, { body })).headers), AES);
  const upload = await send("POST", `${PATH}?uploads`);
  assertEquals(encryptionOf(upload.headers), AES);

  const kms = rule(
    "<SSEAlgorithm>aws:kms</SSEAlgorithm>",
    "<BucketKeyEnabled>true</BucketKeyEnabled>",
  );
  assertEquals((await send("PUT", settings, { body: kms })).status, 200);
  assertEquals(textOf((await send("GET", settings)).text, "BucketKeyEnabled"), "true");
  assertEquals((await send("PUT", PATH, { body })).headers.get(SSE), "aws:kms");

  const blocked = (type: string) =>
    `<BlockedEncryptionTypes><EncryptionType>${type}</EncryptionType></BlockedEncryptionTypes>`;
  const blocking = rule("<SSEAlgorithm>AES256</SSEAlgorithm>", blocked("SSE-C"));
  assertEquals((await send("PUT", settings, { body: blocking })).status, 200);
  assertEquals(textOf((await send("GET", settings)).text, "EncryptionType"), "SSE-C");
  assertEquals((await send("PUT", PATH, { body, headers: CUSTOMER })).code, "AccessDenied");
  const refused = await send("POST", `${PATH}?uploads`, { headers: CUSTOMER });
  assertEquals(refused.code, "AccessDenied");
  const allowing = rule("<SSEAlgorithm>AES256</SSEAlgorithm>", blocked("NONE"));
  assertEquals((await send("PUT", settings, { body: allowing })).status, 200);
  assertEquals((await send("PUT", PATH, { body, headers: CUSTOMER })).status, 200);
  const unknown = rule("<SSEAlgorithm>AES256</SSEAlgorithm>", blocked("other"));
  assertEquals((await send("PUT", settings, { body: unknown })).code, "MalformedXML");

  assertEquals((await send("DELETE", settings)).status, 204);
  assertEquals((await send("GET", settings)).code, missing);
  assertEquals(encryptionOf((await send("PUT", PATH, { body })).headers), {});
});

Deno.test("a policy can require encryption, including for multipart uploads", async () => {
  const { as, send } = await openServer();
  const refused = (condition: object) => ({
    Effect: "Deny",
    Principal: "*",
    Action: "s3:PutObject",
    Resource: `arn:aws:s3:::${BUCKET}/*`,
    Condition: condition,
  });
  const policy = {
    Version: "2012-10-17",
    Statement: [
      refused({ StringNotEquals: { [`s3:${SSE}`]: "AES256" } }),
      refused({ Null: { [`s3:${SSE}`]: "true" } }),
    ],
  };
  const put = await send("PUT", `/${BUCKET}?policy`, { body: JSON.stringify(policy) });
  assertEquals(put.status, 204, put.text);
  const writer = as("writer");
  assertEquals((await writer("PUT", PATH, { body })).status, 403);
  assertEquals((await writer("PUT", PATH, { body, headers: KMS })).status, 403);
  assertEquals((await writer("PUT", PATH, { body, headers: AES })).status, 200);
  assertEquals((await writer("POST", `${PATH}?uploads`)).status, 403);
  const uploadId = await createUpload(writer, PATH, AES);
  const part = await writer("PUT", `${PATH}?partNumber=1&uploadId=${uploadId}`, { body });
  const etag = part.headers.get("etag") ?? "";
  const done = await writer("POST", `${PATH}?uploadId=${uploadId}`, {
    body: completion([{ number: 1, etag }]),
  });
  assertEquals([part.status, done.status], [200, 200]);
  assertEquals((await writer("PUT", `${PATH}?partNumber=1&uploadId=none`, { body })).status, 403);
});

Deno.test("a part that is copied from an encrypted object stays encrypted", async () => {
  const { send, store } = await openServer();
  await send("PUT", PATH, { body, headers: KMS });
  const path = `/${BUCKET}/copy`;
  const uploadId = await createUpload(send, path);
  const headers = { "x-amz-copy-source": PATH, "x-amz-copy-source-range": "bytes=5-70004" };
  const part = await send("PUT", `${path}?partNumber=1&uploadId=${uploadId}`, { headers });
  const { parts } = await store.listParts({ bucket: BUCKET, key: "copy", uploadId }, 0, 1);
  assert(parts[0]?.stored !== undefined, "the part is stored as plain bytes");
  const done = await send("POST", `${path}?uploadId=${uploadId}`, {
    body: completion([{ number: 1, etag: textOf(part.text, "ETag") }]),
  });
  assertEquals(encryptionOf(done.headers), AES);
  assertEquals(md5((await send("GET", path)).bytes), md5(body.subarray(5, 70_005)));
});

Deno.test("Content-MD5 is compared with the plaintext, whatever the ETag is", async () => {
  const { send } = await openServer();
  const large = patternBytes(600_000);
  const digestOf = (bytes: Uint8Array) => createHash("md5").update(bytes).digest("base64");
  for (const encryption of [AES, KMS, CUSTOMER]) {
    const created = await send("POST", `${PATH}?uploads`, { headers: encryption });
    const part = `${PATH}?partNumber=1&uploadId=${textOf(created.text, "UploadId")}`;
    for (const path of [PATH, part]) {
      const sent = path === PATH || encryption === CUSTOMER ? encryption : {};
      const put = (headers = {}) =>
        send("PUT", path, { body: large, headers: { ...sent, ...headers } });
      assertEquals((await put({ "content-md5": digestOf(body) })).code, "BadDigest");
      for (const reply of [await put({ "content-md5": digestOf(large) }), await put()]) {
        assertEquals(reply.status, 200, reply.text);
        assertEquals(reply.headers.get("etag") === `"${md5(large)}"`, encryption === AES);
      }
    }
  }
});
