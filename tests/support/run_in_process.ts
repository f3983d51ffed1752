/** Runs `zs3 replication` and `zs3 import` in this process, which is cheaper than a child. */

import { runReplicationCommand } from "../../src/cli/commands/replication_command.ts";
import { importData } from "../../src/cli/import/transfer.ts";
import { parseConfig } from "../../src/server/config/config.ts";
import { lineLog } from "../../src/server/log/log.ts";

export async function runInProcess(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<{ code: number; output: string }> {
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line);
  const config = parseConfig(words, environment);
  const run = config.command === "import" ? importData : runReplicationCommand;
  const code = await run({ config, log: lineLog("text", print), print });
  return { code, output: lines.join("\n") };
}
