/** Runs the program on a pseudo-terminal, which util-linux's `script` provides. */

import { quoteForShell } from "../../../src/base/shell.ts";
import { findTool, tryTool } from "../clients/tools.ts";
import { programCommand } from "./program.ts";

export const SCRIPT = findTool("script", ["--version"], /util-linux/);

/** Runs `zs3 LINE` in a shell, as if it were pasted, and types `answer`. */
export async function runOnTerminal(line: string, answer = "", environment = {}) {
  const command = `${programCommand().map(quoteForShell).join(" ")} ${line}`;
  const cache = Deno.env.get("DENO_DIR");
  const { code, stdout } = await tryTool(SCRIPT, ["-qec", command, "/dev/null"], {
    stdin: answer,
    environment: { NO_COLOR: "1", ...(cache && { DENO_DIR: cache }), ...environment },
  });
  return { code, output: stdout.replaceAll("\r", "") };
}
