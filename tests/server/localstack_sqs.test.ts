/** The guards and limits of SQS on LocalStack's port, against a service that the test controls. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { request } from "node:http";
import { SqsUpstream } from "../../src/api/localstack/sqs/sqs_upstream.ts";
import { systemTimers } from "../../src/base/async/timers.ts";
import { LIMITS } from "../../src/base/limits.ts";
import { send } from "../support/localstack/send_requests.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { Program } from "../support/programs/program.ts";
import { until } from "../support/until.ts";

const SIGNED = "AWS4-HMAC-SHA256 Credential=a/20260101/eu-west-1/sqs/aws4_request, Signature=0";
const FORM = { "content-type": "application/x-www-form-urlencoded" };
const UNSIGNED = { authorization: undefined };

/** Records the calls other than probes. A ReceiveMessage waits until its caller disconnects. */
function startService() {
  const service = { calls: [], polls: 0, answer: undefined };
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async (it) => {
    const body = await it.text();
    if (body === '{"MaxResults":1}') return Response.json({});
    service.calls.push({ path: new URL(it.url).pathname, headers: new Headers(it.headers), body });
    if (it.headers.get("x-amz-target") === "AmazonSQS.ReceiveMessage") {
      service.polls++;
      await new Promise((resolve) => it.signal.addEventListener("abort", resolve));
      service.polls--;
    }
    const headers = { "access-control-allow-origin": "*", "set-cookie": "a=b" };
    return service.answer?.() ??
      Response.json({ QueueUrl: "http://inner:9324/000000000000/q" }, { headers });
  });
  const url = `http://127.0.0.1:${server.addr.port}`;
  return Object.assign(service, { url, [Symbol.asyncDispose]: () => server.shutdown() });
}

function call({ url }, action, headers = {}, body = "{}") {
  const own = { authorization: SIGNED, "x-amz-target": `AmazonSQS.${action}` };
  return send(url, "POST /", { headers: { ...own, ...headers }, body });
}

Deno.test("zs3 localstack with --sqs-endpoint", async (t) => {
  await using service = startService();
  const flags = ["localstack", `--sqs-endpoint=${service.url}`, "--sqs-credentials=own:longsecret"];
  const environment = { SERVICES: "s3,sqs", EXTRA_CORS_ALLOWED_ORIGINS: "https://app.example" };
  await using server = await Program.start({ flags, environment });
  const step = (name, run) =>
    t.step(name, async () => {
      Object.assign(service, { calls: [], answer: undefined });
      await run();
    });

  await step("a queue's URL has the host that the client used", async () => {
    const hosts = ["localstack:4566", "[::1]:1", "sqs.eu-west-1.localhost.localstack.cloud:4566"];
    for (const host of [...hosts, "sqs.eu-west-1.amazonaws.com"]) {
      const response = await call(server, "GetQueueUrl", { host });
      assert(response.endsWith(`{"QueueUrl":"http://${host}/000000000000/q"}`), response);
      assert(!/set-cookie|access-control/.test(response), response);
    }
  });

  await step(
    "the service gets its own address, the operator's signature and no cookie",
    async () => {
      const body = '{"QueueUrl":"http://elsewhere.invalid/000000000000/q"}';
      await call(server, "PurgeQueue", { cookie: "a=b", "x-amz-security-token": "t" }, body);
      const headers = { authorization: SIGNED, ...FORM };
      await send(server.url, "POST /000000000000/q", { headers, body: "Action=PurgeQueue" });
      const [json, query] = service.calls;
      const QueueUrl = `${service.url}/000000000000/q`;
      assertEquals([json.path, JSON.parse(json.body)], ["/", { QueueUrl }]);
      assertEquals([query.path, new URLSearchParams(query.body).get("QueueUrl")], ["/", QueueUrl]);
      assertMatch(json.headers.get("authorization"), /Credential=own\/\d+\/eu-west-1\/sqs\//);
      assert(!json.headers.has("cookie") && !json.headers.has("x-amz-security-token"));
    },
  );

  await step("foreign hosts and pages, and invalid calls, do not reach the service", async () => {
    const purge = "GET /000000000000/q?Action=PurgeQueue";
    const get = (headers) => send(server.url, purge, { headers: { ...UNSIGNED, ...headers } });
    const form = { ...UNSIGNED, ...FORM, origin: "https://foreign.example" };
    const website = "site.s3-website.localhost.localstack.cloud";
    assertMatch(await call(server, "ListQueues", { host: "rebound.example.com" }), /^403.*__type/s);
    assertMatch(await call(server, "ListQueues", { origin: "https://foreign.example" }), /^403/);
    assertMatch(await call(server, "ListQueues", { origin: `http://${website}` }), /^403/);
    assertMatch(await call(server, "ListQueues", { host: website }), /^4/);
    assertMatch(
      await send(server.url, "POST /", { headers: form, body: "Action=ListQueues" }),
      /^403/,
    );
    assertMatch(
      await get({ "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" }),
      /^403/,
    );
    assertMatch(await get({ "user-agent": "Mozilla/5.0" }), /^403/);
    assertMatch(await call(server, "ListQueues", {}, "[]"), /^400.*JSON object/s);
    assertMatch(await call(server, "ListQueues", { "x-amz-target": "DynamoDB.Scan" }), /^400/);
    const large = "x".repeat(LIMITS.sqsRequestBytesMax + 1);
    assertMatch(await call(server, "SendMessage", {}, large), /^400.*MaxMessageLength/s);
    assertEquals(service.calls, []);
  });

  await step("local and configured pages may call", async () => {
    for (const origin of ["http://localhost:3000", "https://app.example"]) {
      const headers = { ...UNSIGNED, origin, "access-control-request-method": "POST" };
      assertMatch(await send(server.url, "OPTIONS /", { headers }), /^200/);
      const allowed = new RegExp(`^200.*access-control-allow-origin: ${origin}`, "s");
      assertMatch(await call(server, "ListQueues", { origin }), allowed);
    }
  });

  await step("requests for S3 and STS stay with zs3", async () => {
    for (const bucket of ["queue", "123456789012"]) {
      await send(server.url, `PUT /${bucket}`);
      const put = { headers: { ...UNSIGNED, ...FORM }, body: "Action=SendMessage" };
      assertMatch(await send(server.url, `PUT /${bucket}/q`, put), /^200/);
      for (const headers of [UNSIGNED, { "x-amz-target": "AmazonSQS.SendMessage" }]) {
        const response = await send(server.url, `GET /${bucket}/q?Action=SendMessage`, { headers });
        assertMatch(response, /^200.*Action=SendMessage$/s);
      }
    }
    const host = { ...UNSIGNED, host: "queue.s3.localhost.localstack.cloud" };
    const listing = await send(server.url, "GET /?Action=ListQueues", { headers: host });
    assertMatch(listing, /ListBucketResult/);
    const body = "Action=AssumeRoleWithWebIdentity&Version=2011-06-15";
    const sts = { headers: { ...UNSIGNED, ...FORM }, body };
    await using plain = await Program.start({ flags: ["localstack"] });
    const findError = async ({ url }) =>
      /<Code>.*<\/Message>/.exec(await send(url, "POST /", sts))[0];
    assertEquals(await findError(server), await findError(plain));
    assertEquals(service.calls, []);
  });

  await step(
    "each queue gets an event once, whichever way its rules spell the prefix",
    async () => {
      service.answer = () => Response.json({ MessageId: "1" });
      const rules = [["both", "a="], ["both", "a%3D"], ["encoded", "a%3d"]].map(([name, prefix]) =>
        `<QueueConfiguration><Queue>arn:aws:sqs:us-east-1:000000000000:${name}</Queue>` +
        "<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectAccessed:*</Event><Filter><S3Key>" +
        `<FilterRule><Name>prefix</Name><Value>${prefix}</Value></FilterRule>` +
        "</S3Key></Filter></QueueConfiguration>"
      );
      const body = `<NotificationConfiguration>${rules.join("")}</NotificationConfiguration>`;
      assertMatch(await send(server.url, "PUT /queue?notification", { body }), /^200/);
      await send(server.url, "PUT /queue/a%3D1");
      await send(server.url, "GET /queue/a%3D1");
      const listSent = () =>
        service.calls.flatMap(({ body }) =>
          /\/(\w+)",.*(Object\w+):/.exec(body)?.slice(1).join(" ") ?? []
        );
      await until(() => listSent().length >= 4, () => `four events, not ${listSent()}`);
      assertEquals(listSent().sort(), [
        "both ObjectAccessed",
        "both ObjectCreated",
        "encoded ObjectAccessed",
        "encoded ObjectCreated",
      ]);
    },
  );

  await step("a redirect is not followed, and a web page is not passed on", async () => {
    service.answer = () => Response.redirect(`${service.url}/other`, 307);
    assertMatch(await call(server, "ListQueues"), /^503.*redirect/s);
    service.answer = () => new Response("<html></html>");
    assertMatch(await call(server, "ListQueues"), /^503.*not as SQS does/s);
    assertEquals(service.calls.map(({ path }) => path), ["/", "/"]);
  });

  await step("a client that disconnects cancels its long poll, on any thread", async () => {
    const headers = { authorization: SIGNED, "x-amz-target": "AmazonSQS.ReceiveMessage" };
    const polls = Array.from(
      { length: 16 },
      () => request(server.url, { method: "POST", headers, agent: false }).on("error", () => {}),
    );
    for (const poll of polls) poll.end("{}");
    await until(() => service.polls === polls.length, "the polls");
    const startMs = performance.now();
    for (const poll of polls) poll.destroy();
    await until(() => service.polls === 0, "their end");
    assert(performance.now() - startMs < LIMITS.sqsCallMsMax / 2);
  });

  await step("a shutdown ends long polls", async () => {
    const polls = Array.from({ length: 8 }, () => call(server, "ReceiveMessage"));
    await until(() => service.polls === polls.length, "the polls");
    const { code, stderr } = await server.stop();
    for (const poll of polls) assertMatch(await poll, /^503.*shutting down/s);
    assertEquals(code, 0);
    assert(!/legacy|deprecat/i.test(stderr), stderr);
  });

  await step("zs3 serve passes nothing on", async () => {
    await using other = await Program.start({ flags: flags.slice(1) });
    assertMatch(await call(other, "CreateQueue"), /^4/);
    assertMatch(await send(other.url, "GET /?Action=ListQueues", { headers: UNSIGNED }), /^[45]/);
    assertEquals(service.calls, []);
  });
});

Deno.test("an endpoint that leads back to zs3 is reported", async () => {
  const port = findFreePorts(1);
  const flags = ["localstack", `--port=${port}`, `--sqs-endpoint=http://127.0.0.1:${port}`];
  await using server = await Program.start({ flags });
  assertMatch(await call(server, "ListQueues"), /leads back to zs3/);
  assertMatch(await send(server.url, "GET /_localstack/health"), /"sqs": "error"/);
});

Deno.test("a service that hangs, never starts or sends too much fails the call", async () => {
  // Time passes a thousand times faster.
  const timers = {
    ...systemTimers,
    elapsed: () => systemTimers.elapsed() * 1000,
    after: (ms, run) => systemTimers.after(ms / 1000, run),
  };
  const sendTo = (post, timers) =>
    new SqsUpstream({
      service: { endpoint: "http://sqs.invalid", accessKeyId: "a", secretKey: "b" },
      region: "us-east-1",
      sender: { post },
      log: { notice() {} },
      closing: new AbortController().signal,
      startMs: timers ? timers.elapsed() : -Infinity,
      timers,
    }).send({ action: "ListQueues", region: "r", headers: {}, body: "{}" }, new Promise(() => {}));
  const hang = (_url, _headers, _body, signal) =>
    new Promise((_, reject) => signal.aborted ? reject() : signal.onabort = reject);
  await assertRejects(() => sendTo(hang, timers), Error, "did not answer within 30 seconds");
  await assertRejects(
    () => sendTo(() => Promise.reject(new TypeError())),
    Error,
    "cannot be reached",
  );
  const chunk = new Uint8Array(1 << 20);
  const flood = () => new Response(new ReadableStream({ pull: (it) => it.enqueue(chunk) }));
  await assertRejects(() => sendTo(flood), Error, "too large");
});
