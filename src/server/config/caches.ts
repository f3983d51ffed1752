/** Parses the size and the expiry of a cache, and the flags of `zs3 cache` and `zs3 share`. */

import type { CacheLimits, CacheRequest } from "../../api/admin/caches/cache_types.ts";
import { DAY_MS } from "../../base/quantities.ts";
import type { Command } from "./arguments.ts";
import { parseBytes, parseDurationMs } from "./flags/values.ts";
import type { Settings } from "./settings.ts";
import { UsageError, ValueError } from "./usage_error.ts";

const CREATE_FLAGS = ["size", "unused", "rotate"] as const;

/** Throws a ValueError that names the field. */
export function parseCacheLimits(
  { size, unused }: Pick<CacheRequest, "size" | "unused">,
  prefix = "",
): CacheLimits {
  const parse = (name: string, text: string | undefined, parser: (text: string) => number) => {
    try {
      return text === undefined ? undefined : parser(text);
    } catch (error) {
      if (!(error instanceof ValueError)) throw error;
      throw new ValueError(`${prefix}${name} ${error.message}, not ${JSON.stringify(text)}`);
    }
  };
  return {
    bytes: parse("size", size, parseBytes),
    unusedMs: unused === "off" ? 0 : parse("unused", unused, parseDurationMs),
  };
}

/** Returns the request of `zs3 cache create`. Throws UsageError if its flags are misplaced. */
export function parseCacheRequest(
  command: Command,
  [action, name = ""]: readonly string[],
  settings: Settings,
): CacheRequest | undefined {
  if (command !== "cache" || action !== "create") {
    const flag = CREATE_FLAGS.find((flag) => settings.findOrigin(flag) !== undefined);
    if (flag === undefined) return undefined;
    throw new UsageError(`--${flag} is a flag of cache create`);
  }
  const limits = { size: settings.value("size"), unused: settings.value("unused") };
  try {
    parseCacheLimits(limits, "--");
  } catch (error) {
    throw error instanceof ValueError ? new UsageError(error.message) : error;
  }
  return { name, ...limits, rotates: settings.value("rotate"), converts: settings.value("force") };
}

/** Returns the lifetime of a shared link. Throws UsageError. */
export function parseLinkLifetimeMs(command: Command, settings: Settings): number {
  const ms = settings.value("expires");
  if (ms !== undefined && command !== "share") throw new UsageError("--expires is a flag of share");
  return ms ?? DAY_MS;
}
