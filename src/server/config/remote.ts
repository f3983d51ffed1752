/** Parses the settings of the commands that name another S3 server or a mirror. */

import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import type { RemoteTarget } from "../../copies/remote/remote_bucket.ts";
import { findTargetParts } from "../../copies/remote/target_url.ts";
import type { Command } from "./arguments.ts";
import { parseKeep } from "./replication.ts";
import type { Settings } from "./settings.ts";
import { parsePastTime } from "./past_time.ts";
import { parseSetting, UsageError } from "./usage_error.ts";
import { findRecoveryKey, MALFORMED_KEY } from "../../copies/remote/seal/recovery_key.ts";
import type { DeclaredTarget } from "../../copies/replication/targets/target_store.ts";

export interface RemoteConfig {
  /**
   * The server and its credentials, which must never be printed. Only `import` may omit a bucket.
   */
  readonly target: RemoteTarget;
  readonly prefix: string | undefined;
  readonly copiesDeletions: boolean | undefined;
  readonly keepMs?: number;
  /** Whether a mirror may start again on an empty disk. */
  readonly takesOver?: boolean | undefined;
  /** The limit, or 0 to remove it. */
  readonly bytesPerSecond: number | undefined;
  readonly timetable?: string | undefined;
}

/** Returns undefined without `--all`. Throws UsageError. */
export function parseWholeServer(settings: Settings) {
  if (settings.value("all") !== true) return undefined;
  const at = settings.value("at");
  const atMs = at === undefined ? undefined : parsePastTime(at, Date.now());
  return {
    excluded: parseBucketNames(settings, "exclude"),
    included: parseBucketNames(settings, "include"),
    takesOver: settings.value("take-over") ?? false,
    ...(settings.value("encrypt") && { encrypts: true }),
    isDetached: settings.value("detached") ?? false,
    isDryRun: settings.value("dry-run") ?? false,
    ...(atMs !== undefined && { atMs }),
  };
}

export function parseBucketNames(
  settings: Settings,
  flag: "exclude" | "include" | "accept-removals",
): string[] {
  const names = settings.value(flag)?.split(",") ?? [];
  if (names.every((name) => isOperatorBucketName(name))) return names;
  throw new UsageError(`--${flag} needs bucket names, separated by commas`);
}

/** Describes a target that is a directory, which has no credentials. */
function parseMirror(path: string, settings: Settings): RemoteConfig {
  for (const name of ["remote-region", "encrypt"] as const) {
    if (settings.find(name) !== undefined) throw new UsageError(`a directory has no --${name}`);
  }
  if (settings.value("deletions") === false) {
    throw new UsageError(
      "a mirror always copies deletions: --keep sets how long it keeps their content",
    );
  }
  return {
    target: { url: resolveAbsolute(path), accessKeyId: "", secretKey: "" },
    prefix: settings.value("prefix"),
    copiesDeletions: true,
    ...(settings.value("take-over") && { takesOver: true }),
    ...parseKeepFlag(settings),
    ...parseBandwidthFlag(settings),
  };
}

function parseBandwidthFlag(
  settings: Settings,
): Pick<RemoteConfig, "bytesPerSecond" | "timetable"> {
  const bandwidth = settings.value("bandwidth");
  return { ...bandwidth, bytesPerSecond: bandwidth && (bandwidth.bytesPerSecond ?? 0) };
}

/** Returns the id, URL or absolute path with which a flag selects a target. */
export function parseTargetName(
  settings: Settings,
  flag: "to" | "from" = "to",
): string | undefined {
  const text = settings.find(flag)?.text;
  return isPath(text) ? resolveAbsolute(settings.value(flag) ?? "") : text;
}

/** A relative path needs a leading `./`, so that a URL without its scheme is not taken for one. */
function isPath(text: string | undefined): boolean {
  return /^(?:[/\\~]|\.\.?[/\\]|[a-z]:[/\\])/i.test(text ?? "");
}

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
  if (
    isReplication && action !== "erase" && bucket !== undefined && !isOperatorBucketName(bucket)
  ) {
    throw new UsageError(`${use} needs the name of a bucket on this server: see --help`);
  }
  const flag = use === "replication add" ? "to" : "from";
  const url = settings.find(flag)?.text;
  const isRemoteImport = command === "import" && isUrl(url);
  // A restore in place reads the server's own targets, whose credentials the server has.
  const isOfflineRestore = command === "restore" &&
    (action === undefined || (url !== undefined && settings.find("to") !== undefined));
  const namesCopy = isOfflineRestore || use === "replication add" || use === "replication restore";
  if (!isRemoteImport && !namesCopy) return undefined;
  if (namesCopy && isPath(url)) {
    return parseMirror(settings.value(flag) ?? "", settings);
  }
  if (bucket !== undefined && settings.value("take-over")) {
    throw new UsageError("--take-over needs --all, or a target that is a directory");
  }
  const isServer = isRemoteImport && /^https?:\/\/[^/?#@]+\/?$/.test(url ?? "") &&
    URL.canParse(url ?? "");
  if (url === undefined || !(isServer || findTargetParts(url) !== undefined)) {
    const form = isRemoteImport ? "https://HOST[/BUCKET[/PREFIX]]" : "https://HOST/BUCKET[/PREFIX]";
    const other = namesCopy ? ", or a directory that starts with / or ./" : "";
    throw new UsageError(`${use} needs --${flag}=${form}, without credentials in the URL${other}`);
  }
  const accessKeyId = settings.value("remote-access-key");
  const secretKey = settings.value("remote-secret-key");
  if (accessKeyId === undefined || secretKey === undefined) {
    throw new UsageError(
      "set the credentials for the other server in ZS3_REMOTE_ACCESS_KEY and ZS3_REMOTE_SECRET_KEY",
    );
  }
  const sessionToken = settings.value("remote-session-token");
  const access = { url, accessKeyId, secretKey, sessionToken };
  // Only the copy of a whole server can be encrypted.
  const takesKey = use === "replication add" ? bucket === undefined : namesCopy;
  const recoveryKey = takesKey ? parseRecoveryKey(settings) : undefined;
  return {
    target: {
      ...access,
      region: settings.value("remote-region"),
      ...(recoveryKey && { recoveryKey }),
    },
    prefix: settings.value("prefix"),
    copiesDeletions: settings.value("deletions"),
    ...parseKeepFlag(settings),
    ...parseBandwidthFlag(settings),
  };
}

/** Returns the canonical form. Throws UsageError, whose message never quotes the key. */
export function parseRecoveryKey(settings: Settings): string | undefined {
  const typed = settings.value("recovery-key");
  const key = findRecoveryKey(typed ?? "");
  if (typed === undefined || key !== undefined) return key;
  throw new UsageError(`the recovery key is wrong, because ${MALFORMED_KEY}`);
}

/**
 * Returns the server's declared targets, with the recovery key if they use it. Throws UsageError.
 */
export function parseDeclaredTargets(settings: Settings): readonly DeclaredTarget[] {
  const hasKey = settings.find("recovery-key") !== undefined;
  return (settings.value("replicate") ?? []).map((target) => {
    if (target.encryption === "on") {
      if (hasKey) return { ...target, recoveryKey: parseRecoveryKey(settings) };
      throw new UsageError(
        `;encrypt in ${settings.findOrigin("replicate")} needs ZS3_RECOVERY_KEY: generate a key ` +
          "with openssl rand -hex 20",
      );
    }
    const isUndecided = hasKey && target.encryption === undefined && isUrl(target.url);
    return isUndecided ? { ...target, encryption: "undecided" } : target;
  });
}

export function parseKeepFlag(settings: Settings): Pick<RemoteConfig, "keepMs"> {
  const text = settings.find("keep")?.text;
  return text === undefined ? {} : { keepMs: parseSetting("--keep", () => parseKeep(text)) };
}
