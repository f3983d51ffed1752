/** Runs those commands of zs3 that tests use most, without a child process. */

import { backup } from "../../../src/cli/commands/backup_command.ts";
import { runCacheCommand } from "../../../src/cli/commands/cache_command.ts";
import { runReplicationCommand } from "../../../src/cli/commands/replication_command.ts";
import { importData } from "../../../src/cli/import/transfer.ts";
import { rekey } from "../../../src/cli/commands/upkeep_commands.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { lineLog } from "../../../src/server/log/log.ts";
import { runRestoreCommand } from "../../../src/cli/commands/restore_command.ts";
import { letCopiesRunFor } from "../copies/held_copies.ts";

export async function runInProcess(
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<{ code: number; output: string }> {
  const lines: string[] = [];
  const print = (line: string) => void lines.push(line);
  const config = parseConfig(words, environment);
  const context = { config, log: lineLog("text", print), print };
  const commands: Record<string, () => Promise<number>> = {
    backup: () => backup(config, context.log, print),
    cache: () => runCacheCommand(config, print, () => {}),
    import: () => importData(context),
    rekey: () => rekey(config, print),
    replication: () => runReplicationCommand(context),
    restore: () => runRestoreCommand(context),
  };
  const run = commands[config.command];
  if (run === undefined) throw new Error(`${config.command} cannot run in process`);
  using _copies = letCopiesRunFor(words);
  const code = await run();
  return { code, output: lines.join("\n") };
}
