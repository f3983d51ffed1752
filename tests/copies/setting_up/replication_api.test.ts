// Tags: slow

/** Tests the ways to set up replication: zs3's endpoints, S3's operations, mc and --replicate. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch, assertObjectMatch, assertRejects } from "@std/assert";
import { AwsClient as Signer } from "aws4fetch";
import { showStatus } from "../../../src/cli/commands/status_command.ts";
import { startServer } from "../../../src/mod.ts";
import { allow, endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { AwsClient, DEFAULT_KEYS } from "../../support/clients/aws_client.ts";
import { findMc, Mc } from "../../support/clients/mc.ts";
import { readMetric } from "../../support/programs/metric.ts";
import { Program } from "../../support/programs/program.ts";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

type Keys = { accessKeyId: string; secretAccessKey: string };
type Server = { url: string };

const Bucket = "photos";
const OWNER = { accessKeyId: "owner", secretAccessKey: "owner-secret" };
const TARGET_KEYS = { accessKeyId: "target-access", secretAccessKey: "target-secret" };

let source: Awaited<ReturnType<typeof startServer>>;
let target: Awaited<ReturnType<typeof startZs3>>;
/** The cases run as steps of one test, so that they can share the servers. */
const cases: [string, () => Promise<void>][] = [];
const test = (name: string, run: () => Promise<void>) => cases.push([name, run]);

async function call(server: Server, line: string, body?: string, keys: Keys = DEFAULT_KEYS) {
  const [method = "", path] = line.split(" ");
  const signer = new Signer({ ...keys, service: "s3", region: "us-east-1", retries: 0 });
  const headers = { "x-zs3-command": "1" };
  const response = await signer.fetch(server.url + path, { method, headers, body: body ?? null });
  const text = await response.text();
  const { status } = response;
  return { status, text, headers: response.headers, json: () => JSON.parse(text) };
}

function add(fields: object = {}, bucket = Bucket, keys?: Keys) {
  const { accessKey: accessKeyId, secretKey } = target;
  const body = JSON.stringify({ url: `${target.url}/copy`, accessKeyId, secretKey, ...fields });
  return call(source, `POST /_zs3/replication/add?bucket=${bucket}`, body, keys);
}

const listTargets = async () => (await call(source, "GET /_zs3/replication")).json().targets;

function awaitStatus(server: Server, path: string, wanted: string, keys?: Keys) {
  return until(async () => {
    const { headers } = await call(server, `HEAD ${path}`, undefined, keys);
    return headers.get("x-amz-replication-status") === wanted;
  }, `${path} to be ${wanted}`);
}

test("the endpoints add, report, verify and remove a target", async () => {
  await call(source, "PUT /photos/a", "1");
  const added = await add({ copiesDeletions: true });
  assertObjectMatch(added.json(), { target: { bucket: Bucket, url: `${target.url}/copy` } });
  await awaitStatus(source, "/photos/a", "COMPLETED");
  await awaitStatus(target, "/copy/a", "REPLICA", TARGET_KEYS);
  // The target is current only after a search has followed the watcher's last report.
  let status;
  await until(async () => {
    status = await call(source, "GET /_zs3/status");
    return status.json().replication[0].state === "current";
  }, "a current target");
  assertEquals(status.json().problems, []);
  for (const { text } of [added, status]) assert(!/target-(access|secret)/.test(text), text);

  await call(target, "DELETE /copy/a", undefined, TARGET_KEYS);
  await call(target, "PUT /copy/b", "2", TARGET_KEYS);
  const verify = async (query: string) =>
    (await call(source, `GET /_zs3/replication/verify?bucket=photos${query}`)).json();
  const first = await verify("");
  assertObjectMatch(first, { differences: [{ key: "a", kind: "missing" }] });
  for (const after of ["a", first.next]) {
    assertEquals((await verify(`&after=${encodeURIComponent(after)}`)).differences, []);
  }

  await target.inject({ fault: "ServiceUnavailable" });
  await call(source, "PUT /photos/c", "3");
  const labels = `{bucket="photos",target="${added.json().target.id}"}`;
  await until(async () => await readMetric(source, `zs3_replication_down${labels}`) === 1, "down");
  assertEquals(await readMetric(source, `zs3_replication_backlog${labels}`), 1);
  assertEquals(await readMetric(source, `zs3_replication_unknown${labels}`), 0);
  const lines: string[] = [];
  const during = (await call(source, "GET /_zs3/status")).json();
  assertEquals(showStatus(during, false, (line) => lines.push(line)), 1);
  assertMatch(lines.join("\n"), /copy +down +1 waiting +lag \d+ seconds? [^]*! .* is interrupted/);
  await awaitStatus(source, "/photos/c", "PENDING");

  const removed = await call(source, "POST /_zs3/replication/remove?bucket=photos");
  assertEquals(removed.json(), { removed: [`${target.url}/copy`] });
  assertEquals((await call(source, "GET /_zs3/status")).json().problems, []);
});

test("bad input and other users change nothing", async () => {
  const inputs = [
    { url: "ftp://host/bucket" },
    { url: target.url },
    { url: `${target.url}/absent` },
    { url: `${source.url}/photos`, accessKeyId: "minioadmin", secretKey: "minioadmin" },
    { secretKey: "wrong-secret" },
    { accessKeyId: "" },
    { bytesPerSecond: 1 },
    { copiesDeletions: "yes" },
    { prefix: "x".repeat(1025) },
    { region: "a/b" },
    { prefixes: "a" },
  ];
  for (const input of inputs) {
    const { status, text } = await add(input);
    assertEquals(status, 400, JSON.stringify(input));
    assert(!text.includes("-secret"), text);
  }
  assertEquals((await add({}, "absent")).status, 404);
  await call(source, "PUT /owned", undefined, OWNER);
  assertEquals((await add({}, "owned", OWNER)).status, 403);
  assertEquals(await listTargets(), []);

  await add({}, "owned");
  for (const line of ["DELETE /owned?replication", "GET /_zs3/replication"]) {
    assertEquals((await call(source, line, undefined, OWNER)).status, 403, line);
  }
  assertEquals((await call(source, "POST /_zs3/replication/remove?bucket=owned&to=x")).status, 400);
  assertEquals((await listTargets())[0].rules.length, 1);
});

test("a policy can grant the list of targets, but no other endpoint", async () => {
  const endpoint = endpointOf(source);
  const { accessKeyId, secretAccessKey: secretKey } = DEFAULT_KEYS;
  const admin = new TestUser(endpoint, { accessKeyId, secretKey });
  const requests = [["GET", ""], ["GET", "/verify"], ["POST", "/add"], ["POST", "/remove"]];
  for (const [name, listing] of [["s3", 403], ["admin", 200]] as const) {
    const user = await makeUserAs(admin, endpoint, `all-${name}`, allow(`${name}:*`));
    const answers = requests.map(([method, path]) =>
      user.s3(method, `/_zs3/replication${path}?bucket=photos`, undefined, { "x-zs3-command": "1" })
    );
    assertEquals((await Promise.all(answers)).map(({ status }) => status), [
      listing,
      403,
      403,
      403,
    ]);
  }
});

test("S3's operations set the rules of a target", async () => {
  using client = new AwsClient({ url: source.url, authorityFile: undefined });
  const rule = {
    ID: "logs",
    Priority: 3,
    Status: "Enabled",
    Filter: { Prefix: "logs/" },
    DeleteMarkerReplication: { Status: "Disabled" },
    Destination: { Bucket: "arn:aws:s3:::copy" },
  } as const;
  const Role = "arn:aws:iam::000000000000:role/replication";
  const put = (...Rules: s3.ReplicationRule[]) =>
    client.send(
      new s3.PutBucketReplicationCommand({ Bucket, ReplicationConfiguration: { Role, Rules } }),
    );
  const get = () => client.send(new s3.GetBucketReplicationCommand({ Bucket }));
  await assertRejects(() => put(rule), Error, "zs3 replication add");
  await add();
  await client.send(new s3.DeleteBucketReplicationCommand({ Bucket }));
  await assertRejects(get, Error, "not found");
  await call(source, "PUT /photos/logs/a", "1");
  await call(source, "PUT /photos/other", "2");
  await put(rule);
  const refused: [Partial<s3.ReplicationRule>, string][] = [
    [{ Filter: { Tag: { Key: "a", Value: "b" } } }, "not by tag"],
    [{ Destination: { ...rule.Destination, StorageClass: "GLACIER" } }, "StorageClass"],
    [{ ExistingObjectReplication: { Status: "Disabled" } }, "existing objects"],
    [{ ID: "logs" }, "different ID"],
  ];
  for (const [change, message] of refused) {
    await assertRejects(() => put(rule, { ...rule, ID: "next", ...change }), Error, message);
  }
  assertEquals((await get()).ReplicationConfiguration, { Role, Rules: [rule] });
  await awaitStatus(source, "/photos/logs/a", "COMPLETED");
  assertEquals((await call(target, "HEAD /copy/other", undefined, TARGET_KEYS)).status, 404);
});

test("adding a target again without a prefix keeps its prefixes", async () => {
  await add({ prefix: "public/" });
  const { rules } = (await add()).json().target;
  assertEquals(rules.map(({ prefix }: { prefix: string }) => prefix), ["public/"]);
});

test("adding another prefix keeps the bandwidth limit", async () => {
  await add({ prefix: "a/", bytesPerSecond: 1_000_000 });
  assertEquals((await add({ prefix: "b/" })).json().target.bytesPerSecond, 1_000_000);
  assertEquals((await add({ bytesPerSecond: 0 })).json().target.bytesPerSecond, undefined);
});

test("two servers that replicate to each other converge and stop", async () => {
  await add({ copiesDeletions: true });
  const back = { url: `${source.url}/photos`, accessKeyId: "minioadmin", secretKey: "minioadmin" };
  const body = JSON.stringify({ ...back, copiesDeletions: true });
  await call(target, "POST /_zs3/replication/add?bucket=copy", body, TARGET_KEYS);
  await Promise.all([
    call(source, "PUT /photos/both", "from the source"),
    call(target, "PUT /copy/both", "from the target", TARGET_KEYS),
    call(source, "PUT /photos/one", "1"),
    call(target, "PUT /copy/two", "2", TARGET_KEYS),
  ]);
  await awaitStatus(source, "/photos/two", "REPLICA");
  await awaitStatus(target, "/copy/one", "REPLICA", TARGET_KEYS);
  const read = async (path: string) => [
    await call(source, `GET ${path.replace("*", "photos")}`),
    await call(target, `GET ${path.replace("*", "copy")}`, undefined, TARGET_KEYS),
  ];
  await until(
    async () => new Set((await read("/*/both")).map(({ text }) => text)).size === 1,
    "one",
  );
  let reports: { state: string; copiedObjects: number }[] = [];
  await until(async () => {
    reports = (await read("/_zs3/replication")).map((reply) => reply.json().targets[0]);
    return reports.every(({ state }) => state === "current");
  }, "both queues to drain");
  assert(reports.every(({ copiedObjects }) => copiedObjects <= 2), JSON.stringify(reports));
  await call(target, "POST /_zs3/replication/remove?bucket=copy", undefined, TARGET_KEYS);
});

const tool = findMc();
if (tool) {
  test("mc replicate add, ls, status and rm", async () => {
    await using dir = await TempDir.make();
    const mc = new Mc(tool, dir.path, { here: source, there: target });
    await mc.run("replicate", "add", "here/photos", "--remote-bucket=there/copy", "--id=first");
    await call(source, "PUT /photos/a", "1");
    await awaitStatus(source, "/photos/a", "COMPLETED");
    const listed = await mc.run("replicate", "ls", "here/photos");
    assertMatch(listed, new RegExp(`${new URL(target.url).host}/copy\\s+Rule ID: first`));
    assertMatch(await mc.run("replicate", "status", "here/photos"), /1 objects[^]*online/);
    await mc.run("replicate", "add", "here/photos", "--remote-bucket=there/copy", "--priority=2");
    await mc.run("replicate", "rm", "here/photos", "--id=first");
    assertEquals((await listTargets())[0].rules.length, 1);
    await mc.run("replicate", "rm", "here/photos", "--all", "--force");
    assertEquals((await listTargets())[0].state, "off");
  });

  test("mc replicate add changes nothing when it is refused, and keeps the limit", async () => {
    await using dir = await TempDir.make();
    const mc = new Mc(tool, dir.path, { here: source, there: target });
    const addRule = (...flags: string[]) =>
      mc.try("replicate", "add", "here/photos/b", "--remote-bucket=there/copy", ...flags);
    const settings = async () => {
      const [{ rules, bytesPerSecond }] = await listTargets();
      return [rules.length, bytesPerSecond];
    };
    await add({ prefix: "a", bytesPerSecond: 1_000_000 });
    const refused = [
      ["--replicate=delete,existing-objects", /delete-marker/],
      ["--replicate=delete-marker,existing-objects", /delete-marker/],
      ["--bandwidth=2M", /zs3 replication add/],
    ] as const;
    for (const [flag, reason] of refused) {
      assertMatch((await addRule("--priority=2", flag)).stderr, reason);
      assertEquals(await settings(), [1, 1_000_000], flag);
    }
    await addRule("--priority=2");
    assertEquals(await settings(), [2, 1_000_000]);
  });
}

test("a configuration file declares a target, and workers report the status", async () => {
  await using dir = await TempDir.make();
  const address = target.url.replace("://", "://target-access:target-secret@");
  const replicate = [`photos=${address}/copy;prefix=in/;bandwidth=1M`];
  await Deno.writeTextFile(`${dir.path}/zs3.json`, JSON.stringify({ buckets: Bucket, replicate }));
  const threads = Deno.build.os === "linux" ? 2 : 1;
  await using program = await Program.start({
    flags: [`--config=${dir.path}/zs3.json`, `--threads=${threads}`],
  });
  await call(program, "PUT /photos/in/a", "1");
  await awaitStatus(program, "/photos/in/a", "COMPLETED");
  // Concurrent requests open several connections, which the kernel spreads over both threads.
  await Promise.all(
    Array.from({ length: 12 }, () => awaitStatus(program, "/photos/in/a", "COMPLETED")),
  );
  const { stdout, stderr } = await program.stop();
  assert(!/target-secret| fault: /.test(stdout + stderr), stdout + stderr);
});

Deno.test("setting up replication", async (t) => {
  const flags = ["--acl=admin:minioadmin:minioadmin,user:owner:owner-secret", "--disk-alert=100"];
  await using _target = target = await startZs3({ buckets: ["copy"] });
  await using _source = source = await startServer({ buckets: [Bucket], flags });
  for (const [name, run] of cases) {
    await t.step(name, run);
    await source.reset();
    await target.reset();
  }
});
