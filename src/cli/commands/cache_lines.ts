/** Formats the output of `zs3 cache create`, `list` and `stats`. */

import type { AccessKeyStats, CacheStats, CacheStatsReport } from "../../api/admin/cache_stats.ts";
import type { CreatedCache } from "../../api/admin/caches/cache_types.ts";
import { toolNameOf } from "../../api/admin/caches/tool_settings.ts";
import { alignColumns, oneLine } from "../../base/one_line.ts";
import { count, formatBytes, formatDuration } from "../../base/quantities.ts";

const NO_CACHE = "there is no cache: `zs3 cache create NAME --size=50G` creates one";

export function createdLines(cache: CreatedCache, isRotated: boolean): string[] {
  const { name, url, bytes, unusedMs, outcome, writeToken, readToken, settings } = cache;
  const change = {
    created: `created the cache ${name}`,
    converted: `the bucket ${name} is now a cache`,
    updated: `updated the cache ${name}`,
    unchanged: `the cache ${name} exists`,
  }[outcome];
  const expiry = unusedMs
    ? `, entries expire ${formatDuration(unusedMs)} after their last use`
    : "";
  return [
    `${change}: ${formatBytes(bytes)}${expiry}`,
    ...(cache.dropsUnsent ? ["when it is full, it drops unsent files too (drop-unsent)"] : []),
    ...(isRotated ? ["replaced both tokens: the old ones no longer work"] : []),
    "",
    `URL          ${url}`,
    `write token  ${writeToken}  (for trusted builds)`,
    `read token   ${readToken}   (for pull requests)`,
    "",
    "The settings below contain the write token. Do not commit them.",
    ...(new Set(settings.map(toolNameOf)).size > 1
      ? ["Add --tool=NAME, such as --tool=gradle, to see only one tool."]
      : []),
    ...settings.flatMap(({ tool, place, text }) => ["", `## ${tool}, ${place}`, text]),
  ];
}

export function listLines({ caches }: CacheStatsReport): string[] {
  if (caches.length === 0) return [NO_CACHE];
  return alignColumns([
    ["cache", "size", "used", "expiry if unused"],
    ...caches.map((cache) => [
      cache.bucket,
      formatBytes(cache.sizeBytes),
      describeUse(cache),
      cache.unusedSeconds === null ? "never" : formatDuration(cache.unusedSeconds * 1000),
    ]),
  ]);
}

export function statsLines({ caches, scope }: CacheStatsReport): string[] {
  if (caches.length === 0) return [NO_CACHE];
  return [...caches.flatMap((cache) => [...cacheLines(cache), ""]), scope];
}

function cacheLines(cache: CacheStats): string[] {
  const { hitRate, evictions, evictedAgeSeconds: age, unusedSeconds, accessKeys } = cache;
  const figures = [
    ["hits", `${cache.hits}`],
    ["misses", `${cache.misses}`],
    ["hit rate", hitRate === null ? "none yet" : percent(hitRate)],
    ["refused", describeRefused(cache)],
    ["served", formatBytes(cache.servedBytes)],
    ["used", `${describeUse(cache)} of ${formatBytes(cache.sizeBytes)}`],
    ["evicted", `${count(evictions, "entry", "entries")} (${formatBytes(cache.evictedBytes)})`],
    ["evicted age", age === null ? "none yet" : `${formatDuration(age * 1000)} since last use`],
    ...(unusedSeconds === null ? [] : [["expired", count(cache.expirations, "entry", "entries")]]),
  ];
  const keys = [["access key", "requests", "received", "sent"], ...accessKeys.map(accessKeyRow)];
  const table = (rows: string[][]) => alignColumns(rows).map((line) => `  ${line}`);
  const keyLines = accessKeys.length === 0 ? [] : ["", ...table(keys)];
  return [`cache ${cache.bucket}`, ...table(figures), ...keyLines];
}

function accessKeyRow(stats: AccessKeyStats): string[] {
  const { accessKey, user, requests, receivedBytes, sentBytes, unmeasuredRequests } = stats;
  const bound = unmeasuredRequests === 0 ? "" : "at least ";
  return [
    oneLine(user === null || user === accessKey ? accessKey : `${accessKey} (${user})`),
    `${requests}`,
    bound + formatBytes(receivedBytes),
    bound + formatBytes(sentBytes),
  ];
}

function describeRefused({ refused }: CacheStats): string {
  return refused === 0 ? "0" : `${refused} (check the tokens; the server's log has each reason)`;
}

function describeUse({ usedBytes, fill }: CacheStats): string {
  return usedBytes === null || fill === null
    ? "unknown"
    : `${formatBytes(usedBytes)} (${percent(fill)})`;
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)}%`;
}
