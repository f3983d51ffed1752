/**
 * Measures the startup time and the idle memory of zs3, of a bare `Deno.serve` program, and of the
 * other servers that are installed.
 *
 * Usage: deno run -A bench/idle.ts [--rounds=5] [--idle=2] [--zs3=COMMAND]
 */

import { parseArgs } from "@std/cli/parse-args";
import { fileURLToPath } from "node:url";
import { DENO_FLAGS } from "../scripts/build/compile.ts";
import { printOut as print } from "../src/cli/print.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { findServers } from "./jobs/servers.ts";
import { delay } from "./speed/delay.ts";
import { median } from "./speed/median.ts";
import { findPeers, type Peer } from "./speed/peers.ts";
import { memoryMb } from "./speed/processes.ts";
import { startZs3 } from "./speed/subject.ts";

interface Sample {
  /** The time from spawning the process until it has created a bucket. */
  readonly startMs: number;
  readonly residentMb: number;
  /** The resident memory that no file backs, and that the kernel therefore cannot drop. */
  readonly anonymousMb: number;
}

function denoCommand(path: string, ...flags: string[]): string[] {
  return [
    Deno.execPath(),
    "run",
    ...DENO_FLAGS,
    ...flags,
    fileURLToPath(new URL(path, import.meta.url)),
  ];
}

async function measure(server: Peer, idleMs: number): Promise<Sample> {
  await using temp = await TempDir.make();
  const beforeMs = performance.now();
  await using subject = await server.start(temp.path);
  await subject.makeBucket();
  const startMs = performance.now() - beforeMs;
  await delay(idleMs);
  const { pid } = subject;
  return { startMs, residentMb: memoryMb(pid, "VmRSS"), anonymousMb: memoryMb(pid, "RssAnon") };
}

const flags = parseArgs(Deno.args, { string: ["rounds", "idle", "zs3"] });
const [rounds, idleSeconds] = [Number(flags.rounds ?? 5), Number(flags.idle ?? 2)];
if (!(Number.isInteger(rounds) && rounds > 0 && idleSeconds >= 0)) {
  throw new RangeError("--rounds must be a positive integer, and --idle a number of seconds");
}
const servers: Peer[] = [
  {
    name: "bare",
    start: (dir) => startZs3("bare", denoCommand("speed/bare.js", "--no-config"), dir),
  },
  ...await findServers(["zs3"], flags.zs3?.split(" ") ?? denoCommand("../main.ts"), undefined),
  ...await findPeers("auto"),
];

// The first start fills the page cache and Deno's code cache.
for (const server of servers) await measure(server, 0);
const samples = new Map(servers.map((server) => [server, [] as Sample[]]));
for (let round = 0; round < rounds; round++) {
  for (const [server, taken] of samples) taken.push(await measure(server, idleSeconds * 1000));
}
for (const [{ name }, taken] of samples) {
  const show = (field: keyof Sample) => median(taken.map((sample) => sample[field])).toFixed(0);
  print(
    `${name}: ready in ${show("startMs")} ms; ${show("residentMb")} MB resident, of which ` +
      `${show("anonymousMb")} MB are anonymous`,
  );
}
