import type { Command } from "./arguments.ts";
import { isUrl } from "./remote.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

/** Parses the source directory of `import` and the target directory of `backup`. */
const PURPOSES = {
  import: { flag: "from", purpose: "a data directory of MinIO or zs3, or the URL of an S3 server" },
  backup: { flag: "to", purpose: "the directory for the backup" },
} as const;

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
