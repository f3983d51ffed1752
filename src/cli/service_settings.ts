/** Gives commands the settings of this machine's systemd service, as in `sudo zs3 status`. */

import { resolve } from "node:path";
import { unlessThrown } from "../base/errors.ts";
import { readTextFile, TextError } from "../base/text.ts";
import type { Config } from "../server/config/config.ts";
import type { Environment } from "../server/config/flags/flag.ts";
import type { FlagName } from "../server/config/flags/flags.ts";
import { loadConfig, type Loaded } from "../server/config/load.ts";
import { UsageError } from "../server/config/usage_error.ts";

/** The paths in scripts/appliance/zs3.service. */
export const SETTINGS_PATH = "/etc/zs3/zs3.env";
const DATA_DIR = "/var/lib/zs3";

/** The link that systemd creates at each start of the service, and removes when it stops. */
const INVOCATION_PATH = "/run/systemd/units/invocation:zs3.service";
const START_MS_MAX = 60_000;

/** The settings with which a caller selects a server or credentials of its own. */
const SELECTING: readonly FlagName[] = ["host", "port", "config", "index", "access-key", "acl"];
/** The commands that never use the service's settings. A second server must not share its disks. */
const INDEPENDENT: readonly string[] = ["serve", "rm-minio", "help", "version", "health"];

/**
 * Loads the configuration. A command that names no other server also gets the service's variables,
 * if the caller may read them. Flags and the caller's own variables take precedence. For `share`,
 * those include the variables that `zs3 artifacts` prints.
 */
export async function loadWithService(
  words: readonly string[],
  environment: Environment,
  path: string = SETTINGS_PATH,
): Promise<Loaded> {
  const own = await loadConfig(words, environment);
  const { config: { command, dataDir, dataDirUse }, settings } = own;
  const isGiven = (name: FlagName) => settings.find(name) !== undefined;
  if (INDEPENDENT.includes(command) || SELECTING.some(isGiven)) return own;
  const aws = command === "share" ? findAwsAccount(own.config, environment) : undefined;
  if (aws !== undefined) return { ...own, config: aws };
  const variables = readServiceFile(path);
  if (variables === undefined) return own;
  const service = { ZS3_DATA_DIR: DATA_DIR, ...variables };
  // A command that may change a data directory reaches the service's only by naming it.
  const hasOwnDir = isGiven("data-dir") || (dataDirUse !== undefined && command !== "doctor");
  if (hasOwnDir && resolve(dataDir) !== resolve(service.ZS3_DATA_DIR)) return own;
  return await loadConfig(words, { ...service, ...environment });
}

/** Returns whether this machine has the service, and the directory is its data directory. */
export function isServiceDataDir(dataDir: string): boolean {
  const variables = unlessThrown(UsageError, () => readServiceFile(SETTINGS_PATH));
  if (variables === undefined) return false;
  return resolve(dataDir) === resolve(variables["ZS3_DATA_DIR"] ?? DATA_DIR);
}

/**
 * Returns whether systemd has started the service within the last minute. `systemctl restart`
 * returns before the server listens.
 */
export function isServiceStarting(path: string = INVOCATION_PATH): boolean {
  const started = Deno.build.os === "linux" &&
    unlessThrown(Error, () => Deno.lstatSync(path).mtime);
  return started instanceof Date && Math.abs(Date.now() - started.getTime()) < START_MS_MAX;
}

/** Returns undefined without an endpoint, because the credentials then belong to AWS itself. */
function findAwsAccount(config: Config, environment: Environment): Config | undefined {
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretKey } = environment;
  const text = environment["AWS_ENDPOINT_URL_S3"] || environment["AWS_ENDPOINT_URL"];
  if (!text || !accessKeyId || !secretKey) return undefined;
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol) || url.pathname !== "/") {
    throw new UsageError("AWS_ENDPOINT_URL must have the form http[s]://HOST[:PORT]");
  }
  return {
    ...config,
    host: url.hostname,
    endpoint: url.origin,
    serverUrl: config.serverUrl ?? url.origin,
    region: config.region ?? (environment["AWS_REGION"] || undefined),
    keyPairs: [{ accessKeyId, secretKey, role: "admin" }],
    // A job may have a token of AWS left over, so it counts only with a temporary access key.
    sessionToken: accessKeyId.startsWith("ASIA") && environment["AWS_SESSION_TOKEN"] || undefined,
  };
}

/** Returns undefined if there is no service, or if the caller may not read its settings. */
function readServiceFile(path: string): Environment | undefined {
  // On Windows, any user can create the directory \etc.
  if (Deno.build.os !== "linux") return undefined;
  try {
    return parseEnvironmentFile(readTextFile(path));
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    const { NotFound, NotADirectory, PermissionDenied } = Deno.errors;
    const absences = [NotFound, NotADirectory, PermissionDenied];
    if (absences.some((kind) => error.cause instanceof kind)) return undefined;
    throw new UsageError(error.message);
  }
}

const ASSIGNMENT =
  /^[ \t]*(\w+)[ \t]*=[ \t]*(?:'([^']*)'|"((?:[^"\\]|\\.)*)")?((?:[^\\\n]|\\.)*)/gms;

/** Parses the format of `EnvironmentFile=` in systemd.exec(5), which ignores all other lines. */
function parseEnvironmentFile(text: string): Environment {
  const unescape = (pair: string) => pair === "\\\n" ? "" : pair.slice(1);
  return Object.fromEntries(
    text.matchAll(ASSIGNMENT).map(([, name, literal = "", quoted = "", bare = ""]) => [
      name,
      literal + quoted.replace(/\\["\\`$\n]/g, unescape) + bare.trim().replace(/\\./gs, unescape),
    ]),
  );
}
