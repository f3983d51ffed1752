import { assertEquals } from "@std/assert";
import { BlockBlobs } from "../../../src/cluster/blocks/blobs/block_blobs.ts";

Deno.test("a slow download leases its blocks, and a fast one does not", async () => {
  const time = { nowMs: 0 };
  const leases = [];
  const exchange = {
    fetch: () => Promise.resolve(new Uint8Array(1)),
    renew: (hashes) => (leases.push([time.nowMs, hashes.length]), Promise.resolve([])),
  };
  const intake = {
    exchange,
    leaseMs: 400,
    timers: { elapsed: () => time.nowMs, after: () => () => {} },
  };
  const blobs = new BlockBlobs({ exchange, intake });
  const blocks = Array.from("abcdefgh", (hash) => ({ hash, size: 1 }));
  for (const stepMs of [10, 50]) {
    time.nowMs = 0;
    using object = await blobs.open({ size: blocks.length }, { blocks });
    for await (const _ of object.body()) time.nowMs += stepMs;
  }
  assertEquals(leases, [[100, 8], [200, 8], [300, 8]]);
});
