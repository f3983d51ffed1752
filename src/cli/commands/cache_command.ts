/** `zs3 cache`: manages the caches of a running server. */

import { CACHE_STATS_PATH, type CacheStatsReport } from "../../api/admin/cache_stats.ts";
import type {
  ClearedBatch,
  CreatedCache,
  RemovedBatch,
} from "../../api/admin/caches/cache_types.ts";
import { toolNameOf } from "../../api/admin/caches/tool_settings.ts";
import { count, formatBytes } from "../../base/quantities.ts";
import type { Config } from "../../server/config/config.ts";
import type { Print } from "../print.ts";
import { callAdminEndpoint, postCommand } from "./admin_client.ts";
import { createdLines, listLines, statsLines } from "./cache_lines.ts";

/** Returns the exit code. Throws StartError if the server refuses the action. */
export async function runCacheCommand(config: Config, print: Print, warn: Print): Promise<number> {
  const [action, name] = config.operands;
  const show = (json: unknown, lines: readonly string[]) =>
    print(config.check.isJson ? JSON.stringify(json) : lines.join("\n"));
  if (action === "create") {
    const request = { ...config.cacheRequest, origin: config.serverUrl };
    const created = await postCommand<CreatedCache>(config, "caches/create", request);
    const { cacheTool } = config;
    const settings = created.settings.filter((each) =>
      !cacheTool || toolNameOf(each) === cacheTool
    );
    const cache = { ...created, settings };
    const isRotated = config.cacheRequest?.rotates === true && cache.outcome !== "created";
    show(cache, createdLines(cache, isRotated));
    cache.warnings.forEach(warn);
    return 0;
  }
  if (action === "clear") {
    const { objects, bytes, locked } = sum(await postBatches(config, "clear"));
    const rest = locked === 0 ? "" : `, but ${count(locked, "locked object")} could not be deleted`;
    const line = `deleted ${describeEntries(objects, bytes)} from the cache ${name}${rest}`;
    show({ name, objects, bytes, locked }, [line]);
    return locked === 0 ? 0 : 1;
  }
  if (action === "remove") {
    const batches = await postBatches<RemovedBatch>(config, "remove");
    const { objects, bytes } = sum(batches);
    const accessKeys = batches.flatMap((batch) => batch.accessKeys);
    const isBucketDeleted = batches.some((batch) => batch.isBucketDeleted);
    const warnings = batches.flatMap((batch) => batch.warnings);
    show({ name, objects, bytes, accessKeys, isBucketDeleted, warnings }, [
      isBucketDeleted
        ? `removed the cache ${name} with ${describeEntries(objects, bytes)}`
        : `deleted ${describeEntries(objects, bytes)}`,
      ...accessKeys.map((key) => `removed the access key ${key}`),
    ]);
    warnings.forEach(warn);
    return 0;
  }
  const query = name === undefined ? "" : `?bucket=${encodeURIComponent(name)}`;
  const report = await callAdminEndpoint<CacheStatsReport>(config, "GET", CACHE_STATS_PATH + query);
  if (action === "stats") show(report, statsLines(report));
  else {
    const caches = report.caches.map(({ bucket, sizeBytes, usedBytes, unusedSeconds }) => (
      { name: bucket, sizeBytes, usedBytes, unusedSeconds }
    ));
    show(caches, listLines(report));
  }
  return 0;
}

async function postBatches<Batch extends ClearedBatch>(
  config: Config,
  action: "clear" | "remove",
): Promise<Batch[]> {
  const [, name] = config.operands;
  const batches: Batch[] = [];
  do {
    const request = { name, after: batches.at(-1)?.next };
    batches.push(await postCommand<Batch>(config, `caches/${action}`, request));
  } while (batches.at(-1)?.next !== undefined);
  return batches;
}

function sum(batches: readonly ClearedBatch[]): ClearedBatch {
  const total = (field: "objects" | "bytes" | "locked") =>
    batches.reduce((sum, batch) => sum + batch[field], 0);
  return { objects: total("objects"), bytes: total("bytes"), locked: total("locked") };
}

function describeEntries(objects: number, bytes: number): string {
  return `${count(objects, "entry", "entries")} (${formatBytes(bytes)})`;
}
