/** Runs every command except `serve`. Larger commands are loaded on demand. */

import { VERSION } from "../base/version.ts";
import { EXACT_STYLE, TERMINAL_STYLE } from "../base/report_style.ts";
import type { Command } from "../server/config/arguments.ts";
import type { Loaded } from "../server/config/load.ts";
import { lineLog } from "../server/log/log.ts";
import { rekey, repairObject, startScrub } from "./commands/upkeep_commands.ts";
import { printLine, printOut as print, printWarning as warn } from "./print.ts";

type ClientCommand = Exclude<Command, "serve">;

/** Returns the exit code. */
export async function runCommand(command: ClientCommand, loaded: Loaded): Promise<number> {
  const result = await dispatch(command, loaded);
  if (typeof result === "string") print(result);
  return typeof result === "number" ? result : 0;
}

/** Returns the exit code, or the output that a successful command has not printed itself. */
async function dispatch(command: ClientCommand, loaded: Loaded): Promise<number | string | void> {
  const { config, config: { operands, check: { isJson } } } = loaded;
  const log = lineLog("text", (line) => printLine(Deno.stderr, line));
  const style = Deno.stdout.isTerminal() && !isJson ? TERMINAL_STYLE : EXACT_STYLE;
  const transfer = { config, log, print, style };
  switch (command) {
    case "help":
      return (await import("./commands/help_command.ts")).renderHelp(config.help);
    case "version":
      return `zs3 ${VERSION}`;
    case "config":
      return (await import("./commands/config_command.ts")).configLines(loaded).join("\n");
    case "check":
    case "backup":
    case "index":
      return (await import("./maintenance.ts")).MAINTENANCE[command](config, log, print, style);
    case "import":
      return (await import("./import/transfer.ts")).importData(transfer);
    case "replication":
      return (await import("./commands/replication_command.ts")).runReplicationCommand(transfer);
    case "restore":
      return (await import("./commands/restore_command.ts")).runRestoreCommand(transfer);
    case "rm-minio":
      return (await import("./import/minio/volume_removal.ts")).removeMinioFiles(transfer);
    case "doctor":
      return (await import("./commands/doctor_command.ts")).examine(loaded, print, style);
    case "status": {
      const { readSettledStatus, showStatus } = await import("./commands/status_command.ts");
      const { status, url } = await readSettledStatus(config);
      return showStatus(status, isJson, print, style, url);
    }
    case "scrub":
      return startScrub(config);
    case "repair":
      return repairObject(loaded);
    case "rekey":
      return rekey(config, print);
    case "alert":
      return (await import("./commands/alert_command.ts")).sendTestAlert(config, print);
    case "health":
      return (await import("./commands/health_command.ts")).checkHealth(operands[0] ?? "", print);
    case "nodes":
      return (await import("./commands/nodes_command.ts")).runNodesCommand(transfer);
    case "cache":
      return (await import("./commands/cache_command.ts")).runCacheCommand(config, print, warn);
    case "artifacts":
      return (await import("./commands/artifacts_command.ts")).runArtifacts(config, print, warn);
    case "share":
      return (await import("./commands/share_command.ts")).share(config, print, warn);
    case "user":
    case "key":
    case "policy":
      return (await import("./commands/user_commands.ts")).runUserCommand(command, transfer);
    default:
      return command satisfies never;
  }
}
