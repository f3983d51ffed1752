/** Tests that records survive a round trip, and that malformed input raises PeerFault. */

import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import * as codec from "../../../src/cluster/peers/consensus/record_codec.ts";
import { decodeHash, decodeHashes } from "../../../src/cluster/transport/message_fields.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { PeerFault } from "../../../src/cluster/transport/transport.ts";
import { isKey } from "../../../src/store/names.ts";
import {
  bucketName,
  type ClusterRecord,
  objectName,
  partName,
  type RecordName,
  uploadName,
} from "../../../src/cluster/peers/records/record.ts";
import type { Json } from "../../../src/base/json.ts";
import { object, record, version } from "./bench.ts";
import { CODE_POINT } from "../../support/code_point.ts";
import { RECORD_INLINE_BYTES_MAX } from "../../../src/cluster/blocks/block.ts";
import {
  RECORD_BATCH_BYTES,
  RECORD_BATCH_MAX,
} from "../../../src/cluster/peers/consensus/record_codec.ts";

const KEY = fc.oneof(
  fc.string({ unit: CODE_POINT, minLength: 1, maxLength: 40 }),
  fc.constantFrom("\0", "\x01\x02", "__proto__", "a/\u{10ffff}", "\ufffd", " ", "é".repeat(512)),
).filter(isKey);

const NAME: fc.Arbitrary<RecordName> = fc.oneof(
  fc.constant(bucketName("bucket")),
  KEY.map((key) => objectName("b", key)),
  KEY.map((key) => uploadName("bucket", key, "AZaz09_-")),
  fc.tuple(KEY, fc.integer({ min: 1, max: 10_000 })).map(([key, n]) =>
    partName("bucket", key, "u", n)
  ),
);

const HASH = fc.integer({ min: 0, max: 2 ** 31 }).map((n) => n.toString(16).padStart(64, "0"));

const RECORD: fc.Arbitrary<ClusterRecord> = fc.record({
  name: NAME,
  number: fc.integer({ min: 0, max: 2 ** 40 }),
  isDeleted: fc.boolean(),
  value: fc.jsonValue({ maxDepth: 2 }).filter((value) => !Object.is(value, -0)),
  patch: fc.boolean(),
  blocks: fc.array(
    fc.record({ hash: HASH, size: fc.integer({ min: 1, max: LIMITS.blockBytesMax }) }),
  ),
  inline: fc.option(fc.uint8Array({ maxLength: 4095 }), { nil: undefined }),
}).map(({ name, number, isDeleted, value, patch, blocks, inline }) =>
  record(name, number, {
    isDeleted,
    data: { value: JSON.parse(JSON.stringify(value)) as Json },
    patches: patch ? { tags: { version: version(number + 1), value: { k: "v" } } } : {},
    blocks,
    inline: blocks.length > 0 || inline === undefined ? undefined : Uint8Array.from(inline),
  })
);

function wire(json: Json): Json {
  return JSON.parse(JSON.stringify(json));
}

Deno.test("codec: every record round-trips", () => {
  fc.assert(fc.property(RECORD, (given) => {
    assertEquals(codec.decodeRecord(wire(codec.encodeRecord(given))), given);
    assertEquals(codec.decodeName(wire(codec.encodeName(given))), {
      kind: given.kind,
      bucket: given.bucket,
      key: given.key,
      sub: given.sub,
    });
  }));
});

Deno.test("codec: invalid names are rejected", () => {
  const bad: Json[] = [
    null,
    "object",
    {},
    [],
    ["object"],
    ["thing", "bucket", "key"],
    ["object", "bucket", ""],
    ["object", "bucket", 5],
    ["object", "bucket", "a/../b"],
    ["object", "bucket", "\ud800"],
    ["object", "bucket", "k".repeat(1025)],
    ["object", "../etc", "key"],
    ["object", "", "key"],
    ["bucket", "bucket", "key"],
    // Each entity must have exactly one name, or an object could be listed twice.
    ["bucket", "bucket", "", "sub"],
    ["object", "bucket", "key", "sub"],
    ["upload", "bucket", "key"],
    ["upload", "bucket", "key", "a/b"],
    ["upload", "bucket", "key", "\0"],
    ["upload", "bucket", "key", "u".repeat(65)],
    ["part", "bucket", "key", "u"],
    ["part", "bucket", "key", "u/1"],
    ["part", "bucket", "key", "u/00000"],
    ["part", "bucket", "key", "u/10001"],
    ["part", "bucket", "key", "u/00001/"],
  ];
  for (const json of bad) {
    assertThrows(() => codec.decodeName(json), PeerFault, undefined, JSON.stringify(json));
  }
});

Deno.test("codec: every field of a record is validated", () => {
  const hash = "a".repeat(64);
  const good = { n: ["object", "bucket", "key"], v: version(1), d: {} };
  codec.decodeRecord(good);
  const bad: { [field: string]: Json }[] = [
    { n: null },
    { v: 5 },
    { v: version(1).slice(1) },
    { v: "G" + version(1).slice(1) },
    { d: [] },
    { d: "x" },
    { x: 1 },
    { p: [] },
    { p: { tags: [] } },
    { p: { tags: [version(1)] } },
    { p: { TAGS: [version(1), 1] } },
    { p: { tags: ["x", 1] } },
    { b: hash },
    { b: hash, z: [] },
    { b: hash, z: [0] },
    { b: hash, z: [-1] },
    { b: hash, z: [LIMITS.blockBytesMax + 1] },
    { b: hash.toUpperCase(), z: [1] },
    { b: hash + hash, z: [1] },
    { b: 5, z: [1] },
    { i: 5 },
    { i: "a".repeat(2 * RECORD_INLINE_BYTES_MAX + 1) },
  ];
  for (const change of bad) {
    const json = { ...good, ...change };
    assertThrows(() => codec.decodeRecord(json), PeerFault, undefined, JSON.stringify(change));
  }
});

Deno.test("codec: arbitrary JSON yields a record or a PeerFault", () => {
  fc.assert(fc.property(fc.jsonValue(), (json) => {
    for (const decode of [codec.decodeRecord, codec.decodeName, decodeHash]) {
      try {
        decode(json as Json);
      } catch (error) {
        assert(error instanceof PeerFault, String(error));
      }
    }
  }));
});

Deno.test("codec: list lengths are limited", () => {
  const name = ["object", "bucket", "key"];
  assertEquals(codec.decodeNames([name, name], 2).length, 2);
  assertThrows(() => codec.decodeNames([name, name, name], 2), PeerFault);
  assertThrows(() => codec.decodeRecords({}, 2), PeerFault);
  assertThrows(() => decodeHashes(["x"], 2), PeerFault);
  assertThrows(() => codec.decodeChanges([[name, "x", 1]], 2), PeerFault);
});

Deno.test("codec: batches preserve order and respect the size limit", () => {
  const blocks = Array.from({ length: 9000 }, () => ({ hash: "a".repeat(64), size: 1 }));
  const given = Array.from(
    { length: 1203 },
    (_, i) => object(`k${i}`, 1, i % 100 === 0 ? { blocks } : {}),
  );
  const batches = codec.batchRecords(given);
  assertEquals(batches.flat(), given);
  for (const batch of batches) {
    assert(batch.length <= RECORD_BATCH_MAX);
    const bytes = JSON.stringify(batch.map(codec.encodeRecord)).length;
    assert(batch.length === 1 || bytes <= RECORD_BATCH_BYTES, `${bytes} bytes`);
  }
});
