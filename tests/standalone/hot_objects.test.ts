import { assert, assertEquals } from "@std/assert";
import {
  HOT_BYTES_MAX,
  HOT_ROW_BYTES,
  HotObjects,
} from "../../src/standalone/catalog/hot_objects.ts";
import type { ObjectRow } from "../../src/store/rows/catalog_rows.ts";
import { READ_WHOLE_BYTES_MAX } from "../../src/store/hashed_body.ts";

function row(key: string): ObjectRow {
  const facts = {
    etag: "e",
    size: 1,
    modified: 1,
    mtime: 1,
    part_count: null,
    version: null,
    meta: "{}",
  };
  return { bucket: "bkt", key, ...facts };
}

Deno.test("a cached row is found until it is invalidated", () => {
  const hot = new HotObjects();
  const added = hot.add(row("a"), null, 0);
  assertEquals(hot.find("bkt", "a"), added);
  assertEquals(hot.find("bkt", "b"), undefined);
  hot.forget("bkt", "a");
  assertEquals(hot.find("bkt", "a"), undefined);
});

Deno.test("the body of an object that has changed is not cached", () => {
  const hot = new HotObjects();
  const older = hot.add(row("a"), null, 0);
  hot.forget("bkt", "a");
  const newer = hot.add(row("a"), null, 0);
  for (let read = 1; read <= 2; read++) hot.cacheBytes(older, new Uint8Array(1));
  assertEquals(hot.find("bkt", "a"), newer);
  assertEquals(newer.bytes, undefined);
});

Deno.test("a body is cached when it is read for the second time", () => {
  const hot = new HotObjects();
  const added = hot.add(row("a"), null, 0);
  hot.cacheBytes(added, new Uint8Array(2));
  assertEquals(hot.find("bkt", "a")?.bytes, undefined);
  hot.cacheBytes(added, new Uint8Array(2));
  assertEquals(hot.find("bkt", "a")?.bytes, new Uint8Array(2));
});

Deno.test("the cache evicts the least recently used entries and is bounded in count and bytes", () => {
  const hot = new HotObjects();
  hot.add(row("used"), null, 0);
  for (let n = 0; n < 3 * HOT_BYTES_MAX / HOT_ROW_BYTES; n++) {
    hot.add(row(`n${n}`), null, 0);
    assert(hot.find("bkt", "used") !== undefined);
  }
  assertEquals(hot.find("bkt", "n0"), undefined);

  const body = new Uint8Array(READ_WHOLE_BYTES_MAX);
  const bodies = 3 * HOT_BYTES_MAX / body.length;
  for (let n = 0; n < bodies; n++) {
    const added = hot.add(row(`b${n}`), null, 0);
    for (let read = 1; read <= 2; read++) hot.cacheBytes(added, body);
  }
  let kept = 0;
  for (let n = 0; n < bodies; n++) kept += hot.find("bkt", `b${n}`)?.bytes?.length ?? 0;
  assert(kept > 0 && kept <= HOT_BYTES_MAX, `${kept} bytes`);
});

Deno.test("repeated reads of more bodies than fit evict no row", () => {
  const hot = new HotObjects();
  const body = new Uint8Array(READ_WHOLE_BYTES_MAX);
  const length = 2 * HOT_BYTES_MAX / body.length;
  const all = Array.from({ length }, (_, n) => hot.add(row(`k${n}`), null, 0));
  for (const added of [...all, ...all, ...all]) hot.cacheBytes(added, body);
  assert(all.every((added) => hot.has(added) && added.bytes === undefined));
});
