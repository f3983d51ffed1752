/** Tests the inputs of a drain's pause that the simulator's scenario `nearly full` lacks. */

import { assertEquals } from "@std/assert";
import { DiskReserve } from "../../../src/base/disk/disk_reserve.ts";
import { LIMITS, MiB } from "../../../src/base/limits.ts";
import { Registry } from "../../../src/cluster/postgres/registry.ts";

Deno.test("a drain leaves a twentieth of the disk for uploads", () => {
  const reserveWith = (freeBytes: number) => {
    const space = () => ({ totalBytes: 2000 * MiB, freeBytes, totalFiles: 1e6, freeFiles: 1e6 });
    return new DiskReserve({ space }, "/disk");
  };
  const left = 500 * MiB - reserveWith(500 * MiB).roomBytes;
  assertEquals(reserveWith(left).roomBytes, 0);
  assertEquals([99, 101].map((size) => reserveWith(left - size * MiB).isFull), [false, true]);
});

Deno.test("on PostgreSQL, only a running removed node counts as a drain", async () => {
  const hasDrain = async (isRemoved: boolean, silent: number) => {
    const own = { id: "a".repeat(40), zone: "", total_bytes: 1, silent: 0 };
    const other = { ...own, id: "b".repeat(40), is_removed: isRemoved, silent };
    const registry = new Registry({
      id: own.id,
      database: { read: () => [own, other] },
      terms: { replicas: 3, writeQuorum: 2, readQuorum: 2 },
      goneAfterMs: Infinity,
    });
    await registry.refresh();
    return registry.hasDrain;
  };
  assertEquals(await hasDrain(true, 0), true);
  assertEquals(await hasDrain(false, 0), false);
  assertEquals(await hasDrain(true, LIMITS.nodeUnreachableMs), false);
});
