/**
 * Reads the variables that files supply. `NAME_FILE` names a file with a secret, as Docker and
 * Kubernetes provide it, and MINIO_CONFIG_ENV_FILE names a file with several variables.
 */

import { dropLineEnd, readTextFile, TextError } from "../../base/text.ts";
import { SECRET_FILE_VARIABLES } from "./flags/flags.ts";
import { pathExists, resolvePath } from "./paths.ts";
import type { Environment } from "./flags/flag.ts";
import { UsageError, ValueError } from "./usage_error.ts";
import { dropOpenIdName, findMinioValue } from "./minio/variables.ts";

const DOCKER_SECRETS = "/run/secrets";

/**
 * The values that MinIO's image and zs3's image give to these variables. The files are optional.
 */
const IMAGE_DEFAULTS: Environment = {
  MINIO_ACCESS_KEY_FILE: "access_key",
  MINIO_SECRET_KEY_FILE: "secret_key",
  MINIO_ROOT_USER_FILE: "access_key",
  MINIO_ROOT_PASSWORD_FILE: "secret_key",
  MINIO_KMS_SECRET_KEY_FILE: "kms_master_key",
};

const ENV_FILE_VARIABLE = "MINIO_CONFIG_ENV_FILE";
/** MinIO's image sets this name whether or not the file exists. */
const OPTIONAL_FILE = "config.env";

interface Variables {
  readonly environment: Environment;
  /** The names of the variables whose values come from their `_FILE` forms. */
  readonly fromFiles: readonly string[];
}

/** Adds the variables that files supply. As in MinIO, its env file overrides the secret files. */
export function readVariableFiles(variables: Environment): Variables {
  const overrides = readEnvFile(variables);
  const merged = dropOpenIdName({ ...variables, ...overrides });
  const kept = Object.keys(overrides).map((name) => [name, merged[name]]);
  const secrets = readSecretFiles(merged);
  return {
    environment: { ...merged, ...secrets, ...Object.fromEntries(kept) },
    fromFiles: Object.keys(secrets).filter((name) => !(name in overrides)),
  };
}

/**
 * Returns the content of each file under the name of its variable. Throws UsageError for an
 * unreadable or empty file, so that the default credentials never take its place.
 */
function readSecretFiles(environment: Environment): Environment {
  const secrets: Record<string, string> = {};
  for (const variable of SECRET_FILE_VARIABLES) {
    const path = dropLineEnd(environment[variable] ?? "");
    if (path === "" || (path === IMAGE_DEFAULTS[variable] && !findSecret(path))) continue;
    try {
      secrets[variable.replace(/_FILE$/, "")] = readSecret(resolvePath(path, environment));
    } catch (error) {
      if (error instanceof TextError) throw new UsageError(`${variable}: ${error.message}`);
      if (error instanceof ValueError) throw new UsageError(`${variable} ${error.message}`);
      throw error;
    }
  }
  return secrets;
}

function readSecret(path: string): string {
  const file = /[/\\]/.test(path) ? path : findSecret(path);
  if (file === undefined) {
    throw new TextError(`${path} is neither in ${DOCKER_SECRETS} nor in the working directory`);
  }
  const text = readTextFile(file).trim();
  if (text !== "") return text;
  throw new TextError(`${file} is empty`);
}

/** A bare file name is a Docker secret, as in MinIO, or else a file in the working directory. */
function findSecret(name: string): string | undefined {
  return [`${DOCKER_SECRETS}/${name}`, name].find(pathExists);
}

/**
 * Returns the variables in the env file, which override the environment. Throws UsageError if the
 * file is missing or malformed, so that the default credentials never take the place of its own.
 */
function readEnvFile(environment: Environment): Environment {
  const path = findMinioValue(ENV_FILE_VARIABLE, environment);
  if (path === undefined || (path === OPTIONAL_FILE && !pathExists(path))) return {};
  try {
    return parseEnvFile(readTextFile(path), path);
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new UsageError(`${ENV_FILE_VARIABLE}: ${error.message}`);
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
