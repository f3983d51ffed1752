// Tags: slow

/** Tests the guards of the client for other S3 servers, against zs3 with injected faults. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { copyObject, findObstacle } from "../../../src/copies/remote/copy_object.ts";
import { download } from "../../../src/copies/import/remote_read.ts";
import type { RemoteBucket } from "../../../src/copies/remote/remote_bucket.ts";
import { RemoteError } from "../../../src/copies/remote/remote_error.ts";
import { S3Client } from "../../../src/copies/remote/s3_client.ts";
import type { SourceStore } from "../../../src/copies/remote/source_bytes.ts";
import { findTargetParts } from "../../../src/copies/remote/target_url.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { makeCertificate } from "../../support/services/certificate.ts";
import { compareBucket } from "../../support/copies/inspect_copies.ts";
import { openLocalBucket, readAll } from "../../support/stores/local_bucket.ts";
import { changedStore } from "../../support/stores/memory_store.ts";
import { openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { StepTimers } from "../../support/step_timers.ts";
import { until } from "../../support/until.ts";
import { expectFaults } from "../../support/internal_errors.ts";

const MiB = 1024 * 1024;
const KEYS = { accessKeyId: "access", secretKey: "secret" };

async function readCopy(remote: RemoteBucket, key: string) {
  const copy = await remote.head(key);
  return copy && await readAll(download({ remote, key }, copy));
}

async function failureOf(work: () => Promise<unknown>) {
  const { code, isRetryable } = await assertRejects(work, RemoteError);
  return `${isRetryable ? "temporary" : "permanent"} ${code}`;
}

Deno.test("copying to zs3", async ({ step }) => {
  expectFaults(/UploadPart copy\/parts 500/);
  await using server = await startZs3({ buckets: ["copy"] });
  await using local = await openLocalBucket();
  using remote = openRemote(server, "copy");
  const { store, bucket } = local;
  const copy = (key: string, from: SourceStore = store) =>
    copyObject(from, { bucket, key }, remote);

  await step("damaged bytes are never sent", async () => {
    const parts = [patternBytes(5 * MiB), patternBytes(9)];
    await local.put("bad/small", patternBytes(100));
    await local.put("bad/streamed", patternBytes(MiB + 1));
    await local.put("bad/split", patternBytes(16 * MiB + 1));
    await local.putParts("bad/parts", parts, "CRC32");
    const rotten = changedStore(store, {
      async open(target) {
        using object = await store.open(target);
        const bytes = await new Response(object.body()).bytes();
        const body = () => bytes.with(bytes.length - 1, ~(bytes.at(-1) ?? 0));
        return { info: object.info, body, [Symbol.dispose]() {} };
      },
    });
    for (const key of ["bad/small", "bad/streamed", "bad/split", "bad/parts"]) {
      assertEquals(await failureOf(() => copy(key, rotten)), "permanent SourceDamaged");
    }
    assertEquals((await server.requests()).filter(({ method }) => method === "PUT"), []);
  });

  await step("SSE-C objects and plain http to another machine are refused", async () => {
    const bytes = new Uint8Array(32);
    const key = { bytes, md5: Uint8Array.fromHex(md5(bytes)).toBase64() };
    await local.put("customer", "x", {}, { kind: "customer", key });
    assertEquals(await failureOf(() => copy("customer")), "permanent CustomerKey");
    // The stand-in has no connection, so this check cannot send anything.
    const far = { client: { origin: "http://backup.test" } } as RemoteBucket;
    const secret = await local.put("secret", "x", {}, { kind: "AES256" });
    assertEquals((await findObstacle(secret, far))?.code, "InsecureTransport");
    assertEquals(await findObstacle(await local.put("open", "x"), far), undefined);
  });

  await step("a stalled copy does not overwrite the newer copy of another node", async () => {
    using otherNode = openRemote(server, "copy");
    await local.put("race", "old");
    let isFirst = true;
    const stalling = changedStore(store, {
      async open(target) {
        const object = await store.open(target);
        if (!isFirst) return object;
        isFirst = false;
        await local.put("race", "new");
        await copyObject(store, target, otherNode);
        return object;
      },
    });
    assertEquals((await copy("race", stalling)).outcome, "unchanged");
    assertEquals(String(await readCopy(remote, "race")), "new");
  });

  await step("a failed part is retried, and a failed upload is aborted", async () => {
    await local.putParts("parts", [patternBytes(5 * MiB), patternBytes(9)], "CRC32");
    await server.inject({ operation: "UploadPart", times: 1, fault: "InternalError" });
    const fault = { kind: "errorIn200" } as const;
    await server.inject({ operation: "CompleteMultipartUpload", times: 5, fault });
    assertEquals(await failureOf(() => copy("parts")), "temporary InternalError");
    const uploads = await remote.client.call({
      method: "GET",
      bucket: "copy",
      query: { uploads: "" },
    });
    assert(!uploads.text.includes("<Upload>"), uploads.text);
    assertEquals((await copy("parts")).outcome, "copied");
  });

  await step("a denied key is permanent, and a busy server is temporary", async () => {
    await local.put("denied", "x");
    await server.inject({ operation: "PutObject", times: 1, fault: "AccessDenied" });
    assertEquals(await failureOf(() => copy("denied")), "permanent AccessDenied");
    await server.inject({ operation: "PutObject", times: 5, fault: "SlowDown" });
    assertEquals(await failureOf(() => copy("denied")), "temporary SlowDown");
  });

  await step("a denied bucket request names its permission", async () => {
    await server.inject({ operation: "GetBucketVersioning", times: 1, fault: "AccessDenied" });
    const request = { method: "GET", bucket: "copy", query: { versioning: "" } } as const;
    await assertRejects(() => remote.client.call(request), RemoteError, "s3:GetBucketVersioning");
  });

  await step("a bandwidth limit paces all uploads together", async () => {
    const timers = new StepTimers();
    const bytesPerSecond = 64 * 1024;
    using limited = openRemote(server, "copy", { bytesPerSecond, timers });
    const bytes = patternBytes(2 * bytesPerSecond);
    const keys = ["paced/a", "paced/b"];
    for (const key of keys) await local.put(key, bytes);
    let running = keys.length;
    const copies = Promise.all(
      keys.map((key) => copyObject(store, { bucket, key }, limited).finally(() => running--)),
    );
    while (running > 0) {
      // The clock advances only while every running upload waits for it.
      await until(() => timers.waiting === running, "the uploads to wait");
      if (running > 0) await timers.pass(250);
    }
    await copies;
    assertEquals(timers.now(), 4000);
    assertEquals((await remote.head("paced/b"))?.etag, md5(bytes));
  });

  await step("a copy that arrives after the listing is not a difference", async () => {
    await local.put("late/a", "x");
    const list = remote.list.bind(remote);
    using racing = openRemote(server, "copy");
    racing.list = async function* (prefix, after) {
      const listed = await Array.fromAsync(list(prefix, after));
      await copy("late/a");
      yield* listed;
    };
    const batches = await Array.fromAsync(
      compareBucket(store, bucket, racing, { prefix: "late/", depth: "hash" }),
    );
    assertEquals(batches.flatMap(({ differences }) => differences), []);
  });

  await step("a comparison spans list pages, resumes, and survives one failing key", async () => {
    const keys = Array.from({ length: 1003 }, (_, index) => `many/${1000 + index}`);
    await Promise.all(keys.map((key) => local.put(key, "x")));
    await copy("many/1000");
    await copy("many/2002");
    await server.inject({ operation: "HeadObject", keyPrefix: "many/1000", fault: "AccessDenied" });
    const compare = (after?: string) =>
      Array.fromAsync(compareBucket(store, bucket, remote, { prefix: "many/", after }));
    const [first, second] = await compare();
    assertEquals([first?.compared, first?.differences[0]?.kind], [1000, "uncopyable"]);
    assertEquals(second?.differences.map(({ key }) => key), ["many/2000", "many/2001"]);
    assertEquals(await compare(first?.last), [second]);
  });
});

Deno.test("a server that does not respond times out, and disposing aborts a request", async () => {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const endpoint = { ...KEYS, origin: `http://127.0.0.1:${listener.addr.port}` };
  using hasty = new S3Client(endpoint, 50);
  const { message } = await assertRejects(() => hasty.call({ method: "GET" }), RemoteError);
  assert(message.includes("timed out"), message);
  using _first = await listener.accept();
  const patient = new S3Client(endpoint);
  const failure = failureOf(() => patient.call({ method: "GET" }));
  using _second = await listener.accept();
  patient[Symbol.dispose]();
  assertEquals(await failure, "temporary Unreachable");
});

Deno.test("a stalled body is aborted, also after a garbage collection", async () => {
  const script = new URL("stalled_body_program.ts", import.meta.url).href;
  const args = ["run", "-A", "--v8-flags=--expose-gc", script];
  const signal = AbortSignal.timeout(120_000);
  const { stdout } = await new Deno.Command(Deno.execPath(), { args, signal }).output();
  assertEquals(new TextDecoder().decode(stdout), "rejected rejected rejected\n");
});

Deno.test("a redirect's error names the endpoint and the region", async () => {
  const body = "<Error><Code>PermanentRedirect</Code><Message>Use the endpoint.</Message>" +
    "<Endpoint>b.storage.test</Endpoint></Error>";
  const init = { status: 301, headers: { "x-amz-bucket-region": "eu-west-1" } };
  const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using server = Deno.serve(options, () => new Response(body, init));
  using client = new S3Client({ ...KEYS, origin: `http://127.0.0.1:${server.addr.port}` });
  const { message } = await assertRejects(() => client.call({ method: "GET" }), RemoteError);
  assertMatch(message, /PermanentRedirect.*endpoint b\.storage\.test, region eu-west-1/);
});

Deno.test("an untrusted certificate is refused before a request is sent", async () => {
  const { certificate: cert, privateKey: key } = makeCertificate();
  let requests = 0;
  const options = { hostname: "127.0.0.1", port: 0, cert, key, onListen() {} };
  await using server = Deno.serve(options, () => new Response(`${++requests}`));
  using client = new S3Client({ ...KEYS, origin: `https://127.0.0.1:${server.addr.port}` });
  assertEquals(await failureOf(() => client.call({ method: "GET" })), "temporary Unreachable");
  assertEquals(requests, 0);
});

Deno.test("a target's URL needs a bucket and no credentials", () => {
  assertEquals(findTargetParts("https://h:9/b/x%20y/z//"), {
    origin: "https://h:9",
    bucket: "b",
    prefix: "x y/z/",
  });
  for (
    const url of ["https://h", "ftp://h/b", "https://k:s@h/b", "https://h/b?x", "https://h/b/%"]
  ) {
    assertEquals(findTargetParts(url), undefined, url);
  }
});
