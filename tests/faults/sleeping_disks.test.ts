/** Tests that an idle server lets its disks sleep, and that a sleeping disk delays no other. */

import { assert, assertEquals } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { killChild } from "../support/programs/child.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { Program } from "../support/programs/program.ts";
import { startZs3 } from "../support/copies/remote_targets.ts";
import { TempDir } from "../support/temp_dir.ts";
import { findTool, runTool } from "../support/clients/tools.ts";
import { until } from "../support/until.ts";
import { SPEED } from "../support/programs/hurried_server.ts";
import { letCopiesRun } from "../support/copies/held_copies.ts";

const strace = findTool("strace");
const mergerfs = findTool("mergerfs");
const isPrivileged = await mayMount();

/** The simulated time that must pass quietly. The slowest of the polling jobs takes a minute. */
const QUIET_MS = 150_000;
const WRITING =
  /^(p?write\w*|f\w*sync|mkdir\w*|rmdir|unlink\w*|rename\w*|utime\w*|\w*truncate|\w*link\w*at)\(|O_CREAT/;

/** Traces the calls that concern files under `root`, while `meanwhile` runs repeatedly. */
async function trace(pid: number, root: string, meanwhile: () => Promise<void>) {
  await using temp = await TempDir.make();
  const calls =
    "%file,write,writev,pwrite64,pwritev,read,pread64,getdents64,fsync,fdatasync,ftruncate";
  const args = ["-f", "-y", "-e", `trace=${calls}`, "-o", `${temp.path}/trace`, "-p", `${pid}`];
  const tracer = new Deno.Command("strace", { args, stderr: "piped" }).spawn();
  const reader = tracer.stderr.getReader();
  await reader.read(); // It reports that it has attached.
  for (const endMs = performance.now() + QUIET_MS / SPEED; performance.now() < endMs;) {
    await meanwhile();
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  tracer.kill("SIGINT");
  while (!(await reader.read()).done);
  await tracer.status;
  return (await Deno.readTextFile(`${temp.path}/trace`)).split("\n")
    .filter((line) => line.includes(root)).map((line) => line.replace(/^\d+ +/, ""));
}

Deno.test({
  name: "an idle server writes nothing and reads no file or directory of a bucket's disk",
  ignore: !strace || !isPrivileged,
  async fn() {
    using _copies = letCopiesRun();
    await using temp = await TempDir.make();
    await using target = await startZs3({ buckets: ["copy", "whole"] });
    await using monitor = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      () => new Response(),
    );
    const disk = `${temp.path}/disk`;
    const mirror = `${temp.path}/mirror`;
    await Deno.mkdir(`${disk}/2019`, { recursive: true });
    await Deno.mkdir(mirror);
    await Deno.writeTextFile(`${disk}/2019/old.jpg`, "old");
    const remote = target.url.replace("//", `//${target.accessKey}:${target.secretKey}@`);
    await using program = await Program.start({
      main: import.meta.resolve("../support/programs/hurried_server.ts"),
      dataDir: `${temp.path}/data`,
      flags: [
        `--buckets=photos:dir=${disk}:size=1G,other:size=1G:evict:unused=30d`,
        `--replicate=photos=${remote}/copy,*=${mirror},*=${remote}/whole`,
        ...["alert", "heartbeat"].map((kind) =>
          `--${kind}-url=http://127.0.0.1:${monitor.addr.port}/`
        ),
        "--metrics=public",
        "--disk-alert=100",
        "--threads=1",
      ],
    });
    using client = new ObjectClient(program);
    using copies = new ObjectClient(target, {
      credentials: { accessKeyId: target.accessKey, secretAccessKey: target.secretKey },
    });
    const Rules = [{ Status: "Enabled", Filter: {}, Expiration: { Days: 365 } }];
    await client.send(
      new s3.PutBucketLifecycleConfigurationCommand({
        Bucket: "photos",
        LifecycleConfiguration: { Rules },
      }),
    );
    assertEquals(await client.put("photos", "2019/new.jpg", "new"), "ok");
    assertEquals(await client.put("other", "entry", "cached"), "ok");
    assertEquals(await client.get("other", "entry"), "cached");
    await until(async () => (await copies.list("copy")).length === 2, "the copies");
    await until(
      async () => await copies.get("whole", "photos/2019/new.jpg") === "new",
      "the whole",
    );
    await until(() => Deno.stat(`${mirror}/photos/2019/new.jpg`).then(Boolean, () => false), "it");
    program.signal("SIGUSR2");

    const scrape = async () => {
      for (const path of ["/_zs3/health", "/minio/health/cluster", "/_zs3/metrics"]) {
        const response = await fetch(program.url + path);
        assertEquals(response.status, 200, await response.text());
      }
    };
    // The kernel answers these from memory. They show that the disk is there, and its free space.
    const isPresenceCheck = (call: string) =>
      /^(statx|statfs|access)\(/.test(call) &&
      /\/(disk(\/%~tmp(\/bucket-photos)?)?|mirror(\/(\.index(\/mirror\.json)?|\.zs3|photos|other))?)"/
        .test(
          call,
        );
    let noise = [];
    await until(async () => {
      const calls = await trace(program.pid, temp.path, scrape);
      noise = calls.filter((call) =>
        WRITING.test(call) ||
        ((call.includes(disk) || call.includes(mirror)) && !isPresenceCheck(call))
      );
      return calls.some(isPresenceCheck) && noise.length === 0;
    }, () => `a quiet server:\n${noise.slice(0, 20).join("\n")}`);

    await Deno.writeTextFile(`${disk}/2019/by hand.jpg`, "by hand");
    await until(async () => (await copies.list("copy")).length === 3, "the copy of a new file");
  },
});

Deno.test({
  name: "requests that wait for a sleeping disk delay neither other buckets nor the health check",
  ignore: !mergerfs || !isPrivileged,
  async fn() {
    // The disk is ext4 in an image on FUSE. While that daemon is stopped, only cached calls return.
    await using temp = await TempDir.make();
    const [backing, fuse, disk] = ["backing", "fuse", "disk"].map((name) => `${temp.path}/${name}`);
    for (const path of [backing, fuse, disk]) await Deno.mkdir(path);
    await runTool(findTool("mkfs.ext4", ["-V"]), ["-q", `${backing}/image`, "32M"]);
    const args = ["-f", "-o", "cache.files=off", backing, fuse];
    const daemon = new Deno.Command("mergerfs", { args, stdout: "null", stderr: "null" }).spawn();
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(async () => {
      await new Deno.Command("umount", { args: ["-l", fuse] }).output();
      killChild(daemon); // The unmount may already have ended it.
      await daemon.status;
    });
    await until(() => [...Deno.readDirSync(fuse)].length === 1, "mergerfs");
    await using mount = await Mount.at(disk, ["-o", "loop", `${fuse}/image`]);
    const large = "0123456789".repeat(200_000);
    await Deno.mkdir(`${disk}/album`);
    const names = Array.from({ length: 40 }, (_, index) => `small${index}`);
    for (const name of [...names, "album/one"]) await Deno.writeTextFile(`${disk}/${name}`, name);
    await Deno.writeTextFile(`${disk}/large`, large);
    const options = { dataDir: `${temp.path}/data`, flags: [`--buckets=slow:dir=${disk},other`] };
    {
      await using program = await Program.start(options);
      using client = new ObjectClient(program);
      assertEquals((await client.list("slow")).length, 42);
      await program.stop();
    }
    // An unmount leaves the cached data if another test's mount namespace has inherited the mount.
    const evict = 'sync -f . && for name; do dd if="$name" iflag=nocache count=0; done';
    await runTool({ path: "sh" }, ["-ec", evict, "sh", ...names, "large"], { cwd: disk });
    await mount.unmount(); // This empties the other caches.
    await mount.again();
    await using program = await Program.start(options);
    cleanup.defer(() => daemon.kill("SIGCONT"));
    using client = new ObjectClient(program);
    assertEquals(await client.put("other", "key", "first"), "ok");

    daemon.kill("SIGSTOP");
    try {
      const answers: string[] = [];
      const range = new s3.GetObjectCommand({
        Bucket: "slow",
        Key: "large",
        Range: "bytes=1500000-1500009",
      });
      const waiting = Promise.all([
        ...names.map((name) => client.get("slow", name)),
        client.send(range).then(({ Body }) => Body.transformToString()),
        client.put("slow", "new/key", large),
        client.delete("slow", "album/one"),
      ].map((request) => request.then((text) => (answers.push(text), text))));
      using other = new ObjectClient(program);
      for (let round = 0; round < 10; round++) {
        const health = await fetch(`${program.url}/_zs3/health`, {
          signal: AbortSignal.timeout(60_000),
        });
        assertEquals(health.status, 200, await health.text());
        assertEquals(await other.put("other", "key", large), "ok");
        assert(await other.get("other", "key") === large);
      }
      assertEquals(answers, []);
      daemon.kill("SIGCONT");
      assertEquals(await waiting, [...names, "0123456789", "ok", "ok"]);
    } finally {
      daemon.kill("SIGCONT");
    }
  },
});
