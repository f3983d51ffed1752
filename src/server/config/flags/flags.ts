/** The flag table, which drives parsing, `--help`, environment variables and typo suggestions. */

import { LIMITS } from "../../../base/limits.ts";
import { CLUSTER_FLAGS } from "./cluster_flags.ts";
import { COMMAND_FLAGS } from "./command_flags.ts";
import { COUNT, DURATION, FILE, type Flag, INTERVAL, OBJECT, SECRET, SIZE } from "./flag.ts";
import { OPENID_FLAGS } from "./openid_flags.ts";
import * as values from "./values.ts";
import { parseReplicate } from "../replication.ts";
import { parseBuckets } from "./bucket_specs.ts";

const WITHOUT_EFFECT = {
  group: "Server",
  help: "Has no effect.",
  placeholder: "VALUE",
  isRemoved: true,
} as const;

const SERVER_FLAGS = {
  "host": {
    help:
      "Address on which the server listens. The default is 0.0.0.0, or 127.0.0.1 with the default credentials.",
    placeholder: "ADDRESS",
    parse: values.parseHost,
  },
  "port": {
    help: "Port of the S3 API. 0 selects a free port.",
    placeholder: "PORT",
    parse: values.parsePort,
    fallback: "9000",
  },
  "console-port": {
    help:
      "Port of the web console, or off. The default is 9001 if it is free, and off with --port=0.",
    placeholder: "PORT",
    parse: values.parseConsolePort,
    aliases: ["MINIO_CONSOLE_ADDRESS"],
  },
  "console-url": {
    help: "Public URL of the web console, if it is behind a proxy. It may have a path.",
    placeholder: "URL",
    parse: values.parseConsoleUrl,
    aliases: ["MINIO_BROWSER_REDIRECT_URL"],
  },
  "server-url": {
    help: "Public URL of the S3 API, for the console, shared links and the settings of caches.",
    placeholder: "URL",
    parse: values.parseOrigin,
    aliases: ["MINIO_SERVER_URL"],
  },
  "domain": {
    help: "Domains for virtual-hosted-style requests, which address a bucket as BUCKET.NAME.",
    placeholder: "NAME,…",
    parse: values.parseDomains,
    aliases: ["MINIO_DOMAIN"],
  },
  "website-domain": {
    help: "Domains under which the static website of a bucket is served as BUCKET.NAME.",
    placeholder: "NAME,…",
    parse: values.parseDomains,
  },
  "region": {
    help: "Region that signatures must use. By default every region is accepted.",
    placeholder: "NAME",
    parse: values.parseRegion,
    // AWS_REGION is not an alias, because it configures clients that run in the same shell.
    aliases: ["MINIO_SITE_REGION", "MINIO_REGION", "MINIO_REGION_NAME"],
  },
  "tls-cert": {
    help: "PEM file with the certificate chain. Together with --tls-key it enables HTTPS.",
    ...FILE,
  },
  "tls-key": {
    help: "PEM file with the unencrypted private key of --tls-cert.",
    ...FILE,
  },
  "threads": {
    help:
      `Number of threads that serve requests, on Linux only. By default the server starts with one, and adds more while concurrent clients keep them busy: up to the number of cores, at most ${LIMITS.defaultThreadsMax}, and as far as the memory allows. Added threads stay until the server stops. With --distributed, the default is 1.`,
    placeholder: "NUMBER",
    parse: values.parseThreads,
  },
  "http": {
    help:
      "HTTP listener: deno or node. Use node for clients that send Upgrade: h2c. The default is deno, unless the command is minio server, or --testing or one of the next four settings is given.",
    placeholder: "LISTENER",
    parse: values.oneOf("deno", "node"),
  },
  "max-connections": {
    help:
      "Maximum number of open connections. At the limit, a new connection replaces the one that has been idle longest. Selects --http=node.",
    ...COUNT,
    fallback: String(LIMITS.connectionsMax),
  },
  "header-timeout": {
    help:
      "Time for a new connection to send the headers of its first request. Selects --http=node.",
    ...DURATION,
    fallback: `${LIMITS.headMsMax / 1000}s`,
  },
  "idle-timeout": {
    help: "Time without a request after which a connection is closed. Selects --http=node.",
    ...DURATION,
    fallback: `${LIMITS.idleMsMax / 60_000}m`,
  },
  "reply-timeout": {
    help: "Time for a client to read a response, plus one second per 16 KiB. Selects --http=node.",
    ...DURATION,
    fallback: `${LIMITS.replyMsMax / 60_000}m`,
  },
  "max-requests": {
    help: "Maximum number of concurrent requests. Further requests get 503 SlowDown.",
    ...COUNT,
    fallback: String(LIMITS.requestsMax),
  },
  "max-body-memory": {
    help:
      "Memory for request bodies in transit. When it is used up, a request waits up to 5 seconds and then gets 503 SlowDown. The caches grow and shrink with this value.",
    ...SIZE,
    fallback: `${LIMITS.bodyMemoryBytesMax / 1024 / 1024}M`,
  },
  "body-timeout": {
    help: "Time without data after which an upload is aborted. " +
      `A body of up to ${LIMITS.shortBodyBytesMax / 1024} KiB may also be aborted ` +
      "after twice this time in total.",
    ...DURATION,
    fallback: `${LIMITS.bodyIdleMsMax / 1000}s`,
  },
  "log": {
    help: "Format of the log on stderr: text, json or off.",
    placeholder: "FORMAT",
    parse: values.oneOf("text", "json", "off"),
    fallback: "text",
  },
  "log-level": {
    help:
      "What to log: error for failures only, info to add configuration reloads, or access to add every request.",
    placeholder: "LEVEL",
    parse: values.oneOf("error", "info", "access"),
    fallback: "access",
  },
  "run-as": {
    help:
      "User to switch to if zs3 starts as root. The server first gives that user the entries of the data directory that belong to root. With owner, the user is the directory's owner, or 65532 if that is root. The supplementary groups of root remain, unless zs3 is started with setpriv --clear-groups.",
    placeholder: "UID:GID",
    parse: values.parseRunAs,
  },
} satisfies Record<string, Flag>;

const ACCESS_FLAGS = {
  "metrics": {
    help:
      "Who may read /_zs3/metrics: private (administrators and holders of the token) or public.",
    placeholder: "MODE",
    parse: values.oneOf("private", "public"),
    fallback: "private",
  },
  "metrics-token": {
    help: "Bearer token that also grants access to /_zs3/metrics, for Prometheus.",
    ...SECRET,
  },
  "trusted-proxy": {
    help:
      "IP addresses or ranges (172.18.0.0/16) of reverse proxies that are trusted to report the client's address.",
    placeholder: "ADDRESS,…",
    parse: values.parseAddresses,
  },
  "cors-origins": {
    help:
      "The only origins whose web pages may send requests, in addition to the console. An origin may contain one asterisk. The CORS rules of a bucket can restrict them further.",
    placeholder: "ORIGIN,…",
    parse: values.parseCorsOrigins,
    aliases: ["MINIO_API_CORS_ALLOW_ORIGIN"],
  },
  "access-key": {
    help:
      "Access key of the administrator. If no credentials are configured, the access key and the secret key are both minioadmin.",
    placeholder: "KEY",
    parse: values.parseRootAccessKey,
    aliases: ["MINIO_ROOT_USER", "MINIO_ACCESS_KEY"],
  },
  "secret-key": {
    help:
      "Secret key of the administrator. Prefer the environment variable, because other users can see a command line.",
    ...SECRET,
    aliases: ["MINIO_ROOT_PASSWORD", "MINIO_SECRET_KEY"],
  },
  "previous-secret": {
    help:
      "Former cluster secret or secret key of the administrator, for the first start after a change. It decrypts the stored credentials, and grants no access.",
    ...SECRET,
  },
  "acl": {
    help:
      "Additional credentials, as a list of ROLE:ACCESS_KEY:SECRET_KEY. The roles are admin, writer, reader and user.",
    placeholder: "LIST",
    parse: values.parseAcl,
    isSecret: true,
  },
  "users": {
    help:
      "Users to create or update at startup, as a JSON object by name. Each has one of secretKey, secretKeyFile and secretKeyVariable, and optionally accessKey and policies.",
    ...OBJECT,
    isSecret: true,
  },
  "policies": {
    help: "Policies to create or update at startup, as a JSON object of policy documents by name.",
    ...OBJECT,
  },
  ...OPENID_FLAGS,
} satisfies Record<string, Flag>;

const STORAGE_FLAGS = {
  "data-dir": {
    help:
      "Directory that holds all objects and metadata. If the default is in use by another cluster node, a node uses data-PORT.",
    placeholder: "DIR",
    parse: values.parseDirectory,
    path: "one",
    fallback: "data",
    aliases: ["MINIO_VOLUMES"],
  },
  "require-data-dir": {
    help:
      "Refuse to create a new data directory, so that zs3 does not start empty while its disk is not mounted.",
  },
  "data-dir-marker": {
    help:
      "File on another disk that the server creates at its first start. While the file exists, --require-data-dir applies.",
    ...FILE,
  },
  "buckets": {
    help:
      `Buckets to create at startup, as a list of NAME[:public][:size=10G[:evict[:unused=14d]]][:dir=PATH[:readonly]]. Anonymous clients can read a public bucket, unless it has its own policy. Every start resets each bucket's ACL. A full bucket refuses writes, or with evict deletes its least recently used objects, and with unused also those that were not used for that long. With :drop-unsent after evict, a single server also deletes the oldest objects that are not replicated yet, instead of refusing a write. With dir, a single server serves an existing folder, which it never changes with readonly. With :unverified after those options, downloads from that folder are exempt from --verify-reads.`,
    placeholder: "LIST",
    parse: parseBuckets,
  },
  "caches": {
    help:
      "Build caches to create or update at startup, as a JSON object by name. Each has a size, and optionally unused, write and read. The last two choose a secret key as in users.",
    ...OBJECT,
    isSecret: true,
  },
  "replicate": {
    help:
      "Buckets to copy continuously to other S3 servers or to a second disk, as a list of BUCKET=https://ACCESS_KEY:SECRET_KEY@HOST/BUCKET or BUCKET=/DIRECTORY. Each entry may end with ;prefix=PREFIX, ;deletions, ;keep=30d, ;bandwidth=10M, ;region=NAME and ;token=SESSION_TOKEN. The bucket * stands for the whole server, and takes ;exclude=BUCKET and ;include=BUCKET instead of a prefix. With ;encrypt, its copy is encrypted with --recovery-key.",
    placeholder: "LIST",
    parse: parseReplicate,
    isSecret: true,
  },
  "drill-interval": {
    help:
      "Time between two restore drills, which read a random sample back from a replication target, or off.",
    ...INTERVAL,
    fallback: "7d",
  },
  "drill-size": {
    help: "Maximum number of bytes that one restore drill downloads from a replication target.",
    ...SIZE,
    fallback: "256M",
  },
  "webhooks": {
    help:
      "Endpoints for event notifications. A bucket refers to one as arn:minio:sqs::NAME:webhook.",
    placeholder: "NAME=URL,…",
    parse: values.parseWebhookUrls,
    isSecret: true, // The URLs may contain passwords.
  },
  "webhook-tokens": {
    help: "Tokens to send to webhooks in the Authorization header, as a list of NAME:TOKEN.",
    placeholder: "LIST",
    parse: values.parseWebhookTokens,
    isSecret: true,
  },
  "sqs-endpoint": {
    help:
      "The SQS service that receives the events of notification rules with an SQS ARN. zs3 localstack also passes SQS's calls to it.",
    placeholder: "URL",
    parse: values.parseSqsEndpoint,
  },
  "sqs-credentials": {
    help: "Credentials for the SQS service, as ACCESS_KEY:SECRET_KEY. Emulators need none.",
    placeholder: "PAIR",
    parse: values.parseSqsCredentials,
    isSecret: true,
  },
  "durability": {
    help:
      "With strict, an acknowledged write survives a power failure. With relaxed, it survives only a crash of the process.",
    placeholder: "MODE",
    parse: values.oneOf("strict", "relaxed"),
    fallback: "strict",
  },
  "upload-max-age": {
    help: "Age at which incomplete multipart uploads are aborted.",
    ...DURATION,
    fallback: "7d",
  },
  "encryption-keys": {
    help:
      "Master keys for server-side encryption, as a list of NAME:BASE64 with the newest first. Prefer the environment variable. A standalone server generates a key when it needs one; a cluster must be given one.",
    placeholder: "LIST",
    parse: values.parseEncryptionKeys,
    aliases: ["MINIO_KMS_SECRET_KEY"],
    isSecret: true,
  },
  "auto-encryption": {
    help:
      "Encrypt every upload with SSE-KMS, unless the request or the bucket selects another encryption. Needs --encryption-keys.",
  },
  "customer-keys-over-http": {
    help: "Accept customer-provided encryption keys (SSE-C) from other machines without TLS.",
  },
  "lifecycle-day": {
    help: "Length of a day in lifecycle rules. Shorten it to test the rules.",
    ...DURATION,
    fallback: "1d",
  },
  "maintenance-window": {
    help:
      "Local time at which the daily work on the disks starts: lifecycle rules, the scrub, the restore drill and the search for changed files. With an end, as in 01:00-06:00, the scrub pauses then.",
    placeholder: "TIME",
    parse: values.parseDailyWindow,
    fallback: "03:00",
  },
  "scrub-interval": {
    help: "Time between two passes of the scrub, which verifies all stored data, or off.",
    ...INTERVAL,
    fallback: "30d",
  },
  "scrub-rate": {
    help: "Maximum read rate of the scrub in megabytes per second.",
    placeholder: "MB",
    parse: values.integer(1, 1_000_000),
    fallback: "50",
  },
  "alert-url": {
    help:
      "An ntfy topic or a Slack-style webhook that gets a message when a problem appears in zs3 status, and when it is resolved.",
    placeholder: "URL",
    parse: values.parseWebhookUrl,
    isSecret: true,
  },
  "heartbeat-url": {
    help:
      "A URL that is requested every two minutes while nothing needs attention, for a service such as Healthchecks or Uptime Kuma.",
    placeholder: "URL",
    parse: values.parseWebhookUrl,
    isSecret: true,
  },
  "disk-alert": {
    help:
      "Percentage of a disk's space or inodes in use from which zs3 status reports the disk. 100 turns the alert off.",
    placeholder: "PERCENT",
    parse: values.integer(1, 100),
    fallback: "90",
  },
  "verify-reads": {
    help:
      "Check the bytes of every download before they are sent. This is the default, and --verify-reads=false turns it off. Objects up to 64 KiB, copies, caches and clusters are always checked.",
  },
  "accept-incomplete-import": {
    help:
      "Serve the data of an import or restore that has not finished, or a MinIO volume of which some objects, users or settings cannot be imported.",
  },
  "testing": {
    help:
      "Let the administrator reset the server, inject faults and advance the clock. Needs a data directory that is empty or was created with this flag, and uses one thread.",
  },
} satisfies Record<string, Flag>;

export const FLAGS = {
  ...inGroup("Server", SERVER_FLAGS),
  ...inGroup("Access", ACCESS_FLAGS),
  ...inGroup("Storage", STORAGE_FLAGS),
  ...inGroup("Cluster", CLUSTER_FLAGS),
  ...COMMAND_FLAGS,
  "config": {
    group: "Other",
    help:
      "JSON file with settings, named like the flags. Flags and environment variables override it.",
    ...FILE,
  },
  "force": {
    help:
      "Remove a running node although fewer than --replicas remain, or also confirm an unfinished import.",
  },
  "help": {
    help: "Print the usage and flags of a command.",
    short: "h",
  },
  "version": {
    help: "Print the version.",
    short: "v",
  },
  "console-address": WITHOUT_EFFECT, // Only `zs3 server` uses this flag (see minio/command.ts).
  "address": WITHOUT_EFFECT, // Only `zs3 server` uses this flag.
} satisfies Record<string, Flag>;

export type FlagName = keyof typeof FLAGS;

/** The type of a flag's parsed value. It includes undefined only if the flag has no default. */
export type FlagValue<Name extends FlagName> = typeof FLAGS[Name] extends { fallback: string }
  ? Parsed<typeof FLAGS[Name]>
  : Parsed<typeof FLAGS[Name]> | undefined;

type Parsed<Spec> = Spec extends { parse: (text: string) => infer Value } ? Value
  : Spec extends { placeholder: string } ? string
  : boolean;

const ALL_NAMES = Object.keys(FLAGS) as readonly FlagName[];
export const FLAG_NAMES = ALL_NAMES.filter((name) => !flagOf(name).isRemoved);
export const REMOVED_FLAG_NAMES = ALL_NAMES.filter((name) => flagOf(name).isRemoved);
export const SECRET_FILE_VARIABLES = FLAG_NAMES.filter(hasFileVariable).flatMap(variablesOf)
  .map((variable) => `${variable}_FILE`);

/** Returns a flag's definition as a `Flag`, so that the optional fields are accessible. */
export function flagOf(name: FlagName): Flag {
  return FLAGS[name];
}

export function parserOf(name: FlagName): values.Parser<unknown> {
  return flagOf(name).parse ?? (isSwitch(name) ? values.parseSwitch : values.parseText);
}

export function isFlagName(text: string): text is FlagName {
  return Object.hasOwn(FLAGS, text);
}

/** Returns whether the flag takes no value. */
export function isSwitch(name: FlagName): boolean {
  return flagOf(name).placeholder === undefined;
}

/** Returns false for an option for a single run of a command. */
export function isSetting(name: FlagName): boolean {
  return flagOf(name).group !== undefined;
}

/** Returns whether the flag is allowed in a configuration file. */
export function isFileFlag(name: FlagName): boolean {
  return isSetting(name) && name !== "config";
}

/** Returns whether the flag's variables have a `_FILE` form, which names a file with the value. */
export function hasFileVariable(name: FlagName): boolean {
  return flagOf(name).isSecret === true || name === "access-key";
}

/**
 * Returns the flag's environment variables, such as `ZS3_DATA_DIR` for `data-dir`, followed by its
 * aliases. A command-line-only flag has none.
 */
export function variablesOf(name: FlagName): readonly string[] {
  if (!isSetting(name)) return [];
  return [`ZS3_${name.toUpperCase().replaceAll("-", "_")}`, ...(flagOf(name).aliases ?? [])];
}

/** Assigns a section of the table to its group, which makes its flags settings. */
function inGroup<Section extends Record<string, Flag>>(
  group: Flag["group"],
  section: Section,
): Section {
  for (const flag of Object.values(section)) Object.assign(flag, { group });
  return section;
}
