/** Tests when `HardQuota` recounts a bucket, and when it relies on its estimate. */

import { assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { HardQuota } from "../../../src/jobs/quotas/hard_quota.ts";

const QUOTA = { bytes: 100, whenFull: "refuse" };
const LISTING_MS = 100;

/** A bucket with a slow listing, on a virtual clock. Its first object holds all bytes. */
class Bucket {
  bytes = 0;
  listings = 0;
  nowMs = 0;

  constructor({ objects = 1, uploads = 0 } = {}) {
    const store = {
      listUploads: () => ({ entries: Array(uploads).fill({ kind: "upload", upload: {} }) }),
      listParts: () => Promise.resolve({ parts: [] }),
      listVersions: () => {
        this.listings++;
        this.nowMs += LISTING_MS;
        const entries = Array.from({ length: objects }, (_, index) => (
          { kind: "object", object: { key: `${index}`, size: index === 0 ? this.bytes : 0 } }
        ));
        this.onListed?.();
        return { entries };
      },
    };
    const timers = {
      elapsed: () => this.nowMs,
      after: (ms, callback) => {
        this.nowMs += ms;
        queueMicrotask(callback);
        return () => {};
      },
    };
    this.quota = new HardQuota({ store, bucket: "bkt", timers, search: (count) => count() });
  }

  async write(bytes) {
    using reservation = await this.quota.reserve(QUOTA, bytes);
    reservation.fill();
    this.bytes += bytes;
  }

  assertRefuses(bytes) {
    return assertRejects(() => this.write(bytes), S3Error, "quota exceeded");
  }
}

Deno.test("a small bucket is counted before a refusal, even if the last count was slow", async () => {
  const bucket = new Bucket({ objects: 1000, uploads: 20 });
  await bucket.write(100);
  bucket.bytes = 0; // An aborted upload frees space without a report.
  await bucket.write(100);
  assertEquals(bucket.nowMs, 2 * LISTING_MS + 500);
  await bucket.assertRefuses(1);
});

Deno.test("a large bucket is not counted again until that is due", async () => {
  for (const size of [{ objects: 1001 }, { uploads: 21 }]) {
    const bucket = new Bucket(size);
    await bucket.write(100);
    await bucket.assertRefuses(1);
    assertEquals(bucket.listings, 1);
    bucket.bytes = 0;
    bucket.nowMs += 20 * LISTING_MS;
    await bucket.write(100);
  }
});

Deno.test("concurrent writes to a full bucket share one count", async () => {
  const bucket = new Bucket();
  await bucket.write(100);
  await Promise.all(Array.from({ length: 50 }, () => bucket.assertRefuses(1)));
  assertEquals(bucket.listings, 2);
});

Deno.test("a write during a background count cannot exceed the quota", async () => {
  const bucket = new Bucket();
  await bucket.write(100);
  bucket.nowMs += 1000 * LISTING_MS;
  await Promise.all([bucket.quota.refresh(), bucket.assertRefuses(100)]);
  await bucket.assertRefuses(1);
});

Deno.test("a deletion during a background count of a large bucket makes room", async () => {
  const bucket = new Bucket({ objects: 1001 });
  await bucket.write(100);
  bucket.nowMs += 1000 * LISTING_MS;
  bucket.onListed = () => {
    bucket.quota.free(bucket.bytes);
    bucket.bytes = 0;
  };
  await Promise.all([bucket.quota.refresh(), bucket.write(100)]);
  assertEquals(bucket.bytes, 100);
});
