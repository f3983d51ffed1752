/** Parses the settings of `zs3 check`, `zs3 backup` and `zs3 import`. */

import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";
import type { Command } from "./arguments.ts";
import { isUrl } from "./remote.ts";

const MB = 1_000_000;

/** The flags for the source directory of `import` and the target directory of `backup`. */
const PURPOSES = {
  import: { flag: "from", purpose: "a data directory of MinIO or zs3, or the URL of an S3 server" },
  backup: { flag: "to", purpose: "the directory for the backup" },
} as const;

/** Throws UsageError for an invalid value. */
export function parseCheck(settings: Settings) {
  const isRepair = settings.value("repair") ?? false;
  const acceptsDamaged = settings.value("accept-damaged") ?? false;
  if (acceptsDamaged && !isRepair) throw new UsageError("--accept-damaged needs --repair");
  const rate = settings.value("check-rate");
  return {
    isRepair,
    acceptsDamaged,
    bytesPerSecondMax: rate === undefined ? Infinity : rate * MB,
    isRestart: settings.value("restart") ?? false,
    /** The file that records the progress, or undefined for the default in the data directory. */
    stateFile: settings.value("check-state"),
    reportFile: settings.value("report"),
    isJson: settings.value("json") ?? false,
  };
}

/** Lists the flags of a backup's command line, except for its paths, `--link` and secrets. */
export function listBackupFlags(settings: Settings): string[] {
  return (["config", "accept-removals", "json", "keep"] as const).flatMap((name) => {
    const given = settings.find(name);
    if (given?.origin !== `--${name}`) return [];
    return name === "json" && settings.value(name) ? "--json" : `--${name}=${given.text}`;
  });
}

/**
 * Returns the second directory of the command `owner`, or undefined if another command runs. Throws
 * UsageError if the flag is missing or names the data directory.
 */
export function parseSecondDirectory(
  owner: keyof typeof PURPOSES,
  command: Command,
  settings: Settings,
): string | undefined {
  if (command !== owner) return undefined;
  const { flag, purpose } = PURPOSES[owner];
  if (isUrl(settings.find(flag)?.text)) {
    if (owner === "import") return undefined; // remote.ts parses the URL of an import.
    throw new UsageError("backup needs a directory: for a URL, use zs3 replication");
  }
  const folder = settings.value(flag);
  if (folder === undefined) throw new UsageError(`${owner} needs --${flag}: ${purpose}`);
  if (folder === settings.value("data-dir")) {
    throw new UsageError(`--${flag} and --data-dir must be different directories`);
  }
  return folder;
}
