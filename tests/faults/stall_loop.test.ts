/** Stalls or fails the n-th call to a bucket's disk for every n. A stalled call takes effect late. */

import { assert, assertEquals } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { findDisk } from "../../src/base/disk/disk.ts";
import { RESPONSIVE_MS } from "../../src/base/disk/disk_channel.ts";
import { DiskThread } from "../../src/base/disk/disk_thread.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { BUCKET, listNames, put } from "../contract/object_store/support.ts";
import { mayMount, Mount } from "../support/mount.ts";
import { ObjectClient } from "../support/object_client.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const ignore = !await mayMount();

Deno.test("a short stall at any call fails no request to a served folder", { ignore }, async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/folder`;
  await Deno.mkdir(folder);
  await using _mount = await Mount.at(folder, ["-t", "tmpfs", "zs3-test"]);
  const { callSync } = DiskThread.prototype;
  using _patch = { [Symbol.dispose]: () => void (DiskThread.prototype.callSync = callSync) };
  let [callsLeft, stalled] = [-1, ""];
  DiskThread.prototype.callSync = function (call, waitMs) {
    const reply = callSync.call(this, call, waitMs);
    if (callsLeft-- !== 0) return reply;
    stalled = `${call[1]} ${call[2]}`;
    return new Promise((resolve) => setTimeout(resolve, 0, reply));
  };
  const flags = [`--data-dir=${temp.path}/data`, `--buckets=served:dir=${folder}`, "--threads=1"];
  await using server = await startServer(
    parseConfig(["--host=127.0.0.1", "--port=0", ...flags], {}),
  );
  using client = new ObjectClient(server, { maxAttempts: 1 });
  const readFile = (key: string) => Deno.readTextFile(`${folder}/${key}`).catch(() => "absent");
  const bad = [];
  for (let n = 0; callsLeft < 0; n++) {
    const key = `${n}/key`;
    assertEquals(await client.put("served", key, "old"), "ok");
    callsLeft = n;
    const outcomes = [
      await client.put("served", key, "large".repeat(20_000)),
      await client.put("served", key, "newer"),
      await readFile(key),
      await client.get("served", key),
      await client.delete("served", key),
      await readFile(key),
    ];
    if (outcomes.join() !== "ok,ok,newer,newer,ok,absent") {
      bad.push(`${n}, ${stalled}: ${outcomes}`);
    }
    assert(n > 20 || callsLeft < 0, "the folder's calls do not use a thread");
  }
  assertEquals(bad, []);
  assert(![...Deno.readDirSync(`${temp.path}/data`)].some(({ name }) => name === ".replaced"));
});

Deno.test("a disk that fails at any call fails no request that concerns the whole server", {
  ignore,
}, async () => {
  await using temp = await TempDir.make();
  await using mounts = new AsyncDisposableStack();
  for (const path of [`${temp.path}/folder`, `${temp.path}/data/mounted`]) {
    await Deno.mkdir(path, { recursive: true });
    mounts.use(await Mount.at(path, ["-t", "tmpfs", "zs3-test"]));
  }
  const { callSync } = DiskThread.prototype;
  using _patch = { [Symbol.dispose]: () => void (DiskThread.prototype.callSync = callSync) };
  let [callsLeft, error, failed] = [Infinity, {}, ""];
  DiskThread.prototype.callSync = function (call, waitMs) {
    if (call[1] === "close" || callsLeft-- > 0) return callSync.call(this, call, waitMs);
    if (callsLeft === -1) failed = `${call[1]} ${call[2]}`;
    return { error };
  };
  await using server = await startServer(parseConfig([
    ...["--host=127.0.0.1", "--port=0", "--threads=1", "--metrics=public", "--log=off"],
    `--data-dir=${temp.path}/data`,
    `--buckets=served:dir=${temp.path}/folder,mounted`,
  ], {}));
  using client = new ObjectClient(server, { maxAttempts: 1 });
  const ask = (name: string) =>
    fetch(`${server.url}/_zs3/${name}`).then((it) => it.text().then(() => it.status));
  for (const bucket of ["served", "mounted"]) {
    assertEquals(await client.put(bucket, "a", "a"), "ok");
  }
  const bad = [];
  for (const [name, code] of [["NotConnected", "ENOTCONN"], ["PermissionDenied", "EACCES"]]) {
    error = { name, code, message: code };
    for (let n = 0; n === 0 || callsLeft < 0; n++) {
      callsLeft = Infinity;
      // A read makes the status look at the disk again, and measure it.
      for (const bucket of ["served", "mounted"]) assertEquals(await client.get(bucket, "a"), "a");
      callsLeft = n;
      const outcomes = [
        ...[await ask("status"), await ask("health"), await ask("metrics")],
        await client.attempt(new s3.ListBucketsCommand({})),
      ];
      if (outcomes.join() !== "200,200,200,ok") bad.push(`${code} at ${failed}: ${outcomes}`);
      assert(n > 20 || callsLeft < 0, "the calls do not use a thread");
    }
  }
  callsLeft = Infinity;
  assertEquals(bad, []);
});

Deno.test("no operation blocks the thread on an idle disk that hangs", { ignore }, async () => {
  await using temp = await TempDir.make();
  const [path, dataDir] = [`${temp.path}/folder`, `${temp.path}/data`];
  for (const folder of [path, dataDir]) await Deno.mkdir(folder);
  await using _mount = await Mount.at(path, ["-t", "tmpfs", "zs3-test"]);
  const { call, callSync } = DiskThread.prototype;
  using _patch = {
    [Symbol.dispose]: () => void Object.assign(DiskThread.prototype, { call, callSync }),
  };
  let hang: PromiseWithResolvers<void> | undefined;
  const blocking = [];
  DiskThread.prototype.call = async function (...values) {
    const reply = await call.apply(this, values);
    await hang?.promise;
    return reply;
  };
  DiskThread.prototype.callSync = function (...values) {
    const reply = callSync.apply(this, values);
    if (hang !== undefined) blocking.push(values[0].join(" "));
    return hang?.promise.then(() => reply) ?? reply;
  };
  const folders = new Map([[BUCKET, { path, isReadOnly: false }]]);
  const options = { dataDir, folders, durability: "relaxed", separatesDisks: true } as const;
  await using store = await openFileStore(options);
  const target = { bucket: BUCKET, key: "a" };
  for (
    const operate of [
      () => store.listBuckets(),
      () => store.findOutage("buckets"),
      () => store.index.find(target),
      () => listNames(store),
      () => put(store, "a", "a"),
    ]
  ) {
    hang = Promise.withResolvers();
    const startMs = performance.now();
    await until(() => performance.now() - startMs > RESPONSIVE_MS, "an idle disk");
    const operating = operate();
    await until(() => findDisk(path).channel.isBlocked, "the stall").finally(() => {
      hang.resolve();
      hang = undefined;
    });
    await operating;
    await findDisk(path).channel.ready();
    assertEquals(blocking, [], `${operate}`);
  }
});
