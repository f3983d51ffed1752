/** Records the imports and restores that have begun to write to a store, and have not ended. */

import { diskFiles } from "../../base/disk/files.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { stateFile } from "../../base/disk/state_file.ts";
import type { Log } from "../../base/log.ts";
import { shell } from "../../base/shell.ts";
import { StartError } from "../../base/start_error.ts";
import type { Config } from "../config/config.ts";

/** A set of command lines, which contain no secrets. Changes are durable when they resolve. */
export interface UnfinishedImports {
  list(): Promise<readonly string[]> | readonly string[];
  add(command: string): Promise<void>;
  remove(command: string): Promise<void>;
}

export function unfinishedImportsOf(dataDir: string): UnfinishedImports {
  const file = stateFile<readonly string[]>(
    diskFiles,
    resolveAbsolute(dataDir),
    "unfinished_imports.json",
  );
  const list = (): readonly string[] => file.find() ?? [];
  const save = async (commands: readonly string[]): Promise<void> => {
    await (commands.length > 0 ? file.save(commands) : file.remove());
  };
  return {
    list,
    add: (command) => save([...new Set([...list(), command])]),
    remove: (command) => save(list().filter((other) => other !== command)),
  };
}

/** Throws StartError unless the operator accepts the data. The directory must be locked. */
export async function requireFinishedImports(config: Config, log: Log): Promise<void> {
  const imports = unfinishedImportsOf(config.dataDir);
  const commands = await imports.list();
  if (commands.length === 0) return;
  const state = describeIncomplete(config.dataDir, commands);
  if (!config.acceptsIncompleteImport) {
    throw new StartError(
      `${state}: run ${commands.length > 1 ? "each" : "that"} command again with ` +
        shell`--data-dir=${config.dataDir} and its other ` +
        "settings, or start once with --accept-incomplete-import to serve and replicate the data as it is",
    );
  }
  log.notice(`${state}: --accept-incomplete-import accepts the data as it is`);
  for (const command of commands) await imports.remove(command);
}

/** Throws StartError if the source of a copy is incomplete, and is not accepted. */
export async function requireCompleteSource(
  path: string,
  config: Config,
  imports = unfinishedImportsOf(path),
): Promise<void> {
  const commands = await imports.list();
  if (commands.length === 0 || config.acceptsIncompleteImport) return;
  throw new StartError(
    `${describeIncomplete(path, commands)}: use a complete source, or ` +
      "add --accept-incomplete-import to read this one as it is",
  );
}

/** Names every command, because the flag accepts them all. */
function describeIncomplete(path: string, commands: readonly string[]): string {
  const reasons = commands.map((command) => `\`${command}\` has not finished`);
  return `${path} is incomplete, because ${reasons.join(", and ")}`;
}
