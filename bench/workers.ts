/**
 * Measures how far workers relieve the main thread for each kind of small request. That thread's
 * CPU time per request limits the request rate on a machine with many cores.
 *
 * Usage: deno run -A bench/workers.ts [--rounds=3] [--zs3=COMMAND] [--postgres]
 */

import { parseArgs } from "@std/cli/parse-args";
import { printOut } from "../src/cli/print.ts";
import { UsageError } from "../src/server/config/usage_error.ts";
import { TempDir } from "../tests/support/temp_dir.ts";
import { checkWrk } from "./speed/load.ts";
import { median } from "./speed/median.ts";
import { draftsOf, sendOnce } from "./speed/objects.ts";
import { parseCount, SOURCE_COMMAND, toWords } from "./speed/options.ts";
import { mainThreadSeconds } from "./speed/processes.ts";
import type { Draft } from "./speed/requests.ts";
import { BUCKET, startScale, startZs3, type Subject } from "./speed/subject.ts";

/** The main thread's microseconds per request, for each kind of request. */
type Costs = Record<typeof KINDS[number], number>;
/** The costs with one thread and with four, each without and with an `Origin` header. */
type Round = Record<"one" | "four" | "oneWithOrigin" | "fourWithOrigin", Costs>;

const KINDS = ["PUT", "GET", "LIST", "DELETE"] as const;
const OBJECTS = { folder: "1k", count: 2048, sizeBytes: 1024 };
const LIST: Draft = { method: "GET", path: `/${BUCKET}`, query: [["max-keys", "10"]] };
/** The kernel assigns each connection to a thread at random, so there must be many. */
const CONNECTIONS = 64;
/** A worker forwards every request that has this header. */
const ORIGIN = [["origin", "http://localhost"]] as const;

const flags = parseArgs(Deno.args, {
  string: ["rounds", "zs3"],
  boolean: ["postgres"],
  unknown: (word: string) => {
    throw new UsageError(`unknown argument ${word}: see bench/README.md`);
  },
});
const rounds = parseCount("rounds", flags.rounds ?? "3");
await checkWrk();
await using stack = new AsyncDisposableStack();
const [one, four] = [await start(1), await start(4)];
const results: Round[] = [];
// Round 0 warms up the compilers of all threads.
for (let round = 0; round <= rounds; round++) {
  const result = {
    one: await measure(one, []),
    four: await measure(four, []),
    oneWithOrigin: await measure(one, ORIGIN),
    fourWithOrigin: await measure(four, ORIGIN),
  };
  if (round > 0) results.push(result);
}
printOut(`${flags.postgres ? "PostgreSQL" : "Single server"}: one thread, four threads, forwarded`);
for (const kind of KINDS) {
  const originCost = (round: Round) => round.oneWithOrigin[kind] - round.one[kind];
  const medians = [
    results.map((round) => round.one[kind]),
    results.map((round) => round.four[kind]),
    results.map((round) => round.fourWithOrigin[kind] - originCost(round)),
  ].map(median);
  printOut(`${kind}: ${medians.map((micros) => `${micros.toFixed(0)} µs`).join(", ")}`);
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
  headers: NonNullable<Draft["headers"]>,
): Promise<Costs> {
  const micros = { PUT: 0, GET: 0, LIST: 0, DELETE: 0 };
  for (const kind of KINDS) {
    const drafts = kind === "LIST"
      ? Array<Draft>(OBJECTS.count).fill(LIST)
      : draftsOf(kind, OBJECTS);
    const before = mainThreadSeconds(subject.pid);
    await sendOnce(drafts.map((draft) => ({ ...draft, headers })), subject, CONNECTIONS);
    if (kind === "PUT" || kind === "DELETE") await subject.rest();
    micros[kind] = (mainThreadSeconds(subject.pid) - before) / drafts.length * 1e6;
  }
  return micros;
}
