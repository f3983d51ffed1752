/** Defines a benchmark, and gives it its flags, its directories and its interleaved rounds. */

import { printLine } from "../../src/cli/print.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";
import { type Build, parseCommand, readVersion, requireCurrent } from "./builds.ts";
import { type FlagDefaults, Flags } from "./flags.ts";
import { describeMachine } from "./machine.ts";
import { type Pages, recordResults } from "./pages.ts";
import { type Results, type Sample, serializeResults } from "./results.ts";
import { formatNumber, mediansTable } from "./tables.ts";

export interface Benchmark {
  /** The flags in addition to `--out` and `--record`. */
  readonly flags: FlagDefaults;
  /** The flag that may also be given as a plain argument. */
  readonly positional?: string;
  /** The generated parts of the documentation, which `--record` rewrites. */
  readonly pages?: Pages;
  /** Whether `--record` accepts `--scale`, because no published table assumes a size. */
  readonly statesSizes?: boolean;
  /** Reports its samples to `run`. May return a string to print instead of the table of medians. */
  measure(run: Run): Promise<string | void>;
}

/** The flags that would make the titles of a recorded table wrong, or leave cells empty. */
const PARTIAL_FLAGS = ["only", "servers", "scale"];
/** The flags that the results omit, because they hold local paths or do not affect a sample. */
const UNRECORDED_FLAGS = ["zs3", "before", "before-label", "dir", "out", "record", "rounds"];

/** Runs a benchmark, and returns the text to print. Throws UsageError for bad arguments. */
export async function runBenchmark(
  name: string,
  benchmark: Benchmark,
  words: readonly string[],
): Promise<string> {
  const defaults = { ...benchmark.flags, out: "", record: false };
  const flags = new Flags(words, defaults, benchmark.positional);
  if (flags.isOn("record")) await checkRecordable(flags, benchmark);
  await using stack = new AsyncDisposableStack();
  const dir = await Deno.makeTempDir({ prefix: "zs3-bench-" });
  stack.defer(() => Deno.remove(dir, { recursive: true }));
  const versions: Record<string, string> = {};
  const shown = Object.entries(flags.given).filter(([flag]) => !UNRECORDED_FLAGS.includes(flag));
  const header = {
    machine: await describeMachine(dir),
    versions,
    flags: Object.fromEntries(shown),
  };
  const run = new Run(flags, dir, header, async (results) => {
    const out = flags.string("out");
    if (out !== "") await Deno.writeTextFile(out, serializeResults(results));
  });
  if ("zs3" in benchmark.flags) {
    for (const build of run.builds) versions[build.name] = await readVersion(build);
    const label = flags.string("before-label");
    if (label !== "" && "before" in versions) versions["before"] = label;
  }
  const text = await benchmark.measure(run);
  await run.save(run.results);
  // Only a complete run replaces the published figures.
  if (flags.isOn("record")) await recordResults(name, benchmark.pages ?? {}, run.results);
  return text ?? mediansTable(run.results);
}

async function checkRecordable(flags: Flags, benchmark: Benchmark): Promise<void> {
  const { given } = flags;
  const partial = PARTIAL_FLAGS.find((flag) =>
    flag in given && !(flag === "scale" && benchmark.statesSizes)
  );
  if (partial !== undefined) throw new UsageError(`--record cannot be combined with --${partial}`);
  if (!("zs3" in benchmark.flags)) return;
  if (!given["zs3"]) {
    throw new UsageError("--record needs the bundled program, for example --zs3=dist/zs3.js");
  }
  await requireCurrent({ name: "zs3", command: parseCommand(flags.string("zs3")) });
}

export class Run {
  /** The build under test, followed by the baseline of `--before` if there is one. */
  readonly builds: readonly [Build, ...Build[]];
  /** Additional top-level fields for the results file. */
  details: object = {};
  readonly #header: Omit<Results, "rounds">;
  #samples: Record<string, Record<string, Sample>[]> = {};
  readonly #roundCount: number;
  #round = 0;

  constructor(
    readonly flags: Flags,
    /** A temporary directory that is removed after the run. */
    readonly dir: string,
    header: Omit<Results, "rounds">,
    readonly save: (results: Results) => Promise<void>,
  ) {
    this.#header = header;
    this.#roundCount = flags.string("rounds") === "" ? 1 : flags.count("rounds");
    const build = (name: Build["name"]) => ({ name, command: parseCommand(flags.string(name)) });
    this.builds = [build("zs3"), ...flags.string("before") === "" ? [] : [build("before")]];
  }

  get results(): Results {
    return { ...this.details, ...this.#header, rounds: this.#samples };
  }

  /** Returns a run that adds to the same results, but counts its own rounds. */
  fork(): Run {
    const fork = new Run(this.flags, this.dir, this.#header, () => this.save(this.results));
    fork.#samples = this.#samples;
    return fork;
  }

  /** Creates an empty directory, which `stack` removes. */
  async makeDir(stack: AsyncDisposableStack): Promise<string> {
    const dir = await Deno.makeTempDir({ dir: this.dir });
    stack.defer(() => Deno.remove(dir, { recursive: true }));
    return dir;
  }

  /**
   * Calls `measure` once per round, and saves the results after each. Every other round reverses
   * the order, because a server inherits the state of the disk and the memory from the previous
   * one.
   */
  async rounds<T>(
    contestants: readonly T[],
    measure: (ordered: readonly T[]) => Promise<void>,
  ): Promise<void> {
    for (let round = 0; round < this.#roundCount; round++) {
      this.#round = round;
      await measure(round % 2 === 0 ? contestants : contestants.toReversed());
      await this.save(this.results);
    }
  }

  /** Measures each contestant once per round, with an empty directory. */
  interleave<T>(
    contestants: readonly T[],
    measure: (contestant: T, dir: string) => Promise<void>,
  ): Promise<void> {
    return this.rounds(contestants, async (ordered) => {
      for (const contestant of ordered) {
        await using stack = new AsyncDisposableStack();
        await measure(contestant, await this.makeDir(stack));
      }
    });
  }

  /** Adds a sample to the current round. Logs it to stderr, because stdout is for the tables. */
  report(server: string, measurement: string, sample: Sample): void {
    ((this.#samples[server] ??= [])[this.#round] ??= {})[measurement] = sample;
    const figures = Object.entries(sample).map(([field, n]) => `${field} ${formatNumber(n)}`);
    const position = `${Math.round(performance.now() / 1000)} s, round ${this.#round + 1}`;
    printLine(Deno.stderr, `${position}, ${measurement}, ${server}: ${figures.join(", ")}`);
  }
}
