import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  CACHED_READ_BYTES_PER_MS_MIN,
  CachedReads,
  SLOW_READ_BACKOFF_FACTOR,
} from "../../../src/base/disk/cached_reads.ts";
import { RESPONSE_CHUNK_BYTES_MIN } from "../../../src/base/http/chunk_stream.ts";

const BUFFER = new Uint8Array(RESPONSE_CHUNK_BYTES_MIN);
const CACHED_MS = BUFFER.length / CACHED_READ_BYTES_PER_MS_MIN / 2;

/** Returns a file on a virtual clock, each of whose reads takes `readMs`. */
function openDisk(readMs: number) {
  const disk = {
    readMs,
    nowMs: 0,
    blockedMs: 0,
    readSync() {
      disk.blockedMs += disk.readMs;
      disk.nowMs += disk.readMs;
      return BUFFER.length;
    },
    read() {
      disk.nowMs += disk.readMs;
      return Promise.resolve(BUFFER.length);
    },
  };
  return { disk, reads: new CachedReads(() => disk.nowMs) };
}

Deno.test("reads from the page cache are synchronous", () => {
  const { disk, reads } = openDisk(CACHED_MS);
  for (let n = 0; n < 100; n++) assertEquals(reads.read(disk, BUFFER), BUFFER.length);
});

Deno.test("an SSD or a hard disk blocks the thread only for a small share of the time", async () => {
  for (const readMs of [0.125, 15]) {
    const { disk, reads } = openDisk(readMs);
    for (let n = 0; n < 1000; n++) assertEquals(await reads.read(disk, BUFFER), BUFFER.length);
    assertEquals(disk.blockedMs / disk.nowMs, 1 / SLOW_READ_BACKOFF_FACTOR);
  }
});

Deno.test("reads become synchronous again after the disk has recovered", () => {
  const { disk, reads } = openDisk(15);
  reads.read(disk, BUFFER);
  disk.readMs = CACHED_MS;
  assert(reads.read(disk, BUFFER) instanceof Promise);
  disk.nowMs = 15 * SLOW_READ_BACKOFF_FACTOR;
  assertEquals(reads.read(disk, BUFFER), BUFFER.length);
});

Deno.test("a read that fails slowly makes the next ones asynchronous too", () => {
  const { disk, reads } = openDisk(1000);
  const readSync = () => {
    disk.readSync();
    throw new Error("EIO");
  };
  assertThrows(() => reads.read({ ...disk, readSync }, BUFFER), Error, "EIO");
  assert(reads.read(disk, BUFFER) instanceof Promise);
});
