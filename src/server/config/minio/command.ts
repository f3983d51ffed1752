/** Translates the command line of `minio server` into the flags of `zs3 serve`. */

import { catalogPath } from "../../../base/disk/data_dir.ts";
import { type FlagName, isFlagName, isSwitch } from "../flags/flags.ts";
import { parseSwitch } from "../flags/values.ts";
import { pathExists } from "../paths.ts";
import { Settings } from "../settings.ts";
import type { Environment } from "../flags/flag.ts";
import { parseSetting, UsageError } from "../usage_error.ts";
import { describeRefusal, findMinioFlag } from "./table.ts";
import { findMinioValue, splitAddress } from "./variables.ts";
import { unlessThrown } from "../../../base/errors.ts";

/** The options of `minio server` that `zs3 serve` does not have. */
export interface MinioOptions {
  readonly isQuiet: boolean;
  readonly isAnonymous: boolean;
  /** The given flags that have no effect. */
  readonly harmlessFlags: readonly string[];
}

/** The values of MinIO's own flags, by name without hyphens. A switch has "true". */
export type MinioFlags = ReadonlyMap<string, string>;

/** The advice for an operator who lists several disks or machines, as MinIO allows. */
export const ONE_DIRECTORY =
  "zs3 uses one data directory per machine. Combine disks with RAID, LVM or ZFS, " +
  "and machines with --distributed. To keep MinIO's data, run zs3 import --from=DIR1,DIR2,… " +
  "--data-dir=NEW";

/** MinIO's flags that zs3 parses itself, because they mean the same in both programs. */
const SHARED = ["idle-timeout", "help", "h"];

/**
 * Separates MinIO's flags from the other words, and drops a leading `minio`. Returns no flags
 * unless the command is `server`. Throws UsageError for a refused flag or a missing value.
 */
export function takeMinioFlags(
  given: readonly string[],
): { words: readonly string[]; minioFlags: MinioFlags } {
  if (given.length === 1 && given[0] === "minio") {
    throw new UsageError("usage: zs3 minio server [FLAGS] DIR (see zs3 help minio)");
  }
  const all = given[0] === "minio" ? given.slice(1) : given;
  const words: string[] = [];
  const minioFlags = new Map<string, string>();
  let command: string | undefined;
  for (let at = 0; at < all.length; at++) {
    const word = all[at] ?? "";
    // Go's flag package treats one hyphen like two.
    const [, name = "", inline] = /^--?([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const flag = findMinioFlag(name);
    const takesValue = flag?.takesValue ?? (isFlagName(name) && !isSwitch(name));
    const span = takesValue && inline === undefined ? all.slice(at, ++at + 1) : [word];
    const value = inline ?? span[1] ?? (takesValue ? "" : "true");
    if (!word.startsWith("-")) command ??= word;
    const isOwnConfig = name === "config" && !/\.ya?ml$/i.test(value);
    if (flag === undefined || SHARED.includes(name) || isOwnConfig) words.push(...span);
    else minioFlags.set(name, value);
  }
  if (command !== "server") return { words: all, minioFlags: new Map() };
  for (const [name, value] of minioFlags) {
    const row = findMinioFlag(name)?.row;
    if (row?.treatment === "refused") throw new UsageError(describeRefusal(`--${name}`, row));
    if (value === "") throw new UsageError(`--${name} needs a value`);
  }
  return { words, minioFlags };
}

/** Returns the flags of `zs3 serve` and the remaining options. Throws UsageError. */
export function translateMinioCommand(
  operands: readonly string[],
  given: ReadonlyMap<FlagName, string>,
  minioFlags: MinioFlags,
  environment: Environment,
): { flags: ReadonlyMap<FlagName, string>; minio: MinioOptions } {
  const flags = new Map(given);
  const add = (name: FlagName, text: string | undefined) => {
    if (!text) return;
    if (flags.has(name)) throw new UsageError(`--${name} is given twice`);
    flags.set(name, text);
  };
  const isOn = (name: string): boolean => {
    const text = minioFlags.get(name) ?? "false";
    return parseSetting(`--${name}`, () => parseSwitch(text), text);
  };
  // MinIO's variables become flags, so that they override the image's ZS3_HOST and ZS3_DATA_DIR.
  const { host, port } = splitAddress(minioFlags.get("address") ?? "");
  const variableAddress = minioFlags.has("address") || given.has("host")
    ? undefined
    : findMinioValue("MINIO_ADDRESS", environment);
  add("data-dir", findDirectory(operands, given.has("data-dir") ? {} : environment));
  add("host", host || splitAddress(variableAddress ?? "").host);
  add("port", port);
  add("console-port", minioFlags.get("console-address"));
  add("header-timeout", minioFlags.get("read-header-timeout"));
  if (isOn("json")) add("log", "json");
  if (isOn("quiet") && !flags.has("log-level")) add("log-level", "error");
  const hasOwnTls = new Settings(flags, environment).find("tls-cert") !== undefined;
  const certs = findCertsDirectory(minioFlags, hasOwnTls ? {} : environment);
  add("tls-cert", certs && `${certs}/public.crt`);
  add("tls-key", certs && `${certs}/private.key`);
  const harmlessFlags = [...minioFlags.keys()]
    .filter((name) => findMinioFlag(name)?.row.treatment === "harmless").map((name) => `--${name}`);
  const minio = { isQuiet: isOn("quiet"), isAnonymous: isOn("anonymous"), harmlessFlags };
  return { flags, minio };
}

/** Detects MinIO's syntax for several volumes, such as `/data{1...4}` or `http://node1/data`. */
export function isMultiVolume(text: string): boolean {
  return /:\/\/|\{/.test(text);
}

/**
 * Returns the data directory. As in MinIO, the variables override the command line, except that a
 * directory on the command line is never abandoned once zs3 has stored data in it.
 */
function findDirectory(operands: readonly string[], environment: Environment): string | undefined {
  const listed = ["MINIO_ARGS", "MINIO_VOLUMES", "MINIO_ENDPOINTS"]
    .map((variable) => findMinioValue(variable, environment)).find(Boolean)?.split(/\s+/);
  const isUsed = operands.some((folder) => pathExists(catalogPath(folder)));
  const [folder, ...others] = listed === undefined || isUsed ? operands : listed;
  if (others.length > 0 || isMultiVolume(folder ?? "")) {
    throw new UsageError(`server takes one directory: ${ONE_DIRECTORY}`);
  }
  return folder ?? findMinioValue("MINIO_DATA_DIR", environment);
}

/**
 * Returns the certificate directory if it has a certificate or a key. Like MinIO, the server uses
 * plain HTTP if it has neither: MinIO's Helm chart passes the flag even without TLS.
 */
function findCertsDirectory(minioFlags: MinioFlags, { HOME }: Environment): string | undefined {
  const configDir = minioFlags.get("config-dir") ?? minioFlags.get("C");
  const named = minioFlags.get("certs-dir") ?? minioFlags.get("S") ??
    (configDir && `${configDir}/certs`);
  const folder = named ?? (HOME && `${HOME}/.minio/certs`);
  if (!folder || (named === undefined && !isReachable(folder))) return undefined;
  const hasFiles = ["public.crt", "private.key"].some((file) => pathExists(`${folder}/${file}`));
  return hasFiles ? folder : undefined;
}

/** Returns whether the path is a directory. An inaccessible path counts as missing. */
function isReachable(path: string): boolean {
  return unlessThrown(Error, () => Deno.statSync(path).isDirectory) ?? false;
}
