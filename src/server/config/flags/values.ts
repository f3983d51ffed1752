/** One parser for each kind of setting. Each throws a ValueError that states the expected form. */

import { type Bandwidth, findBandwidth, TIMETABLE_FORM } from "../../../base/bandwidth.ts";
import { LIMITS } from "../../../base/limits.ts";
import { DAY_MS } from "../../../base/quantities.ts";
import { messageOf, unlessThrown } from "../../../base/errors.ts";
import { isJsonObject } from "../../../base/json.ts";
import { parsePostgresUrl, type PostgresAddress } from "../../../cluster/postgres/index/address.ts";
import { isIPv6 } from "node:net";
import { findNetwork } from "../../../base/http/networks.ts";
import type { KeyPair, Role } from "../../../api/auth/keyring.ts";
import { type MasterKey, parseMasterKeys } from "../../../store/encryption/master_keys.ts";
import { isRemoteRegion } from "../../../copies/remote/target_url.ts";
import { parsePart, ValueError } from "../usage_error.ts";
import type { DailyWindow } from "../../../jobs/daily_window.ts";

/** A user of the operating system. */
export interface SystemUser {
  readonly uid: number;
  readonly gid: number;
}

/** The JSON type that a configuration file may use for a setting instead of a string. */
export type JsonForm =
  | {
    readonly kind: "integer";
    readonly min: number;
    readonly max: number;
    /** A keyword that is accepted instead of a number. */
    readonly word?: string;
  }
  | { readonly kind: "words"; readonly words: readonly string[] }
  /** An array that stands for a comma-separated list. */
  | { readonly kind: "list" }
  /** An object that stands for its JSON text. */
  | { readonly kind: "object" };

/** A function that parses a string or throws ValueError. */
export interface Parser<Value> {
  (text: string): Value;
  readonly json?: JsonForm;
}

const ROLES: readonly Role[] = ["admin", "writer", "reader", "user"];
const SECRET_CHARS_MAX = 256;
const SECOND_MS = 1000;
const DURATION_MS_MAX = 3650 * DAY_MS;
/** A capital M is missing on purpose: it can mean minutes or months. */
const DURATION_UNITS: readonly (readonly [spelling: RegExp, ms: number])[] = [
  [/^ms$/i, 1],
  [/^(?:s|secs?|seconds?)$/i, SECOND_MS],
  [/^(?:m|[Mm]ins?|[Mm]inutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/i, 3_600_000],
  [/^(?:d|days?)$/i, DAY_MS],
  [/^(?:w|weeks?)$/i, 7 * DAY_MS],
];

/** Accepts any string on one line. */
export function parseText(text: string): string {
  // deno-lint-ignore no-control-regex -- the pattern must match control characters
  if (text !== "" && !/[\x00-\x1f\x7f]/.test(text)) return text;
  throw new ValueError("must be one line of text without control characters");
}

/** Parses a JSON object. The message omits the parser's, which would quote the value. */
export const parseObject: Parser<Readonly<Record<string, unknown>>> = Object.assign(
  (text: string) => {
    const value = unlessThrown(Error, () => JSON.parse(text));
    if (isJsonObject(value)) return value;
    throw new ValueError("must be a JSON object");
  },
  { json: { kind: "object" } as const },
);

/** Parses a PostgreSQL URL. Error messages never contain the password. */
export function parseIndex(text: string): PostgresAddress {
  try {
    return parsePostgresUrl(text);
  } catch (error) {
    throw error instanceof RangeError ? new ValueError(error.message) : error;
  }
}

/** Parses one local directory, and rejects MinIO's syntax for several volumes. */
export function parseDirectory(text: string): string {
  if (/:\/\/|\{.*\.{3}.*\}/.test(text)) throw new ValueError("must be one local directory");
  return parseText(text);
}

/** Parses a boolean. The empty string stands for a flag without a value, and is true. */
export function parseSwitch(text: string): boolean {
  if (["", "1", "true", "yes", "on"].includes(text.toLowerCase())) return true;
  if (["0", "false", "no", "off"].includes(text.toLowerCase())) return false;
  throw new ValueError("must be true or false");
}

/** Parses a port number. 0 selects any free port. */
export const parsePort = integer(0, 65_535);

/**
 * Parses "off", a port, or the port of a MinIO-style address such as `127.0.0.1:9001`, whose host
 * `parseConsole` reads.
 */
export const parseConsolePort = Object.assign((text: string): number | "off" => {
  if (text.toLowerCase() === "off") return "off";
  const [, port] = /^(?:(?:[\w.-]*|\[[0-9A-Fa-f:.]+\]):)?([0-9]{1,5})$/.exec(text) ?? [];
  if (port !== undefined && Number(port) <= 65_535) return Number(port);
  throw new ValueError("must be a port or off");
}, { json: { kind: "integer", min: 0, max: 65_535, word: "off" } } as const);

/** Parses an HTTP or HTTPS origin, which consists of a scheme, a host and an optional port. */
export function parseOrigin(text: string): string {
  const url = URL.parse(text);
  if (url?.href === `${url?.origin}/` && /^https?:$/.test(url.protocol)) return url.origin;
  throw new ValueError("must be a URL such as https://console.example.com, without a path");
}

/** Parses an origin with an optional path, and returns it without a trailing slash. */
export function parseConsoleUrl(text: string): string {
  const url = URL.parse(text);
  // The path is written into the console's page, so it is limited to characters that are safe
  // there.
  const isValid = url !== null && url.href === url.origin + url.pathname &&
    /^https?:$/.test(url.protocol) && /^(?:\/[\w.~%-]+)*\/?$/.test(url.pathname);
  if (isValid) return url.href.replace(/\/$/, "");
  throw new ValueError("must be a URL such as https://example.com or https://example.com/console");
}

/** Parses a list of origins. Returns undefined if it has `*`, which restricts nothing. */
export const parseCorsOrigins = list((text): readonly string[] | undefined => {
  const origins = splitList(text).map((origin) => origin.trim());
  if (origins.every((origin) => /^[^\s"'*?]*\*?[^\s"'*?]*$/.test(origin))) {
    return origins.includes("*") ? undefined : origins;
  }
  throw new ValueError("must be origins such as https://*.example.com, each with at most one *");
});

/** Parses "owner" or `UID:GID`. */
export function parseRunAs(text: string): SystemUser | "owner" {
  if (text === "owner") return text;
  const [, uid, gid] = /^(\d{1,9}):(\d{1,9})$/.exec(text) ?? [];
  if (uid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  throw new ValueError("must be owner, or a numeric user and group such as 1000:1000");
}

/** Returns a parser for integers from `min` to `max`, inclusive, without a sign or an exponent. */
export function integer(min: number, max: number): Parser<number> {
  const parse = (text: string): number => {
    const value = /^[0-9]{1,15}$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    throw new ValueError(`must be a whole number from ${min} to ${max}`);
  };
  return Object.assign(parse, { json: { kind: "integer", min, max } } as const);
}

/** Marks the parser of a list, so that a configuration file may give it as an array. */
export function list<Value>(parse: (text: string) => Value): Parser<Value> {
  return Object.assign(parse, { json: { kind: "list" } } as const);
}

/** Matches a comma, unless it follows a time in the timetable of a `;bandwidth=`. */
export const LIST_SEPARATOR = /,(?<!;bandwidth=(?:[^;,]*:\d\d,)+)/;

/**
 * Splits a list at commas and line breaks, and drops empty entries. Blanks before a comma are
 * retained, because they may belong to a secret. Throws ValueError if no entry is left.
 */
export function splitList(text: string): readonly string[] {
  const lines = text.includes("\n") ? text.split("\n").map((line) => line.trim()) : [text];
  const entries = lines.flatMap((line) => line.split(LIST_SEPARATOR)).map((entry) =>
    entry.trimStart()
  )
    .filter((entry) => entry !== "");
  if (entries.length > 0) return entries;
  throw new ValueError("must have at least one entry");
}

/** Parses a positive count. */
export const parseCount = integer(1, 1_000_000);
export const parseThreads = integer(1, 64);

const BYTES_MIN = 1024 ** 2;

/**
 * Parses a size of at least 1 MiB. Every unit is a power of 1024 however it is spelled, so `10G`,
 * `10g`, `10GB`, `10Gi` and `10 GiB` are equal. A number without a unit counts bytes.
 */
export function parseBytes(text: string): number {
  const [, number, unit] = /^(\d+(?:\.\d+)?) *(?:([KMGTP])i?)?B?$/i.exec(text) ?? [];
  const power = unit === undefined ? 0 : "KMGTP".indexOf(unit.toUpperCase()) + 1;
  const bytes = Math.round(Number(number) * 1024 ** power);
  if (bytes >= BYTES_MIN && Number.isSafeInteger(bytes)) return bytes;
  throw new ValueError("must be a size of at least 1M, such as 64M, 1.5G or 1T");
}

/** Parses bytes per second, `off` or a timetable. */
export function parseBandwidth(text: string): Bandwidth {
  const bandwidth = findBandwidth(text);
  if (bandwidth !== undefined) return bandwidth;
  throw new ValueError(
    `must have a bandwidth of at least 1K bytes per second, such as 10M, or off, or ${TIMETABLE_FORM}`,
  );
}

/** Parses an address or host name to listen on, and removes the brackets from an IPv6 address. */
export function parseHost(text: string): string {
  const host = text.replace(/^\[([0-9A-Fa-f:.]+)\]$/, "$1");
  const hasPort = /^[^:]*:[^:]*$/.test(host);
  if (!hasPort && /^[0-9A-Za-z.:_-]+(%[0-9A-Za-z]+)?$/.test(host)) return host;
  throw new ValueError("must be an IP address or a host name, without scheme and port");
}

/** Parses a list of domains and converts them to lowercase. */
export const parseDomains = list((text): readonly string[] =>
  splitList(text).map((domain) => {
    const name = domain.trim().toLowerCase();
    if (/^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/.test(name) && !name.includes("..")) return name;
    throw new ValueError("must be host names such as s3.example.com, separated by commas");
  })
);

/**
 * Parses a region name. It cannot contain a slash or a comma, because it is part of
 * `Credential=key/date/region/…`.
 */
export function parseRegion(text: string): string {
  if (/^[0-9A-Za-z_-]{1,64}$/.test(text)) return text;
  throw new ValueError("must be a region name such as us-east-1");
}

export function parseRemoteRegion(text: string): string {
  if (isRemoteRegion(text)) return text;
  throw new ValueError("must be a region name such as us-east-1");
}

/** Allows only characters that are safe in a credential scope, a form field and --acl. */
function parseAccessKey(text: string): string {
  if (/^[0-9A-Za-z_.@+-]{1,128}$/.test(text)) return text;
  throw new ValueError("must be 1 to 128 letters, digits or any of _ . @ + -");
}

/**
 * Allows every access key with which a client can sign in to MinIO. A comma would end the
 * credential in the Authorization header. Surrounding blanks and quotes are left for `Settings` to
 * remove.
 */
export function parseRootAccessKey(text: string): string {
  if (text.length <= SECRET_CHARS_MAX && !/,|^\s|\s$|^(["']).*\1$/.test(text)) {
    return parseText(text);
  }
  throw new ValueError(`must have 1 to ${SECRET_CHARS_MAX} characters and no comma`);
}

export function parseSecretKey(text: string): string {
  if (text !== "" && text.length <= SECRET_CHARS_MAX) return parseText(text);
  throw new ValueError(`must have 1 to ${SECRET_CHARS_MAX} characters`);
}

/** Parses `name:base64` entries, separated by commas or line breaks. */
export const parseEncryptionKeys = list((text): readonly MasterKey[] => {
  try {
    return parseMasterKeys(text);
  } catch (error) {
    throw new ValueError(messageOf(error));
  }
});

/** Parses `ROLE:ACCESS_KEY:SECRET_KEY,…`. A secret key may contain ":" but not ",". */
export const parseAcl = list((text): readonly KeyPair[] => {
  const pairs: KeyPair[] = [];
  for (const [index, entry] of splitList(text).entries()) {
    const pair = parseAclEntry(entry, index + 1);
    if (pairs.some((earlier) => earlier.accessKeyId === pair.accessKeyId)) {
      throw new ValueError(`must not repeat an access key, as entry ${index + 1} does`);
    }
    pairs.push(pair);
  }
  return pairs;
});

/**
 * Parses one entry. Errors give its number but never its content, because any field could be the
 * secret key if the fields are in the wrong order.
 */
function parseAclEntry(entry: string, number: number): KeyPair {
  const [roleText, keyText, ...secretTexts] = entry.split(":");
  const role = ROLES.find((known) => known === roleText);
  if (role === undefined || keyText === undefined || secretTexts.length === 0) {
    throw new ValueError(
      `entry ${number} must be ROLE:ACCESS_KEY:SECRET_KEY, with the role ${listOf(ROLES)}`,
    );
  }
  const secretText = secretTexts.join(":");
  return {
    role,
    accessKeyId: parsePart(`entry ${number}: the access key`, () => parseAccessKey(keyText)),
    secretKey: parsePart(`entry ${number}: the secret key`, () => parseSecretKey(secretText)),
  };
}

/** Parses `HH:MM` or `HH:MM-HH:MM`. */
export function parseDailyWindow(text: string): DailyWindow {
  const [startMinute = NaN, endMinute, ...rest] = text.split("-").map((time) => {
    const [, hour, minute] = /^\s*([01]?\d|2[0-3]):([0-5]\d)\s*$/.exec(time) ?? [];
    return Number(hour) * 60 + Number(minute);
  });
  const isValid = !Number.isNaN(startMinute + (endMinute ?? 0)) && startMinute !== endMinute;
  if (isValid && rest.length === 0) return { startMinute, endMinute };
  throw new ValueError("must be a time such as 03:00, or two different times such as 01:00-06:00");
}

/** Allows only characters that are safe in an ARN and in the name of an environment variable. */
export function parseWebhookName(text: string): string {
  if (/^[0-9A-Za-z_-]{1,64}$/.test(text)) return text;
  throw new ValueError(
    "must have a webhook name of 1 to 64 letters, digits, hyphens or underscores",
  );
}

/** Parses a webhook URL. The error omits the URL, which may contain a password. */
export function parseWebhookUrl(text: string): string {
  if (/^https?:\/\//.test(text) && URL.canParse(text)) return text;
  throw new ValueError("must be a URL that starts with http:// or https://");
}

/** Parses the URL of an SQS service, and drops its trailing slash. */
export function parseSqsEndpoint(text: string): string {
  const { href, origin, pathname } = new URL(parseWebhookUrl(text));
  if (href === origin + pathname) return href.replace(/\/$/, "");
  throw new ValueError("must be a URL without credentials, a query or a fragment");
}

export function parseSqsCredentials(text: string): { accessKeyId: string; secretKey: string } {
  const [, accessKeyId, secretKey] = /^([^:]+):(.+)$/s.exec(text) ?? [];
  if (!accessKeyId || !secretKey) throw new ValueError("must be ACCESS_KEY:SECRET_KEY");
  return { accessKeyId: parseAccessKey(accessKeyId), secretKey: parseSecretKey(secretKey) };
}

/** Parses `name=url,…`. */
export const parseWebhookUrls = pairs("=", parseWebhookUrl);
/** Parses `name:token,…`. */
export const parseWebhookTokens = pairs(":", parseSecretKey);

/**
 * Returns a parser for a list of name-value pairs. Errors give an entry's number but never its
 * content.
 */
function pairs<Value>(
  separator: string,
  parse: (text: string) => Value,
): Parser<readonly (readonly [name: string, value: Value])[]> {
  return list((text) =>
    splitList(text).map((entry, index) => {
      const [name = "", ...rest] = entry.trim().split(separator);
      const parsePair = () => [parseWebhookName(name), parse(rest.join(separator))] as const;
      return parsePart(`entry ${index + 1} (NAME${separator}VALUE)`, parsePair);
    })
  );
}

/** Parses a duration of at least one second, such as `90s`, `1h30m`, `1.5h` or `7 days`. */
export function parseDurationMs(text: string): number {
  return parseDurationUpTo(text, DURATION_MS_MAX);
}

/** Parses the lifetime of a presigned URL, which Signature Version 4 limits to seven days. */
export function parseLinkDurationMs(text: string): number {
  return parseDurationUpTo(text, LIMITS.sharedLinkSecondsMax * SECOND_MS);
}

export function parseDurationUpTo(text: string, msMax: number): number {
  let ms = 0;
  const rest = text.replace(/(\d+(?:\.\d+)?) *([a-z]+) */giy, (_, number: string, unit: string) => {
    const [, unitMs = NaN] = DURATION_UNITS.find(([spelling]) => spelling.test(unit)) ?? [];
    ms += Number(number) * unitMs;
    return "";
  });
  if (rest === "" && ms >= SECOND_MS && ms <= msMax) return Math.round(ms);
  throw new ValueError(
    `must be a duration from 1s to ${msMax / DAY_MS}d, such as 90s, 1h30m or 7d`,
  );
}

/** Parses a node address of the form `host:port` or `[v6]:port`. Port 0 is rejected. */
export function parsePeer(text: string): string {
  if (isPeer(text)) return text;
  throw new ValueError("must be one host:port or [IPv6]:port, with a port from 1 to 65535");
}

/** Parses a comma-separated list of IP addresses and ranges, and drops the zones of addresses. */
export const parseAddresses = list((text): readonly string[] => {
  const networks = splitList(text).map((entry) => entry.trim().replace(/(?<=:.*)%[\w.-]+$/, ""));
  if (networks.every((network) => findNetwork(network) !== undefined)) return networks;
  throw new ValueError("must be IP addresses or ranges such as 172.18.0.0/16, separated by commas");
});

/** Parses a comma-separated list of node addresses. */
export const parsePeers = list((text): readonly string[] => {
  const peers = splitList(text).map((entry) => entry.trim());
  if (peers.every(isPeer)) return peers;
  throw new ValueError("must be host:port or [IPv6]:port,…, with ports from 1 to 65535");
});

function isPeer(text: string): boolean {
  const [, v6, name, port = ""] = /^(?:\[(.+)\]|([0-9A-Za-z._-]+)):([0-9]{1,5})$/.exec(text) ?? [];
  const isHost = v6 === undefined ? name !== undefined : isIPv6(v6);
  return isHost && Number(port) >= 1 && Number(port) <= 65_535;
}

/** Returns a parser that accepts only the given words, ignoring case. */
export function oneOf<Word extends string>(...words: readonly Word[]): Parser<Word> {
  const parse = (text: string) => {
    const word = words.find((known) => known === text.toLowerCase());
    if (word !== undefined) return word;
    throw new ValueError(`must be ${listOf(words)}`);
  };
  return Object.assign(parse, { json: { kind: "words", words } } as const);
}

function listOf(words: readonly string[]): string {
  return `${words.slice(0, -1).join(", ")} or ${words.at(-1)}`;
}
