/** Reads the file that MINIO_CONFIG_ENV_FILE names. */

import { readTextFile, TextError } from "../../../base/text.ts";
import { pathExists } from "../paths.ts";
import type { Environment } from "../flags/flag.ts";
import { UsageError } from "../usage_error.ts";
import { findMinioValue } from "./variables.ts";

const VARIABLE = "MINIO_CONFIG_ENV_FILE";
/** MinIO's image sets this name whether or not the file exists. */
const OPTIONAL_FILE = "config.env";

/**
 * Returns the variables in the file, which override the environment. Throws UsageError if the file
 * is missing or malformed, so that the default credentials never take the place of its own.
 */
export function readEnvFile(environment: Environment): Environment {
  const path = findMinioValue(VARIABLE, environment);
  if (path === undefined || (path === OPTIONAL_FILE && !pathExists(path))) return {};
  try {
    return parseEnvFile(readTextFile(path), path);
  } catch (error) {
    throw error instanceof TextError ? new UsageError(`${VARIABLE}: ${error.message}`) : error;
  }
}

/** Parses lines of `[export] NAME=VALUE`. Errors never quote a line, which may hold a secret. */
function parseEnvFile(text: string, path: string): Environment {
  return Object.fromEntries(
    text.split("\n").map((line) => line.trim()).flatMap((line, index) => {
      if (line === "" || line.startsWith("#")) return [];
      const [, name, value = ""] = /^(?:export\s+)?(\w+)=(.*)$/s.exec(line) ?? [];
      if (name === undefined) throw new TextError(`line ${index + 1} of ${path} is not NAME=VALUE`);
      return [[name, value.replace(/^(["'])(.*)\1$/s, "$2")]];
    }),
  );
}
