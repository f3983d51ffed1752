/** Runs servers in the test process. Deno's sanitizers fail a test that leaks a timer or a file. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { StartError } from "../../src/base/start_error.ts";
import { Store } from "../../src/store/store.ts";
import { announce } from "../../src/cli/announce.ts";
import { showStatus } from "../../src/cli/commands/status_command.ts";
import { type Config, parseConfig } from "../../src/server/config/config.ts";
import { createServerLog } from "../../src/server/log/server_log.ts";
import { startHeapTrimmer } from "../../src/server/memory/heap_trimmer.ts";
import type { RunningServer } from "../../src/server/start_listening.ts";
import { openServer, startServer } from "../../src/server/start_server.ts";
import { findFreePorts } from "../support/programs/free_ports.ts";
import { AlertReceiver } from "../support/services/alert_receiver.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const client = new AwsClient({
  accessKeyId: "minioadmin",
  secretAccessKey: "minioadmin",
  service: "s3",
  retries: 0,
});

function configure(dataDir: string, ...flags: string[]): Config {
  return parseConfig([`--data-dir=${dataDir}`, "--buckets=bkt", ...flags], {
    ZS3_PORT: "0",
    ZS3_DISK_ALERT: "100",
    ZS3_THREADS: "1",
    ZS3_DURABILITY: "relaxed",
  });
}

async function send({ url }: RunningServer, method: string, path: string, body?: string) {
  const headers = { connection: "close" };
  const response = await client.fetch(url + path, { method, headers, body: body ?? null });
  return [response.status, await response.text()];
}

Deno.test("several servers run in one process, and each closes without affecting the others", async () => {
  await using dir = await TempDir.make();
  await using first = await startServer(configure(`${dir.path}/a`));
  await using threaded = await startServer(configure(`${dir.path}/b`, "--threads=2"));
  await using node = await startServer(configure(`${dir.path}/c`, "--distributed"));
  for (const server of [first, threaded, node]) await send(server, "PUT", "/bkt/key", server.url);
  await Promise.all([first.close(), first.close()]);
  await assertRejects(() => send(first, "GET", "/bkt/key"));
  for (const server of [threaded, node]) {
    assertEquals(await send(server, "GET", "/bkt/key"), [200, server.url]);
  }
  // The port and the data directory were both released.
  const { port } = new URL(first.url);
  await using again = await startServer(configure(`${dir.path}/a`, `--port=${port}`));
  assertEquals(await send(again, "GET", "/bkt/key"), [200, first.url]);
});

Deno.test("a start that fails releases the data directory and the port", async () => {
  await using dir = await TempDir.make();
  await using node = await startServer(configure(`${dir.path}/a`, "--distributed"));
  const { host, port: taken } = new URL(node.url);
  const start = (...flags: string[]) =>
    startServer(configure(`${dir.path}/b`, "--distributed", ...flags));
  const port = `--port=${findFreePorts(2)}`;
  await assertRejects(() => start(`--port=${taken}`), StartError, "is taken");
  await assertRejects(() => start(port, `--console-port=${taken}`), StartError, "is taken");
  await assertRejects(
    () => start(port, `--bootstrap=${host}`, "--replicas=5"),
    StartError,
    "refuses this one",
  );
  await using second = await start(port);
  assertEquals((await send(second, "PUT", "/bkt/key", "text"))[0], 200);
});

Deno.test("a node that waits for its peers answers 503, is not announced, and can be closed", async () => {
  await using dir = await TempDir.make();
  const config = configure(dir.path, "--distributed", `--bootstrap=127.0.0.1:${findFreePorts(1)}`);
  await using node = await openServer(config);
  assertEquals((await send(node, "GET", "/bkt/key"))[0], 503);
  assertEquals((await send(node, "GET", "/minio/health/live"))[0], 200);
  const lines: string[] = [];
  await announce(node, config, Promise.resolve(), (line) => lines.push(line));
  assertEquals(lines, []);
  await node.close();
  await assertRejects(() => node.ready);
  await assertRejects(() => send(node, "GET", "/bkt/key"));
});

Deno.test("the status reports each job's last run, backlog and last error", async () => {
  await using dir = await TempDir.make();
  await using webhook = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen: () => {} },
    () => new Response(null, { status: 500, headers: { connection: "close" } }),
  );
  const url = `http://127.0.0.1:${webhook.addr.port}/secret-path`;
  await using server = await startServer(configure(dir.path, `--webhooks=hook=${url}`));
  const rule = "<NotificationConfiguration><QueueConfiguration><Event>s3:ObjectCreated:*</Event>" +
    "<Queue>arn:minio:sqs::hook:webhook</Queue></QueueConfiguration></NotificationConfiguration>";
  assertEquals(await send(server, "PUT", "/bkt?notification", rule), [200, ""]);
  await send(server, "PUT", "/bkt/key", "text");
  let text = "";
  let jobs = [];
  await until(async () => {
    const lines: string[] = [];
    const [, json] = await send(server, "GET", "/_zs3/status");
    ({ jobs } = JSON.parse(String(json)));
    showStatus(JSON.parse(String(json)), false, (line) => lines.push(line));
    return (text = lines.join("\n")).includes("last error") && jobs.every(({ lastRun }) => lastRun);
  }, () => `a job error in ${text}`);
  assertMatch(text, /job events +last run \S+ \S+ +1 waiting +last error at .* answered 500\n/);
  for (const name of ["lifecycle", "quotas", "access logs", "read events"]) {
    const { backlog, lastError } = jobs.find((job) => job.name === name);
    assertEquals([backlog, lastError], [0, null]);
  }
  assertMatch(text, /\n! events of bkt for \S+ cannot be delivered: .* answered 500/);
  assertEquals(text.includes("secret-path"), false);
});

Deno.test("the status reports users whose secret keys cannot be decrypted", async () => {
  await using dir = await TempDir.make();
  const run = async (secretAccessKey, actions, ...flags) => {
    const keys = ["--access-key=admin", `--secret-key=${secretAccessKey}`];
    await using server = await startServer(configure(dir.path, ...keys, ...flags));
    const admin = new AwsClient({ accessKeyId: "admin", secretAccessKey, retries: 0 });
    const headers = { connection: "close", "content-type": "application/x-www-form-urlencoded" };
    for (const action of actions) {
      const body = `Action=${action}&UserName=alice&Version=2010-05-08`;
      const init = { method: "POST", headers, body, aws: { service: "iam" } };
      assertMatch(await (await admin.fetch(server.url, init)).text(), /Result>/);
    }
    const init = { headers: { connection: "close" }, aws: { service: "s3" } };
    return (await (await admin.fetch(`${server.url}/_zs3/status`, init)).json()).problems;
  };
  assertEquals(await run("first-secret", ["CreateUser", "CreateAccessKey"]), []);
  const [problem = ""] = await run("second-secret", []);
  assertMatch(problem, /^IAM users cannot authenticate.*ZS3_PREVIOUS_SECRET/);
  assertEquals(await run("second-secret", [], "--acl=admin:former:first-secret"), []);
  assertEquals(await run("second-secret", []), []);
  assertEquals(await run("third-secret", [], "--previous-secret=second-secret"), []);
  assertEquals(await run("third-secret", []), []);
});

Deno.test("the status of a single server includes its loops", async () => {
  await using dir = await TempDir.make();
  const config = configure(dir.path, "--http=node");
  const log = createServerLog(config, () => {});
  using _trimmer = startHeapTrimmer(() => Infinity, log.loops);
  await using server = await startServer(config, { log });
  using _swept = await Deno.connect({
    hostname: "127.0.0.1",
    port: Number(new URL(server.url).port),
  });
  await until(async () => {
    const { loops } = JSON.parse(String((await send(server, "GET", "/_zs3/status"))[1]));
    return [
      "settling the journal",
      "keeping a thread for file operations",
      "trimming the heap",
      "sweeping connections",
      "accepting connections",
    ].every((wanted) =>
      loops.some(({ name, lastSuccess }) => name === wanted && lastSuccess !== null)
    );
  }, () => "the loops of a single server");
});

Deno.test("the first check after a start sends a heartbeat", async () => {
  await using dir = await TempDir.make();
  await using receiver = new AlertReceiver();
  await using server = await startServer(configure(dir.path, `--heartbeat-url=${receiver.url}`));
  await until(async () => {
    const { loops } = JSON.parse(String((await send(server, "GET", "/_zs3/status"))[1]));
    return loops.some(({ name, lastSuccess }) => name === "alerts" && lastSuccess !== null);
  }, "the first check");
  assertEquals(receiver.heartbeats, 1);
});

Deno.test("the status of a cluster node includes its block jobs and its loops", async () => {
  await using dir = await TempDir.make();
  await using node = await startServer(configure(dir.path, "--distributed", "--gc-grace=4s"));
  let names = [];
  await until(async () => {
    const { jobs } = JSON.parse(String((await send(node, "GET", "/_zs3/status"))[1]));
    names = jobs.filter(({ lastRun }) => lastRun !== null).map(({ name }) => name);
    return ["lifecycle", "block scan", "block repair"].every((name) => names.includes(name));
  }, () => `the block jobs in ${names}`);
  await until(async () => {
    const { loops } = JSON.parse(String((await send(node, "GET", "/_zs3/status"))[1]));
    names = loops.filter(({ lastSuccess }) => lastSuccess !== null).map(({ name }) => name);
    return ["joining", "gossip", "reaping", "scanning blocks"].every((name) =>
      names.includes(name)
    );
  }, () => `the loops of a peer in ${names}`);
});

Deno.test("a node is healthy only after it has created its buckets and users", async () => {
  await using dir = await TempDir.make();
  const reached = Promise.withResolvers();
  const released = Promise.withResolvers();
  const { createBucket } = Store.prototype;
  using cleanup = new DisposableStack();
  cleanup.defer(() => Store.prototype.createBucket = createBucket);
  Store.prototype.createBucket = function (...parameters) {
    reached.resolve();
    return released.promise.then(() => createBucket.apply(this, parameters));
  };
  await using node = await openServer(configure(dir.path, "--distributed", "--discovery=off"));
  await reached.promise;
  const [early] = await send(node, "GET", "/_zs3/health");
  released.resolve();
  await node.ready;
  assertEquals([early, await send(node, "GET", "/_zs3/health")], [503, [200, "OK\n"]]);
});
