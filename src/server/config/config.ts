/**
 * Validates the command line, the environment and the configuration file, and merges them into one
 * `Config`. Prints nothing.
 */

import { DEFAULT_KEY_PAIR, type KeyPair } from "../../api/auth/keyring.ts";
import { type Command, type HelpRequest, parseArguments } from "./arguments.ts";
import type { ArtifactsRequest, CacheRequest } from "../../api/admin/caches/cache_types.ts";
import { parseCacheRequest } from "./caches.ts";
import { type CheckConfig, parseCheck } from "./check.ts";
import { type Action, COMMAND_TABLE, flagsOf } from "./commands.ts";
import { DAY_MS } from "../../base/quantities.ts";
import type { ConfigFile } from "./config_file.ts";
import { type ConsoleConfig, parseConsole } from "./console.ts";
import { type ClusterConfig, parseCluster } from "./cluster.ts";
import type { DeclaredIdentities } from "../../api/iam/declared_identities.ts";
import type { CacheSpec } from "../../api/admin/caches/put_cache.ts";
import { parseDeclaredCaches } from "./declared_caches.ts";
import { parseDeclaredIdentities } from "./declared_identities.ts";
import { type HttpConfig, parseHttp } from "./http.ts";
import { REMOVED_FLAG_NAMES } from "./flags/flags.ts";
import type { OpenIdConfig } from "../../api/iam/openid_config.ts";
import { parseOpenId } from "./openid.ts";
import {
  parseRemote,
  parseTargetName,
  parseWholeServer,
  type RemoteConfig,
  type WholeServerConfig,
} from "./remote.ts";
import { parseRestore, type RestoreConfig } from "./restore.ts";
import { parseSecondDirectory } from "./second_directory.ts";
import { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { UsageError } from "./usage_error.ts";
import { type BucketSpec, resolveBucketPaths } from "./flags/bucket_specs.ts";
import type { SystemUser } from "./flags/values.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import { parseWebhooks } from "./webhooks.ts";
import type { Webhook } from "../../jobs/events/webhook.ts";
import { isNewPathWith } from "./paths.ts";
import { isMultiVolume, type MinioOptions, ONE_DIRECTORY } from "./minio/command.ts";
import { parseDefaultBuckets } from "./minio/default_buckets.ts";
import { refuseMinioVariables } from "./minio/variables.ts";
import { findWarnings } from "./warnings.ts";
import type { DeclaredTarget } from "../../jobs/replication/target_store.ts";
import type { DailyWindow } from "../../jobs/daily_window.ts";

/** The region that the server reports if none is configured. Clients assume the same default. */
export const DEFAULT_REGION = "us-east-1";

export interface Config {
  readonly command: Command;
  /** The options of `minio server`, or undefined if the server is not started that way. */
  readonly minio: MinioOptions | undefined;
  /** The user to switch to if the process starts as root. */
  readonly runAs: SystemUser | "owner" | undefined;
  readonly host: string;
  /** The port number, or 0 for any free port. */
  readonly port: number;
  readonly tls: { readonly certFile: string; readonly keyFile: string } | undefined;
  readonly http: HttpConfig;
  /** The public origin of the S3 API, if one is configured. */
  readonly serverUrl: string | undefined;
  /** The settings of the web console, or undefined if it is disabled. */
  readonly console: ConsoleConfig | undefined;
  /** The data directory as given. A relative path starts at the working directory. */
  readonly dataDir: string;
  /** The command's use of the data directory, as the command table declares it. */
  readonly dataDirUse: Action["dataDir"];
  /** Whether creating a new data directory is refused. */
  readonly requiresDataDir: boolean;
  /** The file that the first start creates, and whose existence acts like `requiresDataDir`. */
  readonly dataDirMarker: string | undefined;
  /** The configured credentials, with the administrator's first. Access keys are unique. */
  readonly keyPairs: readonly KeyPair[];
  /**
   * Whether DEFAULT_KEY_PAIR applies because no credentials are configured. This is false if the
   * operator configures the same values explicitly.
   */
  readonly usesDefaultKeys: boolean;
  /** The users and policies to apply at startup, if any. Secret keys must never be printed. */
  readonly declared: DeclaredIdentities | undefined;
  /** The caches to apply at startup. Their secret keys must never be printed. */
  readonly caches: readonly CacheSpec[];
  /** The provider for single sign-on, if any. Its client secret must never be printed. */
  readonly openId: OpenIdConfig | undefined;
  readonly buckets: readonly BucketSpec[];
  /** The endpoints for event notifications. Their URLs and tokens must never be printed. */
  readonly webhooks: readonly Webhook[];
  /** The replication targets of --replicate. Their credentials must never be printed. */
  readonly replicate: readonly DeclaredTarget[];
  readonly durability: "strict" | "relaxed";
  /** The region that signatures must use, or undefined to accept any region. */
  readonly region: string | undefined;
  /** The lowercase domains for virtual-hosted-style requests. */
  readonly domains: readonly string[];
  /** Whether `BUCKET.localhost` also addresses a bucket. Only the library sets this. */
  readonly hasLocalHosts?: boolean;
  /** The lowercase domains for static websites. They never overlap with `domains`. */
  readonly websiteDomains: readonly string[];
  readonly logLevel: "error" | "info" | "access";
  readonly log: "text" | "json" | "off";
  /** The number of threads, or undefined for the default of `countThreads`. */
  readonly threads: number | undefined;
  /** The maximum number of concurrent requests. */
  readonly requestsMax: number;
  /** The memory budget for incoming request bodies. */
  readonly bodyMemoryBytesMax: number;
  /** The time without data after which an upload is aborted. */
  readonly bodyIdleMsMax: number;
  /** The access to `/_zs3/metrics`. "private" admits only local clients and administrators. */
  readonly metrics: "private" | "public";
  /** The bearer token for `/_zs3/metrics`, which must never be printed. */
  readonly metricsToken: string | undefined;
  /** The IP addresses of trusted reverse proxies. */
  readonly trustedProxies: readonly string[];
  readonly uploadAgeMsMax: number;
  readonly lifecycleDayMs: number;
  readonly maintenanceWindow: DailyWindow;
  /** Both URLs may contain secrets, and must never be printed. */
  readonly alertUrl: string | undefined;
  readonly heartbeatUrl: string | undefined;
  /** The interval is Infinity if passes run only on request. */
  readonly drill: { readonly intervalMs: number; readonly bytesMax: number };
  readonly scrub: { readonly intervalMs: number; readonly bytesPerSecondMax: number };
  /** The disk usage from which the status reports a problem. 100 turns the alert off. */
  readonly diskAlertPercent: number;
  /** Whether every read of a whole object is verified. */
  readonly verifiesReads: boolean;
  /** Whether the endpoints under `/_zs3/testing/` exist. */
  readonly isTesting: boolean;
  /** The master keys for server-side encryption, newest first. They must never be printed. */
  readonly encryptionKeys: readonly MasterKey[];
  readonly allowsKeysOverHttp: boolean;
  /** Whether uploads are encrypted even if neither the request nor the bucket asks for it. */
  readonly autoEncrypts: boolean;
  /** The only origins that may send cross-origin requests, or undefined for no restriction. */
  readonly corsOrigins: readonly string[] | undefined;
  /** The cluster settings, or undefined for a standalone server. */
  readonly cluster: ClusterConfig | undefined;
  /** The source directory of `import` as given, or undefined for any other command. */
  readonly importFrom: string | undefined;
  /** Whether `import` deletes the objects that are not in the source. */
  readonly importDeletes: boolean;
  /** Whether `minio server` serves a MinIO volume that it could not import completely. */
  readonly acceptsIncompleteImport: boolean;
  /** The other server of `replication add`, `replication restore` and `import --from=URL`. */
  readonly remote: RemoteConfig | undefined;
  /** The URL or id with which a `replication` command selects one of a bucket's targets. */
  readonly replicationTarget: string | undefined;
  /** The options of `replication --all`, or undefined without that flag. */
  readonly wholeServer: WholeServerConfig | undefined;
  /** Whether `replication verify` downloads every copy. */
  readonly readsCopies: boolean;
  /** Whether `replication verify` deletes the copies of what the server no longer has. */
  readonly deletesExtra: boolean;
  /** The request of `restore`, or undefined with `--all` and for any other command. */
  readonly restore: RestoreConfig | undefined;
  readonly check: CheckConfig;
  /** The request of `cache create`, or undefined for any other command. */
  readonly cacheRequest: CacheRequest | ArtifactsRequest | undefined;
  /** The time for which the link of `share` is valid. */
  readonly linkLifetimeMs: number;
  /**
   * The command's action and its arguments, for example "remove" and a node's address or id prefix.
   */
  readonly operands: readonly string[];
  /** Whether `nodes remove` removes the node even if it is reachable. */
  readonly isForced: boolean;
  /** The target directory of `backup` as given, or undefined for any other command. */
  readonly backupTo: string | undefined;
  /**
   * The given settings that have no effect, as the operator wrote them, for example `--address`.
   */
  readonly withoutEffect: readonly string[];
  /** Messages about settings that are valid but probably not what the operator meant. */
  readonly warnings: readonly string[];
  /** The requested help, or undefined for any command other than `help`. */
  readonly help: HelpRequest | undefined;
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
  const { command, action, operands, flags, help, minio } = parseArguments(words, environment);
  if (!readsSettings(command)) {
    return { ...parseConfig([], {}), command, operands, help, dataDirUse: undefined };
  }
  const settings = new Settings(flags, environment, file);
  if (command === "serve") refuseMinioVariables(environment);
  const keys = parseKeyPairs(settings);
  return {
    command,
    minio,
    runAs: settings.value("run-as"),
    // With the default credentials, only this machine is served unless the operator sets a host.
    host: settings.value("host") ?? (keys.usesDefaultKeys ? "127.0.0.1" : "0.0.0.0"),
    port: settings.value("port"),
    tls: parseTls(settings),
    http: parseHttp(settings, minio !== undefined),
    // Only these two commands and the console fail for an invalid URL. See `serverUrlWarning`.
    serverUrl: ["cache", "artifacts", "share"].includes(command)
      ? settings.value("server-url")
      : settings.valueIfValid("server-url"),
    console: parseConsole(settings, environment),
    dataDir: parseDataDir(settings),
    dataDirUse: action.dataDir,
    requiresDataDir: settings.value("require-data-dir") ?? false,
    dataDirMarker: settings.value("data-dir-marker"),
    ...keys,
    // Other commands must work without the files and variables that hold the secret keys.
    declared: command === "serve" || command === "config"
      ? parseDeclaredIdentities(settings, environment, keys.keyPairs)
      : undefined,
    caches: command === "serve" || command === "config"
      ? parseDeclaredCaches(settings, environment)
      : [],
    openId: command === "serve" || command === "config" ? parseOpenId(settings) : undefined,
    buckets: parseAllBuckets(settings, environment),
    replicate: settings.value("replicate") ?? [],
    webhooks: parseWebhooks(settings, environment),
    durability: settings.value("durability"),
    region: settings.value("region"),
    ...parseDomainNames(settings),
    logLevel: settings.value("log-level"),
    log: settings.value("log"),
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
    drill: { intervalMs: settings.value("drill-interval"), bytesMax: settings.value("drill-size") },
    scrub: {
      intervalMs: settings.value("scrub-interval"),
      bytesPerSecondMax: settings.value("scrub-rate") * 1_000_000,
    },
    diskAlertPercent: settings.value("disk-alert"),
    alertUrl: settings.value("alert-url"),
    heartbeatUrl: settings.value("heartbeat-url"),
    verifiesReads: settings.value("verify-reads") ?? false,
    isTesting: parseTesting(settings),
    encryptionKeys: settings.value("encryption-keys") ?? [],
    allowsKeysOverHttp: settings.value("customer-keys-over-http") ?? false,
    autoEncrypts: parseAutoEncryption(command, settings),
    corsOrigins: settings.value("cors-origins"),
    cluster: ignoresCluster(command, action, settings)
      ? undefined
      : parseCluster(settings, keys.keyPairs),
    importFrom: parseSecondDirectory("import", command, settings),
    importDeletes: settings.value("delete") ?? false,
    acceptsIncompleteImport: settings.value("accept-incomplete-import") ?? false,
    remote: parseRemote(command, operands, settings),
    readsCopies: settings.value("read") ?? false,
    deletesExtra: settings.value("delete-extra") ?? false,
    replicationTarget: command === "replication" ? parseTargetName(settings) : undefined,
    wholeServer: parseWholeServer(settings),
    restore: command === "restore" ? parseRestore(operands, settings) : undefined,
    check: parseCheck(settings),
    cacheRequest: parseCacheRequest(command, operands, settings),
    linkLifetimeMs: settings.value("expires") ?? DAY_MS,
    operands,
    isForced: settings.value("force") ?? false,
    backupTo: parseSecondDirectory("backup", command, settings),
    withoutEffect: [
      ...REMOVED_FLAG_NAMES.flatMap((name) => settings.findOrigin(name) ?? []),
      ...minio?.harmlessFlags ?? [],
      ...settings.findIgnored(),
    ],
    warnings: findWarnings(settings, environment),
    help: undefined,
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
    const other = (["distributed", "index", "testing"] as const).find((flag) =>
      settings.value(flag)
    );
    if (other !== undefined) {
      throw new UsageError(
        `dir= in ${settings.findOrigin("buckets")} cannot be used with ${
          settings.findOrigin(other)
        }`,
      );
    }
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

function parseDomainNames(settings: Settings): Pick<Config, "domains" | "websiteDomains"> {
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

function parseTls(settings: Settings): Config["tls"] {
  const certFile = settings.value("tls-cert");
  const keyFile = settings.value("tls-key");
  if (certFile === undefined && keyFile === undefined) return undefined;
  if (certFile === undefined || keyFile === undefined) {
    throw new UsageError("--tls-cert and --tls-key must be given together");
  }
  return { certFile, keyFile };
}

function parseKeyPairs(settings: Settings): Pick<Config, "keyPairs" | "usesDefaultKeys"> {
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

/** Lets an operator run commands in a shell that has a node's variables, such as its secret. */
function ignoresCluster(command: Command, action: Action, settings: Settings): boolean {
  if (!flagsOf(COMMAND_TABLE[command], action).includes("distributed")) return true;
  return action.detectsNode === true && settings.value("distributed") !== true &&
    settings.findOrigin("index") === undefined;
}
