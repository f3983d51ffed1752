/** Tests a rename on an extra disk that hangs at its n-th call. */

import { assert, assertEquals } from "@std/assert";
import { AwsClient } from "aws4fetch";
import { findDisk } from "../../src/base/disk/disk.ts";
import { DiskThread } from "../../src/base/disk/disk_thread.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { startServer } from "../../src/server/start_server.ts";
import { ADMIN, clientOf, startSource } from "../support/copies/whole_server.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const DIRECT_CALLS = ["lstat", "readDir", "readLink", "mkdir", "chmod", "rename"]
  .flatMap((name) => [name, `${name}Sync`]);

Deno.test("a rename on a hanging disk gets 503, delays no other bucket, and loses nothing", {
  ignore: !await mayMount(),
}, async () => {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const root = `${path}/folder`;
  await Deno.mkdir(root);
  stack.use(await Mount.at(root, ["-t", "tmpfs", "zs3-test"]));
  const buckets = [`served:dir=${root}`, "home"];
  const { url, must, send } = stack.use(
    await startSource({ dataDir: `${path}/data`, buckets }),
  );
  const client = new AwsClient({ ...ADMIN, service: "s3", retries: 0 });
  const rename = async (from: string, to: string): Promise<number> => {
    const request = { method: "PUT", headers: { "x-amz-rename-source": from } };
    const response = await client.fetch(`${url}/${to}?renameObject`, request);
    await response.body?.cancel();
    return response.status;
  };
  const replace = (target, name: string, wrap) => {
    const original = target[name];
    target[name] = wrap(original);
    stack.defer(() => void (target[name] = original));
  };
  const direct = new Set<string>();
  for (const name of DIRECT_CALLS) {
    replace(Deno, name, (call) => (...values) => {
      if (`${values[0]}`.startsWith(`${root}/`)) direct.add(new Error(name).stack);
      return call(...values);
    });
  }
  let callsLeft = -1;
  let held: (() => void)[] | undefined;
  replace(DiskThread.prototype, "send", (send) =>
    function (call, receive) {
      if (callsLeft-- === 0) held = [];
      if (held === undefined) send.call(this, call, receive);
      else held.push(() => send.call(this, call, receive));
    });
  const release = (): void => {
    const calls = held ?? [];
    held = undefined;
    callsLeft = -1;
    for (const call of calls) call();
  };
  stack.defer(release);
  const { channel } = findDisk(root);
  const statuses = new Set<number>();
  for (let n = 0, isLast = false; !isLast; n++) {
    const from = `served/${n}/old/`;
    const to = `served/${n}/deep/new/`;
    await must("PUT", `/${from}a`, "text", { "x-amz-meta-by": "Ann" });
    callsLeft = n;
    let status: number | undefined;
    const renaming = rename(from, to).then((it) => status = it);
    await until(() => held !== undefined || status !== undefined, "the call");
    isLast = held === undefined;
    if (!isLast) {
      await must("PUT", `/home/${n}`, "other");
      assertEquals(await rename(`home/${n}`, `home/${n}-renamed`), 200, `call ${n}`);
      channel.declareHanging();
    }
    // The disk returns immediately, and then carries out the call that was abandoned.
    release();
    statuses.add(await renaming);
    await until(() => !channel.isHanging, "the disk");
    const answers = [await send("GET", `/${from}a`), await send("GET", `/${to}a`)];
    const found = answers.filter(({ status }) => status === 200)
      .map(({ text, headers }) => `${text} ${headers.get("x-amz-meta-by")}`);
    assertEquals(found, ["text Ann"], `call ${n}`);
    assert(status === 503 || (status === 200 && answers[1].status === 200), `${n}: ${status}`);
  }
  assertEquals([...direct], []);
  assert(statuses.has(503));
});

Deno.test("a rename waits for a slow fsync only on its own disk", {
  ignore: !await mayMount(),
}, async () => {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const root = `${path}/data/mounted`;
  await Deno.mkdir(root, { recursive: true });
  stack.use(await Mount.at(root, ["-t", "tmpfs", "zs3-test"]));
  const flags = ["--host=127.0.0.1", "--port=0", "--console-port=off", "--threads=1"];
  const config = parseConfig([...flags, `--data-dir=${path}/data`, "--buckets=mounted,home"], {
    ZS3_ACCESS_KEY: ADMIN.accessKeyId,
    ZS3_SECRET_KEY: ADMIN.secretAccessKey,
  });
  const { must } = clientOf(stack.use(await startServer(config)).url);
  const { send } = DiskThread.prototype;
  const held: (() => void)[] = [];
  DiskThread.prototype.send = function (call, receive) {
    if (call[1] !== "fsync" || call[2] !== `${root}/a`) send.call(this, call, receive);
    else held.push(() => send.call(this, call, receive));
  };
  const release = (): void => {
    DiskThread.prototype.send = send;
    for (const call of held.splice(0)) call();
  };
  stack.defer(release);
  const rename = (from: string, to: string) =>
    must("PUT", `/${to}?renameObject`, "", { "x-amz-rename-source": from });
  await must("PUT", "/mounted/a", "a");
  await until(() => held.length > 0, "the fsync");
  await must("PUT", "/home/a", "a");
  await rename("home/a", "home/b");
  assert(!findDisk(root).channel.isHanging, "the rename has waited for the time limit");
  const renameOther = async (): Promise<void> => {
    await must("PUT", "/home/c", "c");
    await rename("home/c", "home/d");
  };
  await Promise.all([rename("mounted/a", "mounted/b"), renameOther().finally(release)]);
});
