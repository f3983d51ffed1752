/**
 * Loads the effective configuration from the command line, the environment and the configuration
 * file.
 */

import { type Config, parseConfig, readsSettings } from "./config.ts";
import { parseArguments } from "./arguments.ts";
import { readVariableFiles } from "./variable_files.ts";
import { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { FLAG_NAMES, SECRET_FILE_VARIABLES, variablesOf } from "./flags/flags.ts";
import { UsageError } from "./usage_error.ts";

export interface Loaded {
  readonly config: Config;
  /** The raw value and the source of each setting. */
  readonly settings: Settings;
  /** The names of the variables whose values come from their `_FILE` forms. */
  readonly fromFiles?: readonly string[];
}

/**
 * Loads the configuration. Every call reads the configuration file and the secret files again.
 * Throws UsageError.
 */
export async function loadConfig(
  words: readonly string[],
  variables: Environment,
): Promise<Loaded> {
  const { command, flags: typed } = parseArguments(words);
  if (!readsSettings(command)) {
    return { config: parseConfig(words, {}), settings: new Settings(typed, {}) };
  }
  const { environment, fromFiles } = readVariableFiles(variables);
  const { flags } = parseArguments(words, environment);
  const path = new Settings(flags, environment).value("config");
  // The JSONC parser is loaded only if a file is configured.
  const file = path === undefined
    ? undefined
    : (await import("./config_file.ts")).readConfigFile(path);
  return {
    config: parseConfig(words, environment, file),
    settings: new Settings(flags, environment, file),
    fromFiles,
  };
}

/**
 * Returns the environment. Throws UsageError for a setting that is not UTF-8: `Deno.env.toObject`
 * omits such a variable, so the server would start with the default instead.
 */
export function readEnvironment(): Environment {
  for (const variable of [...FLAG_NAMES.flatMap(variablesOf), ...SECRET_FILE_VARIABLES]) {
    try {
      Deno.env.get(variable);
    } catch (error) {
      if (!(error instanceof Deno.errors.InvalidData)) throw error;
      // The original message contains the value.
      throw new UsageError(`${variable} is not UTF-8: save the file that sets it as UTF-8`);
    }
  }
  return Deno.env.toObject();
}
