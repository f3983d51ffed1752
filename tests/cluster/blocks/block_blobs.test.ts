import { assertEquals } from "@std/assert";
import { MiB } from "../../../src/base/limits.ts";
import { BlockBlobs } from "../../../src/cluster/blocks/blobs/block_blobs.ts";
import { patternBytes } from "../../support/bytes.ts";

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

Deno.test("repeated short ranges of an object with one block read only a piece", async () => {
  const whole = patternBytes(MiB);
  const reads = [];
  const read = (start, end) => (reads.push(end - start), Promise.resolve(whole.slice(start, end)));
  const exchange = {
    fetch: () => read(0, MiB),
    fetchSpan: (_hash, { start, end }) => read(start, end),
  };
  const intake = { exchange, leaseMs: 400, timers: { elapsed: () => 0, after: () => () => {} } };
  const blobs = new BlockBlobs({ exchange, intake });
  const open = (purpose) =>
    blobs.open({ size: MiB }, { blocks: [{ hash: "a", size: MiB }] }, purpose);
  for (const start of [5, 500_000, 900_000]) {
    using object = await open("download");
    const bytes = await new Response(object.body({ start, end: start + 99 })).bytes();
    assertEquals(bytes, whole.slice(start, start + 100));
  }
  assertEquals(reads, [MiB, 16_384, 16_384]);

  // Only an object whose whole block has been read counts as verified.
  using download = await open("download");
  using check = await open("verification");
  assertEquals([download.isVerified, check.isVerified], [false, true]);
});
