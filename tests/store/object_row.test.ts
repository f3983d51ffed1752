import { assertEquals, assertStrictEquals } from "@std/assert";
import {
  bucketInfo,
  bucketRow,
  decodeMeta,
  encodeMeta,
  ListedObject,
} from "../../src/store/rows/object_row.ts";
import type { Checksum, ObjectMeta } from "../../src/store/object_store.ts";

const PLAIN: ObjectMeta = { headers: {}, user: {}, tags: {}, acl: "private" };
const CHECKSUM: Checksum = { algorithm: "CRC32", type: "FULL_OBJECT", value: "AAAAAA==" };

const METAS: readonly ObjectMeta[] = [
  PLAIN,
  { ...PLAIN, checksum: CHECKSUM },
  { ...PLAIN, headers: { "content-type": "text/plain" } },
  { ...PLAIN, headers: { "content-type": "text/plain" }, checksum: CHECKSUM },
  { ...PLAIN, headers: { "content-type": "text/plain" }, checksum: { ...CHECKSUM, value: "B" } },
  { ...PLAIN, user: { c: "{" }, tags: { c: "{}" }, acl: "public-read" },
  { ...PLAIN, user: { c: '"c":{' }, tags: { '"c":{': ',"c":{"x":1}}' }, checksum: CHECKSUM },
  { ...PLAIN, user: { '"c":{': '"c":{' } },
  { ...PLAIN, checksum: { value: "AAAAAB==", algorithm: "CRC32", type: "FULL_OBJECT" } },
  { ...PLAIN, checksum: { ...CHECKSUM, algorithm: "CRC32C" } },
  { ...PLAIN, checksum: { ...CHECKSUM, type: "COMPOSITE", value: "A/+AAA==-3" } },
  { ...PLAIN, checksum: { ...CHECKSUM, value: "" } },
  { ...PLAIN, checksum: { ...CHECKSUM, value: 'a"b\\' } },
  { ...PLAIN, user: { value: "mine" } },
  { ...PLAIN, user: { value: "mine" }, checksum: CHECKSUM },
];

Deno.test("metadata round-trips regardless of what was decoded before", () => {
  for (const first of METAS) {
    for (const second of METAS) {
      assertEquals(decodeMeta(encodeMeta(first)), first);
      assertEquals(decodeMeta(encodeMeta(second)), second);
    }
  }
});

Deno.test("objects that differ only in their checksums keep their own values", () => {
  const metas = ["AAAAAA==", "AAAAAQ=="].map((value) => (
    { ...PLAIN, checksum: { ...CHECKSUM, value } }
  ));
  const decoded = metas.map((meta) => decodeMeta(encodeMeta(meta)));
  assertEquals(decoded, metas);
  assertStrictEquals(decoded[0]?.user, decoded[1]?.user, "the rest was parsed twice");
});

Deno.test("the metadata of a listed object is decoded once", () => {
  const meta = { ...PLAIN, checksum: CHECKSUM };
  const row = ["key", "etag", 1, 0, 0, null, encodeMeta(meta), null, null] as const;
  const object = new ListedObject("bkt", row, false);
  assertEquals(object.meta, meta);
  assertStrictEquals(object.meta, object.meta);
});

Deno.test("the settings of a cached bucket row are parsed once", () => {
  const settings = { lifecycle: "[]" };
  const none = { owner: undefined, region: undefined, policy: undefined, cors: undefined };
  const info = { ...none, name: "bkt", createdMs: 0, acl: "private", tags: undefined };
  const row = bucketRow({ ...info, versioning: undefined, settings });
  const first = bucketInfo(row).settings;
  assertEquals(first, settings);
  assertStrictEquals(bucketInfo(row).settings, first);
});
