/** The scenarios of the growth benchmark. Each reports the same figures at each of its sizes. */

import type { Status } from "../../src/api/admin/status.ts";
import { eachLimited } from "../../src/base/async/concurrency.ts";
import { addUser, clientOf, untilStatus } from "../harness/client.ts";
import { delay } from "../harness/delay.ts";
import { startCluster, startScale, startZs3, type Subject } from "../harness/subject.ts";
import { memoryMb } from "../harness/usage.ts";

export interface Run {
  readonly size: number;
  /** An empty directory. */
  readonly dir: string;
  readonly command: readonly string[];
  report(figure: string, value: number): void;
}

export interface Scenario {
  readonly name: string;
  readonly unit: string;
  readonly sizes: readonly number[];
  run(run: Run): Promise<void>;
}

type Start = (run: Run) => Promise<Subject>;

const startAlone: Start = ({ command, dir }) => startZs3("zs3", command, dir);
const startPeers: Start = ({ command, dir }) => startCluster(command, dir);
const startPostgres: Start = ({ command, dir }) => startScale("postgres", 1, command, dir);

const BUCKETS = { unit: "buckets", sizes: [500, 5000] };
const FILES = { unit: "files", sizes: [30_000, 300_000] };
const CONCURRENCY = 16;

export const SCENARIOS: readonly Scenario[] = [
  { name: "buckets", ...BUCKETS, run: (run) => createBuckets(run, startAlone) },
  { name: "users", unit: "users", sizes: [100, 1000], run: addUsers },
  { name: "flat folder", ...FILES, run: listFlatFolder },
  { name: "tree", ...FILES, run: listTree },
];

export const SLOW_SCENARIOS: readonly Scenario[] = [
  { name: "maintenance", ...FILES, run: maintainTree },
  { name: "buckets on peers", ...BUCKETS, run: (run) => createBuckets(run, startPeers) },
  { name: "buckets on PostgreSQL", ...BUCKETS, run: (run) => createBuckets(run, startPostgres) },
  { name: "peer cluster", unit: "nodes", sizes: [3, 12], run: useCluster },
];

async function createBuckets(run: Run, start: Start): Promise<void> {
  await using server = await start(run);
  const send = clientOf(server);
  await time(run, "create all", () => repeat(run.size, (n) => send("PUT", `/bucket-${n}`)));
  await time(run, "first metrics scrape", () => send("GET", "/_zs3/metrics"));
  await time(run, "status", () => send("GET", "/_zs3/status"));
  await time(run, "list", () => send("GET", "/"));
  if (start === startAlone) return;
  // The background jobs of a cluster poll the settings of all buckets.
  await delay(1000);
  const beforeMs = server.cpuMs();
  await delay(10_000);
  run.report("10 idle seconds (ms of CPU on all nodes)", server.cpuMs() - beforeMs);
}

async function addUsers(run: Run): Promise<void> {
  await using server = await startAlone(run);
  const add = (number: number) => addUser(server, `user${number}`, `user${number}`);
  const sample = Math.min(50, run.size);
  await repeat(run.size - sample, (number) => add(sample + number));
  await server.rest();
  const beforeMs = server.cpuMs();
  for (let number = 0; number < sample; number++) await add(number);
  await server.rest();
  run.report("add a user, a policy and a key (ms of CPU)", (server.cpuMs() - beforeMs) / sample);
}

async function listFlatFolder(run: Run): Promise<void> {
  const bucket = createFiles(run, () => "");
  {
    await using server = await startAlone(run);
    await time(run, "first page", () => clientOf(server)("GET", "/files?list-type=2"));
    await time(run, "rest of the indexing", () => untilIndexed(server));
    await server.stop();
  }
  await using server = await startAlone(run);
  await Deno.writeTextFile(`${bucket}/0-added`, "");
  await time(run, "10 keys after adding a file", async () => {
    const page = await clientOf(server)("GET", "/files?list-type=2&max-keys=10");
    if (!page.includes("0-added")) throw new Error("the added file is not listed");
  });
  await untilIndexed(server);
  run.report("peak memory of that and the rescan (MB)", memoryMb(server.pid, "VmHWM"));
}

async function listTree(run: Run): Promise<void> {
  createFiles(run, folderInTree);
  await using server = await startAlone(run);
  const list = () => clientOf(server)("GET", "/files?list-type=2&delimiter=/");
  await time(run, "first list of subfolders", list);
}

async function maintainTree(run: Run): Promise<void> {
  createFiles(run, folderInTree);
  {
    await using server = await startAlone(run);
    const send = clientOf(server);
    await time(run, "indexing", () => untilIndexed(server));
    await send("PUT", "/files?quota", "<Quota><StorageQuota>1000</StorageQuota></Quota>");
    await time(run, "first PUT with a quota", () => send("PUT", "/files/first", "x"));
    await time(run, "next PUT with a quota", () => send("PUT", "/files/next", "x"));
    await send("PUT", "/files?quota", "<Quota><StorageQuota>0</StorageQuota></Quota>");
    await server.stop();
  }
  await time(run, "start and stop", async () => {
    await using server = await startAlone(run);
    await server.stop();
  });
  await timeLifecycle(run, "lifecycle rule for 1 of 100 folders", "0/");
  await timeLifecycle(run, "lifecycle rule for all files", "");
  await time(run, "check", () => runCommand(run, "check"));
  await time(run, "backup", () => runCommand(run, "backup", `--to=${run.dir}/backup`));
}

/** Measures a run of the lifecycle job in which nothing is due. The job runs at startup. */
async function timeLifecycle(run: Run, figure: string, prefix: string): Promise<void> {
  const rules = "<LifecycleConfiguration><Rule><Status>Enabled</Status>" +
    `<Filter><Prefix>${prefix}</Prefix></Filter><Expiration><Days>30</Days></Expiration>` +
    "</Rule></LifecycleConfiguration>";
  {
    await using server = await startAlone(run);
    await clientOf(server)("PUT", "/files?lifecycle", rules);
    await server.stop();
  }
  await using server = await startAlone(run);
  const hasRun = ({ jobs = [] }: Status) =>
    jobs.some(({ name, lastRun }) => name === "lifecycle" && lastRun !== null);
  await time(run, figure, () => untilStatus(server, hasRun));
  await server.stop();
}

async function useCluster(run: Run): Promise<void> {
  const requests = 500;
  await using cluster = await startCluster(run.command, run.dir, run.size);
  const send = clientOf(cluster);
  await send("PUT", "/bucket");
  const measure = async (what: string, count: number, work: (n: number) => Promise<unknown>) => {
    const beforeMs = cluster.cpuMs();
    await repeat(count, work);
    await delay(1000);
    run.report(`${what} (ms of CPU on all nodes)`, (cluster.cpuMs() - beforeMs) / count);
  };
  const put = (number: number) => send("PUT", `/bucket/${number}`, "x".repeat(1024));
  // Warms up the compiler. With more nodes, each node sees a smaller share of the requests.
  await repeat(2 * requests, put);
  await delay(1000);
  await measure("PUT of 1 KiB", requests, put);
  await measure("GET of 1 KiB", requests, (number) => send("GET", `/bucket/${number}`));
  await measure("10 idle seconds", 1, () => delay(9000));
  run.report("peak memory of the first node (MB)", memoryMb(cluster.pid, "VmHWM"));
}

/** Creates the bucket `files` with empty files, and returns its directory. */
function createFiles({ dir, size }: Run, folderOf: (number: number) => string): string {
  const bucket = `${dir}/data/files`;
  for (let number = 0; number < size; number++) {
    const folder = `${bucket}/${folderOf(number)}`;
    if (number % 10_000 < 100) Deno.mkdirSync(folder, { recursive: true });
    Deno.writeTextFileSync(`${folder}/file-${number}.txt`, "");
  }
  return bucket;
}

/** Spreads the files over 100 folders, each with subfolders of 100 files. */
function folderInTree(number: number): string {
  return `${number % 100}/${Math.floor(number / 10_000)}`;
}

function untilIndexed(server: Subject): Promise<Status> {
  return untilStatus(server, ({ indexing }) => indexing === undefined);
}

async function runCommand({ command: [program = "", ...args], dir }: Run, ...words: string[]) {
  args.push(...words, `--data-dir=${dir}/data`);
  const { success, stderr } = await new Deno.Command(program, { args }).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
}

async function time(run: Run, figure: string, work: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now();
  await work();
  run.report(`${figure} (s)`, (performance.now() - startMs) / 1000);
}

function repeat(count: number, work: (number: number) => Promise<unknown>): Promise<void> {
  const numbers = Array.from({ length: count }, (_, number) => number);
  return eachLimited(numbers, CONCURRENCY, async (number) => void await work(number));
}
