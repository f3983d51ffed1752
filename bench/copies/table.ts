/** The table of `bench copies`. */

import { median } from "../harness/median.ts";
import { divideRounds, medianOf, type Results, valuesOf } from "../harness/results.ts";
import { formatNumber, formatRatios, markdownTable } from "../harness/tables.ts";
import { JOBS } from "./jobs.ts";
import { SETUPS } from "./setup.ts";

const TITLES = ["Files", "Job", "Seconds", "CPU ms per file", "Peak MB", "To rsync", "To restic"];

/** Returns the name of a measurement in the results. */
export function nameOf(files: number, setup: string, job: string): string {
  return `${files} files: ${setup}-${job}`;
}

export function copiesTable(results: Results): string {
  const counts = Object.values(results.rounds["rsync"]?.[0] ?? {}).flatMap((it) =>
    it["files"] ?? []
  );
  return markdownTable([TITLES, ...counts.flatMap((files) => rowsOf(results, files))]);
}

/** The ratios compare the time for one file, because there are fewer uploads than files. */
function rowsOf(results: Results, files: number): string[][] {
  const perFile = (program: string, name: string, field: string): number[] =>
    divideRounds(
      valuesOf(results, program, name, field),
      valuesOf(results, program, name, "files"),
    );
  const rsync = nameOf(files, "rsync", "copy");
  const row = (program: string, name: string, title: string, resticJob = ""): string[][] => {
    const seconds = perFile(program, name, "seconds");
    if (seconds.length === 0) return [];
    const ratiosTo = (other: string, otherName: string): string =>
      formatRatios(divideRounds(seconds, perFile(other, otherName, "seconds")));
    return [[
      formatNumber(medianOf(results, program, name, "files")),
      title,
      formatNumber(medianOf(results, program, name, "seconds")),
      formatNumber(1000 * median(perFile(program, name, "cpuSeconds"))),
      formatNumber(medianOf(results, program, name, "peakMb")),
      program === "rsync" ? "" : ratiosTo("rsync", rsync),
      ratiosTo("restic", nameOf(files, "restic", resticJob)),
    ]];
  };
  const own = SETUPS.flatMap((setup) =>
    JOBS.flatMap(({ name, title, restic }) =>
      row("zs3", nameOf(files, setup.name, name), `${setup.title}: ${title}`, restic)
    )
  );
  return [...row("rsync", rsync, "`rsync -a --fsync`"), ...own];
}
