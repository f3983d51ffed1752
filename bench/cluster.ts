/**
 * Compares the CPU time and the peak memory of three-node clusters of zs3 and Garage. README.md in
 * this directory describes the flags and the method.
 */

import { parseArgs } from "@std/cli/parse-args";
import { printOut } from "../src/cli/print.ts";
import { startGarageCluster } from "./cluster/garage_cluster.ts";
import { type Load, LOADS } from "./cluster/loads.ts";
import { parseOnly, SOURCE_COMMAND, toWords } from "./speed/options.ts";
import { memoryMb } from "./speed/processes.ts";
import { startCluster, startScale, type Subject } from "./speed/subject.ts";

const NODES = 3;
/** The quiet time that ends a load. */
const REST_MS = 500;

const given = parseArgs(Deno.args, { string: ["only", "servers", "scale", "zs3"] });
const zs3 = toWords(given.zs3 ?? SOURCE_COMMAND);
const only = parseOnly(given.only ?? "");
const scale = Number(given.scale ?? 1);
if (!(scale > 0)) throw new Error(`--scale must be a positive number, not ${given.scale}`);

const CLUSTERS: Readonly<Record<string, (dir: string) => Promise<Subject>>> = {
  peers: (dir) => startCluster(zs3, dir, NODES),
  postgres: (dir) => startScale("postgres", NODES, zs3, dir),
  garage: (dir) => startGarageCluster(dir, NODES),
};

for (const name of (given.servers ?? "peers,garage").split(",")) {
  const start = CLUSTERS[name];
  if (start === undefined) {
    throw new Error(`unknown server ${name}: choose from ${Object.keys(CLUSTERS).join(", ")}`);
  }
  await using stack = new AsyncDisposableStack();
  const dir = await Deno.makeTempDir({ prefix: "zs3-bench-" });
  stack.defer(() => Deno.remove(dir, { recursive: true }));
  const subject = stack.use(await start(dir));
  await subject.makeBucket();
  for (const load of LOADS.filter(({ name }) => only.test(name))) {
    printOut(`${name} ${load.name}: ${await measure(subject, load)}`);
  }
  await subject.stop();
}

/** Runs a load, and describes the CPU time of all nodes and the peak memory of each. */
async function measure(subject: Subject, load: Load): Promise<string> {
  await load.prepare(subject, scale);
  await subject.rest(REST_MS);
  // This value resets the peak to the current size. See proc_pid_clear_refs(5).
  for (const pid of subject.pids) Deno.writeTextFileSync(`/proc/${pid}/clear_refs`, "5");
  const cpuBeforeMs = subject.cpuMs();
  const units = await load.run(subject, scale);
  await subject.rest(REST_MS);
  const cpuMs = (subject.cpuMs() - cpuBeforeMs) / units;
  const peaks = subject.pids.map((pid) => memoryMb(pid, "VmHWM").toFixed(0));
  return `${Number(cpuMs.toPrecision(3))} ms of CPU per ${load.unit}, peaks of ${
    peaks.join(", ")
  } MB`;
}
