/**
 * Lints the OpenRC script and runs the command that it defines. OpenRC does not have to be
 * installed.
 */

import { fileURLToPath } from "node:url";
import { runDirectly } from "./run_directly.ts";
import { INSTALLED, type StandIn } from "./stand_in.ts";
import { runTool } from "./tool.ts";

const SCRIPT = fileURLToPath(new URL("zs3.openrc", import.meta.url));
const SETTINGS = fileURLToPath(new URL("zs3.confd", import.meta.url));

export async function lintOpenrc(): Promise<void> {
  // SC2034 reports unused variables, but OpenRC reads them.
  for (const file of [SCRIPT, SETTINGS]) {
    await runTool("shellcheck", ["--shell=dash", "--exclude=SC2034", file]);
  }
}

/**
 * A shell script that sources both files as OpenRC does, calls their functions with OpenRC's
 * helpers stubbed out, and prints the service's command.
 */
const PRINT_COMMAND = `
  RC_SVCNAME=zs3
  . "$1"; . "$2"
  checkpath() { :; }; need() { :; }; use() { :; }; after() { :; }; ebegin() { :; }; eend() { return "$1"; }
  supervise-daemon() { echo "$*" >&2; }
  depend; start_pre; reload || exit 1
  echo "$command $command_args"
`;

export async function runOpenrcCommand(standIn: StandIn): Promise<void> {
  const data = await Deno.makeTempDir();
  const environment = { ZS3_DATA_DIR: `${data}/data` };
  try {
    const output = await runTool("bash", ["-euc", PRINT_COMMAND, "-", SETTINGS, SCRIPT], {
      environment,
    });
    const [line = ""] = output.split("\n");
    if (!line.startsWith(INSTALLED)) throw new Error(`unexpected service command: ${line}`);
    if (!output.includes("--signal HUP")) throw new Error("reload sends no SIGHUP");
    await runDirectly({
      command: line.trim().replace(INSTALLED, standIn.program).split(/\s+/),
      environment: environment,
    });
  } finally {
    await Deno.remove(data, { recursive: true });
  }
}
