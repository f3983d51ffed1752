/** Parses the setting `caches` and the flags of `zs3 cache`. No message contains a secret key. */

import {
  type ArtifactsRequest,
  CACHE_ACCESSES,
  type CacheAccess,
  type CacheLimits,
  type CacheRequest,
} from "../../api/admin/caches/cache_types.ts";
import type { Command } from "./arguments.ts";
import { parseBytes, parseDurationMs } from "./flags/values.ts";
import type { Settings } from "./settings.ts";
import { parsePart, UsageError, ValueError } from "./usage_error.ts";
import type { CacheSpec } from "../../api/admin/caches/provision.ts";
import type { Fields } from "../../api/protocol/json_body.ts";
import { isJsonObject } from "../../base/json.ts";
import { findSpecialNameRule, isOperatorBucketName } from "../../store/names.ts";
import { parseEach, readSecretKey, SECRET_FIELDS } from "./declared_identities.ts";
import type { Environment } from "./flags/flag.ts";

const FIELDS = ["size", "unused", ...CACHE_ACCESSES];

/** Throws a ValueError that names the field. */
export function parseCacheLimits(
  { size, unused }: Pick<CacheRequest, "size" | "unused">,
  prefix = "",
): CacheLimits {
  const parse = (name: string, text: string | undefined, parser: (text: string) => number) =>
    text === undefined ? undefined : parsePart(prefix + name, () => parser(text), text);
  return {
    bytes: parse("size", size, parseBytes),
    unusedMs: unused === "off" ? 0 : parse("unused", unused, parseDurationMs),
  };
}

/** Returns the request of `zs3 cache create` or `zs3 artifacts create`. Throws UsageError. */
export function parseCacheRequest(
  command: Command,
  [action, name = ""]: readonly string[],
  settings: Settings,
): CacheRequest | ArtifactsRequest | undefined {
  const common = { name, rotates: settings.value("rotate"), converts: settings.value("force") };
  if (action !== "create") return undefined;
  const size = settings.value("size");
  if (command === "artifacts") {
    const days = settings.value("days");
    if (days === undefined) throw new UsageError("artifacts create needs --days=DAYS");
    if (size !== "off") checkLimitFlags({ size });
    return { ...common, days, size, prefix: settings.value("prefix") };
  }
  if (command !== "cache") return undefined;
  const limits = { size, unused: settings.value("unused") };
  checkLimitFlags(limits);
  return { ...common, ...limits };
}

function checkLimitFlags(limits: Pick<CacheRequest, "size" | "unused">): void {
  try {
    parseCacheLimits(limits, "--");
  } catch (error) {
    throw error instanceof ValueError ? new UsageError(error.message) : error;
  }
}

/** Reads the secret keys, and throws UsageError. */
export function parseDeclaredCaches(settings: Settings, environment: Environment): CacheSpec[] {
  return parseEach(settings, "caches", (name, fields) => {
    if (!isOperatorBucketName(name)) {
      throw new ValueError(
        findSpecialNameRule(name) ??
          "a name must have up to 63 lowercase letters, digits, dots and hyphens",
      );
    }
    if (Object.keys(fields).some((field) => !FIELDS.includes(field))) {
      throw new ValueError(`a cache can have only the fields ${FIELDS.join(", ")}`);
    }
    const bucket = settings.value("buckets")?.find((bucket) => bucket.name === name);
    if (bucket?.quota !== undefined || bucket?.folder?.isReadOnly) {
      throw new ValueError("the buckets setting must not give a cache a size or make it readonly");
    }
    const { size, unused = "off" } = fields;
    if (typeof size !== "string") throw new ValueError('size must be a string, such as "50G"');
    if (typeof unused !== "string") throw new ValueError('unused must be a string, such as "14d"');
    const limits = parseCacheLimits({ size, unused });
    return { name, ...limits, secrets: parseSecrets(fields, environment) };
  });
}

function parseSecrets(fields: Fields, environment: Environment): CacheSpec["secrets"] {
  const secrets: Partial<Record<CacheAccess, string>> = {};
  for (const access of CACHE_ACCESSES) {
    const source = fields[access];
    if (source === undefined) continue;
    if (!isJsonObject(source) || Object.keys(source).some((one) => !SECRET_FIELDS.includes(one))) {
      throw new ValueError(`${access} must be an object with one of ${SECRET_FIELDS.join(", ")}`);
    }
    secrets[access] = readSecretKey(source, environment);
    // The settings of the tools contain the token without any quoting.
    if (!/^[\w.~+/=-]{8,256}$/.test(secrets[access])) {
      throw new ValueError(
        `the ${access} secret key must be 8 to 256 letters, digits or any of _ . ~ + / = -`,
      );
    }
  }
  // The access keys are predictable, so the read token would reveal the write token.
  if (secrets.write === undefined || secrets.write !== secrets.read) return secrets;
  throw new ValueError("write and read must have different secret keys");
}
