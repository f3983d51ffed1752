// Tags: slow

/** Tests that a restore is a job of the server, and what a user may restore. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { existsSync } from "node:fs";
import { S3Error } from "../../../src/base/errors.ts";
import { showStatus } from "../../../src/cli/commands/status_command.ts";
import { pruneJobs } from "../../../src/jobs/user_job.ts";
import { limitWriter } from "../../../src/server/recovery/user_limits.ts";
import { Store } from "../../../src/store/store.ts";
import { allow, endpointOf, makeUserAs, TestUser } from "../../support/clients/actions.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";

const COMMAND = { "x-zs3-command": "1" };
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const NAMES = ["a", "m", "z"];

/** Makes restores wait before they write a key that ends in "/m". */
function holdWrites() {
  const { rewrite } = Store.prototype;
  const reached = Promise.withResolvers<void>();
  const released = Promise.withResolvers<void>();
  Store.prototype.rewrite = async function (info, ...rest) {
    if (info.key.endsWith("/m")) {
      reached.resolve();
      await released.promise;
    }
    return await rewrite.call(this, info, ...rest);
  };
  const release = () => {
    Store.prototype.rewrite = rewrite;
    released.resolve();
  };
  return { reached: reached.promise, release, [Symbol.dispose]: release };
}

/** Refuses to store the record of the restores, as a full system disk does. */
function refuseRecord(): Disposable {
  const { put } = Store.prototype;
  Store.prototype.put = function (request) {
    const isRecord = request.key === "restores.json";
    return isRecord ? Promise.reject(new S3Error("StorageFull")) : put.call(this, request);
  };
  return { [Symbol.dispose]: () => void (Store.prototype.put = put) };
}

function zs3(server, line: string) {
  return runInProcess([...line.split(" "), `--port=${new URL(server.url).port}`], {
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  });
}

async function findTime(): Promise<number> {
  const atMs = Date.now() + 1;
  await until(() => Date.now() > atMs + 20, "the clock");
  return atMs;
}

/** Replaces each file of a new folder with an encrypted duplicate. Returns the time before. */
async function ruin(server, folder: string, settle = () => server.settle()): Promise<number> {
  for (const name of NAMES) await server.must("PUT", `/bkt/${folder}/${name}`, name);
  await settle();
  const atMs = await findTime();
  for (const name of NAMES) {
    await server.must("DELETE", `/bkt/${folder}/${name}`);
    await server.must("PUT", `/bkt/${folder}/${name}.locked`, "garbage");
  }
  await settle();
  return atMs;
}

async function listNames(server, folder: string): Promise<string[]> {
  const { text } = await server.must("GET", `/bkt?list-type=2&prefix=${folder}/`);
  return Array.from(text.matchAll(/<Key>[^/]*\/([^<]*)/g), ([, name]) => name);
}

/** Starts a restore, and disconnects when the server has accepted it. */
async function startAndLeave(server, order: object): Promise<void> {
  const response = await new AwsClient({ ...ADMIN, service: "s3", retries: 0 }).fetch(
    `${server.url}/_zs3/restore`,
    { method: "POST", headers: COMMAND, body: JSON.stringify({ bucket: "bkt", ...order }) },
  );
  const reader = response.body.getReader();
  await reader.read();
  await reader.cancel();
}

async function untilState(server, state: string) {
  let job;
  await until(
    async () => (job = (await server.status()).restores?.at(-1))?.state === state,
    () => `the state ${state}: ${JSON.stringify(job)}`,
  );
  return job;
}

async function listUnfinished(server): Promise<string[]> {
  const { problemDetails } = await server.status();
  return problemDetails.filter(({ kind }) => kind === "restore-unfinished").map((it) => it.message);
}

Deno.test("a restore is a job of the server", async (t) => {
  await using temp = await TempDir.make();
  const start = (dataDir = `${temp.path}/data`) => startSource({ dataDir, buckets: ["bkt"] });
  let server = await start();
  await using _ = { [Symbol.asyncDispose]: () => server.close() };
  // The first copy records these links without waiting for a search.
  const shelf = `${temp.path}/data/bkt/shelf`;
  for (const folder of [shelf, `${shelf}/../vault`]) Deno.mkdirSync(folder, { recursive: true });
  Deno.writeTextFileSync(`${shelf}/../vault/secret`, "secret");
  Deno.writeTextFileSync(`${shelf}/own`, "own");
  Deno.symlinkSync("own", `${shelf}/kept`);
  Deno.symlinkSync("../vault/secret", `${shelf}/revoked`);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);

  await t.step("it continues without its client, and writes before it removes", async () => {
    const atMs = await ruin(server, "private");
    using hold = holdWrites();
    await startAndLeave(server, { path: "private", atMs, removes: true });
    await hold.reached;
    await until(async () => (await server.status()).restores[0].changedFiles === 2, "two files");
    assertEquals(await listNames(server, "private"), [
      "a",
      "a.locked",
      "m.locked",
      "z",
      "z.locked",
    ]);
    const status = await server.status();
    const lines = [];
    showStatus(status, false, (line) => lines.push(line));
    assertMatch(lines.join("\n"), /the restore in bkt .* is running, with 2 of 6 files changed/);
    assertNotMatch(JSON.stringify(status.restores), /private/);
    for (const path of ["bkt", "bkt/private/", "bkt/private/a"]) {
      await assertRejects(() => zs3(server, `restore ${path} --yes`), Error, "another restore");
    }
    assertMatch((await zs3(server, "restore bkt/priv --yes")).output, /the copy does not have it/);
    hold.release();
    assertEquals((await untilState(server, "done")).changedFiles, 6);
    assertEquals([await listNames(server, "private"), await listUnfinished(server)], [NAMES, []]);
  });

  await t.step("the command cancels it, and its client fails", async () => {
    const at = new Date(await ruin(server, "canceled")).toISOString();
    using hold = holdWrites();
    const restoring = assertRejects(
      () => zs3(server, `restore bkt/canceled --at=${at} --delete --yes`),
      Error,
      "was canceled",
    );
    await hold.reached;
    const canceling = zs3(server, "restore bkt/canceled --cancel");
    await until(async () => (await server.status()).restores.at(-1).isCanceling, "the request");
    hold.release();
    await restoring;
    assertMatch((await canceling).output, /was canceled/);
    assert((await listNames(server, "canceled")).includes("m.locked"));
    assertEquals((await zs3(server, "restore bkt/canceled --cancel")).code, 1);
  });

  await t.step(
    "a failure that no client has seen needs attention until it is dismissed",
    async () => {
      const atMs = await ruin(server, "failing");
      using hold = holdWrites();
      await startAndLeave(server, { path: "failing", atMs });
      await hold.reached;
      await server.must("PUT", "/bkt/failing/m", "a client was faster");
      hold.release();
      await untilState(server, "failed");
      assertMatch((await listUnfinished(server)).join(), /has failed/);
      // The console's Undo of other files does not finish this restore.
      const undo = { bucket: "bkt", path: "failing", atMs, undeletes: ["failing/a"] };
      await server.must("POST", "/_zs3/restore", JSON.stringify(undo), COMMAND);
      await untilState(server, "done");
      assertMatch((await listUnfinished(server)).join(), /has failed/);
      assertEquals((await zs3(server, "restore bkt --cancel")).code, 0);
      assertEquals(await listUnfinished(server), []);
    },
  );

  await t.step("it runs, is shown and can be canceled if its record cannot be stored", async () => {
    const atMs = await ruin(server, "full");
    const line = `restore bkt/full --at=${new Date(atMs).toISOString()} --delete --yes`;
    {
      using _full = refuseRecord();
      using hold = holdWrites();
      const restoring = assertRejects(() => zs3(server, line), Error, "was canceled");
      await Promise.race([hold.reached, restoring]);
      await untilState(server, "running");
      await assertRejects(() => zs3(server, "restore bkt --yes"), Error, "another restore");
      const canceling = zs3(server, "restore bkt/full --cancel");
      await until(async () => (await server.status()).restores.at(-1).isCanceling, "the request");
      hold.release();
      await restoring;
      assertMatch((await canceling).output, /was canceled/);
    }
    const at = new Date(await ruin(server, "filling")).toISOString();
    using hold = holdWrites();
    const restoring = zs3(server, `restore bkt/filling --at=${at} --yes`);
    await hold.reached;
    using _full = refuseRecord();
    hold.release();
    assertEquals([(await restoring).code, (await zs3(server, line)).code], [0, 0]);
    assertEquals([await listNames(server, "full"), await listUnfinished(server)], [NAMES, []]);
  });

  await t.step("a user cannot regain access through a link that was removed", async () => {
    const preview = (atMs) =>
      server.must(
        "POST",
        "/_zs3/restore",
        JSON.stringify({ bucket: "bkt", path: "shelf/", atMs, isDryRun: true }),
        COMMAND,
      );
    await until(
      async () => (await preview(Date.now())).text.includes("2 symbolic links"),
      "the record of the links",
    );
    await server.settle();
    const atMs = await findTime();
    Deno.removeSync(`${shelf}/revoked`);
    const endpoint = endpointOf(server);
    const root = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
    const rights = [allow("s3:List*"), allow("s3:*Object*", "arn:aws:s3:::bkt/shelf/*")];
    const { keys } = await makeUserAs(root, endpoint, "eve", ...rights);
    const eve = clientOf(server.url, { ...keys, secretAccessKey: keys.secretKey });
    const order = JSON.stringify({ bucket: "bkt", path: "shelf/", atMs });
    const { text } = await eve.must("POST", "/_zs3/restore", order, COMMAND);
    assertNotMatch((await eve.send("GET", "/bkt/shelf/revoked")).text, /^secret/);
    const { items } = JSON.parse(text.trim().split("\n").at(-1)).report.account;
    assertEquals(items.filter(({ outcome }) => outcome !== "notVerified"), [{
      outcome: "leftOut",
      subject: "bkt/shelf/revoked",
      reason: "only the administrator can restore a symbolic link",
    }]);
    await server.must("POST", "/_zs3/restore", order, COMMAND);
    assertEquals(Deno.readLinkSync(`${shelf}/revoked`), "../vault/secret");
  });

  await t.step("a shutdown or a crash leaves it interrupted until it is run again", async () => {
    const atMs = await ruin(server, "stopped");
    using hold = holdWrites();
    await startAndLeave(server, { path: "stopped", atMs, removes: true });
    await hold.reached;
    const record = `${temp.path}/data/.zs3/restores.json`;
    const beforeCrash = Deno.readTextFileSync(record);
    const closing = server.close();
    await until(
      () => fetch(`${server.url}/_zs3/health`).then((it) => it.body.cancel(), () => true),
      "the stop",
    );
    hold.release();
    await closing;
    for (const isCrash of [false, true]) {
      if (isCrash) await server.close().then(() => Deno.writeTextFileSync(record, beforeCrash));
      server = await start();
      assertMatch((await listUnfinished(server)).join(), /was interrupted/);
    }
    const at = new Date(atMs).toISOString();
    await zs3(server, `restore bkt/stopped --at=${at} --delete --yes`);
    assertEquals([await listNames(server, "stopped"), await listUnfinished(server)], [NAMES, []]);
  });

  await t.step(
    "a user restores only what the policy allows, and learns no other name",
    async () => {
      const keys = ["home/mine", "home/frozen", "home/hidden", "other/theirs"];
      for (const key of keys) await server.must("PUT", `/bkt/${key}`, "good");
      await server.must("PUT", "/bkt/home/public", "good", { "x-amz-acl": "public-read" });
      await server.settle();
      const atMs = await findTime();
      for (const key of keys) await server.must("PUT", `/bkt/${key}`, "bad");
      await server.must("DELETE", "/bkt/home/public");
      await server.must("PUT", "/bkt/home/later", "later");
      await server.settle();
      const endpoint = endpointOf(server);
      const root = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
      const deny = (action, key) => ({
        ...allow(action, `arn:aws:s3:::bkt/${key}`),
        Effect: "Deny",
      });
      const signIn = async (name, ...statements) => {
        const { keys } = await makeUserAs(root, endpoint, name, ...statements);
        const client = clientOf(server.url, { ...keys, secretAccessKey: keys.secretKey });
        const post = (path, body) =>
          client.send("POST", `/_zs3/${path}`, JSON.stringify({ bucket: "bkt", ...body }), COMMAND);
        return { ...client, post };
      };
      const ann = await signIn(
        "ann",
        { ...allow("s3:List*"), Condition: { StringLike: { "s3:prefix": "home/*" } } },
        allow(["s3:GetObject*", "s3:PutObject"], "arn:aws:s3:::bkt/home/*"),
        deny("s3:GetObject", "home/hidden"),
        deny("s3:PutObject", "home/frozen"),
      );
      const order = { path: "home/", atMs, removes: true };
      for (const refused of [{ path: "" }, { path: "other/" }, { ...order, targetId: "x" }]) {
        assertEquals((await ann.post("restore", refused)).status, 403);
      }
      const outside = { ...order, entries: [{ path: "other/theirs" }] };
      assertEquals((await ann.post("restore", outside)).status, 400);
      for (const isDryRun of [true, false]) {
        const { text } = await ann.post("restore", { ...order, isDryRun });
        assertNotMatch(text, /hidden|theirs|mirror/);
        const { replaced, removed, account } = JSON.parse(text.trim().split("\n").at(-1)).report;
        const failures = account.items.filter(({ outcome }) => outcome === "failed");
        assertEquals([
          replaced,
          removed,
          failures.map((it) => `${it.subject}: ${it.reason}`).sort(),
        ], [1, 0, [
          "bkt/home/frozen: you may not write it",
          "bkt/home/later: you may not delete it",
          "bkt/home/public: you may not write it",
        ]]);
      }
      const read = async (key) => (await server.must("GET", `/bkt/${key}`)).text;
      assertEquals(await Promise.all([...keys, "home/later"].map(read)), [
        "good",
        "bad",
        "bad",
        "bad",
        "later",
      ]);

      const bob = await signIn("bob", allow("s3:*"));
      const earlierMs = await ruin(server, "secret");
      using hold = holdWrites();
      await startAndLeave(server, { path: "secret", atMs: earlierMs });
      await hold.reached;
      assertEquals((await bob.must("GET", "/_zs3/restore/jobs")).text.trim(), '{"jobs":[]}');
      assertEquals(JSON.parse((await bob.post("restore/cancel", {})).text), { jobs: [] });
      assertMatch((await server.must("GET", "/_zs3/restore/jobs")).text, /"path":"secret"/);
      hold.release();
      await untilState(server, "done");
    },
  );
});

Deno.test("a user's restore removes only the later links that the user may remove", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["bkt"] });
  const shelf = `${temp.path}/data/bkt/shelf`;
  Deno.mkdirSync(`${shelf}/closed`, { recursive: true });
  for (const name of ["file", "closed/file"]) Deno.writeTextFileSync(`${shelf}/${name}`, name);
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
  await server.settle();
  const atMs = await findTime();
  const links = ["closed/unlisted", "removable", "undeletable", "unreadable"];
  for (const name of links) Deno.symlinkSync("file", `${shelf}/${name}`);
  const restoreAs = async (client, order: object): Promise<string> => {
    const body = JSON.stringify({ bucket: "bkt", path: "shelf/", atMs, removes: true, ...order });
    return (await client.must("POST", "/_zs3/restore", body, COMMAND)).text;
  };
  await until(async () => {
    const preview = await restoreAs(server, { isDryRun: true });
    return links.every((name) => preview.includes(name));
  }, "the links");

  const deny = (action: string, resource: string) => ({
    ...allow(action, `arn:aws:s3:::${resource}`),
    Effect: "Deny",
  });
  const rights = [
    allow("s3:*"),
    deny("s3:GetObject*", "bkt/shelf/unreadable"),
    deny("s3:DeleteObject", "bkt/shelf/undeletable"),
    { ...deny("s3:List*", "bkt"), Condition: { StringLike: { "s3:prefix": "shelf/closed/*" } } },
  ];
  const endpoint = endpointOf(server);
  const root = new TestUser(endpoint, { ...ADMIN, secretKey: ADMIN.secretAccessKey });
  const { keys } = await makeUserAs(root, endpoint, "eve", ...rights);
  const eve = clientOf(server.url, { ...keys, secretAccessKey: keys.secretKey });
  const preview = await restoreAs(eve, { isDryRun: true });
  const output = await restoreAs(eve, {});

  const listLinks = () => links.filter((name) => existsSync(`${shelf}/${name}`));
  assertEquals(listLinks(), ["closed/unlisted", "undeletable", "unreadable"], output);
  assertNotMatch(preview + output, /unlisted|unreadable/);
  const { items } = JSON.parse(output.trim().split("\n").at(-1)).report.account;
  assertEquals(items.map(({ subject }) => subject), ["bkt/shelf/undeletable"], output);
  await restoreAs(server, {});
  assertEquals(listLinks(), []);
});

Deno.test("every node of a cluster shows, guards and cancels the restore of another", async () => {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const flags = ["--distributed", "--discovery=off", `--cluster-secret=${crypto.randomUUID()}`];
  const first = stack.use(await startSource({ dataDir: `${path}/1`, flags }));
  flags.push(`--bootstrap=${new URL(first.url).host}`);
  const second = stack.use(await startSource({ dataDir: `${path}/2`, flags }));
  for (const node of [first, second]) {
    await until(
      async () =>
        (await node.status()).nodes.filter(({ state }) => state === "settled").length === 2,
      "two members",
    );
  }
  await first.must("PUT", "/bkt");
  await first.must("PUT", "/bkt?versioning", VERSIONING);
  const atMs = await ruin(first, "shared", () => Promise.resolve());
  using hold = holdWrites();
  await startAndLeave(first, { path: "shared", atMs });
  await hold.reached;
  assertEquals((await untilState(second, "running")).nodeId, (await first.status()).nodeId);
  await assertRejects(() => zs3(second, "restore bkt --yes"), Error, "another restore");
  const canceling = zs3(second, "restore bkt --cancel");
  // A heartbeat after the request has delivered it.
  let askedMs;
  await until(async () => {
    const [{ isCanceling, updatedMs }] = (await second.status()).restores;
    return isCanceling && updatedMs > (askedMs ??= Date.now());
  }, "the next heartbeat");
  hold.release();
  await canceling;
  await untilState(second, "canceled");
});

Deno.test("a user's folder returns inside its private parent, in any recorded order", async () => {
  const folders = [{ prefix: "home/", mode: 0o700 }, { prefix: "home/ann/", mode: 0o775 }];
  const made = [];
  const makeEntries = (entries) => (made.push(...entries), Promise.resolve([]));
  const access = { mayWrite: (key) => Promise.resolve(key.startsWith("home/ann/")) };
  await limitWriter({ makeEntries }, access, undefined).makeEntries(folders.toReversed());
  assertEquals(made, folders);
});

Deno.test("the history of restores is bounded, and one user cannot flush another's", () => {
  const job = (id, owner, state) => ({ id, owner, state, isSeen: state === "done" });
  const flood = Array.from({ length: 50 }, (_, id) => job(id, "bob", "failed"));
  const kept = pruneJobs([
    job("old", "ann", "interrupted"),
    job("live", "bob", "running"),
    ...flood,
  ]);
  assertEquals(kept.map(({ id }) => id), ["old", "live", 40, 41, 42, 43, 44, 45, 46, 47, 48, 49]);
  const many = Array.from({ length: 500 }, (_, id) => job(id, id, id ? "done" : "interrupted"));
  assertEquals([pruneJobs(many).length, pruneJobs(many)[0].id], [100, 0]);
});
