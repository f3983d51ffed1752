/** The settings that the scenarios share. */

import type { Run } from "../harness/run.ts";

export interface Options {
  /** The pattern that must match the start of a scenario's name. */
  readonly only: RegExp;
  readonly rounds: number;
  /** The duration of each load. wrk requires whole seconds. */
  readonly seconds: number;
  readonly peers: "auto" | readonly string[];
  /** The command that starts zs3. The benchmark appends its own flags. */
  readonly zs3: readonly string[];
  /** The command for a second zs3 to compare in the same rounds. */
  readonly before: readonly string[] | undefined;
  /** Whether to run the large-bucket scenarios. `keys` is the size of those buckets. */
  readonly isLarge: boolean;
  readonly keys: number;
}

/** Throws UsageError for invalid flags. */
export function readOptions({ flags, builds: [zs3, before] }: Run): Options {
  return {
    only: flags.only(),
    rounds: flags.count("rounds"),
    seconds: flags.count("seconds"),
    peers: parsePeers(flags.string("peers")),
    zs3: zs3.command,
    before: before?.command,
    isLarge: "large" in flags.given ? flags.isOn("large") : !("only" in flags.given),
    keys: flags.count("keys"),
  };
}

function parsePeers(text: string): "auto" | readonly string[] {
  if (text === "auto") return "auto";
  return text === "none" ? [] : text.split(",");
}
