/**
 * Measures replication from one zs3 to another on 127.0.0.1: the lag under load, the cost of a rule
 * whose target is down, the first copy against `rclone sync`, and the memory for a large bucket.
 * bench/README.md lists the flags.
 */

import { parseArgs } from "@std/cli/parse-args";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { printOut as print } from "../src/cli/print.ts";
import { openFileStore } from "../src/standalone/file_store.ts";
import { RemoteBucket } from "../src/store/remote/remote_bucket.ts";
import type { TargetReport } from "../src/store/replication/target_report.ts";
import { Program } from "../tests/support/program.ts";
import { runInProcess } from "../tests/support/run_in_process.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { Connection } from "./speed/connection.ts";
import { delay } from "./speed/delay.ts";
import { checkWrk, runLoad } from "./speed/load.ts";
import { median } from "./speed/median.ts";
import { memoryMb } from "./speed/processes.ts";
import { type Draft, type Endpoint, signWhole, toPayload } from "./speed/requests.ts";

const flags = parseArgs(Deno.args, {
  string: ["only", "objects", "large", "seconds", "rounds"],
  default: {
    only: "down,lag,copy,memory",
    objects: "100000",
    large: "1000000",
    seconds: "10",
    rounds: "3",
  },
});
const SECONDS = Number(flags.seconds);
const CONNECTIONS = 16;
const LAG_SAMPLES_MAX = 3000;
const KEY = "minioadmin";
const PAYLOAD = toPayload(crypto.getRandomValues(new Uint8Array(1024)));
const wants = (name: string) => flags.only.split(",").includes(name);

function start(dataDir?: string): Promise<Program> {
  return Program.start({ ...(dataDir && { dataDir }), flags: ["--buckets=bench", "--log=off"] });
}

function endpointOf({ url }: Program): Endpoint {
  const credentials = { accessKey: KEY, secretKey: KEY, region: "us-east-1" };
  return { port: Number(new URL(url).port), credentials };
}

const keyOf = (index: number) => `${Math.floor(index / 1000)}/${index}`;
const putOf = (index: number): Draft => ({
  method: "PUT",
  path: `/bench/${keyOf(index)}`,
  payload: PAYLOAD,
});

async function command(source: Program, ...words: string[]): Promise<string> {
  const environment = { ZS3_REMOTE_ACCESS_KEY: KEY, ZS3_REMOTE_SECRET_KEY: KEY };
  const port = `--port=${endpointOf(source).port}`;
  return (await runInProcess(["replication", ...words, port], environment)).output;
}

/** Waits until nothing is left to copy. `sample` runs on each poll. */
async function untilCurrent(source: Program, sample = () => {}): Promise<TargetReport> {
  for (;; await delay(250)) {
    sample();
    const [report]: [TargetReport] = JSON.parse(await command(source, "status", "--json"));
    if (report.state === "current" && report.failedObjects === 0) return report;
    if (report.state === "down" || report.failedObjects > 0) {
      throw new Error(report.problems.join());
    }
  }
}

async function addTarget(source: Program, target: Program): Promise<void> {
  await command(source, "add", "bench", `--to=${target.url}/bench`);
}

/** Returns the PUTs per second of a new server, with or without a rule whose target is down. */
async function putRate(hasRule: boolean): Promise<number> {
  await using source = await start();
  if (hasRule) {
    await using target = await start();
    await addTarget(source, target);
    await untilCurrent(source);
  }
  const endpoint = endpointOf(source);
  const { requests, seconds } = await runLoad({
    port: endpoint.port,
    connections: CONNECTIONS,
    requests: Array.from({ length: 2000 }, (_, index) => signWhole(putOf(index), endpoint)),
    pace: { kind: "timed", seconds: Math.ceil(SECONDS / 2) },
    program: "wrk",
  });
  return requests / seconds;
}

/** Writes new keys at a fixed rate. A copy's marker and its own time then give its lag exactly. */
async function measureLag(perSecond: number): Promise<void> {
  await using source = await start();
  await using target = await start();
  await addTarget(source, target);
  await untilCurrent(source);
  const total = Math.ceil(perSecond * SECONDS);
  const startMs = performance.now();
  let next = 0;
  await Promise.all(Array.from({ length: 4 * CONNECTIONS }, async () => {
    using connection = await Connection.open(endpointOf(source));
    for (let index; (index = next++) < total;) {
      const earlyMs = startMs + index / perSecond * 1000 - performance.now();
      if (earlyMs > 1) await delay(earlyMs);
      await connection.ask(putOf(index));
    }
  }));
  const achieved = total / (performance.now() - startMs) * 1000;
  await untilCurrent(source);
  using remote = new RemoteBucket({ url: `${target.url}/bench`, accessKeyId: KEY, secretKey: KEY });
  const length = Math.min(total, LAG_SAMPLES_MAX);
  const keys = Array.from({ length }, (_, index) => keyOf(Math.floor(index * total / length)));
  const lags: number[] = [];
  await eachLimited(keys, CONNECTIONS, async (key) => {
    const copy = await remote.head(key);
    if (copy?.marker === undefined) throw new Error(`${key} was not copied`);
    lags.push(copy.modifiedMs - copy.marker.modifiedMs);
  });
  const p99 = lags.sort((a, b) => a - b)[Math.floor(0.99 * length)];
  print(
    `lag at ${achieved.toFixed(0)} PUT/s (half the peak is ${perSecond.toFixed(0)}): ` +
      `median ${median(lags)} ms, p99 ${p99} ms (target: under 2000)`,
  );
}

/** Adds objects to a data directory without HTTP or fsync, which is several times faster. */
async function fill(dataDir: string, from: number, to: number): Promise<void> {
  await using store = await openFileStore({ dataDir, durability: "relaxed", onFault: print });
  if (from === 0) await store.createBucket("bench", { owner: undefined, acl: "private" });
  const meta = { headers: { "content-type": "text/plain" }, user: {}, tags: {}, acl: "private" };
  async function* body() {
    yield PAYLOAD.bytes;
  }
  let next = from;
  await Promise.all(Array.from({ length: 256 }, async () => {
    while (next < to) {
      const key = keyOf(next++);
      await store.put({ bucket: "bench", key, body: body(), sizeHint: 1024, seal: () => meta });
    }
  }));
}

/** Copies the bucket to a new server. The memory is the source's, without mapped files. */
async function firstCopy(dataDir: string, objects: number) {
  await using source = await start(dataDir);
  await using target = await start();
  const startMs = performance.now();
  await addTarget(source, target);
  let peakMb = 0;
  const sample = () => void (peakMb = Math.max(peakMb, memoryMb(source.pid, "RssAnon")));
  const { copiedObjects } = await untilCurrent(source, sample);
  const seconds = (performance.now() - startMs) / 1000;
  if (copiedObjects !== objects) {
    throw new Error(`${copiedObjects} of ${objects} objects were copied`);
  }
  await command(source, "remove", "bench");
  print(`first copy of ${objects} objects: ${seconds.toFixed(1)} s, peak ${peakMb.toFixed(0)} MB`);
  await source.stop();
}

async function rcloneSync(dataDir: string, options: readonly string[]): Promise<void> {
  await using source = await start(dataDir);
  await using target = await start();
  const remoteOf = ({ url }: Program) =>
    `:s3,provider=Other,access_key_id=${KEY},secret_access_key=${KEY},endpoint='${url}':bench`;
  const args = ["sync", "--config=/dev/null", ...options, remoteOf(source), remoteOf(target)];
  const env = { PATH: Deno.env.get("PATH") ?? "" };
  const startMs = performance.now();
  const { success, stderr } = await new Deno.Command("rclone", { args, env, clearEnv: true })
    .output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
  print(`rclone sync ${options.join(" ")}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  await source.stop();
}

if (wants("down") || wants("lag")) {
  await checkWrk();
  const [plain, down]: [number[], number[]] = [[], []];
  for (let round = 0; round < Number(flags.rounds); round++) {
    plain.push(await putRate(false));
    if (wants("down")) down.push(await putRate(true));
  }
  const peak = median(plain);
  print(`PUT 1 KiB without a rule: ${peak.toFixed(0)}/s`);
  if (wants("down")) {
    const loss = (100 * (1 - median(down) / peak)).toFixed(1);
    print(
      `with the target down: ${median(down).toFixed(0)}/s, ${loss}% less (target: at most 15%)`,
    );
  }
  if (wants("lag")) await measureLag(peak / 2);
}
if (wants("copy") || wants("memory")) {
  await using temp = await TempDir.make();
  const [objects, large] = [Number(flags.objects), Number(flags.large)];
  await fill(temp.path, 0, objects);
  await firstCopy(temp.path, objects);
  if (wants("copy")) await rcloneSync(temp.path, ["--transfers=32", "--checkers=32"]);
  if (wants("memory")) {
    await fill(temp.path, objects, large);
    await firstCopy(temp.path, large);
  }
}
