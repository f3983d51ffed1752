/** Finds settings that are valid but probably not what the operator meant. */

import { resolve } from "node:path";
import { FLAG_NAMES, type FlagName, flagOf } from "./flags/flags.ts";
import { isLiteralTilde } from "./paths.ts";
import type { Settings } from "./settings.ts";
import type { Environment } from "./flags/flag.ts";
import { type BucketSpec, OPTION_IN_PATH } from "./flags/bucket_specs.ts";
import { findLocalPath } from "../../store/rules/replication_targets.ts";

/** These characters can belong to a secret, so they are reported instead of removed. */
const ODDITIES: readonly (readonly [pattern: RegExp, problem: string])[] = [
  [/^(["']).*\1$|^[“‘].*[”’]$/s, "is enclosed in quotes, which count as part of the value"],
  [/^\s|\s$/, "starts or ends with a blank, which counts as part of the value"],
  [/\uFFFD/, "is not valid UTF-8, so it differs from what was typed"],
];

/** Returns the warnings, which never contain a secret. Throws UsageError for an invalid setting. */
export function findWarnings(settings: Settings, environment: Environment): readonly string[] {
  return [
    ...verbatimValues(settings).flatMap(([subject, value = ""]) =>
      ODDITIES.filter(([pattern]) => pattern.test(value))
        .map(([, problem]) => `${subject} ${problem}`)
    ),
    ...FLAG_NAMES.flatMap((name) => tildeWarning(settings, name)),
    ...bucketWarnings(settings),
    ...mirrorWarnings(settings),
    ...credentialsWarning(settings, environment),
    ...providerWarning(settings),
    ...serverUrlWarning(settings),
  ];
}

/** Lists the values that are used exactly as given, each with its name for a message. */
function verbatimValues(
  settings: Settings,
): readonly (readonly [subject: string, value: string | undefined])[] {
  const names = [
    "secret-key",
    "cluster-secret",
    "metrics-token",
    "openid-client-secret",
    "zone",
  ] as const;
  return [
    ...names.map((name) => [settings.findOrigin(name) ?? name, settings.value(name)] as const),
    ...(settings.value("acl") ?? []).map(({ accessKeyId, secretKey }) =>
      [`the secret key of ${accessKeyId} in ${settings.findOrigin("acl")}`, secretKey] as const
    ),
    ...(settings.value("webhook-tokens") ?? []).map(([name, token]) =>
      [`the token of the webhook ${name}`, token] as const
    ),
  ];
}

function tildeWarning(settings: Settings, name: FlagName): readonly string[] {
  const given = flagOf(name).path === "one" ? settings.find(name) : undefined;
  if (given === undefined || !isLiteralTilde(given.text)) return [];
  return [
    `${given.origin} refers to ${resolve(given.text)}, because that exists. To use the home ` +
    "directory instead, stop the server and move it there",
  ];
}

/**
 * Finds the options that follow a comma. They are valid bucket names, so they cannot be refused.
 */
function bucketWarnings(settings: Settings): readonly string[] {
  const buckets = settings.value("buckets") ?? [];
  return buckets.flatMap((bucket, index) => {
    const owner = buckets.slice(0, index).findLast((other) => findOption(other) === undefined);
    const option = findOption(bucket);
    const effect = owner && option && describeWithout(owner, option);
    if (!owner || !effect) return [];
    return `${settings.findOrigin("buckets")} creates a bucket named "${bucket.name}", and ` +
      `${owner.name} ${effect}. Write :${option} instead of ,${bucket.name}. If you want that bucket, list it first`;
  });
}

function findOption({ name, folder }: BucketSpec): string | undefined {
  if (folder !== undefined) return undefined;
  return /^(ro|read-?only)$/.test(name)
    ? "readonly"
    : /^(public|evict|drop-unsent)$/.exec(name)?.[0];
}

/**
 * Says what the bucket does without the option, unless the option is unlikely to be meant for it.
 */
function describeWithout(
  { folder, quota, isPublic }: BucketSpec,
  option: string,
): string | undefined {
  if (option === "readonly" && folder?.isReadOnly === false) {
    return `is NOT READ-ONLY: clients can overwrite and delete the files in ${folder.path}`;
  }
  if (option === "evict" && quota?.whenFull === "refuse") return "refuses uploads when it is full";
  if (option === "drop-unsent" && quota?.whenFull === "evict" && !quota.dropsUnsent) {
    return "refuses uploads when it is full of unsent files";
  }
  return option === "public" && !isPublic && (folder ?? quota) ? "is not public" : undefined;
}

/** Omits the path, because it may have swallowed the next entry with its secret key. */
function mirrorWarnings(settings: Settings): readonly string[] {
  const mirrors = (settings.valueIfValid("replicate") ?? []).filter(findLocalPath);
  const origin = settings.findOrigin("replicate");
  return mirrors.flatMap(({ bucket, url }) =>
    url.search(OPTION_IN_PATH) === -1 && !/["']$|\$\{?[A-Z_]{2,}|\s[#]|\s\S+=/.test(url)
      ? []
      : `the mirror of ${bucket} in ${origin} has an option, a quote, a comment ` +
        "or a variable in its path, where it has no effect. Options follow a semicolon, and entries a comma"
  );
}

function providerWarning(settings: Settings): readonly string[] {
  const url = settings.value("openid-url");
  if (url === undefined || /^https:|^http:\/\/(?:localhost|127[.\d]+|\[::1\])[:/]/.test(url)) {
    return [];
  }
  return [
    `${settings.findOrigin("openid-url")} uses plain HTTP, so anyone who can alter the traffic ` +
    "to the provider can sign in as any user. Use HTTPS unless that network is private",
  ];
}

/** A server without a console needs the URL only for links, so an invalid one does not stop it. */
function serverUrlWarning(settings: Settings): readonly string[] {
  const origin = settings.findOrigin("server-url");
  if (origin === undefined || settings.valueIfValid("server-url") !== undefined) return [];
  return [
    `${origin} is ignored, because it is not a URL such as https://s3.example.com, without a path`,
  ];
}

function credentialsWarning(settings: Settings, environment: Environment): readonly string[] {
  const directory = environment["CREDENTIALS_DIRECTORY"];
  if (!directory || !settings.value("tls-cert")?.startsWith(`${directory}/`)) return [];
  return [
    "the TLS certificate is a copy that systemd made at startup (LoadCredential), so a renewed " +
    "certificate may need a restart. For reloading, let zs3 read the original file",
  ];
}
