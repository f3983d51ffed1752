/**
 * Translates the variables of LocalStack into the flags of `zs3 serve`. They are defined in
 * https://github.com/localstack/localstack/blob/main/localstack-core/localstack/config.py
 */

import { isIP } from "node:net";
import type { EmulatorSettings } from "../../../api/protocol/emulator.ts";
import { isPublicName } from "../../../base/http/this_machine.ts";
import { dropLineEnd } from "../../../base/text.ts";
import type { Environment } from "../flags/flag.ts";
import type { FlagName } from "../flags/flags.ts";
import { Settings } from "../settings.ts";
import { UsageError } from "../usage_error.ts";

/** The options of `zs3 localstack` that `zs3 serve` does not have. */
export interface LocalStackOptions extends EmulatorSettings {
  /** Whether LocalStack would start S3 before the first request. */
  readonly isEager: boolean;
  /** Whether a presigned URL must have the right signature, and must not have expired. */
  readonly verifiesPresignedUrls: boolean;
  /** The file in which the entry point of the LocalStack image reports on the init scripts. */
  readonly initStatusFile: string | undefined;
  /** The given variables that have no effect. */
  readonly harmlessVariables: readonly string[];
}

const PORT = "4566";
/** A public name that resolves to 127.0.0.1, as do all names below it. */
const HOST_NAME = "localhost.localstack.cloud";
const OWN_ORIGINS = ["http", "https"].flatMap((scheme) =>
  [HOST_NAME, `${HOST_NAME}:*`].map((host) => `${scheme}://${host}`)
);
/** The services that set-ups name for the sake of S3. */
const SERVICES: readonly string[] = ["s3", "s3control", "sts", "iam", "kms"];
const PERSISTENT_DIR = "/var/lib/localstack";

/**
 * The variables of other services, of LocalStack's log, and of checks that zs3 does not make.
 * EDGE_PORT and USE_SSL are obsolete, and do not change what LocalStack's port serves either.
 */
const HARMLESS =
  /^(?:LOCALSTACK_)?(?:DEBUG|LS_LOG|DOCKER_HOST|LAMBDA_\w+|START_WEB|PORT_WEB_UI|SKIP_SSL_CERT_DOWNLOAD|EDGE_PORT|USE_SSL|EXTRA_CORS_\w+_HEADERS)$|^LOCALSTACK_(?:AUTH_TOKEN|API_KEY)$/;

/** The settings that give access to some clients only, which accepting any key would defeat. */
const CREDENTIALS: readonly FlagName[] = [
  "access-key",
  "secret-key",
  "acl",
  "users",
  "caches",
  "openid-url",
];

/**
 * Returns the flags of `zs3 serve`. LocalStack's variables become flags, so that they override the
 * image's ZS3_HOST and ZS3_DATA_DIR. Throws UsageError.
 */
export function translateLocalStackCommand(
  given: ReadonlyMap<FlagName, string>,
  environment: Environment,
): { flags: ReadonlyMap<FlagName, string>; localstack: LocalStackOptions } {
  const own = new Settings(given, environment);
  const find = (name: string): string | undefined => findVariable(name, environment);
  const { host, port } = parseListener(find("GATEWAY_LISTEN"));
  const dataDir = find("DATA_DIR") ?? (isOn(find("PERSISTENCE")) ? PERSISTENT_DIR : undefined);
  const names = listHostNames(environment);
  const s3Names = names.map((name) => `s3.${name}`);
  const flags = new Map(given);
  const fill = (name: FlagName, text: string | undefined): void => {
    if (text !== undefined && !given.has(name)) flags.set(name, text);
  };
  const extend = (name: FlagName, entries: readonly string[]): void =>
    void flags.set(name, [...entries, own.find(name)?.text ?? []].flat().join(","));
  fill("host", host);
  fill("port", port ?? (own.find("port") === undefined ? PORT : undefined));
  // The directory may hold LocalStack's own files, which must not appear as buckets.
  fill("data-dir", dataDir && `${dataDir}/zs3`);
  extend("domain", [...new Set([HOST_NAME, ...names.filter(isPublicName), ...s3Names])]);
  extend("website-domain", names.map((name) => `s3-website.${name}`));
  // A client outside the container does not come from a loopback address.
  if (own.find("customer-keys-over-http") === undefined) fill("customer-keys-over-http", "true");
  const extraOrigins = find("EXTRA_CORS_ALLOWED_ORIGINS")?.match(/[^\s,]+/g) ?? [];
  const harmlessVariables = Object.keys(environment)
    .filter((name) => HARMLESS.test(name) && environment[name] !== "").sort();
  const localstack = {
    origins: isOn(find("DISABLE_CORS_CHECKS")) ? ["*"] : [...OWN_ORIGINS, ...extraOrigins],
    ignoresBucketCors: isOn(find("DISABLE_CUSTOM_CORS_S3")),
    isEager: isOn(find("EAGER_SERVICE_LOADING")),
    verifiesPresignedUrls: /^(?:0|false)$/i.test(find("S3_SKIP_SIGNATURE_VALIDATION") ?? ""),
    initStatusFile: environment["ZS3_INIT_STATUS_FILE"] || undefined,
    harmlessVariables,
  };
  return { flags, localstack };
}

/** Throws UsageError for a setting that the command would otherwise have to ignore. */
export function checkLocalStackSettings(settings: Settings, environment: Environment): void {
  const find = (name: string): string | undefined => findVariable(name, environment);
  const provided = settings.value("sqs-endpoint") === undefined ? SERVICES : [...SERVICES, "sqs"];
  // Before 0.11, each entry could have a port of its own, as in `s3:4572`.
  const others = (find("SERVICES") ?? "").toLowerCase().split(/[\s,]+/)
    .map((entry) => entry.replace(/:\d*$/, "")).filter((name) =>
      name !== "" && !provided.includes(name)
    );
  if (others.length > 0) {
    throw new UsageError(
      `zs3 provides only S3, but SERVICES also names ${others.join(", ")}: ` +
        `set SERVICES=${provided.includes("sqs") ? "s3,sqs" : "s3"}, ` +
        "and run the other services elsewhere" +
        (others.includes("sqs")
          ? ". To keep sqs, set ZS3_SQS_ENDPOINT to the URL of a queue service such as ElasticMQ"
          : ""),
    );
  }
  const conflicts = [
    ...CREDENTIALS.flatMap((name) => settings.findOrigin(name) ?? []),
    ...(settings.value("distributed") ? [settings.findOrigin("distributed")] : []),
    ...(isOn(find("ENFORCE_IAM")) ? ["ENFORCE_IAM"] : []),
  ];
  if (conflicts.length === 0) return;
  throw new UsageError(
    "zs3 localstack is a single server that accepts any credentials, so it cannot run with " +
      `${conflicts.join(", ")}: remove the setting, or use zs3 serve`,
  );
}

/** Looks up a variable, which LocalStack also accepts with the prefix `LOCALSTACK_`. */
function findVariable(name: string, environment: Environment): string | undefined {
  const text = environment[`LOCALSTACK_${name}`] || environment[name];
  return dropLineEnd(text ?? "").trim().replace(/^(["'])(.*)\1$/, "$2") || undefined;
}

function isOn(text: string | undefined): boolean {
  return /^(?:1|true)$/i.test(text ?? "");
}

/** Parses `HOST`, `HOST:PORT` or `:PORT`. Throws UsageError for a list. */
function parseListener(text = ""): { host: string | undefined; port: string | undefined } {
  if (text.includes(",")) {
    throw new UsageError("GATEWAY_LISTEN must name one address, because zs3 has one S3 port");
  }
  const [, host, port] = /^(.*?)(?::([^:\]]*))?$/.exec(text) ?? [];
  return { host: host || undefined, port: port || undefined };
}

/** Returns the names under which clients reach the server. */
function listHostNames(environment: Environment): string[] {
  const own = ["LOCALSTACK_HOST", "HOSTNAME_EXTERNAL"]
    .flatMap((name) => findVariable(name, environment)?.replace(/:\d*$/, "") ?? [])
    .filter((name) => /^[a-z0-9][a-z0-9.-]*$/i.test(name) && isIP(name) === 0);
  return [...new Set([HOST_NAME, "localhost", "localstack", ...own])];
}
