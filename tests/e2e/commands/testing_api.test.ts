/** Tests `--testing` through its client, against one server process. */

import * as s3 from "@aws-sdk/client-s3";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { assert, assertEquals, assertNotEquals, assertRejects } from "@std/assert";
import { AwsClient as Signer } from "aws4fetch";
import { createTestingClient } from "../../support/clients/testing_client.ts";
import {
  administrator,
  allow,
  endpointOf,
  makeUserAs,
  policy,
} from "../../support/clients/actions.ts";
import { AwsClient, DEFAULT_KEYS } from "../../support/clients/aws_client.ts";
import { Program } from "../../support/programs/program.ts";
import { textOf } from "../../support/clients/s3_client.ts";
import { until } from "../../support/until.ts";
import { expectFaults } from "../../support/internal_errors.ts";

const DAY_MS = 86_400_000;
const Bucket = "uploads";
const FLAGS = [
  "--testing",
  "--http=node",
  "--buckets=uploads,open:public,small:size=1M",
  "--access-key=minioadmin",
  "--secret-key=minioadmin",
  "--acl=writer:writer:writer-secret",
];

Deno.test("the testing API", async (t) => {
  expectFaults(/uploads\/a 500/);
  await using program = await Program.start({ flags: FLAGS });
  const { url } = program;
  const testing = createTestingClient({ url, ...DEFAULT_KEYS });
  // Deno's `node:http` repeats a request that fails on a reused connection, unseen by the SDK.
  const requestHandler = { httpAgent: { keepAlive: false } };
  using client = new AwsClient(program, { maxAttempts: 3, requestHandler });
  const signer = new Signer({ ...DEFAULT_KEYS, service: "s3", retries: 0 });
  const endpoint = endpointOf(program);
  const admin = administrator(endpoint, { accessKeyId: "minioadmin", secretKey: "minioadmin" });
  const send = (name, input = {}) => client.send(new s3[`${name}Command`]({ Bucket, ...input }));
  const put = (Key, Body = "text", input = {}) => send("PutObject", { Key, Body, ...input });
  const get = async (Key) => await (await send("GetObject", { Key })).Body.transformToString();
  const statusOf = async (responding) => {
    const response = await responding;
    await response.body?.cancel();
    return response.status;
  };
  const head = (path) => statusOf(signer.fetch(`${url}/${path}`, { method: "HEAD" }));
  const seen = async (operation) =>
    (await testing.requests()).filter((request) => request.operation === operation)
      .map(({ status, fault }) => [status, fault]);
  const step = (name, fn) =>
    t.step(name, async () => {
      await testing.reset();
      await fn();
    });

  await step("is for the administrator only, and not for web pages", async () => {
    await put("kept");
    const writer = createTestingClient({
      url,
      accessKeyId: "writer",
      secretAccessKey: "writer-secret",
    });
    const { keys } = await makeUserAs(admin, endpoint, "ann", allow("*"));
    const user = createTestingClient({ url, ...keys, secretAccessKey: keys.secretKey });
    await assertRejects(() => writer.reset(), Error, "Access Denied");
    await assertRejects(() => writer.requests(), Error, "Access Denied");
    await assertRejects(() => user.reset(), Error, "IAM users cannot make this request");
    const reset = `${url}/_zs3/testing/reset`;
    assertEquals(await statusOf(fetch(reset, { method: "POST" })), 403);
    const headers = { origin: "https://example.com" };
    assertEquals(await statusOf(signer.fetch(reset, { method: "POST", headers })), 403);
    assertEquals(await statusOf(signer.fetch(reset)), 405);
    assertEquals(await statusOf(signer.fetch(reset, { method: "POST", body: "{" })), 400);
    assertEquals(await get("kept"), "text");
  });

  await step("refuses bad input, and changes nothing", async () => {
    for (
      const [rule, message] of [
        [{}, "fault is required"],
        [{ fault: "Slowdown" }, "Slowdown is unknown"],
        [{ fault: "SlowDown", prefix: "a" }, 'no field "prefix"'],
        [{ fault: "SlowDown", operation: "putObject" }, "operation must be"],
        [{ fault: "SlowDown", bucket: "a/b" }, "valid bucket name"],
        [{ fault: "SlowDown", times: 0 }, "times must be"],
        [{ fault: "SlowDown", times: 1.5 }, "an integer"],
        [{ fault: "SlowDown", probability: 50 }, "from 0 to 1"],
        [{ fault: { kind: "delay" } }, "requires ms"],
        [{ fault: { kind: "cut", ms: 1 } }, 'no field "ms"'],
        [{ fault: { kind: "slow" } }, "kind must be"],
        [{ fault: { kind: "errorIn200" }, operation: "PutObject" }, "applies only to"],
      ]
    ) await assertRejects(() => testing.inject(rule), Error, message);
    for (const duration of ["soon", "-1d", -1, 0.5, undefined]) {
      await assertRejects(() => testing.advanceClock(duration), Error, "duration must be");
    }
    await assertRejects(() => testing.advanceClock(1e15), Error, "any further");
    assertEquals((await put("a")).$metadata.attempts, 1);
  });

  await step("records requests in order, without its own", async () => {
    const { $metadata: { requestId } } = await put("a b");
    await assertRejects(() => get("missing"));
    await statusOf(fetch(`${url}/`));
    const [first, ...others] = await testing.requests();
    assertEquals(first, {
      operation: "PutObject",
      bucket: Bucket,
      key: "a b",
      status: 200,
      method: "PUT",
      requestId,
    });
    assertEquals(others.map(({ operation, status, error }) => [operation, status, error]), [
      ["GetObject", 404, "NoSuchKey"],
      ["ListBuckets", 403, "AccessDenied"],
    ]);
  });

  await step("the SDK retries SlowDown, but not AccessDenied", async () => {
    await testing.inject({ operation: "PutObject", times: 2, fault: "SlowDown" });
    assertEquals((await put("a")).$metadata.attempts, 3);
    assertEquals(await seen("PutObject"), [[503, "error"], [503, "error"], [200, undefined]]);
    await testing.inject({ times: 2, fault: "AccessDenied" });
    const error = await assertRejects(() => put("b"));
    assertEquals([error.name, error.$metadata.attempts], ["AccessDenied", 1]);
  });

  await step("a rule selects by bucket and prefix, and can have any code", async () => {
    const fault = { kind: "error", code: "Custom", status: 418 };
    await testing.inject({ bucket: Bucket, keyPrefix: "logs/", fault });
    await put("other");
    await put("logs/a", "text", { Bucket: "open" });
    await send("ListObjectsV2");
    const error = await assertRejects(() => put("logs/a"));
    assertEquals([error.name, error.$metadata.httpStatusCode], ["Custom", 418]);
  });

  await step("a seed determines which requests fail", async () => {
    const run = async (seed) => {
      await testing.reset();
      await testing.inject({ probability: 0.25, seed, fault: "SlowDown" });
      const statuses = [];
      for (let i = 0; i < 60; i++) statuses.push(await head(Bucket));
      return statuses;
    };
    const first = await run(1);
    const failures = first.filter((status) => status === 503).length;
    assert(failures >= 8 && failures <= 22, `${failures} failures`);
    assertEquals(await run(1), first);
    assertNotEquals(await run(2), first);
  });

  await step("after an error for a stored write, the SDK's retry finds the object", async () => {
    await testing.inject({ times: 1, fault: { kind: "errorAfterWrite" } });
    const error = await assertRejects(() => put("a", "once", { IfNoneMatch: "*" }));
    assertEquals(error.name, "PreconditionFailed");
    assertEquals(await seen("PutObject"), [[500, "errorAfterWrite"], [412, undefined]]);
    assertEquals(await get("a"), "once");
  });

  await step("the SDK retries an error inside a 200", async () => {
    const fault = { kind: "errorIn200" };
    await testing.inject({ times: 1, fault });
    await put("a");
    await send("CopyObject", { Key: "b", CopySource: `${Bucket}/a` });
    await testing.inject({ times: 1, fault });
    const { UploadId } = await send("CreateMultipartUpload", { Key: "c" });
    const { ETag } = await send("UploadPart", { Key: "c", UploadId, PartNumber: 1, Body: "part" });
    const MultipartUpload = { Parts: [{ ETag, PartNumber: 1 }] };
    await send("CompleteMultipartUpload", { Key: "c", UploadId, MultipartUpload });
    for (const operation of ["CopyObject", "CompleteMultipartUpload"]) {
      assertEquals(await seen(operation), [[200, "errorIn200"], [200, undefined]]);
    }
    assertEquals([await get("b"), await get("c")], ["text", "part"]);
  });

  await step("a cut upload stores nothing, and the SDK retries it", async () => {
    for (const body of ["short", "x".repeat(3_000_000)]) {
      await testing.reset();
      await testing.inject({ operation: "PutObject", times: 1, fault: { kind: "cut" } });
      assertEquals((await put("a", body, { IfNoneMatch: "*" })).$metadata.attempts, 2);
      assertEquals(await seen("PutObject"), [[undefined, "cut"], [200, undefined]]);
      assertEquals(await get("a"), body);
    }
  });

  await step("a cut download delivers exactly the first bytes", async () => {
    await put("small", "0123456789");
    await put("large", "x".repeat(3_000_000));
    for (
      const [key, afterBytes, expected] of [
        ["small", 3, 3],
        ["small", 0, 0],
        ["small", 99, 9],
        ["large", undefined, 1_500_000],
      ]
    ) {
      await testing.inject({ times: 1, fault: { kind: "cut", afterBytes } });
      const response = await signer.fetch(`${url}/${Bucket}/${key}`);
      let received = 0;
      await assertRejects(async () => {
        for await (const chunk of response.body) received += chunk.length;
      });
      assertEquals([response.status, received], [200, expected]);
    }
    await testing.inject({ times: 1, fault: { kind: "cut" } });
    assertEquals((await send("DeleteObject", { Key: "small" })).$metadata.attempts, 2);
  });

  await step("a delay makes the SDK time out and retry, and reset ends the delay", async () => {
    await testing.inject({ times: 1, fault: { kind: "delay", ms: 600_000 } });
    const requestHandler = { requestTimeout: 500, throwOnRequestTimeout: true };
    using impatient = new AwsClient(program, { maxAttempts: 10, requestHandler });
    const { $metadata } = await impatient.send(new s3.HeadBucketCommand({ Bucket }));
    assert($metadata.attempts >= 2);

    await testing.inject({ operation: "PutObject", fault: { kind: "delay", ms: 600_000 } });
    const delayed = assertRejects(() => put("late"), Error, "was reset");
    await until(async () => (await seen("PutObject"))[0]?.[1] === "delay", "the delayed request");
    await testing.reset();
    await delayed;
    assertEquals(await testing.requests(), []);
    assertEquals(await head(`${Bucket}/late`), 404);
  });

  await step("a delay and a bandwidth limit slow a request without changing it", async () => {
    const body = "0123456789".repeat(20_000);
    const faults = [{ kind: "delay", ms: 200 }, { kind: "bandwidth", bytesPerSecond: 1_000_000 }];
    for (const fault of faults) {
      await testing.inject({ times: 2, fault });
      for (
        const transfer of [() => put("a", body), async () => assertEquals(await get("a"), body)]
      ) {
        const startMs = performance.now();
        await transfer();
        assert(performance.now() - startMs >= 190);
      }
    }
    await testing.inject({ fault: { kind: "bandwidth", bytesPerSecond: 100 } });
    const response = await signer.fetch(`${url}/${Bucket}/a`);
    await testing.reset();
    await assertRejects(() => response.text());
  });

  await step("lifecycle, retention, uploads and sessions follow the clock", async () => {
    const Rules = [{ Status: "Enabled", Filter: { Prefix: "tmp/" }, Expiration: { Days: 30 } }];
    await send("PutBucketLifecycleConfiguration", { LifecycleConfiguration: { Rules } });
    await put("tmp/old");
    await send("CreateMultipartUpload", { Key: "abandoned" });
    const locked = { Bucket: "locked", Key: "a" };
    await send("CreateBucket", { Bucket: "locked", ObjectLockEnabledForBucket: true });
    const { VersionId } = await put("a", "text", {
      ...locked,
      ObjectLockMode: "COMPLIANCE",
      ObjectLockRetainUntilDate: new Date(Date.now() + 30 * DAY_MS),
    });
    const openSession = async () => {
      const text = await admin.do("GetSessionToken");
      const [accessKeyId, secretAccessKey, sessionToken] = [
        "AccessKeyId",
        "SecretAccessKey",
        "SessionToken",
      ].map((name) => textOf(text, name));
      const session = new Signer({ accessKeyId, secretAccessKey, sessionToken, service: "s3" });
      return async () => await (await session.fetch(`${url}/${Bucket}`)).text();
    };
    const listInSession = await openSession();

    await testing.advanceClock("29d");
    assertEquals(await head(`${Bucket}/tmp/old`), 200);
    await assertRejects(() => send("DeleteObject", { ...locked, VersionId }));
    assertEquals((await send("ListMultipartUploads")).Uploads, undefined);
    assertEquals(textOf(await listInSession(), "Code"), "ExpiredToken");
    assertEquals(textOf(await (await openSession())(), "Name"), Bucket);
    await put("tmp/new");

    const now = await testing.advanceClock(2 * DAY_MS);
    assertEquals(Math.round((now - Date.now()) / DAY_MS), 31);
    const { Contents } = await send("ListObjectsV2");
    assertEquals(Contents.map(({ Key }) => Key), ["tmp/new"]);
    assertEquals(Math.round((now - Contents[0].LastModified) / DAY_MS), 2);
    await send("DeleteObject", { ...locked, VersionId });
  });

  await step("a presigned URL or form ages only by the advances after it was signed", async () => {
    await put("a");
    const command = new s3.GetObjectCommand({ Bucket, Key: "a" });
    const sign = (options) => getSignedUrl(client, command, { expiresIn: 3600, ...options });
    // A client that has received a Date header backdates its forms by up to a second.
    using unused = new AwsClient(program);
    const signForm = () => createPresignedPost(unused, { Bucket, Key: "form" });
    const post = ({ url, fields }) => {
      const body = new FormData();
      for (const [name, value] of Object.entries(fields)) body.set(name, value);
      body.set("file", new Blob(["text"]));
      return statusOf(fetch(url, { method: "POST", body }));
    };
    const old = await sign();
    const oldForm = await signForm();
    const signingDate = await testing.advanceClock("2h");
    const links = [old, await sign(), await sign({ signingDate })];
    const statuses = () => Promise.all(links.map((link) => statusOf(fetch(link))));
    assertEquals(await statuses(), [403, 200, 200]);
    assertEquals([await post(oldForm), await post(await signForm())], [403, 204]);
    const Condition = { NumericGreaterThan: { "s3:signatureAge": 600_000 } };
    const Resource = `arn:aws:s3:::${Bucket}/*`;
    const deny = { Effect: "Deny", Principal: "*", Action: "s3:GetObject", Resource, Condition };
    await send("PutBucketPolicy", { Policy: JSON.stringify(policy(deny)) });
    await testing.advanceClock("2h");
    assertEquals(await statuses(), [403, 403, 403]);
    assertEquals(await get("a"), "text");
  });

  await step("a control request with the real time does not end a mocked clock", async () => {
    const signingDate = new Date("2001-01-01");
    using mocked = new AwsClient(program, { systemClockOffset: signingDate - Date.now() });
    await mocked.send(new s3.PutObjectCommand({ Bucket, Key: "a", Body: "text" }));
    const command = new s3.GetObjectCommand({ Bucket, Key: "a" });
    const link = await getSignedUrl(client, command, { expiresIn: 3600, signingDate });
    for (const status of [200, 403]) {
      await testing.advanceClock("40m");
      assertEquals(await statusOf(fetch(link)), status);
    }
  });

  await step("reset succeeds while clients keep writing", async () => {
    let written = 0;
    let isStopped = false;
    const writers = Array.from({ length: 4 }, async () => {
      const init = { method: "PUT", body: "text" };
      while (!isStopped) await statusOf(signer.fetch(`${url}/${Bucket}/${written++}`, init));
    });
    try {
      await until(() => written > 20, "some writes");
      for (let i = 0; i < 3; i++) await testing.reset();
    } finally {
      isStopped = true;
      await Promise.all(writers);
    }
  });

  await step("reset restores the initial state", async () => {
    await send("CreateBucket", { Bucket: "locked", ObjectLockEnabledForBucket: true });
    const hold = { Bucket: "locked", ObjectLockLegalHoldStatus: "ON" };
    for (const body of ["one", "x".repeat(100_000)]) await put("a/b", body, hold);
    await send("DeleteObject", { Bucket: "locked", Key: "a/b" });
    await put("null-version");
    await send("PutBucketVersioning", { VersioningConfiguration: { Status: "Enabled" } });
    await put("null-version");
    const { UploadId } = await send("CreateMultipartUpload", { Key: "c" });
    await send("UploadPart", { Key: "c", UploadId, PartNumber: 1, Body: "part" });
    await send("DeleteBucket", { Bucket: "open" });
    await put("full", "x".repeat(700_000), { Bucket: "small" });
    await Deno.writeTextFile(`${program.dataDir}/${Bucket}/copied-in`, "text");
    const { keys } = await makeUserAs(admin, endpoint, "bob", allow("s3:*"));
    const bob = new Signer({ ...keys, secretAccessKey: keys.secretKey, service: "s3" });
    assertEquals(await statusOf(bob.fetch(url)), 200);
    await testing.advanceClock("3d");
    await testing.inject({ fault: "AccessDenied" });

    await testing.reset();
    assertEquals(await testing.requests(), []);
    const { Buckets } = await client.send(new s3.ListBucketsCommand());
    assertEquals(Buckets.map(({ Name }) => Name), ["open", "small", "uploads"]);
    assert(Buckets.every(({ CreationDate }) => CreationDate <= Date.now()));
    const { Versions, DeleteMarkers } = await send("ListObjectVersions");
    assertEquals([Versions, DeleteMarkers], [undefined, undefined]);
    assertEquals((await send("ListMultipartUploads")).Uploads, undefined);
    assertEquals((await send("GetBucketVersioning")).Status, undefined);
    assertEquals(await statusOf(fetch(`${url}/open`)), 200);
    assertEquals(await statusOf(bob.fetch(url)), 403);
    await put("again", "x".repeat(700_000), { Bucket: "small" });
    await assertRejects(
      () => put("more", "x".repeat(700_000), { Bucket: "small" }),
      Error,
      "quota",
    );
    await makeUserAs(admin, endpoint, "bob");
  });

  await step(
    "a delayed request does not hold up the shutdown, and no fault was logged",
    async () => {
      await testing.inject({ fault: { kind: "delay", ms: 600_000 } });
      const delayed = head(Bucket);
      await until(
        async () => (await seen("HeadBucket"))[0]?.[1] === "delay",
        "the delayed request",
      );
      const { code, stderr } = await program.stop();
      assertEquals([code, await delayed], [0, 400]);
      assertEquals(stderr.split("\n").filter((line) => line.includes("fault:")), []);
    },
  );
});
