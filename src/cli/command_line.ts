/** Parses the command line into the settings of a server, or into a command to run. */

import { UNTRACKED } from "../base/async/run_record.ts";
import { DataDirInUse } from "../base/disk/data_dir.ts";
import type { Config } from "../server/config/config.ts";
import { type Loaded, readEnvironment } from "../server/config/load.ts";
import { exists } from "../server/deployments/data_dir.ts";
import { checkDataDir } from "../server/deployments/required_data_dir.ts";
import { limitMemory } from "../server/memory/limit_memory.ts";
import { withVolumeFolder } from "./open_volume.ts";
import { runCommand } from "./run_command.ts";
import { checkRuntime, findRuntimeWarning } from "./runtime.ts";
import { loadWithService } from "./service_settings.ts";

export interface CommandLine {
  /** The data directory, which is known early so that the message of a failure can name it. */
  readonly dataDir: string | undefined;
  /** Runs the command, or passes the settings of a server to `serve`. Returns the exit code. */
  run(serve: (settings: ServerSettings) => Promise<number>): Promise<number>;
}

export interface ServerSettings {
  /** Checks the data directory, and applies `--run-as`. */
  prepare(): Promise<{ readonly loaded: Loaded; readonly isNewDataDir: boolean }>;
  /** Reads the settings again, for a reload. */
  load(): Promise<Loaded>;
  /** A line for the log before the start, if the server opens an existing `data-PORT`. */
  readonly notice?: string | undefined;
}

/** Also reads the variables and the configuration file. Throws UsageError, and changes nothing. */
export async function parseCommandLine(args: readonly string[]): Promise<CommandLine> {
  checkRuntime();
  // The image's `mc` has a syntax of its own, and reads none of the settings.
  if (args[0] === "mc") {
    const { runMc } = await import("./mc/run_mc.ts");
    return { dataDir: undefined, run: () => runMc(args.slice(1), readEnvironment()) };
  }
  const load = () => loadWithService(args, readEnvironment());
  const given = await load();
  const chosen = await withNodeDir(given);
  const { command, dataDir } = chosen.config;
  const run: CommandLine["run"] = async (serve) => {
    if (command === "serve") {
      const serveIn = async (loaded: Loaded): Promise<number> => {
        const notice = await describeNodeDir(given.config.dataDir, loaded.config);
        return await serve({ prepare: () => prepare(withRuntimeWarning(loaded)), load, notice });
      };
      return await serveIn(chosen).catch(async (error) => {
        // Nodes that start concurrently in a new folder all choose `data`, and only one locks it.
        if (!(error instanceof DataDirInUse && choosesNodeDir(given))) throw error;
        return await serveIn(await withNodeDir(given));
      });
    }
    const { loaded } = await prepare(chosen);
    using _memory = limitMemory({ ...loaded.config, threads: 1 }, UNTRACKED);
    return await runCommand(command, { ...loaded, config: await withVolumeFolder(loaded.config) });
  };
  return { dataDir, run };
}

function withRuntimeWarning(loaded: Loaded): Loaded {
  const warning = findRuntimeWarning();
  if (warning === undefined) return loaded;
  const { config } = loaded;
  return { ...loaded, config: { ...config, warnings: [...config.warnings, warning] } };
}

/** Returns whether the port decides between `data` and `data-PORT`. */
function choosesNodeDir({ config, settings }: Loaded): boolean {
  const { command, cluster, port, dataDirUse } = config;
  if (settings.find("data-dir") !== undefined || port === 0 || cluster?.index) return false;
  if (dataDirUse === "opens") return settings.find("port") !== undefined;
  return cluster !== undefined && (command === "serve" || command === "config");
}

async function withNodeDir(loaded: Loaded): Promise<Loaded> {
  if (!choosesNodeDir(loaded)) return loaded;
  const { config, config: { warnings, port } } = loaded;
  const dataDir = await (await import("./node_dir.ts")).chooseNodeDir(config);
  if (dataDir === config.dataDir) return loaded;
  if (await exists(dataDir)) return { ...loaded, config: { ...config, dataDir } };
  const warning =
    `./${config.dataDir} belongs to another node, so port ${port} gets a new node in ` +
    `${dataDir}. To move an existing node to this port instead, pass its --data-dir`;
  return { ...loaded, config: { ...config, dataDir, warnings: [...warnings, warning] } };
}

/** Names an existing `data-PORT` immediately, because a node that waits prints no banner. */
async function describeNodeDir(
  defaultDir: string,
  { dataDir, port }: Config,
): Promise<string | undefined> {
  if (dataDir === defaultDir || !await exists(dataDir)) return undefined;
  return `port ${port} opens the existing node in ./${dataDir} instead of ./${defaultDir}. ` +
    "To open another directory, pass --data-dir";
}

async function prepare(given: Loaded): ReturnType<ServerSettings["prepare"]> {
  // This precedes --run-as and the takeover of a MinIO volume, which both create directories.
  const isNewDataDir = mayCreateDataDir(given.config) && await checkDataDir(given.config);
  return { loaded: await applyRunAs(given), isNewDataDir };
}

/** An import or a restore into a PostgreSQL cluster uses the directories of the running nodes. */
function mayCreateDataDir({ command, dataDirUse, cluster }: Config): boolean {
  return dataDirUse === "creates" && (command === "serve" || cluster?.index === undefined);
}

async function applyRunAs(loaded: Loaded): Promise<Loaded> {
  if (loaded.config.runAs === undefined) return loaded;
  const { switchUser } = await import("./run_as.ts");
  return { ...loaded, config: await switchUser(loaded.config) };
}
