/**
 * Reads the progress of the init scripts, which the entry point of the LocalStack image runs. It
 * appends a line `STAGE STATE PATH` for each change of a script's state, and a line
 * `STAGE COMPLETED` at the end of a stage.
 */

import { nameOf } from "../../base/disk/paths.ts";

export const STAGES = ["BOOT", "START", "READY", "SHUTDOWN"] as const;

export interface InitStatus {
  readonly completed: Readonly<Record<string, boolean>>;
  readonly scripts: readonly Script[];
}

interface Script {
  readonly stage: string;
  readonly name: string;
  /** UNKNOWN before the script starts, and then RUNNING, SUCCESSFUL or ERROR. */
  readonly state: string;
}

const WITHOUT_SCRIPTS = "BOOT COMPLETED\nSTART COMPLETED\nREADY COMPLETED\n";

/** Reads the status. Without a file, no program runs scripts, and the start is complete. */
export async function readInitStatus(file: string | undefined): Promise<InitStatus> {
  const text = file === undefined ? WITHOUT_SCRIPTS : await Deno.readTextFile(file);
  const scripts = new Map<string, Script>();
  for (const [, stage = "", state = "", path = ""] of text.matchAll(/^(\w+) (\w+) (.+)\n/gm)) {
    scripts.set(path, { stage, name: nameOf(path), state });
  }
  const lines = text.split("\n");
  const completed = STAGES.map((stage) => [stage, lines.includes(`${stage} COMPLETED`)]);
  return { completed: Object.fromEntries(completed), scripts: [...scripts.values()] };
}
