/** Parses the size and the expiry of a cache, and the flags of `zs3 cache`. */

import type {
  ArtifactsRequest,
  CacheLimits,
  CacheRequest,
} from "../../api/admin/caches/cache_types.ts";
import type { Command } from "./arguments.ts";
import { parseBytes, parseDurationMs } from "./flags/values.ts";
import type { Settings } from "./settings.ts";
import { parsePart, UsageError, ValueError } from "./usage_error.ts";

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
  if (command === "artifacts") {
    const days = settings.value("days");
    if (days === undefined) throw new UsageError("artifacts create needs --days=DAYS");
    return { ...common, days };
  }
  if (command !== "cache" || action !== "create") return undefined;
  const limits = { size: settings.value("size"), unused: settings.value("unused") };
  try {
    parseCacheLimits(limits, "--");
  } catch (error) {
    throw error instanceof ValueError ? new UsageError(error.message) : error;
  }
  return { ...common, ...limits };
}
