/**
 * Measures the memory of a server with versioning, lifecycle rules, a full cache, a mirror and an
 * off-site copy under a mixed load.
 */

import { hash, randomBytes, randomInt } from "node:crypto";
import { KiB, MiB } from "../src/base/limits.ts";
import { type Build, BUILD_FLAGS } from "./harness/builds.ts";
import { clientOf, runCommand } from "./harness/client.ts";
import { delay } from "./harness/delay.ts";
import type { Benchmark } from "./harness/run.ts";
import { BUCKET, startZs3, type Subject } from "./harness/subject.ts";
import { memoryMb } from "./harness/usage.ts";
import { startQuiet, untilCurrent } from "./replication/setup.ts";

/** A sequence of requests, and its relative frequency. An average step has 3.5 requests. */
type Step = readonly [weight: number, run: () => Promise<unknown>];

const CLIENTS = 16;
const KEYS = 20_000;
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const LIFECYCLE = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>" +
  "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>" +
  "</Rule></LifecycleConfiguration>";

export const benchmark: Benchmark = {
  // `rate` limits the steps per second. With the defaults, the three copies need about 7 GB.
  flags: { ...BUILD_FLAGS, rounds: 1, seconds: 600, rate: 40 },
  measure: (run) =>
    run.interleave(run.builds, async (build, dir) => {
      const seconds = run.flags.count("seconds");
      const rate = run.flags.count("rate");
      await using target = await startQuiet(build, `${dir}/target`, "--durability=relaxed");
      const command = [...build.command, ...copyFlags(target, `${dir}/mirror`)];
      await using subject = await startZs3(build.name, command, `${dir}/server`);
      const steps = [...await prepareBucket(subject), await prepareCache(build, subject)];
      const count = await runSteps(steps, seconds, rate);
      const finalMb = memoryMb(subject.pid, "VmRSS");
      await untilCurrent(subject);
      const peakMb = memoryMb(subject.pid, "VmHWM");
      run.report(build.name, "mixed load", { peakMb, finalMb, stepsPerSecond: count / seconds });
    }),
};

function copyFlags({ credentials, port }: Subject, mirror: string): string[] {
  const site = `http://${credentials.accessKey}:${credentials.secretKey}@127.0.0.1:${port}`;
  return [`--buckets=${BUCKET}`, `--replicate=*=${mirror},*=${site}/${BUCKET}`];
}

/** Enables versioning and lifecycle rules, and returns the steps that use the bucket. */
async function prepareBucket(subject: Subject): Promise<Step[]> {
  const bucket = `/${BUCKET}`;
  const send = clientOf(subject);
  await send("PUT", `${bucket}?versioning`, VERSIONING);
  await send("PUT", `${bucket}?lifecycle`, LIFECYCLE);
  const writeAndRead = (bytes: number, reads: number) => async () => {
    const key = randomInt(KEYS);
    const path = `${bucket}/${key % 100}/${key}-${bytes}`;
    await send("PUT", path, randomBody(bytes));
    for (let n = 0; n < reads; n++) await send("GET", path);
  };
  const writeAndDelete = async () => {
    const path = `${bucket}/deleted/${randomInt(KEYS)}`;
    await send("PUT", path, randomBody(KiB));
    await send("DELETE", path);
  };
  return [
    [400, writeAndRead(4 * KiB, 4)],
    [100, writeAndRead(200 * KiB, 2)],
    [20, writeAndRead(2 * MiB, 1)],
    [2, writeAndRead(16 * MiB, 1)],
    [100, writeAndDelete],
    [40, () => send("GET", `${bucket}?list-type=2`)],
    [10, () => send("GET", `${bucket}?versions`)],
  ];
}

/** Creates a cache that soon has to evict, and returns the step of a build tool that uses it. */
async function prepareCache({ command }: Build, subject: Subject): Promise<Step> {
  const created = await runCommand(
    command,
    subject,
    "cache",
    "create",
    "builds",
    "--size=16M",
    "--json",
  );
  const headers = { authorization: `Bearer ${JSON.parse(created).writeToken}` };
  return [300, async () => {
    const body = randomBody(32 * KiB);
    const url = `${subject.url}/builds/cas/${hash("sha256", body)}`;
    for (const init of [{ method: "PUT", body }, {}, {}]) {
      const response = await fetch(url, { ...init, headers });
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`the cache answered with status ${response.status}`);
    }
  }];
}

/** Runs at most `rate` random steps per second, and returns their number. */
async function runSteps(
  steps: readonly Step[],
  seconds: number,
  rate: number,
): Promise<number> {
  const choices = steps.flatMap(([weight, run]) => Array.from({ length: weight }, () => run));
  const endMs = performance.now() + seconds * 1000;
  let count = 0;
  await Promise.all(Array.from({ length: CLIENTS }, async () => {
    for (; performance.now() < endMs; count++) {
      const step = choices[randomInt(choices.length)]?.();
      await Promise.all([step, delay(1000 * CLIENTS / rate)]);
    }
  }));
  return count;
}

function randomBody(bytes: number): string {
  return randomBytes(bytes / 2).toHex();
}
