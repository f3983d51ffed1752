/**
 * Measures what matters on an appliance: the bytes that reach the device for a small PUT and at
 * rest, and the peak memory with a served folder, an off-site copy, alerts and optionally a mirror.
 * It needs root, because it counts the sectors of a loop device.
 */

import {
  CreateBucketCommand,
  GetObjectCommand,
  PutObjectCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { KiB, MiB } from "../src/base/limits.ts";
import { patternBytes } from "../tests/support/bytes.ts";
import { SmallDisk } from "../tests/support/disks/small_disk.ts";
import { type Build, BUILD_FLAGS } from "./harness/builds.ts";
import { delay } from "./harness/delay.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { findServers } from "./harness/servers.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { memoryMb } from "./harness/usage.ts";
import { untilCurrent } from "./replication/setup.ts";

const SECTOR_BYTES = 512;
const MEASUREMENTS = [
  { name: "writes", measure: measureWrites },
  ...[true, false].map((hasMirror) => ({
    name: hasMirror ? "memory" : "memory without a mirror",
    measure: (run: Run) =>
      run.interleave(run.builds, (build, dir) => measureMemory(run, build, dir, hasMirror)),
  })),
];

export const benchmark: Benchmark = {
  flags: { ...BUILD_FLAGS, only: "", servers: "zs3,minio", rounds: 1, scale: 1 },
  async measure(run): Promise<void> {
    for (const { measure } of run.flags.select(MEASUREMENTS)) await measure(run);
  },
};

function openClient({ port, credentials }: Subject): S3Client {
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = credentials;
  return new S3Client({
    endpoint: `http://127.0.0.1:${port}`,
    region: "us-east-1",
    forcePathStyle: true,
    credentials: { accessKeyId, secretAccessKey },
  });
}

/** Returns the numbers below `count` times `--scale`. */
function range({ flags }: Run, count: number): number[] {
  const length = Math.ceil(count * flags.positive("scale"));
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

async function measureWrites(run: Run): Promise<void> {
  await run.interleave(await findServers(run), async (server) => {
    await using disk = await SmallDisk.mount("ext4", 2048);
    Deno.mkdirSync(`${disk.path}/server`);
    await using subject = await server.start(`${disk.path}/server`);
    const client = openClient(subject);
    await client.send(new CreateBucketCommand({ Bucket: BUCKET }));
    const Body = patternBytes(KiB);
    const put = async (Key: string): Promise<void> => {
      await client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }));
    };
    const measure = async (
      name: string,
      count: number,
      clients: number,
      step: (n: number) => Promise<void>,
    ): Promise<void> => {
      const steps = range(run, count);
      await subject.rest();
      const before = await countWritten(disk.path);
      await eachLimited(steps, clients, step);
      await subject.rest();
      run.report(server.name, name, {
        writtenBytes: (await countWritten(disk.path) - before) / steps.length,
      });
    };
    await measure("PUT, 3 s apart", 5, 1, (n) => put(`spaced/${n}`).then(() => delay(3000)));
    await measure("PUT, one client", 500, 1, (n) => put(`serial/${n}`));
    await measure("PUT, 16 clients", 2000, 16, (n) => put(`burst/${n}`));
    const checkHealth = async (): Promise<void> => {
      await (await fetch(`http://127.0.0.1:${subject.port}/minio/health/ready`)).text();
    };
    await checkHealth(); // The first check of a zs3 process tries a write.
    // This figure includes the benchmark's own sync of the file system.
    await measure("idle second", 30, 1, () => checkHealth().then(() => delay(1000)));
    client.destroy();
  });
}

async function measureMemory(
  run: Run,
  { name, command: zs3 }: Build,
  dir: string,
  hasMirror: boolean,
): Promise<void> {
  const photo = patternBytes(2 * MiB);
  for (const index of range(run, 5000)) {
    const album = `${dir}/Photos/${Math.floor(index / 100)}`;
    Deno.mkdirSync(album, { recursive: true });
    Deno.writeFileSync(`${album}/${index}`, index % 100 ? photo.subarray(0, 8 * KiB) : photo);
  }
  await using target = await startZs3(
    "target",
    [...zs3, `--buckets=${BUCKET}`],
    `${dir}/target`,
  );
  const { accessKey: accessKeyId, secretKey } = target.credentials;
  const offSite = `*=http://${accessKeyId}:${secretKey}@127.0.0.1:${target.port}/${BUCKET}`;
  const monitor = `http://127.0.0.1:${target.port}/_zs3/health`;
  await using subject = await startZs3("appliance", [
    "env",
    "MALLOC_ARENA_MAX=1",
    ...zs3,
    "--threads=1",
    "--max-body-memory=32M",
    "--disk-alert=100",
    `--buckets=photos:dir=${dir}/Photos`,
    `--replicate=${hasMirror ? `*=${dir}/mirror,${offSite}` : offSite}`,
    `--heartbeat-url=${monitor}`,
  ], `${dir}/appliance`);
  const report = async (phase: string): Promise<void> => {
    await subject.rest();
    await untilCurrent(subject);
    const label = hasMirror ? phase : `${phase}, without a mirror`;
    run.report(name, label, { peakMb: memoryMb(subject.pid, "VmHWM") });
  };
  await report("first copies");
  const client = openClient(subject);
  await eachLimited(range(run, 100), 4, async (index) => {
    const object = { Bucket: "photos", Key: `new/${index}` };
    await client.send(new PutObjectCommand({ ...object, Body: photo }));
    await (await client.send(new GetObjectCommand(object))).Body?.transformToByteArray();
  });
  client.destroy();
  await report("uploads and downloads of 2 MiB");
}
