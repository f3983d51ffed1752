import { assert, assertEquals, assertThrows } from "@std/assert";
import * as fc from "fast-check";
import { S3Error } from "../../src/base/errors.ts";
import {
  checkKey,
  compareUtf8,
  invalidBucketName,
  isBucketName,
  isKey,
  prefixEnd,
} from "../../src/store/names.ts";

const encoder = new TextEncoder();

/** Generates strings that often contain the boundary code points of UTF-8 and UTF-16. */
const nastyText = fc.string({
  unit: fc.constantFrom(
    "\0",
    "a",
    "b",
    "\x7f",
    "\x80",
    "\u07ff",
    "\u0800",
    "\ud7ff",
    "\ue000",
    "\uffff",
    "\u{10000}",
    "\u{10ffff}",
  ),
  maxLength: 8,
});

Deno.test("valid bucket names are accepted", () => {
  const allowed = [
    "abc",
    "a-b",
    "a.b",
    "123",
    "1.2.3",
    "a--b",
    "my.bucket-1",
    "amzn-s3-demo-bucket",
    "x".repeat(63),
  ];
  for (const name of allowed) assert(isBucketName(name), name);
});

Deno.test("invalid bucket names are rejected", () => {
  const refused = [
    "",
    "ab",
    "x".repeat(64),
    "Abc",
    "a_b",
    "a b",
    "a/b",
    "-ab",
    "ab-",
    ".ab",
    "ab.",
    "a..b",
    "a.-b",
    "a-.b",
    "192.168.5.4",
    "999.999.999.999",
    "xn--abc",
    "sthree-abc",
    "abc-s3alias",
    "abc--ol-s3",
    "abc--x-s3",
    "abc.mrap",
    "..",
    "abc\n",
    "äbc",
    "abc--table-s3",
  ];
  for (const name of refused) assert(!isBucketName(name), JSON.stringify(name));
});

Deno.test("valid keys are accepted", () => {
  const accepted = [
    "a",
    "/",
    "a/",
    "a//b",
    "./a",
    "a/.",
    "...",
    "a..b",
    "..a/b..",
    "\0\n",
    "é".repeat(512),
    "\u{1f600}".repeat(256),
  ];
  for (const key of accepted) {
    checkKey(key);
    assert(isKey(key), JSON.stringify(key));
  }
});

Deno.test("invalid keys are rejected with the right error code", () => {
  const refused: readonly (readonly [string, string])[] = [
    ["", "InvalidArgument"],
    ["..", "InvalidArgument"],
    ["../a", "InvalidArgument"],
    ["a/../b", "InvalidArgument"],
    ["a/..", "InvalidArgument"],
    ["\ud800", "InvalidArgument"],
    ["a\udc00", "InvalidArgument"],
    ["a".repeat(1025), "KeyTooLongError"],
    ["é".repeat(512) + "a", "KeyTooLongError"],
  ];
  for (const [key, code] of refused) {
    assertEquals(assertThrows(() => checkKey(key), S3Error).code, code);
    assert(!isKey(key));
  }
});

Deno.test("compareUtf8 is the order of the encoded bytes", () => {
  fc.assert(
    fc.property(
      nastyText,
      nastyText,
      (a, b) => Math.sign(compareUtf8(a, b)) === compareBytes(encoder.encode(a), encoder.encode(b)),
    ),
    { numRuns: 2000 },
  );
});

Deno.test("prefixEnd bounds exactly the strings that start with the prefix", () => {
  fc.assert(
    fc.property(nastyText, nastyText, fc.boolean(), (prefix, other, glue) => {
      const text = glue ? prefix + other : other;
      const end = prefixEnd(prefix);
      const within = compareUtf8(prefix, text) <= 0 &&
        (end === undefined || compareUtf8(text, end) < 0);
      return within === text.startsWith(prefix);
    }),
    { numRuns: 2000 },
  );
});

function compareBytes(a: Uint8Array, b: Uint8Array): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const difference = (a[i] ?? 0) - (b[i] ?? 0);
    if (difference !== 0) return Math.sign(difference);
  }
  return Math.sign(a.length - b.length);
}

Deno.test("an invalid bucket name is refused with a rule that it breaks", () => {
  const rules = {
    "logs--x-s3": "end with --x-s3",
    "xn--logs": "begin with xn--",
    "10.0.0.1": "IP address",
    "logs..old": "next to a dot",
    "logs-": "end with a letter or digit",
  };
  for (const [name, rule] of Object.entries(rules)) {
    assertEquals(isBucketName(name), false);
    assertThrows(
      () => {
        throw invalidBucketName(name);
      },
      S3Error,
      rule,
    );
  }
});
