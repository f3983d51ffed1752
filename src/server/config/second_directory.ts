import type { Command } from "./arguments.ts";
import { isUrl } from "./remote.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

/** Parses the source directory of `import` and the target directory of `backup`. */
const PURPOSES = {
  import: { flag: "from", purpose: "a data directory of MinIO or zs3, or the URL of an S3 server" },
  backup: { flag: "to", purpose: "the directory for the backup" },
} as const;

/** Parses --delete. Throws UsageError if the flag is given to a command other than `import`. */
export function parseDeletes(command: Command, settings: Settings): boolean {
  const deletes = settings.value("delete") ?? false;
  if (deletes && command !== "import") {
    throw new UsageError(`--delete is a flag of import, not of ${command}`);
  }
  return deletes;
}

/**
 * Returns the second directory of the command `owner`, or undefined if another command runs. Throws
 * UsageError if the flag is missing, names the data directory, or is given to another command.
 */
export function parseSecondDirectory(
  owner: keyof typeof PURPOSES,
  command: Command,
  settings: Settings,
): string | undefined {
  const { flag, purpose } = PURPOSES[owner];
  // remote.ts parses the flags of `replication`, and the URL of an import.
  const hasUrl = command === owner && isUrl(settings.find(flag)?.text);
  if (command === "replication" || (hasUrl && owner === "import")) return undefined;
  if (hasUrl) throw new UsageError("backup needs a directory: for a URL, use zs3 replication");
  const folder = settings.value(flag);
  if (command !== owner && folder !== undefined) {
    throw new UsageError(`--${flag} is a flag of ${owner}, not of ${command}`);
  }
  if (command === owner && folder === undefined) {
    throw new UsageError(`${owner} needs --${flag}: ${purpose}`);
  }
  if (folder === settings.value("data-dir")) {
    throw new UsageError(`--${flag} and --data-dir must be different directories`);
  }
  return folder;
}
