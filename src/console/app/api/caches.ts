/** Creates, clears and removes build caches. */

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

export async function createCache(client: Client, request: CacheRequest): Promise<CreatedCache> {
  // Other machines cannot use a loopback address, so the server chooses one in that case.
  const { origin, hostname } = new URL(SERVER.url);
  const fields = { ...request, ...(!LOOPBACK.test(hostname) && { origin }) };
  return await (await client.command("caches/create", fields)).json();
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
    const response = await client.command(`caches/${action}`, { name, after });
    const batch: ClearedBatch & Partial<RemovedBatch> = await response.json();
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
