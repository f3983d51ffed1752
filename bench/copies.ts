/** Measures copies, deletions and restores of a served folder, and compares them with rsync. */

import { KiB } from "../src/base/limits.ts";
import { UsageError } from "../src/server/config/usage_error.ts";
import { SeededRandom } from "../tests/support/seed.ts";
import { type FileSet, writeFiles } from "./copies/files.ts";
import { type Job, JOBS, runJobs } from "./copies/jobs.ts";
import { measureRestic, measureRsync } from "./copies/other_programs.ts";
import { openSetup, type SetupKind, SETUPS } from "./copies/setup.ts";
import { copiesTable, nameOf } from "./copies/table.ts";
import { BUILD_FLAGS } from "./harness/builds.ts";
import type { Flags } from "./harness/flags.ts";
import { requireProgram } from "./harness/peers.ts";
import type { Benchmark, Run } from "./harness/run.ts";
import { caption, costRatiosTable } from "./harness/tables.ts";

/** A job on a setup. `--only` matches its name, such as `mirror-undo`. */
interface Row {
  readonly name: string;
  readonly kind: SetupKind;
  readonly job: Job;
}

const ROWS: readonly Row[] = SETUPS.flatMap((kind) =>
  JOBS.filter(({ name }) => kind.jobs?.includes(name) ?? true).map((job) => ({
    name: `${kind.name}-${job.name}`,
    kind,
    job,
  }))
);

export const benchmark: Benchmark = {
  flags: {
    ...BUILD_FLAGS,
    only: "",
    rounds: 2,
    files: "5000,50000",
    "only-further": "",
    bytes: 16 * KiB,
    seed: 1,
    restic: true,
  },
  pages: { "bench/README.md": [caption, copiesTable] },
  async measure(run): Promise<string> {
    const { flags } = run;
    const counts = parseCounts(flags);
    const rows = flags.select(ROWS);
    const furtherRows = flags.select(rows, flags.pattern("only-further"));
    await requireProgram("rsync");
    if (flags.isOn("restic")) await requireProgram("restic");
    for (const [at, count] of counts.entries()) {
      await using stack = new AsyncDisposableStack();
      const random = new SeededRandom(flags.nonNegative("seed"));
      const files = writeFiles(await run.makeDir(stack), count, flags.count("bytes"), random);
      await measureRows(run, files, at === 0 ? rows : furtherRows);
    }
    return copiesTable(run.results) + costRatiosTable(run.results);
  },
};

function parseCounts(flags: Flags): number[] {
  const text = flags.string("files");
  if (/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) return text.split(",").map(Number);
  throw new UsageError(`--files must be positive integers, separated by commas, not "${text}"`);
}

async function measureRows(run: Run, files: FileSet, rows: readonly Row[]): Promise<void> {
  const count = files.hashes.size;
  const setups = Map.groupBy(rows, ({ kind }) => kind).entries().flatMap(([kind, selected]) =>
    run.builds.map((build) => async (dir: string): Promise<void> => {
      await using setup = await openSetup(kind, build, run.builds[0], dir, files);
      for await (const [job, sample] of runJobs(setup, selected.map(({ job }) => job))) {
        run.report(build.name, nameOf(count, kind.name, job.name), sample);
      }
    })
  );
  const contestants = [
    (dir: string) => measureRsync(run, files, dir),
    ...setups,
    ...run.flags.isOn("restic") ? [(dir: string) => measureRestic(run, files, dir)] : [],
  ];
  await run.rounds(contestants, async (ordered) => {
    // The outputs stay until the round ends, because ext4 is slow to reuse recently freed inodes.
    await using stack = new AsyncDisposableStack();
    for (const measure of ordered) await measure(await run.makeDir(stack));
  });
}
