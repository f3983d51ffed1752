/** Parses --replicate. Errors give an entry's number but never its content, which has a secret. */

import { bandwidthOf } from "../../base/bandwidth.ts";
import { S3Error } from "../../base/errors.ts";
import { isOperatorBucketName } from "../../store/names.ts";
import { ALL_BUCKETS } from "../../copies/replication/targets/server_target.ts";
import {
  type DeclaredTarget,
  normalizeUrl,
} from "../../copies/replication/targets/target_store.ts";
import {
  list,
  parseBandwidth,
  parseDurationUpTo,
  type Parser,
  parseRemoteRegion,
  splitList,
} from "./flags/values.ts";
import { parsePart, ValueError } from "./usage_error.ts";
import { FOREVER_MS } from "../../copies/replication/past/retention.ts";

/** A secret key may contain `/` and `@` without escaping, so the last `@` ends it. */
const ENTRY = /^([^=]+)=(https?:\/\/)([^:;]+):([^;]+)@([^;@]+)((?:;[^;]*)*)$/;
/** A mirror, with the same groups as ENTRY. It always copies deletions. */
const DIRECTORY_ENTRY = /^([^=]+)=()()()((?:\/|[a-z]:[/\\])[^;]*)((?:;[^;]*)*)$/i;
const FORM = "must be BUCKET=https://ACCESS_KEY:SECRET_KEY@HOST/BUCKET or BUCKET=/DIRECTORY, " +
  "optionally followed by ;prefix=PREFIX, ;deletions, ;encrypt, ;keep=30d, ;bandwidth=10M, " +
  ";region=NAME and ;token=SESSION_TOKEN";
const OPTIONS = new Set(["prefix=", "deletions", "keep=", "bandwidth=", "region=", "token="]);
const ENCRYPT = /^encrypt(?:=on|=off)?$/;

export const parseReplicate: Parser<readonly DeclaredTarget[]> = list((text: string) => {
  const targets: DeclaredTarget[] = [];
  for (const [index, entry] of splitList(text).entries()) {
    parsePart(`entry ${index + 1}`, () => addEntry(targets, parseEntry(entry.trim())));
  }
  return targets;
});

/** Parses the time for which a copy keeps the past. Throws ValueError. */
export function parseKeep(text: string): number {
  if (text === "off" || text === "forever") return text === "off" ? 0 : FOREVER_MS;
  // Months and years have their greatest length, so that nothing expires early.
  const inDays = text.replace(
    /(\d+(?:\.\d+)?) *(?:(y|years?)|mo|months?)(?![a-z])/gi,
    (_, number: string, year?: string) => `${Number(number) * (year ? 366 : 31)}d`,
  );
  try {
    return parseDurationUpTo(inDays, FOREVER_MS);
  } catch {
    throw new ValueError('must be a duration such as 12h, 30d, "6 months" or 1y, forever, or off');
  }
}

/** Merges the entries that differ only in their rule. */
function addEntry(targets: DeclaredTarget[], entry: DeclaredTarget): void {
  const index = targets.findIndex(({ bucket, url }) =>
    bucket === entry.bucket && url === entry.url
  );
  const earlier = targets[index];
  if (earlier === undefined) {
    targets.push(entry);
    return;
  }
  const rules = [...earlier.rules, ...entry.rules];
  const merged = { ...earlier, rules };
  const isDistinct = new Set(rules.map(({ prefix }) => prefix)).size === rules.length;
  if (!isDistinct || JSON.stringify(merged) !== JSON.stringify({ ...entry, rules })) {
    throw new ValueError(
      "repeats a target, so it must differ in its prefix and in no other setting",
    );
  }
  targets[index] = merged;
}

function parseEntry(entry: string): DeclaredTarget {
  const [, bucket = "", scheme, accessKey = "", secretKey = "", address, rest = ""] =
    ENTRY.exec(entry) ?? DIRECTORY_ENTRY.exec(entry) ?? [];
  const all = rest.split(";").slice(1);
  const isAll = bucket === ALL_BUCKETS;
  const encrypt = all.find((word) => ENCRYPT.test(word));
  const encryption = encrypt === "encrypt=off" ? "off" : encrypt && "on";
  const words = all.filter((word) => word !== encrypt && !(isAll && /^(ex|in)clude=/.test(word)));
  const namesOf = (option: string): string[] =>
    all.filter((word) => word.startsWith(option)).map((word) => word.slice(option.length));
  const excluded = namesOf("exclude=");
  const included = namesOf("include=");
  const options = new Map(words.map((word) => {
    const [name = "", ...value] = word.split("=");
    return [value.length === 0 ? name : `${name}=`, value.join("=")];
  }));
  const isKnown = options.size === words.length && OPTIONS.isSupersetOf(options);
  const names = isAll ? [...excluded, ...included] : [bucket];
  if (!names.every((name) => isOperatorBucketName(name)) || !isKnown) throw new ValueError(FORM);
  if (isAll && options.has("prefix=")) {
    throw new ValueError("is for all buckets, so it cannot have a prefix");
  }
  if (excluded.some((name) => included.includes(name))) {
    throw new ValueError("both excludes and includes a bucket");
  }
  if (encryption === "on" && (!isAll || scheme === "")) {
    throw new ValueError("has ;encrypt, so it must be for all buckets and on an S3 server");
  }
  const region = options.get("region=");
  const bandwidth = options.get("bandwidth=");
  const token = options.get("token=");
  const keep = options.get("keep=");
  if (keep !== undefined && scheme !== "" && !isAll) {
    throw new ValueError("has ;keep=, so it must be a directory or be for all buckets");
  }
  if (scheme === "" && (region ?? token) !== undefined) {
    throw new ValueError("is a directory, so it has no region or token");
  }
  try {
    const prefix = decodeURIComponent(options.get("prefix=") ?? "");
    return {
      bucket,
      url: normalizeUrl(`${scheme}${address}`),
      accessKeyId: decodeURIComponent(accessKey),
      secretKey: decodeURIComponent(secretKey),
      ...(token && { sessionToken: decodeURIComponent(token) }),
      ...(region !== undefined && { region: parseRemoteRegion(region) }),
      ...bandwidthOf(bandwidth === undefined ? {} : parseBandwidth(bandwidth)),
      ...(keep !== undefined && { keepMs: parseKeep(keep) }),
      rules: [{ prefix, copiesDeletions: options.has("deletions") || scheme === "" }],
      ...(encryption && { encryption }),
      ...(isAll && { excluded, included }),
    };
  } catch (error) {
    if (error instanceof URIError) throw new ValueError("must write a percent sign as %25");
    throw error instanceof S3Error ? new ValueError(FORM) : error;
  }
}
