/** Tests the library in Deno. tests/e2e/packaging/package.test.ts tests it in Node.js. */

import { existsSync } from "node:fs";
import { request } from "node:http";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { AwsClient } from "aws4fetch";
import manifest from "../../package.json" with { type: "json" };
import { VERSION_NUMBER } from "../../src/base/version.ts";
import { startServer } from "../../src/mod.ts";
import { TempDir } from "../support/temp_dir.ts";

async function send({ url, clientConfig: { credentials, region } }, path, init = {}) {
  const client = new AwsClient({ ...credentials, region, service: "s3", retries: 0 });
  const response = await client.fetch(url + path, init);
  return { status: response.status, text: await response.text() };
}

Deno.test("50 servers run side by side, and leave no port or directory behind", async () => {
  const servers = await Promise.all(
    Array.from({ length: 50 }, () => startServer({ buckets: ["uploads"] })),
  );
  try {
    await Promise.all(servers.map((s3) => send(s3, "/uploads/a", { method: "PUT", body: s3.url })));
    for (const s3 of servers) assertEquals((await send(s3, "/uploads/a")).text, s3.url);
  } finally {
    await Promise.all(servers.flatMap((s3) => [s3.close(), s3.close()]));
  }
  assertEquals(servers.filter(({ dataDir }) => existsSync(dataDir)), []);
  await assertRejects(() => fetch(servers[0].url), TypeError);
});

Deno.test("the options apply, and a given data directory is retained", async () => {
  await using temp = await TempDir.make();
  const credentials = { accessKeyId: "tester", secretAccessKey: "tester-secret" };
  const options = { ...credentials, dataDir: temp.path, region: "eu-west-1", buckets: ["uploads"] };
  {
    await using s3 = await startServer(options);
    assert(s3.url.startsWith("http://127.0.0.1:"), s3.url);
    assertEquals(s3.env, {
      AWS_ENDPOINT_URL: s3.url,
      AWS_ENDPOINT_URL_S3: s3.url,
      AWS_SESSION_TOKEN: "",
      AWS_REGION: "eu-west-1",
      AWS_DEFAULT_REGION: "eu-west-1",
      AWS_ACCESS_KEY_ID: "tester",
      AWS_SECRET_ACCESS_KEY: "tester-secret",
    });
    await send(s3, "/uploads/a", { method: "PUT", body: "hello" });
  }
  await using s3 = await startServer(options);
  assertEquals((await send(s3, "/uploads/a")).text, "hello");
});

Deno.test("the testing methods reach the server, whatever its region", async () => {
  await using s3 = await startServer({ buckets: ["uploads"], region: "eu-west-1" });
  const rule = { probability: NaN, fault: "SlowDown" };
  await assertRejects(() => s3.inject(rule), TypeError, "probability must be a finite number");
  await s3.inject({ operation: "PutObject", times: 1, fault: "SlowDown" });
  for (let n = 0; n < 2; n++) await send(s3, "/uploads/a", { method: "PUT", body: "hello" });
  assertEquals((await s3.requests()).map(({ status }) => status), [503, 200]);
  assert((await s3.advanceClock("31d")).getTime() > Date.now() + 30 * 86_400_000);
  await s3.reset();
  assertEquals((await send(s3, "/uploads/a")).status, 404);
});

Deno.test("the testing methods do not use fetch, and are refused after close", async () => {
  const s3 = await startServer({ buckets: ["uploads"] });
  await send(s3, "/uploads/a");
  const { fetch } = globalThis;
  globalThis.fetch = () => Promise.resolve(Response.json({}));
  try {
    const [{ requestId: _, ...recorded }] = await s3.requests();
    const object = { operation: "GetObject", bucket: "uploads", key: "a" };
    assertEquals(recorded, { ...object, status: 404, error: "NoSuchKey", method: "GET" });
    await assertRejects(() => s3.advanceClock("soon"), Error, "refused advance-clock: duration");
  } finally {
    globalThis.fetch = fetch;
    await Promise.all([s3.reset(), s3.close()]);
  }
  await assertRejects(() => s3.reset(), Error, "the server is closed");
});

Deno.test("BUCKET.localhost addresses a bucket, unless a flag claims such names", async () => {
  for (
    const [flags, host, path] of [
      [[], "uploads.localhost", "/photos"],
      [[], "localhost", "/uploads/photos"],
      [["--domain=s3.test"], "uploads.localhost", "/photos"],
      [["--domain=s3.test"], "uploads.s3.test", "/photos"],
      [["--domain=s3.localhost"], "s3.localhost", "/uploads/photos"],
      [["--website-domain=web.localhost"], "uploads.localhost", "/photos"],
      [["--website-domain=localhost"], "localhost", "/uploads/photos"],
    ]
  ) {
    await using s3 = await startServer({ buckets: ["uploads"], flags });
    const { operation, bucket, key, status } = await sendToHost(s3, "PUT", host, path);
    assertEquals([operation, bucket, key, status], ["PutObject", "uploads", "photos", 200], host);
  }
});

Deno.test("NAME.localhost is a path-style endpoint unless it names a bucket", async () => {
  await using s3 = await startServer();
  for (
    const [method, name, path, ...expected] of [
      ["PUT", "minio", "/uploads", "CreateBucket", "uploads", 200],
      ["PUT", "s3", "/uploads/a", "PutObject", "uploads", 200],
      ["GET", "minio", "/uploads?list-type=2", "ListObjectsV2", "uploads", 200],
      ["GET", "s3", "/?x-id=ListBuckets", "ListBuckets", undefined, 200],
      ["GET", "minio", "/", "ListBuckets", undefined, 200],
      ["GET", "s3", "/missing/a", "GetObject", "missing", 404],
      ["PUT", "missing", "/photos?x-id=PutObject", "PutObject", "missing", 404],
      ["GET", "missing", "/?list-type=2", "ListObjectsV2", "missing", 404],
      ["PUT", "created", "/", "CreateBucket", "created", 200],
      ["PUT", "created", "/uploads/a", "PutObject", "created", 200],
    ]
  ) {
    const { operation, bucket, status } = await sendToHost(s3, method, `${name}.localhost`, path);
    assertEquals([operation, bucket, status], expected, `${method} ${name} ${path}`);
  }
});

/** Sends a signed request with this Host header, and returns the server's record of it. */
async function sendToHost(s3, method, host, path) {
  const client = new AwsClient({ ...s3.clientConfig.credentials, service: "s3", retries: 0 });
  const signed = await client.sign(`http://${host}${path}`, { method });
  const headers = { ...Object.fromEntries(signed.headers), host, "content-length": 0 };
  await new Promise((resolve, reject) => {
    request(s3.url + path, { method, headers, agent: false })
      .on("response", (response) => response.resume()).on("close", resolve).on("error", reject)
      .end();
  });
  return (await s3.requests()).at(-1);
}

Deno.test("a failed start rejects with the server's message", async () => {
  await using s3 = await startServer();
  const port = Number(new URL(s3.url).port);
  await assertRejects(() => startServer({ port }), Error, String(port));
  await assertRejects(() => startServer({ buckets: ["Not Valid"] }), Error, "Not Valid");
  await assertRejects(() => startServer({ flags: ["--nonsense"] }), Error, "--nonsense");
  await assertRejects(() => startServer({ bucket: "a" }), TypeError, "has no option bucket");
  await assertRejects(() => startServer({ accessKeyId: "tester" }), TypeError, "secretAccessKey");
  for (const flag of ["--help", "--version"]) {
    await assertRejects(() => startServer({ flags: [flag] }), Error, flag);
  }
});

Deno.test("package.json has the program's version", () => {
  assertEquals(manifest.version, VERSION_NUMBER);
});
