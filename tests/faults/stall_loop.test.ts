/** Tests that only a worker touches a bucket's extra disk, and holds or fails its n-th call. */

import { Buffer } from "node:buffer";
import { assert, assertEquals, assertThrows } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { DiskThread } from "../../src/base/disk/disk_thread.ts";
import { queryStat } from "../../src/base/disk/disk_queries.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { watchDirectCalls } from "../support/disks/direct_calls.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";
import { expectFaults } from "../support/internal_errors.ts";

const ignore = !await mayMount();
const BUCKETS = ["served", "mounted"];
const LARGE = "large".repeat(60_000);

/** Starts a server with a served folder and a mounted bucket, each on its own disk. */
async function openSetup() {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const roots = { served: `${path}/folder`, mounted: `${path}/data/mounted` };
  for (const root of Object.values(roots)) {
    await Deno.mkdir(root, { recursive: true });
    stack.use(await Mount.at(root, ["-t", "tmpfs", "zs3-test"]));
  }
  const server = stack.use(
    await startServer(parseConfig([
      ...["--host=127.0.0.1", "--port=0", "--threads=1", "--metrics=public", "--log-level=error"],
      `--data-dir=${path}/data`,
      `--buckets=served:dir=${roots.served},mounted,home`,
    ], {})),
  );
  const client = stack.use(new ObjectClient(server, { maxAttempts: 1 }));
  const ask = (name: string) =>
    fetch(`${server.url}/_zs3/${name}`).then((it) => it.text().then(() => it.status));
  const replace = (target, name: string, wrap) => {
    const original = target[name];
    target[name] = wrap(original);
    resources.defer(() => void (target[name] = original));
  };
  const resources = stack.move();
  return Object.assign(resources, { path, roots, client, ask, replace });
}

Deno.test("the main thread makes no synchronous call to an extra disk", { ignore }, async () => {
  await using setup = await openSetup();
  const { roots, client, ask } = setup;
  using direct = watchDirectCalls(Object.values(roots));
  const expectOk = async (command) => assertEquals(await client.attempt(command), "ok");
  for (const [Bucket, root] of Object.entries(roots)) {
    await Deno.mkdir(`${root}/found/deep`, { recursive: true });
    for (const name of ["deep/a", "b", "c"]) {
      await Deno.writeTextFile(`${root}/found/${name}`, name);
    }
    await Deno.symlink("b", `${root}/found/link`);
    assertEquals((await client.list(Bucket)).length, 4);
    await Deno.writeTextFile(`${root}/found/b`, "edited");
    await Deno.remove(`${root}/found/deep`, { recursive: true });
    assertEquals(await client.get(Bucket, "found/link"), "edited");
    assertEquals(await client.list(Bucket), ["found/b", "found/c", "found/link"]);
    for (const isVersioned of [false, true]) {
      const VersioningConfiguration = { Status: "Enabled" };
      if (isVersioned) {
        await expectOk(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
      }
      for (const body of ["small", LARGE]) {
        assertEquals(await client.put(Bucket, "a/b", body), "ok");
        for (const to of [Bucket, "home"]) {
          const CopySource = `${Bucket}/a/b`;
          await expectOk(new s3.CopyObjectCommand({ Bucket: to, Key: "a", CopySource }));
          assert(await client.get(to, "a") === body);
        }
      }
      await expectOk(new s3.GetObjectCommand({ Bucket, Key: "a", Range: "bytes=1-2" }));
      const target = { Bucket, Key: "joined" };
      const { UploadId } = await client.send(new s3.CreateMultipartUploadCommand(target));
      const part = { ...target, UploadId, PartNumber: 1, Body: Buffer.from(LARGE) };
      const { ETag } = await client.send(new s3.UploadPartCommand(part));
      const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
      await expectOk(
        new s3.CompleteMultipartUploadCommand({ ...target, UploadId, MultipartUpload }),
      );
      assert(await client.get(Bucket, "joined") === LARGE);
      assertEquals(await client.delete(Bucket, "a/b"), "ok");
    }
    const listing = new s3.ListObjectVersionsCommand({ Bucket, Prefix: "a/b" });
    const { DeleteMarkers, Versions } = await client.send(listing);
    for (const { Key, VersionId } of [...DeleteMarkers, ...Versions]) {
      await client.attempt(new s3.HeadObjectCommand({ Bucket, Key, VersionId }));
      await expectOk(new s3.DeleteObjectCommand({ Bucket, Key, VersionId }));
    }
    assertEquals(await client.get(Bucket, "a/b"), "NoSuchKey");
  }
  await expectOk(new s3.ListBucketsCommand({}));
  for (const name of ["status", "health", "metrics"]) assertEquals(await ask(name), 200);
  assertEquals((await queryStat(`${roots.served}/found`))?.kind, "directory");
  assertEquals([...direct.stacks], []);
  // The harness makes a lookup throw if `look` was forgotten.
  expectFaults(/found needs look/);
  assertThrows(() => diskFiles.statExpected(`${roots.served}/found`), TypeError, "needs look");
});

Deno.test("a disk that waits at any call delays no other bucket, and fails no request", {
  ignore,
}, async () => {
  await using setup = await openSetup();
  const { path, roots, client, replace } = setup;
  let callsLeft = -1;
  /** The calls of the waiting thread, which keep their order. */
  let held: { thread: DiskThread; calls: (() => void)[] } | undefined;
  replace(DiskThread.prototype, "send", (send) =>
    function (call, receive) {
      if (callsLeft-- === 0) held = { thread: this, calls: [] };
      if (held?.thread === this) held.calls.push(() => send.call(this, call, receive));
      else send.call(this, call, receive);
    });
  const readFile = (key: string) =>
    Deno.readTextFile(`${roots.served}/${key}`).catch(() => "absent");
  for (let n = 0; callsLeft < 0; n++) {
    const key = `${n}/key`;
    assertEquals(await client.put("served", key, "old"), "ok");
    callsLeft = n;
    let outcomes: string[] | undefined;
    const running = (async () => [
      await client.put("served", key, LARGE),
      await client.put("served", key, "newer"),
      await readFile(key),
      await client.get("served", key),
      await client.delete("served", key),
      await readFile(key),
    ])().then((all) => outcomes = all);
    await until(() => held !== undefined || outcomes !== undefined, "the call");
    if (held === undefined) {
      assert(n > 20, "the folder's calls do not use a thread");
      break;
    }
    assertEquals(await client.put("home", "key", key), "ok");
    assertEquals(await client.get("home", "key"), key);
    const { calls } = held;
    held = undefined;
    for (const call of calls) call();
    assertEquals((await running).join(), "ok,ok,newer,newer,ok,absent", `call ${n}`);
  }
  callsLeft = -1;
  assert(![...Deno.readDirSync(`${path}/data`)].some(({ name }) => name === ".replaced"));
});

Deno.test("concurrent changes and reads of one key on an extra disk stay consistent", {
  ignore,
}, async () => {
  await using setup = await openSetup();
  const { path, roots, client } = setup;
  for (const bucket of BUCKETS) {
    const bodies = ["a", "b", "c"].flatMap((letter) => [letter.repeat(5), letter.repeat(70_000)]);
    assertEquals(await client.put(bucket, "d/key", bodies[0]), "ok");
    await Promise.all(bodies.map(async (body) => {
      for (let round = 0; round < 8; round++) {
        assertEquals(await client.put(bucket, "d/key", body), "ok");
        const found = await client.get(bucket, "d/key");
        assert(bodies.includes(found), found.slice(0, 40));
        assertEquals(await client.list(bucket), ["d/key"]);
      }
    }));
    assert(await Deno.readTextFile(`${roots[bucket]}/d/key`) === await client.get(bucket, "d/key"));
  }
  assert(![...Deno.readDirSync(`${path}/data`)].some(({ name }) => name === ".replaced"));
});

Deno.test("a disk that fails at any call fails no request that concerns the whole server", {
  ignore,
}, async () => {
  // A scan in the background can meet the injected errors too.
  expectFaults(/syncing files to disk|ENOTCONN|EACCES/);
  await using setup = await openSetup();
  const { client, ask, replace } = setup;
  let callsLeft = Infinity;
  let error = {};
  let failed = "";
  replace(DiskThread.prototype, "send", (send) =>
    function (call, receive) {
      if (call[1] === "close" || callsLeft-- > 0) return send.call(this, call, receive);
      if (callsLeft === -1) failed = JSON.stringify(call);
      queueMicrotask(() => receive({ error }));
    });
  for (const bucket of BUCKETS) assertEquals(await client.put(bucket, "a", "a"), "ok");
  const bad = [];
  for (const [name, code] of [["NotConnected", "ENOTCONN"], ["PermissionDenied", "EACCES"]]) {
    error = { name, code, message: code };
    for (let n = 0; n === 0 || callsLeft < 0; n++) {
      callsLeft = Infinity;
      // A read makes the status look at the disk again, and measure it.
      for (const bucket of BUCKETS) assertEquals(await client.get(bucket, "a"), "a");
      callsLeft = n;
      const outcomes = [
        ...[await ask("status"), await ask("health"), await ask("metrics")],
        await client.attempt(new s3.ListBucketsCommand({})),
      ];
      if (outcomes.join() !== "200,200,200,ok") bad.push(`${code} at ${failed}: ${outcomes}`);
      assert(n > 10 || callsLeft < 0, "the calls do not use a thread");
    }
  }
  callsLeft = Infinity;
  assertEquals(bad, []);
});
