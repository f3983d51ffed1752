/** Creates, clears and removes build caches, and reads their statistics. */

import type { CacheStatsReport } from "../../../api/admin/cache_stats.ts";
import type {
  CacheRequest,
  ClearedBatch,
  CreatedCache,
  RemovedBatch,
} from "../../../api/admin/caches/cache_types.ts";
import type { Client } from "./client.ts";
import { SERVER } from "./server.ts";

export interface Cleared extends Omit<ClearedBatch, "next"> {
  readonly isBucketDeleted: boolean;
  readonly warnings: readonly string[];
}

const LOOPBACK = /^(?:localhost|127\.[\d.]+|\[::1\])$/;

/** Reads all caches, or one cache with its history. */
export async function readCacheStats(
  client: Client,
  bucket: string | undefined,
  signal: AbortSignal,
): Promise<CacheStatsReport> {
  return await (await client.send({ path: "/_zs3/cache-stats", query: { bucket }, signal })).json();
}

export function createCache(client: Client, request: CacheRequest): Promise<CreatedCache> {
  // Other machines cannot use a loopback address, so the server chooses one in that case.
  const { origin, hostname } = new URL(SERVER.url);
  return command(client, "create", { ...request, ...(!LOOPBACK.test(hostname) && { origin }) });
}

/**
 * Deletes a cache's entries batch by batch, and for "remove" also its bucket and access keys.
 * `report` receives the totals after each batch.
 */
export async function clearCache(
  client: Client,
  name: string,
  action: "clear" | "remove",
  signal: AbortSignal,
  report: (total: Cleared) => void,
): Promise<Cleared> {
  let total: Cleared = { objects: 0, bytes: 0, locked: 0, isBucketDeleted: false, warnings: [] };
  let after: string | undefined;
  do {
    signal.throwIfAborted();
    const batch: ClearedBatch & Partial<RemovedBatch> = await command(client, action, {
      name,
      after,
    });
    total = {
      objects: total.objects + batch.objects,
      bytes: total.bytes + batch.bytes,
      locked: total.locked + batch.locked,
      isBucketDeleted: batch.isBucketDeleted === true,
      warnings: [...total.warnings, ...batch.warnings ?? []],
    };
    report(total);
    after = batch.next;
  } while (after !== undefined);
  return total;
}

async function command<Result>(client: Client, name: string, fields: object): Promise<Result> {
  const headers = { "x-zs3-command": "1" };
  const request = { method: "POST", path: `/_zs3/caches/${name}`, headers };
  return await (await client.send({ ...request, body: JSON.stringify(fields) })).json();
}
