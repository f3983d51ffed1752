/**
 * Tests that every valid key is a distinct object, and that keys are listed in UTF-8 byte order.
 */

import { assertEquals } from "@std/assert";
import { compareUtf8, isKey } from "../../../src/store/names.ts";
import type { ObjectStore } from "../../../src/store/object_store.ts";
import {
  assertCode,
  assertNames,
  at,
  BUCKET,
  listNames,
  put,
  readText,
  type Suite,
} from "./support.ts";

/** Keys that a file system, an XML document, a URL or a careless sort would confuse or lose. */
const NASTY_KEYS: readonly string[] = [
  // Files and directories with the same name, and empty path components.
  "a",
  "a/",
  "a//",
  "a//b",
  "a/b",
  "a/b/",
  "a/b/c",
  "/",
  "//",
  "/a",
  "a/b//c/",
  // Names that are special in file systems or URLs.
  ".",
  "./",
  "./a",
  "a/.",
  "a/./b",
  "...",
  ".hidden",
  "~",
  "C:\\dir\\file",
  "a\\b",
  "a:b",
  "con",
  "nul.txt",
  " ",
  " a",
  "a ",
  "a.",
  "a?b",
  "a#b",
  "a%b",
  "a%2Fb",
  "a%2fb",
  "%",
  "%00",
  "+",
  "a+b",
  "a b",
  "a&b=c;d",
  "*",
  "a|b",
  // The escape sequence that zs3 uses in file names.
  "%~",
  "%~/a",
  "%~=a",
  "%~=a/b",
  "%~_a",
  "%~+a",
  "a/%~",
  "a/%~=b",
  "%25~",
  // Control characters, XML syntax and quotes.
  "\0",
  "\x01",
  "a\nb",
  "a\rb",
  "a\tb",
  "\x1b[31m",
  "\x7f",
  "<&>\"'",
  "]]>",
  "&amp;",
  "{}$`",
  // Unicode normalization forms, letter case, and code points around the surrogate range.
  "é",
  "e\u0301",
  "A",
  "É",
  "ß",
  "日本/語",
  "\ud7ff",
  "\ue000",
  "\uffff",
  "\ufffd",
  "\u{10000}",
  "\u{1f600}",
  "\u{10ffff}",
  "\u2028",
  // Long components and long keys.
  "x".repeat(254),
  "x".repeat(255),
  "x".repeat(256),
  "x".repeat(256) + "/y",
  "x".repeat(1024),
  "é".repeat(128),
  "\u{1f600}".repeat(256),
  "%".repeat(1024),
  "\x01".repeat(1024),
];

const DEEP_KEYS: readonly string[] = [
  "y/".repeat(512),
  "/".repeat(1024),
  "y/".repeat(300) + "z".repeat(424),
];

export function keyTests(suite: Suite): void {
  suite.testInBucket(
    "unusual keys are stored side by side as distinct objects",
    (store) => assertDistinct(store, NASTY_KEYS),
  );

  // Under Wine 8, this test takes about ten minutes.
  if (!Deno.env.has("WINEPREFIX")) {
    suite.testInBucket(
      "keys with hundreds of levels are stored side by side with unusual keys",
      (store) => assertDistinct(store, [...NASTY_KEYS, ...DEEP_KEYS]),
    );
  }

  suite.testInBucket("deleting keys in any order affects no other key", async (store) => {
    const keys = NASTY_KEYS.slice(0, 30);
    for (const order of [keys, keys.toReversed()]) {
      for (const key of keys) await put(store, key, `of ${key}`);
      const left = new Set(keys);
      for (const key of order) {
        await store.delete(at(key));
        left.delete(key);
        assertNames(await listNames(store), [...left].sort(compareUtf8), `without ${key}`);
      }
    }
    await store.deleteBucket(BUCKET);
  });

  suite.testInBucket(
    "a key and the keys below it can be written and deleted in any order",
    async (store) => {
      const chain = ["a", "a/b", "a/b/c", "a/b/c/d"];
      for (const made of permutations(chain)) {
        for (const key of made) await put(store, key, `of ${key}`);
        for (const key of chain) assertEquals(await readText(store, key), `of ${key}`, `${made}`);
        const [first = "", second = "", ...others] = made;
        await store.delete(at(first));
        await put(store, second, `again ${second}`);
        assertEquals(await readText(store, second), `again ${second}`, `${made}`);
        for (const key of others) assertEquals(await readText(store, key), `of ${key}`, `${made}`);
        for (const key of chain) await store.delete(at(key));
        assertEquals(await listNames(store), []);
      }
    },
  );

  suite.testInBucket("a directory is not an object", async (store) => {
    await put(store, "dir/sub/a", "x");
    for (const key of ["dir", "dir/", "dir/sub", "dir/sub/", "di", "dir/sub/a/"]) {
      await assertCode(store.head(at(key)), "NoSuchKey");
      await store.delete(at(key));
    }
    assertEquals(await listNames(store), ["dir/sub/a"]);
  });

  suite.testInBucket("a key that ends with a slash has bytes and metadata", async (store) => {
    await put(store, "dir/", "", {
      meta: { headers: { "content-type": "application/x-directory" } },
    });
    await put(store, "dir", "file");
    assertEquals((await store.head(at("dir/"))).meta.headers, {
      "content-type": "application/x-directory",
    });
    assertEquals(await readText(store, "dir"), "file");
    await put(store, "dir/", "not empty");
    assertEquals(await readText(store, "dir/"), "not empty");
  });

  Deno.test("the unusual test keys are valid and distinct", () => {
    const keys = [...NASTY_KEYS, ...DEEP_KEYS];
    assertEquals(keys.filter((key) => !isKey(key)), []);
    assertEquals(new Set(keys).size, keys.length);
  });
}

function permutations<T>(items: readonly T[]): T[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, index) =>
    permutations(items.toSpliced(index, 1)).map((rest) => [item, ...rest])
  );
}

async function assertDistinct(store: ObjectStore, all: readonly string[]): Promise<void> {
  // On macOS, a standalone server refuses the keys whose paths would be too long.
  const keys = Deno.build.os === "darwin" ? all.filter((key) => key.length < 512) : all;
  for (const key of keys) {
    const info = await put(store, key, `of ${key}`);
    assertEquals(info.key, key);
  }
  assertNames(await listNames(store), keys.toSorted(compareUtf8));
  for (const key of keys) {
    assertEquals((await store.head(at(key))).key, key);
    assertEquals(await readText(store, key), `of ${key}`);
  }
}
