/**
 * `zs3 doctor`: prints a short diagnosis of the machine and the data directory, suitable for a bug
 * report. It makes no network requests, runs no subprocesses and leaves no files behind.
 */

import type { Loaded } from "../../server/config/load.ts";
import { examineDataDir } from "../doctor/data_dir.ts";
import { examineDatabaseSupport } from "../doctor/database_support.ts";
import { findingLines } from "../doctor/finding.ts";
import { describeVersions, examineLinux, examineMachine } from "../doctor/machine.ts";
import { examinePolicies } from "../doctor/policies.ts";
import { count } from "../../base/quantities.ts";
import type { ReportStyle } from "../../base/report_style.ts";
import type { Print } from "../print.ts";

/** Prints the report. Returns the exit code: 1 if any finding is "bad", and otherwise 0. */
export async function examine(
  { config, settings }: Loaded,
  print: Print,
  style?: ReportStyle,
): Promise<number> {
  print("zs3 doctor");
  const { findings, isInUse } = await examineDataDir(config);
  const all = [
    describeVersions(),
    ...await examineLinux(),
    ...findings,
    ...await examineDatabaseSupport(config.dataDir),
    ...examinePolicies(config.dataDir),
    ...await examineMachine(config, settings.value("config"), isInUse),
  ];
  for (const line of all.flatMap((finding) => findingLines(finding, style))) print(line);
  const bad = all.filter(({ state }) => state === "bad").length;
  print(`${bad === 0 ? "no problems" : count(bad, "problem")} found`);
  return bad === 0 ? 0 : 1;
}
