/** Reads secrets as Docker and Kubernetes provide them: `NAME_FILE` names a file with the value. */

import { dropLineEnd, readTextFile, TextError } from "../../base/text.ts";
import { SECRET_FILE_VARIABLES } from "./flags/flags.ts";
import { pathExists, resolvePath } from "./paths.ts";
import type { Environment } from "./flags/flag.ts";
import { UsageError, ValueError } from "./usage_error.ts";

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

/**
 * Returns the environment with the content of each file as its variable. Throws UsageError for an
 * unreadable or empty file, so that the default credentials never take its place.
 */
export function readSecretFiles(environment: Environment): Environment {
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
  return { ...environment, ...secrets };
}

function readSecret(path: string): string {
  const file = /[/\\]/.test(path) ? path : locate(path);
  const text = readTextFile(file).trim();
  if (text !== "") return text;
  throw new TextError(`${file} is empty`);
}

/** A bare file name is a Docker secret, as in MinIO, or else a file in the working directory. */
function findSecret(name: string): string | undefined {
  return [`${DOCKER_SECRETS}/${name}`, name].find(pathExists);
}

function locate(name: string): string {
  const file = findSecret(name);
  if (file !== undefined) return file;
  throw new TextError(`${name} is neither in ${DOCKER_SECRETS} nor in the working directory`);
}
