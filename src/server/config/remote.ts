/** Parses the settings of the commands that name another S3 server: `replication` and `import`. */

import { isOperatorBucketName } from "../../store/names.ts";
import type { RemoteTarget } from "../../jobs/remote/remote_bucket.ts";
import { findTargetParts } from "../../jobs/remote/target_url.ts";
import type { Command } from "./arguments.ts";
import type { FlagName } from "./flags/flags.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

export interface RemoteConfig {
  /**
   * The server and its credentials, which must never be printed. Only `import` may omit a bucket.
   */
  readonly target: RemoteTarget;
  readonly prefix: string | undefined;
  readonly copiesDeletions: boolean;
  readonly bytesPerSecond: number | undefined;
}

/** The flags that each use of a command accepts, among those that describe another server. */
const ACCEPTED: Readonly<Record<string, readonly FlagName[]>> = {
  "replication add": ["to", "prefix", "deletions", "bandwidth", "remote-region"],
  "replication verify": ["to"],
  "replication remove": ["to"],
  "replication restore": ["from", "remote-region"],
  "import": ["from", "remote-region"],
  "backup": ["to"],
};
const RULE_FLAGS: readonly FlagName[] = ["prefix", "deletions", "bandwidth", "remote-region"];

export function isUrl(text: string | undefined): boolean {
  return /^\w+:\/\//.test(text ?? "");
}

/**
 * Returns undefined unless the command needs the credentials of another server. Throws UsageError,
 * whose message never quotes a URL, because that may contain a secret.
 */
export function parseRemote(
  command: Command,
  [action, bucket]: readonly string[],
  settings: Settings,
): RemoteConfig | undefined {
  const isReplication = command === "replication";
  const use = isReplication ? `replication ${action}` : command;
  for (const name of isReplication ? [...RULE_FLAGS, "to", "from"] as const : RULE_FLAGS) {
    if (settings.find(name) === undefined || ACCEPTED[use]?.includes(name)) continue;
    throw new UsageError(`--${name} is not a flag of ${use}`);
  }
  if (isReplication && bucket !== undefined && !isOperatorBucketName(bucket)) {
    throw new UsageError(`${use} needs the name of a bucket on this server: see --help`);
  }
  const flag = use === "replication add" ? "to" : "from";
  const url = settings.find(flag)?.text;
  const isRemoteImport = command === "import" && isUrl(url);
  if (!isRemoteImport && use !== "replication add" && use !== "replication restore") {
    return undefined;
  }
  const isServer = isRemoteImport && /^https?:\/\/[^/?#@]+\/?$/.test(url ?? "") &&
    URL.canParse(url ?? "");
  if (url === undefined || !(isServer || findTargetParts(url) !== undefined)) {
    const form = isRemoteImport ? "https://HOST[/BUCKET[/PREFIX]]" : "https://HOST/BUCKET[/PREFIX]";
    throw new UsageError(`${use} needs --${flag}=${form}, without credentials in the URL`);
  }
  const accessKeyId = settings.value("remote-access-key");
  const secretKey = settings.value("remote-secret-key");
  if (accessKeyId === undefined || secretKey === undefined) {
    throw new UsageError(
      "set the credentials for the other server in ZS3_REMOTE_ACCESS_KEY and ZS3_REMOTE_SECRET_KEY",
    );
  }
  return {
    target: { url, accessKeyId, secretKey, region: settings.value("remote-region") },
    prefix: settings.value("prefix"),
    copiesDeletions: settings.value("deletions") ?? false,
    bytesPerSecond: settings.value("bandwidth"),
  };
}
