/**
 * Validates the command line, the environment and the configuration file, and merges them into one
 * `Config`. Prints nothing.
 */

import { DEFAULT_KEY_PAIR, type KeyPair } from "../../api/auth/keyring.ts";
import { type Arguments, type Command, type HelpRequest, parseArguments } from "./arguments.ts";
import { parseCacheRequest, parseDeclaredCaches } from "./caches.ts";
import { parseMemberFolders } from "./member_folders.ts";
import { listBackupFlags, parseCheck, parseSecondDirectory } from "./maintenance.ts";
import { type Action, COMMAND_TABLE, flagsOf } from "./commands.ts";
import { isLoopback } from "../../base/http/this_machine.ts";
import { DAY_MS } from "../../base/quantities.ts";
import type { ConfigFile } from "./config_file.ts";
import { parseConsole } from "./console.ts";
import { parseCluster } from "./cluster.ts";
import { parseDeclaredIdentities } from "./declared_identities.ts";
import { parseHttp } from "./http.ts";
import { REMOVED_FLAG_NAMES } from "./flags/flags.ts";
import { parseOpenId } from "./openid.ts";
import {
  parseBucketNames,
  parseDeclaredTargets,
  parseKeepFlag,
  parseRecoveryKey,
  parseRemote,
  parseTargetName,
  parseWholeServer,
} from "./remote.ts";
import { parseRestore } from "./restore.ts";
import { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { UsageError } from "./usage_error.ts";
import { type BucketSpec, resolveBucketPaths } from "./flags/bucket_specs.ts";
import { parseSqs, parseWebhooks } from "./webhooks.ts";
import { isNewPathWith } from "./paths.ts";
import { checkLocalStackSettings } from "./localstack/command.ts";
import { refuseInitScripts } from "./localstack/init_scripts.ts";
import { isMultiVolume, ONE_DIRECTORY } from "./minio/command.ts";
import { parseDefaultBuckets, refuseMinioVariables } from "./minio/variables.ts";
import { findWarnings } from "./warnings.ts";

/** The region that the server reports if none is configured. Clients assume the same default. */
export const DEFAULT_REGION = "us-east-1";

/** The validated settings. The flag table describes each value that is taken from one flag. */
export interface Config extends Readonly<ReturnType<typeof parseSettings>> {
  /** The requested help, or undefined for any command other than `help`. */
  readonly help: HelpRequest | undefined;
  /** The origin from AWS_ENDPOINT_URL, which a command uses instead of the host and port. */
  readonly endpoint?: string;
  /** The token from AWS_SESSION_TOKEN, which accompanies the credentials for `endpoint`. */
  readonly sessionToken?: string | undefined;
  /** Whether `BUCKET.localhost` also addresses a bucket. Only the library sets this. */
  readonly hasLocalHosts?: boolean;
}

/**
 * Parses the configuration, or throws UsageError. The order of precedence is flag, `ZS3_…`
 * variable, alias variable, configuration file and default. An empty variable counts as unset.
 */
export function parseConfig(
  words: readonly string[],
  environment: Environment,
  file?: ConfigFile,
): Config {
  const parsed = parseArguments(words, environment);
  const { command, operands, flags, help } = parsed;
  if (!readsSettings(command)) {
    return { ...parseConfig([], {}), command, operands, help, dataDirUse: undefined };
  }
  const settings = new Settings(flags, environment, file);
  return { ...parseSettings(parsed, settings, environment), help: undefined };
}

/**
 * Never print the secrets in the result: `keyPairs`, `previousSecret`, `declared`, `caches`,
 * `openId`, `replicate`, `webhooks`, `metricsToken`, `alertUrl`, `heartbeatUrl`, `encryptionKeys`,
 * `sqs`, `cluster`, `remote` and `recoveryKey`.
 */
function parseSettings(parsed: Arguments, settings: Settings, environment: Environment) {
  const { command, action, operands, minio, localstack } = parsed;
  if (command === "serve") refuseMinioVariables(environment);
  if (localstack !== undefined) {
    checkLocalStackSettings(settings, environment);
    if (localstack.initStatusFile === undefined) refuseInitScripts();
  }
  const keys = parseKeyPairs(settings);
  // The set-ups of MinIO, LocalStack and tests rely on the default credentials. The image's entry
  // point also uses MinIO's command for a plain server that has some of MinIO's variables.
  const isMinio = minio !== undefined && environment["ZS3_IN_IMAGE"] !== "plain";
  const isPlainServer = command === "serve" && !isMinio && localstack === undefined &&
    settings.value("testing") !== true;
  if (isPlainServer && keys.usesDefaultKeys) refuseOpenImage(settings, environment);
  // Other commands must work without the files and variables that hold the secret keys.
  const isServer = command === "serve" || command === "config";
  return {
    command,
    /** The options of `minio server`, or undefined if the server is not started that way. */
    minio,
    /** The options of `zs3 localstack`, the only command that accepts any credentials. */
    localstack,
    runAs: settings.value("run-as"),
    // With the default credentials, only this machine is served unless the operator sets a host.
    host: settings.value("host") ?? (keys.usesDefaultKeys ? "127.0.0.1" : "0.0.0.0"),
    port: settings.value("port"),
    tls: parseTls(settings),
    http: parseHttp(settings, minio !== undefined),
    // Only these commands and the console fail for an invalid URL. See `serverUrlWarning`.
    serverUrl: ["cache", "artifacts", "share"].includes(command)
      ? settings.value("server-url")
      : settings.valueIfValid("server-url"),
    console: parseConsole(settings, environment),
    /** The data directory as given. A relative path starts at the working directory. */
    dataDir: parseDataDir(settings),
    dataDirUse: action.dataDir,
    requiresDataDir: settings.value("require-data-dir") ?? false,
    dataDirMarker: settings.value("data-dir-marker"),
    ...keys,
    previousSecret: settings.value("previous-secret"),
    declared: isServer ? parseDeclaredIdentities(settings, environment, keys.keyPairs) : undefined,
    caches: isServer ? parseDeclaredCaches(settings, environment) : [],
    openId: isServer ? parseOpenId(settings) : undefined,
    buckets: parseAllBuckets(settings, environment),
    replicate: isServer ? parseDeclaredTargets(settings) : settings.value("replicate") ?? [],
    webhooks: parseWebhooks(settings, environment),
    sqs: parseSqs(settings),
    durability: settings.value("durability"),
    region: settings.value("region"),
    ...parseDomainNames(settings),
    logLevel: settings.value("log-level"),
    log: settings.value("log"),
    /** The number of threads, or undefined for the default of `countThreads`. */
    threads: settings.value("threads"),
    requestsMax: settings.value("max-requests"),
    bodyMemoryBytesMax: settings.value("max-body-memory"),
    bodyIdleMsMax: settings.value("body-timeout"),
    metrics: settings.value("metrics"),
    metricsToken: settings.value("metrics-token"),
    trustedProxies: settings.value("trusted-proxy") ?? [],
    uploadAgeMsMax: settings.value("upload-max-age"),
    lifecycleDayMs: settings.value("lifecycle-day"),
    maintenanceWindow: settings.value("maintenance-window"),
    /** The interval of a drill or a scrub is Infinity if passes run only on request. */
    drill: { intervalMs: settings.value("drill-interval"), bytesMax: settings.value("drill-size") },
    scrub: {
      intervalMs: settings.value("scrub-interval"),
      bytesPerSecondMax: settings.value("scrub-rate") * 1_000_000,
    },
    diskAlertPercent: settings.value("disk-alert"),
    alertUrl: settings.value("alert-url"),
    heartbeatUrl: settings.value("heartbeat-url"),
    verifiesReads: settings.value("verify-reads") ?? true,
    isTesting: parseTesting(settings),
    encryptionKeys: settings.value("encryption-keys") ?? [],
    allowsKeysOverHttp: settings.value("customer-keys-over-http") ?? false,
    autoEncrypts: parseAutoEncryption(command, settings),
    corsOrigins: settings.value("cors-origins"),
    cluster: ignoresCluster(command, action, settings)
      ? undefined
      : parseCluster(settings, keys.keyPairs),
    importFrom: parseSecondDirectory("import", command, settings),
    /** The data directories that `nodes hand-over` reads in addition to `dataDir`. */
    handOverFrom: command === "nodes" ? settings.value("from")?.split(",") ?? [] : [],
    importDeletes: settings.value("delete") ?? false,
    acceptsIncompleteImport: settings.value("accept-incomplete-import") ?? false,
    remote: parseRemote(command, operands, settings),
    ...(operands[0] === "check-key" && { recoveryKey: parseRecoveryKey(settings) }),
    readsCopies: settings.value("accept-losses") || (settings.value("read") ?? false),
    acceptsLosses: settings.value("accept-losses") ?? false,
    ...(settings.value("only") !== undefined && { acceptedKind: settings.value("only") }),
    deletesExtra: settings.value("delete-extra") ?? false,
    waitTimeoutMs: settings.value("timeout"),
    isDryRun: settings.value("dry-run") ?? false,
    isConfirmed: settings.value("yes") ?? false,
    replicationTarget: command === "replication" ? parseTargetName(settings) : undefined,
    wholeServer: parseWholeServer(settings),
    restore: command === "restore" ? parseRestore(operands, settings) : undefined,
    check: parseCheck(settings),
    cacheRequest: parseCacheRequest(command, operands, settings),
    cacheTool: settings.value("tool"),
    memberFolders: parseMemberFolders(settings),
    linkLifetimeMs: settings.value("expires") ?? DAY_MS,
    /** The action and its arguments, for example "remove" and the address of a node. */
    operands,
    isForced: settings.value("force") ?? false,
    mayLoseData: settings.value("lose-data") ?? false,
    ignoresUnknownNode: settings.value("ignore-unknown") ?? false,
    backupTo: parseSecondDirectory("backup", command, settings),
    acceptedRemovals: parseBucketNames(settings, "accept-removals"),
    backupKeepMs: command === "backup" ? parseKeepFlag(settings).keepMs : undefined,
    backupMayLink: settings.value("link") ?? false,
    /** The flags that a backup repeats, as they were given, in a command that it advises. */
    backupFlags: command === "backup" ? listBackupFlags(settings) : [],
    /** The given settings that have no effect, as the operator wrote them, such as `--address`. */
    withoutEffect: [
      ...REMOVED_FLAG_NAMES.flatMap((name) => settings.findOrigin(name) ?? []),
      ...minio?.harmlessFlags ?? [],
      ...localstack?.harmlessVariables ?? [],
      ...settings.findIgnored(),
    ],
    /** Messages about settings that are valid but probably not what the operator meant. */
    warnings: findWarnings(settings, environment),
  };
}

/** Returns false for the commands that must work even if a setting is invalid or unreadable. */
export function readsSettings(command: Command): boolean {
  return flagsOf(COMMAND_TABLE[command]).includes("config");
}

function parseAllBuckets(settings: Settings, environment: Environment): readonly BucketSpec[] {
  const own = resolveBucketPaths(settings.value("buckets") ?? [], environment);
  if (own.some(({ folder }) => folder !== undefined)) {
    // A reset of a test server would delete the folder's files.
    for (const flag of ["distributed", "index", "testing"] as const) {
      if (!settings.value(flag)) continue;
      const origin = settings.findOrigin("buckets");
      throw new UsageError(`dir= in ${origin} cannot be used with ${settings.findOrigin(flag)}`);
    }
  }
  const clusterFlag = (["distributed", "index"] as const).find((flag) => settings.value(flag));
  if (clusterFlag !== undefined && own.some(({ quota }) => quota?.dropsUnsent)) {
    throw new UsageError(
      `drop-unsent in ${settings.findOrigin("buckets")} needs a single server, and cannot be ` +
        `used with ${settings.findOrigin(clusterFlag)}`,
    );
  }
  const isNew = ({ name }: BucketSpec) => !own.some((bucket) => bucket.name === name);
  return [...own, ...parseDefaultBuckets(environment).filter(isNew)];
}

/** Requires a configured key, because a generated one is stored next to the encrypted data. */
function parseAutoEncryption(command: Command, settings: Settings): boolean {
  if (command !== "serve" || settings.value("auto-encryption") !== true) return false;
  if (settings.value("encryption-keys") !== undefined) return true;
  throw new UsageError(
    `${settings.findOrigin("auto-encryption")} needs a master key: set ZS3_ENCRYPTION_KEYS or ` +
      "MINIO_KMS_SECRET_KEY",
  );
}

/** Returns the lowercase domains of the S3 API and of static websites, which never overlap. */
function parseDomainNames(settings: Settings) {
  const domains = settings.value("domain") ?? [];
  const websiteDomains = settings.value("website-domain") ?? [];
  const shared = websiteDomains.find((name) =>
    domains.some((domain) => domain === name || domain.endsWith(`.${name}`))
  );
  if (shared === undefined) return { domains, websiteDomains };
  throw new UsageError(
    `--website-domain must not be the same as --domain or a parent of it: ${shared}`,
  );
}

function parseDataDir(settings: Settings): string {
  const { origin, text = "" } = settings.find("data-dir") ?? {};
  // MinIO accepts a space-separated list of directories in these variables.
  if (
    /^MINIO_(?:VOLUMES|ARGS|ENDPOINTS)$/.test(origin ?? "") &&
    (/\s/.test(text.trim()) || isMultiVolume(text))
  ) {
    throw new UsageError(`${origin} must name one directory: ${ONE_DIRECTORY}`);
  }
  const dataDir = settings.value("data-dir");
  if (isNewPathWith(/,/g, dataDir)) {
    throw new UsageError(
      `${origin} must be one directory, not the list ${JSON.stringify(text)}: ${ONE_DIRECTORY}. ` +
        "If the comma is part of the name, create the directory first",
    );
  }
  return dataDir;
}

function parseTesting(settings: Settings): boolean {
  if (settings.value("testing") !== true) return false;
  if (settings.value("distributed") !== true) return true;
  throw new UsageError("--testing works only on a single server: remove it or --distributed");
}

function parseTls(settings: Settings) {
  const certFile = settings.value("tls-cert");
  const keyFile = settings.value("tls-key");
  if (certFile === undefined && keyFile === undefined) return undefined;
  if (certFile === undefined || keyFile === undefined) {
    throw new UsageError("--tls-cert and --tls-key must be given together");
  }
  return { certFile, keyFile };
}

/**
 * Returns the credentials, with the administrator's first. Access keys are unique.
 * `usesDefaultKeys` is false if the operator configures the values of DEFAULT_KEY_PAIR explicitly.
 */
function parseKeyPairs(
  settings: Settings,
): { keyPairs: readonly KeyPair[]; usesDefaultKeys: boolean } {
  const accessKeyId = settings.value("access-key");
  const secretKey = settings.value("secret-key");
  const others = settings.value("acl") ?? [];
  if (accessKeyId === undefined && secretKey === undefined) {
    // --acl alone disables the default credentials, which would otherwise be a back door.
    return others.length > 0
      ? { keyPairs: others, usesDefaultKeys: false }
      : { keyPairs: [DEFAULT_KEY_PAIR], usesDefaultKeys: true };
  }
  if (accessKeyId === undefined || secretKey === undefined) {
    const [given, missing] = accessKeyId === undefined
      ? ["secret key", "ZS3_ACCESS_KEY"]
      : ["access key", "ZS3_SECRET_KEY"];
    throw new UsageError(`only the ${given} is set: also set ${missing}`);
  }
  if (others.some((pair) => pair.accessKeyId === accessKeyId)) {
    throw new UsageError("--acl must not repeat the access key of the administrator");
  }
  const root: KeyPair = { accessKeyId, secretKey, role: "admin" };
  return { keyPairs: [root, ...others], usesDefaultKeys: false };
}

/**
 * Throws UsageError in the container image, which listens on all addresses without being asked. The
 * default credentials would make everyone who reaches a published port an administrator.
 */
function refuseOpenImage(settings: Settings, environment: Environment): void {
  const host = settings.value("host") ?? "localhost";
  if (!environment["ZS3_IN_IMAGE"] || host === "localhost" || isLoopback(host)) return;
  throw new UsageError(
    "no credentials are set, so anyone who can reach this container would be its administrator: " +
      "set ZS3_ACCESS_KEY and ZS3_SECRET_KEY, as in " +
      "`docker run -e ZS3_ACCESS_KEY=admin -e ZS3_SECRET_KEY=YOUR_SECRET …`",
  );
}

/** Lets an operator run commands in a shell that has a node's variables, such as its secret. */
function ignoresCluster(command: Command, action: Action, settings: Settings): boolean {
  if (!flagsOf(COMMAND_TABLE[command], action).includes("distributed")) return true;
  return action.detectsNode === true && settings.value("distributed") !== true &&
    settings.findOrigin("index") === undefined;
}
