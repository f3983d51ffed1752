import { assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import {
  CHECKSUM_ALGORITHMS,
  type ChecksumAlgorithm,
  checksumHeaderName,
  checksumOf,
  combineFullObject,
  compositeChecksum,
  defaultChecksumType,
  findAlgorithm,
  findAlgorithmOfHeader,
  isChecksumTypeAllowed,
  openDigest,
  parseChecksumValue,
} from "../../../src/base/hashes/checksum.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { patternBytes } from "../../support/bytes.ts";

const CRCS: readonly ChecksumAlgorithm[] = ["CRC32", "CRC32C", "CRC64NVME"];

const LONG = "0123456789".repeat(200);

// The test vectors come from the CRC catalogue
// (https://reveng.sourceforge.io/crc-catalogue/all.htm), RFC 1321 and FIPS 180. The xxHash values
// come from awscrt.checksums.XXHash, which the AWS SDKs use.
const KNOWN = [
  ["CRC32", "123456789", "cbf43926"],
  ["CRC32", "", "00000000"],
  ["CRC32C", "123456789", "e3069283"],
  ["CRC32C", "", "00000000"],
  ["CRC64NVME", "123456789", "ae8b14860a799888"],
  ["CRC64NVME", "", "0000000000000000"],
  ["MD5", "abc", "900150983cd24fb0d6963f7d28e17f72"],
  ["SHA1", "abc", "a9993e364706816aba3e25717850c26c9cd0d89d"],
  ["SHA256", "abc", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"],
  [
    "SHA512",
    "abc",
    "ddaf35a193617abacc417349ae20413112e6fa4e89a97ea20a9eeee64b55d39a2192992a274fc1a836ba3c23a3feebbd454d4423643ce80e2a9ac94fa54ca49f",
  ],
  ["XXHASH64", "", "ef46db3751d8e999"],
  ["XXHASH64", "123456789", "8cb841db40e6ae83"],
  ["XXHASH64", LONG, "eaf5f7914da2444c"],
  ["XXHASH3", "", "2d06800538d394c2"],
  ["XXHASH3", "123456789", "72dcb18b67a17dff"],
  ["XXHASH3", LONG, "bb5c092b45e50578"],
  ["XXHASH128", "", "99aa06d3014798d86001c324468d497f"],
  ["XXHASH128", "123456789", "33119477ede5dcd5e9716427681d5860"],
  ["XXHASH128", LONG, "58d8a6bcd19127ddbb5c092b45e50578"],
] as const;

for (const [algorithm, text, hex] of KNOWN) {
  Deno.test(`${algorithm} of "${text.slice(0, 10)}"`, () => {
    const value = checksumOf(algorithm, new TextEncoder().encode(text));
    assertEquals(Uint8Array.fromBase64(value).toHex(), hex);
  });
}

const pieces = fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 8 });

function joined(chunks: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(chunks.flatMap((chunk) => [...chunk]));
}

for (const algorithm of CHECKSUM_ALGORITHMS) {
  Deno.test(`${algorithm} digests are independent when updates are interleaved`, () => {
    fc.assert(fc.property(pieces, pieces, (left, right) => {
      const a = openDigest(algorithm);
      const b = openDigest(algorithm);
      for (let at = 0; at < Math.max(left.length, right.length); at++) {
        a.update(left[at] ?? new Uint8Array(0));
        b.update(right[at] ?? new Uint8Array(0));
      }
      assertEquals(a.base64(), checksumOf(algorithm, joined(left)));
      assertEquals(b.base64(), checksumOf(algorithm, joined(right)));
    }));
  });
}

for (const algorithm of CRCS) {
  Deno.test(`${algorithm} does not depend on chunk size`, () => {
    const sizes = fc.oneof(fc.integer({ min: 0, max: 100 }), fc.integer({ min: 0, max: 100_000 }));
    fc.assert(fc.property(fc.array(sizes, { maxLength: 8 }), (sizes) => {
      const long = openDigest(algorithm);
      const short = openDigest(algorithm);
      for (const size of sizes) {
        const chunk = patternBytes(size, size);
        long.update(chunk);
        for (let at = 0; at < size; at += 5000) short.update(chunk.subarray(at, at + 5000));
      }
      assertEquals(long.base64(), short.base64());
    }));
  });

  Deno.test(`${algorithm} of concatenated pieces is derived from their CRCs`, () => {
    fc.assert(fc.property(pieces, (chunks) => {
      const parts = chunks.map((chunk) => ({
        value: checksumOf(algorithm, chunk),
        size: chunk.length,
      }));
      assertEquals(combineFullObject(algorithm, parts), checksumOf(algorithm, joined(chunks)));
    }));
  });
}

Deno.test("hashes can't be combined", () => {
  assertThrows(() => combineFullObject("SHA256", []), RangeError);
});

Deno.test("a composite checksum covers the concatenated binary checksums", () => {
  const values = ["AQIDBA==", "BQYHCA=="];
  const raw = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
  assertEquals(compositeChecksum("CRC32", values), `${checksumOf("CRC32", raw)}-2`);
  assertEquals(compositeChecksum("SHA1", values), `${checksumOf("SHA1", raw)}-2`);
});

Deno.test("names map to algorithms and back", () => {
  for (const algorithm of CHECKSUM_ALGORITHMS) {
    assertEquals(findAlgorithmOfHeader(checksumHeaderName(algorithm)), algorithm);
    assertEquals(findAlgorithm(algorithm.toLowerCase()), algorithm);
  }
  assertEquals(checksumHeaderName("CRC64NVME"), "x-amz-checksum-crc64nvme");
  assertEquals(findAlgorithmOfHeader("x-amz-checksum-type"), undefined);
  assertEquals(findAlgorithm("toString"), undefined);
});

Deno.test("values must be base64 of the right length", () => {
  for (const algorithm of CHECKSUM_ALGORITHMS) {
    const value = checksumOf(algorithm, new Uint8Array(1));
    assertEquals(parseChecksumValue(algorithm, value), value);
  }
  const wrong = [
    "",
    "AAAAAA",
    "AAAAAA=",
    "AAAAAB==",
    "AAAAAAA=",
    "AAAA",
    "AA AAAA==",
    "!AAAAA==",
    "AAAAAA==-1",
  ];
  for (const value of wrong) {
    const error = assertThrows(() => parseChecksumValue("CRC32", value), S3Error);
    assertEquals([value, error.code], [value, "InvalidRequest"]);
  }
});

Deno.test("each algorithm restricts the checksum types of a multipart upload", () => {
  const table = CHECKSUM_ALGORITHMS.map((algorithm) => [
    algorithm,
    defaultChecksumType(algorithm),
    isChecksumTypeAllowed(algorithm, "COMPOSITE"),
    isChecksumTypeAllowed(algorithm, "FULL_OBJECT"),
  ]);
  assertEquals(table, [
    ["CRC32", "COMPOSITE", true, true],
    ["CRC32C", "COMPOSITE", true, true],
    ["CRC64NVME", "FULL_OBJECT", false, true],
    ["MD5", "COMPOSITE", true, false],
    ["SHA1", "COMPOSITE", true, false],
    ["SHA256", "COMPOSITE", true, false],
    ["SHA512", "COMPOSITE", true, false],
    ["XXHASH128", "COMPOSITE", true, false],
    ["XXHASH3", "COMPOSITE", true, false],
    ["XXHASH64", "COMPOSITE", true, false],
  ]);
});
