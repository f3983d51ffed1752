/** Runs every command except `serve`. Larger commands are loaded on demand. */

import { versionText } from "../base/version.ts";
import type { Command } from "../server/config/arguments.ts";
import type { Loaded } from "../server/config/load.ts";
import { lineLog } from "../server/log/log.ts";
import { callAdminEndpoint, postCommand } from "./commands/admin_client.ts";
import { showStatus } from "./commands/status_command.ts";
import { printLine, printOut as print, printWarning } from "./print.ts";

/** Returns the exit code. */
export async function runCommand(
  command: Exclude<Command, "serve">,
  loaded: Loaded,
): Promise<number> {
  const { config } = loaded;
  const log = lineLog("text", (line) => printLine(Deno.stderr, line));
  switch (command) {
    case "help":
      print(await (await import("./commands/help_command.ts")).renderHelp(config.help));
      return 0;
    case "version":
      print(versionText());
      return 0;
    case "config":
      for (const line of (await import("./commands/config_command.ts")).configLines(loaded)) {
        print(line);
      }
      return 0;
    case "check":
    case "backup":
    case "index":
      return await (await import("./maintenance.ts")).MAINTENANCE[command](config, log, print);
    case "import":
      return await (await import("./import/transfer.ts")).importData({ config, log, print });
    case "replication":
      return await (await import("./commands/replication_command.ts"))
        .runReplicationCommand({ config, log, print });
    case "restore":
      return await (await import("./commands/restore_command.ts"))
        .runRestoreCommand({ config, log, print });
    case "rm-minio": {
      const { removeMinioFiles } = await import("./import/minio/volume_removal.ts");
      return await removeMinioFiles({ config, log, print });
    }
    case "doctor":
      return await (await import("./commands/doctor_command.ts")).examine(loaded, print);
    case "status":
      return showStatus(
        await callAdminEndpoint(config, "GET", "/_zs3/status"),
        config.check.isJson,
        print,
      );
    case "scrub": {
      const { isNew } = await postCommand(config, "scrub");
      const state = isNew ? "the scrub has started" : "a scrub is already running";
      print(`${state}: zs3 status shows its progress`);
      return 0;
    }
    case "repair":
      print(await (await import("./commands/repair_command.ts")).repairObject(loaded));
      return 0;
    case "rekey":
      return await (await import("./commands/rekey_command.ts")).rekey(config, print);
    case "alert":
      await (await import("./commands/alert_command.ts")).sendTestAlert(config, print);
      return 0;
    case "health": {
      const { checkHealth } = await import("./commands/health_command.ts");
      await checkHealth(config.operands[0] ?? "", print);
      return 0;
    }
    case "nodes":
      return await (await import("./commands/nodes_command.ts")).runNodesCommand(config, print);
    case "cache":
      return await (await import("./commands/cache_command.ts")).runCacheCommand(
        config,
        print,
        printWarning,
      );
    case "artifacts": {
      const { createArtifacts } = await import("./commands/artifacts_command.ts");
      await createArtifacts(config, print, printWarning);
      return 0;
    }
    case "share":
      await (await import("./commands/share_command.ts")).share(config, print, printWarning);
      return 0;
    case "user":
    case "key":
    case "policy":
      await (await import("./commands/user_commands.ts")).runUserCommand(command, config, print);
      return 0;
  }
}
