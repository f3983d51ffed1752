/**
 * Measures what matters on an appliance: the bytes that reach the device for a small PUT and at
 * rest, and the peak memory with a served folder, a mirror, an off-site copy and alerts. It needs
 * root, because it counts the sectors of a loop device.
 *
 * Usage: deno run -A bench/appliance.ts [--only=writes|memory] [--zs3=COMMAND]
 */

import {
  CreateBucketCommand,
  GetObjectCommand,
  PutObjectCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import { parseArgs } from "@std/cli/parse-args";
import { fileURLToPath } from "node:url";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { KiB, MiB } from "../src/base/limits.ts";
import { formatBytes } from "../src/base/quantities.ts";
import { printOut as print } from "../src/cli/print.ts";
import { DENO_FLAGS } from "../scripts/build/compile.ts";
import { patternBytes } from "../tests/support/bytes.ts";
import { SmallDisk } from "../tests/support/small_disk.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { findServers } from "./jobs/servers.ts";
import { delay } from "./speed/delay.ts";
import { memoryMb } from "./speed/processes.ts";
import { BUCKET, startZs3, type Subject } from "./speed/subject.ts";
import { runInProcess } from "../tests/support/run_in_process.ts";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
const flags = parseArgs(Deno.args, { string: ["only", "zs3"] });
const zs3 = flags.zs3?.split(" ") ?? [Deno.execPath(), "run", ...DENO_FLAGS, MAIN];

const SECTOR_BYTES = 512;
const IDLE_SECONDS = 30;
const COPY_MS_MAX = 300_000;

function openClient({ port, credentials }: Subject): S3Client {
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = credentials;
  return new S3Client({
    endpoint: `http://127.0.0.1:${port}`,
    region: "us-east-1",
    forcePathStyle: true,
    credentials: { accessKeyId, secretAccessKey },
  });
}

function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}

/** Returns the bytes that the device under `path` has received, after flushing its file system. */
async function countWritten(path: string): Promise<number> {
  await new Deno.Command("sync", { args: ["--file-system", path] }).output();
  const { dev } = Deno.statSync(path);
  const minor = dev & 0xff | (dev >> 12) & 0xfff00;
  const fields = Deno.readTextFileSync(`/sys/dev/block/7:${minor}/stat`).trim().split(/\s+/);
  return Number(fields[6]) * SECTOR_BYTES;
}

async function measureWrites(): Promise<void> {
  for (const server of await findServers(["zs3", "minio"], zs3, undefined)) {
    await using disk = await SmallDisk.mount("ext4", 2048);
    Deno.mkdirSync(`${disk.path}/server`);
    await using subject = await server.start(`${disk.path}/server`);
    const client = openClient(subject);
    await client.send(new CreateBucketCommand({ Bucket: BUCKET }));
    const Body = patternBytes(KiB);
    const put = async (Key: string): Promise<void> => {
      await client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }));
    };
    const measure = async (count: number, work: () => Promise<void>): Promise<string> => {
      await subject.rest();
      const before = await countWritten(disk.path);
      await work();
      await subject.rest();
      return formatBytes(Math.round((await countWritten(disk.path) - before) / count));
    };
    const spaced = await measure(5, async () => {
      for (const index of range(5)) await put(`spaced/${index}`).then(() => delay(3000));
    });
    const serial = await measure(500, () => eachLimited(range(500), 1, (n) => put(`serial/${n}`)));
    const burst = await measure(2000, () => eachLimited(range(2000), 16, (n) => put(`burst/${n}`)));
    const checkHealth = async (): Promise<void> => {
      await (await fetch(`http://127.0.0.1:${subject.port}/minio/health/ready`)).text();
    };
    await checkHealth(); // The first check of a zs3 process tries a write.
    const idle = await measure(1, async () => {
      for (const _ of range(IDLE_SECONDS)) {
        await checkHealth();
        await delay(1000);
      }
    });
    client.destroy();
    print(
      `${server.name}: per PUT of 1 KiB, ${spaced} if 3 s apart, ${serial} in a row and ${burst} ` +
        `from 16 clients; ${idle} in ${IDLE_SECONDS} idle seconds`,
    );
  }
}

async function measureMemory(): Promise<void> {
  await using temp = await TempDir.make();
  const photo = patternBytes(2 * MiB);
  for (const index of range(5000)) {
    const album = `${temp.path}/Photos/${Math.floor(index / 100)}`;
    Deno.mkdirSync(album, { recursive: true });
    Deno.writeFileSync(`${album}/${index}`, index % 100 ? photo.subarray(0, 8 * KiB) : photo);
  }
  for (const name of ["target", "appliance"]) Deno.mkdirSync(`${temp.path}/${name}`);
  await using target = await startZs3(
    "target",
    [...zs3, `--buckets=${BUCKET}`],
    `${temp.path}/target`,
  );
  const { accessKey: accessKeyId, secretKey } = target.credentials;
  const monitor = `http://127.0.0.1:${target.port}/_zs3/health`;
  await using subject = await startZs3("appliance", [
    ...zs3,
    "--threads=1",
    "--max-body-memory=32M",
    "--disk-alert=100",
    `--buckets=photos:dir=${temp.path}/Photos`,
    `--replicate=*=${temp.path}/mirror,` +
    `*=http://${accessKeyId}:${secretKey}@127.0.0.1:${target.port}/${BUCKET}`,
    `--heartbeat-url=${monitor}`,
  ], `${temp.path}/appliance`);
  const report = async (phase: string): Promise<void> => {
    await subject.rest();
    const endMs = performance.now() + COPY_MS_MAX;
    for (;; await delay(1000)) {
      const { code, output } = await runInProcess([
        "replication",
        "status",
        `--port=${subject.port}`,
      ]);
      if (code === 0 && !output.includes("copying")) break;
      if (performance.now() > endMs) throw new Error(output);
    }
    print(`peak memory after ${phase}: ${memoryMb(subject.pid, "VmHWM").toFixed(0)} MB`);
  };
  await report("the first copies of 5,000 files");
  const client = openClient(subject);
  await eachLimited(range(100), 4, async (index) => {
    const object = { Bucket: "photos", Key: `new/${index}` };
    await client.send(new PutObjectCommand({ ...object, Body: photo }));
    await (await client.send(new GetObjectCommand(object))).Body?.transformToByteArray();
  });
  client.destroy();
  await report("100 uploads and downloads of 2 MiB");
}

if (flags.only !== "memory") await measureWrites();
if (flags.only !== "writes") await measureMemory();
