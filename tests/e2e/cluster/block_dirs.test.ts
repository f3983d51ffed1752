/** Tests `--block-dirs` on real mounts, in both kinds of cluster, as the manual describes it. */

import * as s3 from "@aws-sdk/client-s3";
import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { cpSync, globSync } from "node:fs";
import { AwsClient } from "../../support/clients/aws_client.ts";
import { readMetric } from "../../support/programs/metric.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { whileSuspended } from "../../support/programs/threads.ts";
import { until } from "../../support/until.ts";

const url = await openTestDatabase();
const isMountable = await mayMount();
const KEYS = Array.from({ length: 40 }, (_, n) => `${n}`);
const TMPFS = ["-t", "tmpfs", "-o", "size=64m", "zs3-test"];

const listBlocks = (dir) => globSync(`${dir}/.cas/*/*.blob`);
const readStatus = async (node) => await (await fetch(`${node.url}/_zs3/status`)).json();

async function upload(node) {
  using client = new AwsClient(node);
  await client.send(new s3.CreateBucketCommand({ Bucket: "bucket" }));
  for (const Key of KEYS) {
    await client.send(new s3.PutObjectCommand({ Bucket: "bucket", Key, Body: Key.padEnd(5000) }));
  }
}

async function assertReadable(node) {
  using client = new AwsClient(node);
  for (const Key of KEYS) {
    const { Body } = await client.send(new s3.GetObjectCommand({ Bucket: "bucket", Key }));
    assertEquals(await Body.transformToString(), Key.padEnd(5000));
  }
}

for (const kind of ["peers", "PostgreSQL"]) {
  Deno.test(`${kind}: repair refills what an unmounted or read-only disk held`, {
    ignore: !isMountable || (kind === "PostgreSQL" && url === undefined),
  }, async () => {
    await using temp = await TempDir.make();
    const [a, b] = ["a", "b"].map((name) => `${temp.path}/${name}`);
    for (const dir of [a, b]) await Deno.mkdir(dir);
    await using diskA = await Mount.at(a, TMPFS);
    await using diskB = await Mount.at(b, TMPFS);
    const environment = { ZS3_CLUSTER_SECRET: crypto.randomUUID() };
    const start = (...more) => {
      const index = kind === "peers" ? [] : [`--index=${url}`];
      const flags = ["--distributed", "--discovery=off", "--replicas=2", "--threads=1"];
      return Program.start({ flags: [...flags, ...index, ...more], environment });
    };
    await using other = await start();
    const bootstrap = kind === "peers" ? [`--bootstrap=${new URL(other.url).host}`] : [];
    await using node = await start(`--block-dirs=${a},${b}`, ...bootstrap);
    await upload(node);
    const reach = (dirs, count) =>
      until(() => dirs.flatMap(listBlocks).length === count, `${count} blocks in ${dirs}`);
    await reach([a, b], KEYS.length);
    const inodes = () => listBlocks(a).map((path) => Deno.statSync(path).ino);
    const kept = new Set(inodes());
    assert(kept.size > 0 && kept.size < KEYS.length);
    assertEquals(listBlocks(node.dataDir), []);

    await diskB[Symbol.asyncDispose]();
    await reach([a], KEYS.length);
    assert(kept.isSubsetOf(new Set(inodes())), "blocks that were not lost were written again");
    await assertReadable(node);
    assertEquals([...Deno.readDirSync(b)], []);
    const { code, stdout } = await runProgram(["status", `--port=${new URL(other.url).port}`]);
    assertEquals(code, 1);
    assertMatch(stdout, /disk \S+\/a of \S+ +online +40 blocks of .* of 67\.1 MB left\n/);
    assertMatch(stdout, /! the disk \S+\/b of \S+ is out of service, because it has no \.disk_id/);
    assertEquals(await readMetric(node, `zs3_cluster_disk_state{disk="${b}",state="failed"}`), 1);
    assertEquals(await readMetric(node, `zs3_cluster_disk_blocks{disk="${a}"}`), KEYS.length);

    const states = async () =>
      (await readStatus(other)).nodes.flatMap(({ disks = [] }) => disks.map(({ state }) => state));
    await diskB.again();
    await Deno.writeTextFile(`${b}/.disk_id`, "");
    await until(async () => `${await states()}` === "online,online", "the replacement");
    await until(() => diskA.remount("ro").then(() => true, () => false), "the remount");
    await until(async () => `${await states()}` === "failed,online", "the read-only disk");
    await reach([b], KEYS.length);
    await assertReadable(node);
    assertStringIncludes(node.stderr, `the disk ${a} is out of service`);
  });
}

Deno.test("check, backup and import cover all disks, and name one that is absent", async () => {
  await using temp = await TempDir.make();
  const [dataDir, a, b, c, copy] = ["data", "a", "b", "c", "copy"].map((n) => `${temp.path}/${n}`);
  for (const dir of [a, b, c]) await Deno.mkdir(dir);
  const start = (dataDir, dirs) =>
    Program.start({ dataDir, flags: ["--distributed", "--discovery=off", `--block-dirs=${dirs}`] });
  const run = (...words) => runProgram([...words, `--data-dir=${dataDir}`]);
  {
    await using node = await start(dataDir, [a, b]);
    await upload(node);
    const line = `disk ${b}: ${listBlocks(b).length} blocks of ${
      listBlocks(b).length * 5000
    } bytes`;
    for (const { code, stdout } of [await run("check"), await run("backup", `--to=${copy}`)]) {
      assertEquals(code, 0, stdout);
      assertStringIncludes(stdout, line);
    }
    const plainCopy = `${temp.path}/plain`;
    await whileSuspended(node.pid, () => cpSync(dataDir, plainCopy, { recursive: true }));
    await assertRejects(() => start(plainCopy, [c]), Error, `is a copy of ${dataDir}`);
    assertEquals([...Deno.readDirSync(c)], []);
    await node.stop();
  }
  const imported = await runProgram(["import", `--from=${dataDir}`, `--data-dir=${temp.path}/new`]);
  assertMatch(imported.stdout, /imported 40 objects.*no problems/);

  // The backup has a hard link to the file, so the damage needs a new one.
  const [damaged] = listBlocks(a);
  await Deno.remove(damaged);
  await Deno.writeTextFile(damaged, "damaged");
  const repair = await run("check", "--repair");
  assertEquals([repair.code, repair.stdout.includes("repaired")], [1, false]);
  assertStringIncludes(repair.stdout, `were moved to .damaged on ${a}`);
  await Deno.rename(b, `${b}-away`);
  for (const words of [["check"], ["backup", `--to=${temp.path}/partial`]]) {
    const { code, stdout } = await run(...words);
    assertEquals(code, 1, stdout);
    assertMatch(stdout, /disk \S+\/b: .*because it has no \.disk_id/);
  }

  const [backup] = globSync(`${copy}/**/.node_id`);
  await using restored = await start(backup.replace("/.node_id", ""), [c]);
  await until(
    async () => (await readStatus(restored)).nodes[0].disks[1].state === "drained",
    "the drain of the data directory",
  );
  assertEquals(listBlocks(c).length, KEYS.length);
  await assertReadable(restored);
});
