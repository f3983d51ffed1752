// Tags: slow

/** A bucket with `drop-unsent` keeps its newest files, and counts those that it could not send. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { statfsSync } from "node:fs";
import { eachLimited } from "../../../src/base/async/concurrency.ts";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { HomeLine } from "../../support/copies/home_line.ts";
import { openRemote, startZs3 } from "../../support/copies/remote_targets.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { readMetric } from "../../support/programs/metric.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { letCopiesRun } from "../../support/copies/held_copies.ts";

const KiB = 1024;
const MiB = 1024 * KiB;
const FULL = "XMinioAdminBucketQuotaExceeded";

/** Starts a center, and a recorder whose default quota holds five files of the default size. */
async function openRecorder({ size = "1M", isWhole = false, dataDir = undefined } = {}) {
  const stack = new AsyncDisposableStack();
  stack.use(letCopiesRun()); // A recorder makes room while it copies in the background.
  dataDir ??= stack.use(await TempDir.make()).path;
  const center = stack.use(await startZs3({ buckets: ["center"] }));
  const line = stack.use(new HomeLine(center.url));
  const remote = stack.use(openRemote(center, isWhole ? "center/rec" : "center"));
  const address = line.url.replace("//", `//${center.accessKey}:${center.secretKey}@`);
  const flags = [
    `--buckets=rec:size=${size}:evict:drop-unsent,other`,
    isWhole
      ? `--replicate=*=${address}/center;include=rec;deletions`
      : `--replicate=rec=${address}/center`,
    "--threads=1",
  ];
  const box = {
    line,
    dataDir,
    program: undefined,
    client: undefined,
    async start() {
      box.program = stack.use(await Program.start({ dataDir, flags }));
      box.client = stack.use(new ObjectClient(box.program, { maxAttempts: 1 }));
    },
    put: (key: string, bytes = 190 * KiB) => box.client.put("rec", key, new Uint8Array(bytes)),
    async record(keys: Iterable<string>, bytes = undefined) {
      for (const key of keys) assertEquals(await box.put(key, bytes), "ok", key);
    },
    /** Uploads parts of 5 MiB until one is refused. Returns the request that completes them. */
    async putParts(Key: string, count: number) {
      const { UploadId } = await box.client.send(
        new s3.CreateMultipartUploadCommand({ Bucket: "rec", Key }),
      );
      const upload = { Bucket: "rec", Key, UploadId, MultipartUpload: { Parts: [] } };
      const Body = new Uint8Array(5 * MiB);
      for (let PartNumber = 1; PartNumber <= count; PartNumber++) {
        const { ETag } = await box.client.send(
          new s3.UploadPartCommand({ ...upload, PartNumber, Body }),
        );
        upload.MultipartUpload.Parts.push({ PartNumber, ETag });
      }
      return new s3.CompleteMultipartUploadCommand(upload);
    },
    keys: async () => (await box.client.list("rec")).join(""),
    copies: async () => (await Array.fromAsync(remote.list(""), ({ key }) => key)).join(""),
    copyOf: async (key: string) => (await Array.fromAsync(remote.list(key)))[0],
    dropped: () => readMetric(box.program, 'zs3_dropped_unsent_total{bucket="rec"}'),
    port: () => `--port=${new URL(box.program.url).port}`,
    /** Cuts the line, and writes a file, whose failed copy tells the server of the outage. */
    async cutLine(key: string, bytes = undefined) {
      await untilCopied(box.program.url);
      line.conditions.isDown = true;
      line.disconnect();
      await box.record([key], bytes);
      await box.untilOutage();
    },
    /** Waits until no file is in flight. */
    untilOutage: () => until(() => /is interrupted/.test(box.program.stderr), "the outage"),
    async mendLine() {
      line.conditions.isDown = false;
      await untilCopied(box.program.url);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
  await box.start();
  await untilCopied(box.program.url);
  return box;
}

Deno.test("a recorder drops its oldest unsent files, after the sent ones, and counts them", async () => {
  await using box = await openRecorder();
  await box.record("zy");
  await box.cutLine("x");
  await box.record("wvut");
  assertEquals([await box.keys(), await box.dropped()], ["tuvwx", 0]);

  // A read does not save a file, and a write drops no more than it needs.
  const head = (Key) => box.client.send(new s3.HeadObjectCommand({ Bucket: "rec", Key }));
  const { LastModified } = await head("x");
  await box.record("s");
  assertEquals([await box.keys(), await box.dropped()], ["stuvw", 1]);
  await box.record("r", 380 * KiB);
  assertEquals([await box.keys(), await box.dropped()], ["rstu", 3]);
  assertEquals(await box.put("huge", 1100 * KiB), FULL);
  const logged = () =>
    box.program.stderr.match(/(?<=rec has dropped the unsent file ").(?=" of 194560)/g);
  await until(() => logged()?.join("") === "xwv", "the names in the log");

  await box.program.stop("SIGKILL");
  await box.start();
  assertEquals([await box.keys(), await box.dropped()], ["rstu", 3]);
  await box.untilOutage();
  await box.record("q");
  assertEquals([await box.keys(), await box.dropped()], ["qrst", 4]);
  await box.mendLine();
  assertEquals(await box.copies(), "qrstyz");

  const { code, stdout } = await runProgram(["status", "--json", box.port()]);
  const { recorders: [{ latest, ...totals }], problemDetails } = JSON.parse(stdout);
  assertEquals(totals, { bucket: "rec", droppedObjects: 4, droppedBytes: 4 * 190 * KiB });
  assertEquals(Math.floor(Date.parse(latest.from) / 1000) * 1000, LastModified.getTime());
  assert(latest.to > latest.from);
  assertEquals([code, problemDetails.map(({ kind }) => kind)], [1, ["unsent-dropped"]]);
  assertEquals(
    problemDetails[0].message,
    `rec has dropped 4 unsent files of 778 kB, written from ${latest.from} to ${latest.to}`,
  );

  // A command that changes the size keeps the setting.
  const resized = await runInProcess(["cache", "create", "rec", "--size=2M", box.port()]);
  assertMatch(resized.output, /updated the cache rec: 2.1 MB\n.*drop-unsent/);
});

Deno.test("files that a program writes into the directory count as writes once they are closed", async () => {
  await using box = await openRecorder();
  box.line.conditions.isDown = true;
  box.line.disconnect();
  using log = Deno.createSync(`${box.dataDir}/rec/log`);
  log.writeSync(new Uint8Array(1));
  log.utimeSync(new Date(Date.now() - 3_600_000), new Date(Date.now() - 3_600_000));
  await box.untilOutage();
  // The names count down, and the dates are distinct.
  for (const [at, key] of [..."yxwvutsr"].entries()) {
    const path = `${box.dataDir}/${key}.part`;
    Deno.writeFileSync(path, new Uint8Array(190 * KiB));
    const date = new Date(Date.now() - 80 + at * 10);
    Deno.utimeSync(path, date, date);
    Deno.renameSync(path, `${box.dataDir}/rec/${key}`);
  }
  await until(async () => await box.dropped() === 3, "the drops");
  assertEquals(await box.keys(), "logrstuv");
  const { stdout } = await runProgram(["status", "--json", box.port()]);
  assertMatch(stdout, /rec has dropped 3 unsent files/);
  log.writeSync(new Uint8Array(1));
  await box.mendLine();
  assertEquals((await box.copyOf("log")).size, 2);
});

Deno.test("a recorder spaces out the copies of a log, and ends the pause for its room", async () => {
  await using box = await openRecorder({ size: "10M" });
  let size = 0;
  const append = async (bytes: number) => {
    const input = {
      Bucket: "rec",
      Key: "log",
      WriteOffsetBytes: size,
      Body: new Uint8Array(bytes),
    };
    await box.client.send(new s3.PutObjectCommand(input));
    size += bytes;
  };
  for (const bytes of [4 * MiB, 100]) await append(bytes).then(() => untilCopied(box.program.url));
  const copiedSize = size;
  await append(100);
  // The queue has passed the append once a later file has been copied.
  await box.record("a", KiB);
  await until(async () => await box.copies() === "alog", "the later file");
  assertEquals((await box.copyOf("log")).size, copiedSize);

  await box.record("b", 8 * MiB);
  assertEquals([await box.client.get("rec", "log"), await box.dropped()], ["NoSuchKey", 0]);
  assertEquals((await box.copyOf("log")).size, size);
});

Deno.test("a dropped file keeps its earlier copy, even if deletions are replicated", async () => {
  await using box = await openRecorder({ isWhole: true });
  await box.record("a");
  await box.cutLine("a");
  await box.record("bcdef");
  assertEquals([await box.keys(), await box.dropped()], ["bcdef", 1]);
  await box.mendLine();
  assertEquals(await box.copies(), "abcdef");
});

Deno.test("a recorder spares locked files and the file in flight, and drops none in vain", async () => {
  await using box = await openRecorder();
  const { client, line } = box;
  const Bucket = "rec";
  const VersioningConfiguration = { Status: "Enabled" };
  await client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  const ObjectLockConfiguration = { ObjectLockEnabled: "Enabled" };
  await client.send(new s3.PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }));
  // The line stalls in the middle of the first upload.
  line.conditions.faultOf = ({ method, url }) => {
    if (method === "PUT" && url.pathname.endsWith("/a")) line.conditions.bytesPerSecond = 0;
  };
  await box.record("a");
  await until(() => line.conditions.bytesPerSecond !== Infinity, "the upload");
  const Body = new Uint8Array(190 * KiB);
  await client.send(
    new s3.PutObjectCommand({ Bucket, Key: "b", Body, ObjectLockLegalHoldStatus: "ON" }),
  );
  await box.record("cdefgh");
  assertEquals([await box.keys(), await box.dropped()], ["abfgh", 3]);
  line.conditions.faultOf = () => undefined;
  line.conditions.bytesPerSecond = Infinity;
  await until(async () => (await box.copies()).includes("a"), "the spared file");

  await box.cutLine("i");
  await box.record("jkl");
  const before = [await box.keys(), await box.dropped()];
  assertEquals(await box.put("m", 900 * KiB), FULL);
  assertEquals([await box.keys(), await box.dropped()], before);
});

Deno.test("a recorder with a long backlog drops by arrival, and its queue does not grow", async () => {
  await using box = await openRecorder();
  const name = (at: number) => String(9999 - at);
  await box.cutLine(name(0), KiB);
  await box.record([1, 2, 3, 4].map(name), KiB);
  const rest = Array.from({ length: 1019 }, (_, at) => name(at + 5));
  await eachLimited(rest, 32, (key) => box.record([key], KiB));
  await box.record("abcd", KiB);
  const exists = async (at: number) => await box.client.get("rec", name(at)) !== "NoSuchKey";
  assertEquals([await exists(3), await exists(4), await box.dropped()], [false, true, 4]);
  const { stdout } = await runProgram(["status", "--json", box.port()]);
  assertEquals(JSON.parse(stdout).replication[0].backlog, 1024);
});

Deno.test("unsent versions below a delete marker are dropped in their turn, and counted", async () => {
  await using box = await openRecorder();
  const VersioningConfiguration = { Status: "Enabled" };
  await box.client.send(
    new s3.PutBucketVersioningCommand({ Bucket: "rec", VersioningConfiguration }),
  );
  await box.record("a");
  await box.cutLine("b");
  await box.record("cc");
  for (const key of "ac") assertEquals(await box.client.delete("rec", key), "ok");
  await box.record("de");
  assertEquals([await box.keys(), await box.dropped()], ["bde", 0]);
  await box.record("f");
  assertEquals([await box.keys(), await box.dropped()], ["def", 1]);
  await box.record("g");
  assertEquals([await box.keys(), await box.dropped()], ["defg", 3]);
});

Deno.test("a multipart upload drops files only when it is completed", async () => {
  await using box = await openRecorder({ size: "12M" });
  await box.cutLine("a", MiB);
  await box.record("bcdefghijkl", MiB);
  const completion = await box.putParts("m", 2);
  assertEquals(await box.dropped(), 0);
  await Promise.all([box.client.send(completion), box.client.send(completion)]);
  assertEquals([await box.keys(), await box.dropped()], ["klm", 10]);

  assertEquals((await assertRejects(() => box.putParts("huge", 3))).name, FULL);
  assertEquals([await box.keys(), await box.dropped()], ["klm", 10]);
  const { stdout } = await runProgram(["status", "--json", box.port()]);
  assert(!stdout.includes("quota-full"), stdout);
  // The abandoned parts cost no file either.
  await box.record("n", MiB);
  assertEquals([await box.keys(), await box.dropped()], ["lmn", 11]);
});

Deno.test("status names a recorder whose abandoned parts refuse ordinary uploads", async () => {
  await using box = await openRecorder({ size: "24M" });
  await box.putParts("abandoned", 4);
  assertEquals((await assertRejects(() => box.putParts("video", 1))).name, FULL);
  await box.record(["thumbnail"]);
  const { stdout } = await runProgram(["status", "--json", box.port()]);
  assertMatch(stdout, /quota-full/);
});

const ignore = !await isMountable("tmpfs");

Deno.test("abandoned uploads do not stop a recorder on a small disk", { ignore }, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 64);
  await using box = await openRecorder({ size: "50M", dataDir: `${disk.path}/data` });
  await box.cutLine("a", 4 * MiB);
  await box.record("bcdefghijkl", 4 * MiB);
  for (const key of ["killed1", "killed2", "killed3"]) await box.putParts(key, 2);
  for (const key of "mnop") await box.client.send(await box.putParts(key, 2));
  const kept = await box.keys();
  assertMatch(kept, /op$/);
  assertEquals(kept.length + await box.dropped(), 16);
});

Deno.test("an upload that is larger than the disk leaves the newer files", { ignore }, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 64);
  await using box = await openRecorder({ size: "1G", dataDir: `${disk.path}/data` });
  await box.cutLine("a", 4 * MiB);
  await box.record("bcdefghijklm", 4 * MiB);
  await box.client.send(await box.putParts("n", 4));
  await box.record("opqrstuvwxyz", 4 * MiB);
  assertEquals((await assertRejects(() => box.putParts("huge", 20))).name, "StorageFull");
  const kept = await box.keys();
  assertMatch(kept, /uvwxyz$/);
  assertEquals(kept.length + await box.dropped(), 26);
});

Deno.test(
  "a runaway log costs a recorder only the room for its own writes",
  { ignore },
  async () => {
    await using disk = await SmallDisk.mount("tmpfs", 128);
    await using box = await openRecorder({ size: "1G", dataDir: `${disk.path}/data` });
    const size = 1024 * KiB;
    await box.cutLine("a", size);
    await box.record("bcdefghijklmnop", size);
    using log = await Deno.create(`${disk.path}/log`);
    const fillDisk = async () => {
      const { bavail, bsize } = statfsSync(disk.path);
      await Deno.writeFile(
        `${disk.path}/log`,
        new Uint8Array(bavail * bsize),
        { append: true },
      )
        .catch(() => {});
    };
    await fillDisk();
    assertEquals(await box.client.put("other", "x", new Uint8Array(size)), "StorageFull");
    assertEquals([await box.keys(), await box.dropped()], ["abcdefghijklmnop", 0]);

    // While the log is quiet, each new file replaces one old file, apart from a small margin.
    await box.record("qrstu", size);
    assertMatch(await box.keys(), /^f?ghijklmnopqrstu$/);
    for (const key of "vwx") {
      await fillDisk();
      await box.record(key, size);
    }
    const kept = await box.keys();
    assert(kept.length >= 12 && "ghijklmnopqrstuvwx".endsWith(kept), kept);
    await fillDisk();
    await box.record("yz", 10 * KiB);

    await box.program.stop("SIGKILL");
    await log.truncate();
    await box.start();
    assertEquals((await box.keys()).length + await box.dropped(), 26);
  },
);
