/**
 * Measures how far workers relieve the main thread for each kind of small request. That thread's
 * CPU time per request limits the request rate on a machine with many cores.
 *
 * Usage: deno run -A bench/workers.ts [--rounds=5] [--zs3=COMMAND] [--postgres]
 */

import { parseArgs } from "@std/cli/parse-args";
import { printOut } from "../src/cli/print.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { median } from "./speed/median.ts";
import { draftsOf, sendOnce } from "./speed/objects.ts";
import { parseCount, SOURCE_COMMAND, toWords } from "./speed/options.ts";
import { mainThreadSeconds } from "./speed/processes.ts";
import { startScale, startZs3, type Subject } from "./speed/subject.ts";

type Method = typeof METHODS[number];

const METHODS = ["PUT", "GET", "DELETE"] as const;
const OBJECTS = { folder: "1k", count: 4096, sizeBytes: 1024 };
/** The kernel assigns each connection to a thread at random, so there must be many. */
const CONNECTIONS = 64;
const SETUPS = [
  { name: "one thread", threads: 1, headers: [] },
  { name: "four threads", threads: 4, headers: [] },
  // A worker forwards every request that has an origin, as if it had no path for the operation.
  { name: "four threads, forwarded", threads: 4, headers: [["origin", "http://localhost"]] },
] as const;

const flags = parseArgs(Deno.args, { string: ["rounds", "zs3"], boolean: ["postgres"] });
const rounds = parseCount("rounds", flags.rounds ?? "5");
await using stack = new AsyncDisposableStack();
const runs = [];
for (const setup of SETUPS) {
  const samples: Record<Method, number[]> = { PUT: [], GET: [], DELETE: [] };
  runs.push({ setup, subject: await start(setup.threads), samples });
}
// Round 0 warms up the compilers of all threads.
for (let round = 0; round <= rounds; round++) {
  for (const method of METHODS) {
    for (const { setup, subject, samples } of runs) {
      const micros = await measure(subject, method, setup);
      if (round > 0) samples[method].push(micros);
    }
  }
}
for (const { setup, samples } of runs) {
  const figures = METHODS.map((method) => `${method} ${median(samples[method]).toFixed(0)} µs`);
  printOut(`${setup.name}: ${figures.join(", ")}`);
}

async function start(threads: number): Promise<Subject> {
  const { path } = stack.use(await TempDir.make());
  const words = [...toWords(flags.zs3 ?? SOURCE_COMMAND), `--threads=${threads}`];
  const subject = stack.use(
    flags.postgres ? await startScale("zs3", 1, words, path) : await startZs3("zs3", words, path),
  );
  await subject.makeBucket();
  return subject;
}

/** Returns the main thread's microseconds per request, including the work that it defers. */
async function measure(
  subject: Subject,
  method: Method,
  { headers }: typeof SETUPS[number],
): Promise<number> {
  const drafts = draftsOf(method, OBJECTS).map((draft) => ({ ...draft, headers }));
  const before = mainThreadSeconds(subject.pid);
  await sendOnce(drafts, subject, CONNECTIONS);
  await subject.rest(method === "GET" ? 0 : undefined);
  return (mainThreadSeconds(subject.pid) - before) / drafts.length * 1e6;
}
