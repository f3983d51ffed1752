/**
 * Measures replication from one zs3 to another on 127.0.0.1: the lag under load, the cost of a rule
 * whose target is down, the first copy against `rclone sync`, the memory for a large bucket,
 * and restores. bench/README.md lists the flags.
 */

import { readdirSync } from "node:fs";
import { dirname } from "node:path";
import { parseArgs } from "@std/cli/parse-args";
import { AwsClient } from "aws4fetch";
import { eachLimited } from "../src/base/async/concurrency.ts";
import { printOut as print } from "../src/cli/print.ts";
import { openFileStore } from "../src/standalone/file_store.ts";
import { IMPORT_CONCURRENCY } from "../src/jobs/import/import_contract.ts";
import { RemoteBucket } from "../src/jobs/remote/remote_bucket.ts";
import type { TargetReport } from "../src/jobs/replication/target_report.ts";
import { MAIN, Program, programCommand } from "../tests/support/program.ts";
import { runInProcess } from "../tests/support/run_in_process.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { Connection } from "./speed/connection.ts";
import { runOn } from "./speed/cores.ts";
import { delay } from "./speed/delay.ts";
import { checkWrk, runLoad } from "./speed/load.ts";
import { median } from "./speed/median.ts";
import { memoryMb } from "./speed/processes.ts";
import { type Draft, type Endpoint, signWhole, toPayload } from "./speed/requests.ts";
import { cpuMsOf } from "./speed/subject.ts";

const flags = parseArgs(Deno.args, {
  string: ["only", "objects", "large", "seconds", "rounds", "against"],
  default: {
    only: "down,lag,lag-shared,copy,memory,restore",
    objects: "100000",
    large: "1000000",
    seconds: "10",
    rounds: "3",
  },
});
const SECONDS = Number(flags.seconds);
const ROUNDS = Number(flags.rounds);
const CONNECTIONS = 16;
const LOAD_KEYS = 2000;
const LAG_SAMPLES_MAX = 3000;
const FOLDER_FILES = 100;
const KEY = "minioadmin";
const PAYLOAD = toPayload(crypto.getRandomValues(new Uint8Array(1024)));
const wants = (name: string) => flags.only.split(",").includes(name);

/** `main` selects the program of another checkout. */
function start(dataDir?: string, main?: string): Promise<Program> {
  const flags = ["--buckets=bench", "--log=off"];
  return Program.start({ ...(dataDir && { dataDir }), main, flags });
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

async function addTarget(source: Program, target: Pick<Program, "url">): Promise<void> {
  await command(source, "add", "bench", `--to=${target.url}/bench`);
}

/** Returns the PUTs per second at full load, and waits until the server has written the files. */
async function putRate(server: Program): Promise<number> {
  const endpoint = endpointOf(server);
  const { requests, seconds } = await runLoad({
    port: endpoint.port,
    connections: CONNECTIONS,
    requests: Array.from({ length: LOAD_KEYS }, (_, index) => signWhole(putOf(index), endpoint)),
    pace: { kind: "timed", seconds: Math.ceil(SECONDS / 5) },
  });
  await untilIdle(server);
  return requests / seconds;
}

/** Waits until the server has finished the work that it deferred. */
async function untilIdle(server: Program): Promise<void> {
  for (let before = -Infinity; cpuMsOf(server) - before > 40; await delay(1500)) {
    before = cpuMsOf(server);
  }
}

/** Alternates between a server without a rule and one whose target has stopped. */
async function measureDown(): Promise<void> {
  await using plain = await start();
  await using ruled = await start();
  {
    await using target = await start();
    await addTarget(ruled, target);
    await untilCurrent(ruled);
  }
  const rounds: { rate: number; ratio: number }[] = [];
  for (let round = 0; round <= ROUNDS; round++) {
    const rate = await putRate(plain);
    const ratio = await putRate(ruled) / rate;
    if (round > 0) rounds.push({ rate, ratio }); // The first round is the warm-up.
  }
  const peak = median(rounds.map(({ rate }) => rate));
  const loss = 100 * (1 - median(rounds.map(({ ratio }) => ratio)));
  print(
    `PUT 1 KiB: ${peak.toFixed(0)}/s without a rule, and ${loss.toFixed(1)}% less with the ` +
      "target down (target: at most 15%)",
  );
}

/** Writes new keys at no more than `perSecond` until `isDone`, and returns their number. */
async function putNewKeys(
  server: Program,
  first: number,
  perSecond: number,
  isDone: (count: number) => boolean,
): Promise<number> {
  const startMs = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: 4 * CONNECTIONS }, async () => {
    using connection = await Connection.open(endpointOf(server));
    while (!isDone(count)) {
      const index = count++;
      const earlyMs = startMs + index / perSecond * 1000 - performance.now();
      if (earlyMs > 1) await delay(earlyMs);
      await connection.ask(putOf(first + index));
    }
  }));
  return count;
}

/**
 * Writes new keys at half of the source's peak rate for new keys without a rule. The lag starts
 * when a PUT is due, so a source that cannot sustain the rate has a growing lag. Unless `isShared`,
 * the source has one core to itself, as if on its own machine. Returns the rate, which a comparison
 * passes to its other runs.
 */
async function measureLag(isShared: boolean, main?: string, rate?: number): Promise<number> {
  await runOn(isShared ? "all" : "one");
  await using source = await start(undefined, main);
  await runOn(isShared ? "all" : "others");
  await using target = await start();
  await Promise.all([putRate(source), putRate(target)]);
  // The peak is held as long as the later load, because a short burst defers most file writes.
  const endMs = performance.now() + (rate === undefined ? SECONDS * 1000 : 0);
  const peakKeys = await putNewKeys(source, LOAD_KEYS, Infinity, () => performance.now() > endMs);
  const perSecond = rate ?? peakKeys / SECONDS / 2;
  await command(source, "add", "bench", `--to=${target.url}/bench/copy`);
  await putRate(source); // Warms up the code that copies.
  await untilCurrent(source);
  await Promise.all([untilIdle(source), untilIdle(target)]);
  const total = Math.ceil(perSecond * SECONDS);
  const firstKey = LOAD_KEYS + peakKeys;
  const startMs = Date.now();
  await putNewKeys(source, firstKey, perSecond, (count) => count >= total);
  await untilCurrent(source);
  await runOn("all");
  const url = `${target.url}/bench/copy`;
  using remote = new RemoteBucket({ url, accessKeyId: KEY, secretKey: KEY });
  const length = Math.min(total, LAG_SAMPLES_MAX);
  const samples = Array.from({ length }, (_, index) => Math.floor(index * total / length));
  const lags: number[] = [];
  await eachLimited(samples, CONNECTIONS, async (index) => {
    const key = keyOf(firstKey + index);
    const copy = await remote.head(key);
    if (copy?.marker === undefined) throw new Error(`${key} was not copied`);
    lags.push(Math.round(copy.modifiedMs - startMs - index / perSecond * 1000));
  });
  const p99 = lags.sort((a, b) => a - b)[Math.floor(0.99 * length)];
  print(
    `lag on ${isShared ? "shared" : "separate"} cores at ${perSecond.toFixed(0)} PUT/s: ` +
      `median ${median(lags).toFixed(0)} ms, p99 ${p99} ms (target: under 2000)`,
  );
  return perSecond;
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

/** Copies the bucket, and returns the time and the source's peak memory without mapped files. */
async function firstCopy(
  dataDir: string,
  objects: number,
  target: Pick<Program, "url">,
  main?: string,
) {
  await using source = await start(dataDir, main);
  const cpuBeforeMs = cpuMsOf(source);
  const startMs = performance.now();
  await addTarget(source, target);
  let peakMb = 0;
  const sample = () => void (peakMb = Math.max(peakMb, memoryMb(source.pid, "RssAnon")));
  const { copiedObjects } = await untilCurrent(source, sample);
  const seconds = (performance.now() - startMs) / 1000;
  const cpuSeconds = (cpuMsOf(source) - cpuBeforeMs) / 1000;
  if (copiedObjects !== objects) {
    throw new Error(`${copiedObjects} of ${objects} objects were copied`);
  }
  await command(source, "remove", "bench");
  await source.stop();
  return { seconds, cpuSeconds, peakMb };
}

/** Copies to a target that discards the objects, which more than halves the duration. */
async function measureMemory(dataDir: string, objects: number): Promise<void> {
  const options = { hostname: "127.0.0.1", port: 0, onListen() {} };
  await using sink = Deno.serve(options, async (request) => {
    await request.arrayBuffer();
    if (request.method === "GET") return new Response("<ListBucketResult/>");
    return new Response(request.method === "POST" ? "<R><UploadId>1</UploadId></R>" : null);
  });
  const url = `http://127.0.0.1:${sink.addr.port}`;
  const { seconds, peakMb } = await firstCopy(dataDir, objects, { url });
  print(`memory for ${objects} objects: peak ${peakMb.toFixed(0)} MB in ${seconds.toFixed(1)} s`);
}

async function rcloneSync(dataDir: string, options: readonly string[]): Promise<void> {
  await using source = await start(dataDir);
  await using target = await start();
  const args = ["sync", "--config=/dev/null", ...options, remoteOf(source), remoteOf(target)];
  const env = { PATH: Deno.env.get("PATH") ?? "" };
  const startMs = performance.now();
  const { success, stderr } = await new Deno.Command("rclone", { args, env, clearEnv: true })
    .output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
  print(`rclone sync ${options.join(" ")}: ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
  await source.stop();
}

function remoteOf({ url }: Program): string {
  return `:s3,provider=Other,access_key_id=${KEY},secret_access_key=${KEY},endpoint='${url}':bench`;
}

/** Restores 100 files, the whole bucket and the whole server, and compares them with rclone. */
async function measureRestore(objects: number): Promise<void> {
  await using temp = await TempDir.make();
  await using target = await start();
  const dataDir = `${temp.path}/source`;
  await Deno.mkdir(dataDir);
  await fill(dataDir, 0, objects - FOLDER_FILES);
  {
    await using source = await start(dataDir);
    using connection = await Connection.open(endpointOf(source));
    for (let index = 0; index < FOLDER_FILES; index++) {
      await connection.ask({ ...putOf(index), path: `/bench/5-folder/${index}` });
    }
    await command(source, "add", "--all", `--to=${target.url}/bench`);
    const status = async () => JSON.parse(await readEndpoint(source, "status"));
    while ((await status()).serverTargets[0].state !== "current") await untilCurrent(source);
    await source.stop();
  }
  const output = `${temp.path}/output`;
  const measure = async (
    name: string,
    words: readonly string[],
    files: number,
    folder = output,
  ) => {
    await untilIdle(target);
    const before = await countRequests(target);
    const { seconds, peakMb } = await runMeasured(words);
    const requests = await countRequests(target) - before;
    const found = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile()).length;
    if (found !== files) throw new Error(`${name} wrote ${found} of ${files} files`);
    await Deno.remove(output, { recursive: true });
    print(
      `${name}: ${files} files in ${seconds.toFixed(1)} s, ${requests} requests, peak ${
        peakMb.toFixed(0)
      } MB`,
    );
    return seconds;
  };
  const restore = [...programCommand(), "restore", `--from=${target.url}/bench`];
  await measure(
    "restore of a folder",
    [...restore, "bench/5-folder", `--to=${output}`],
    FOLDER_FILES,
  );
  const rclone = ["rclone", "copy", "--config=/dev/null", `--transfers=${IMPORT_CONCURRENCY}`];
  const base = await measure(
    "rclone copy",
    [...rclone, `${remoteOf(target)}/bench`, output],
    objects,
  );
  const all = [...restore, "--all", "--detached", `--data-dir=${output}`];
  const ratios = [
    await measure("restore --to", [...restore, "bench", `--to=${output}`], objects),
    await measure("restore --all", all, objects, `${output}/bench`),
  ].map((seconds) => (seconds / base).toFixed(2));
  print(`${ratios.join(" and ")} times as long as rclone (targets: at most 1.5, and 250 MB)`);
}

/** Runs a command, and returns its time and its peak memory without mapped files. */
async function runMeasured([program = "", ...args]: readonly string[]) {
  const env = { ZS3_REMOTE_ACCESS_KEY: KEY, ZS3_REMOTE_SECRET_KEY: KEY, AWS_CA_BUNDLE: "" };
  const startMs = performance.now();
  const child = new Deno.Command(program, { args, env, stdout: "piped" }).spawn();
  let peakMb = 0;
  const timer = setInterval(() => {
    try {
      peakMb = Math.max(peakMb, memoryMb(child.pid, "RssAnon") || 0);
    } catch {
      // The process has just ended.
    }
  }, 100);
  const { success, stdout } = await child.output().finally(() => clearInterval(timer));
  if (!success) throw new Error(`${program} failed: ${new TextDecoder().decode(stdout)}`);
  return { seconds: (performance.now() - startMs) / 1000, peakMb };
}

async function readEndpoint({ url }: Program, name: string): Promise<string> {
  const client = new AwsClient({ accessKeyId: KEY, secretAccessKey: KEY, service: "s3" });
  return await (await client.fetch(`${url}/_zs3/${name}`)).text();
}

async function countRequests(server: Program): Promise<number> {
  return (await readEndpoint(server, "metrics")).matchAll(/^zs3_requests_total\b.* (\d+)$/gm)
    .reduce((sum, [, requests]) => sum + Number(requests), 0);
}

/** Runs this checkout and another one as the source in turn, with the same load and target. */
async function compareWith(checkout: string): Promise<void> {
  const sides = [[checkout, `${checkout}/main.ts`], ["this checkout", MAIN]] as const;
  const objects = Number(flags.objects);
  let rate: number | undefined;
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, main] of round % 2 === 0 ? sides : sides.toReversed()) {
      print(`${name}:`);
      if (wants("lag")) rate = await measureLag(false, main, rate);
      if (!wants("copy")) continue;
      // Each program adopts plain files itself, because an earlier one cannot open a newer catalog.
      await using temp = await TempDir.make();
      for (let index = 0; index < objects; index++) {
        const path = `${temp.path}/bench/${keyOf(index)}`;
        if (index % 1000 === 0) Deno.mkdirSync(dirname(path), { recursive: true });
        Deno.writeFileSync(path, PAYLOAD.bytes);
      }
      {
        await using source = await start(temp.path, main);
        const url = `${source.url}/bench`;
        using bucket = new RemoteBucket({ url, accessKeyId: KEY, secretKey: KEY });
        await Array.fromAsync(bucket.list(""));
        await source.stop();
      }
      await using target = await start();
      const { seconds, cpuSeconds } = await firstCopy(temp.path, objects, target, main);
      print(
        `first copy of ${objects} objects: ${seconds.toFixed(1)} s, ` +
          `with ${cpuSeconds.toFixed(1)} s of CPU time on the source`,
      );
    }
  }
}

if (wants("down") || wants("lag") || wants("lag-shared")) await checkWrk();
if (flags.against !== undefined) {
  await compareWith(flags.against);
  Deno.exit();
}
if (wants("down")) await measureDown();
if (wants("lag")) await measureLag(false);
if (wants("lag-shared")) await measureLag(true);
if (wants("restore")) await measureRestore(Number(flags.objects));
if (wants("copy") || wants("memory")) {
  await using temp = await TempDir.make();
  const [objects, large] = [Number(flags.objects), Number(flags.large)];
  await fill(temp.path, 0, objects);
  if (wants("copy")) {
    {
      await using target = await start();
      const { seconds } = await firstCopy(temp.path, objects, target);
      print(`first copy of ${objects} objects: ${seconds.toFixed(1)} s`);
    }
    await rcloneSync(temp.path, ["--transfers=32", "--checkers=32"]);
  }
  if (wants("memory")) {
    await measureMemory(temp.path, objects);
    await fill(temp.path, objects, large);
    await measureMemory(temp.path, large);
  }
}
