import { Buffer } from "node:buffer";
import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import {
  directoryToPrefix,
  keyToAliasPath,
  keyToPath,
  keyToPortablePath,
  pathToKey,
} from "../../src/standalone/files/key_path.ts";
import { isPortableName } from "../../src/base/disk/disk_names.ts";
import { isKey } from "../../src/store/names.ts";
import { CODE_POINT } from "../support/code_point.ts";

/** Key fragments that exercise every rule and boundary of the mapping. */
const piece = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.constantFrom(
      "a",
      "b",
      "/",
      "//",
      ".",
      "..",
      "%",
      "~",
      "%~",
      "%~_",
      "%~+",
      "%~=",
      "%25",
    ),
  },
  {
    weight: 2,
    arbitrary: fc.constantFrom("\0", "\n", "\x1f", "\x7f", "é", "€", "\u{1f600}", "\uffff"),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(
      fc.constantFrom("x", "%", "\x01", "é", "\u{1f600}"),
      fc.integer({ min: 45, max: 300 }),
    )
      .map(([unit, count]) => unit.repeat(count)),
  },
  { weight: 1, arbitrary: fc.string({ unit: CODE_POINT }) },
);
const key = fc.array(piece, { minLength: 1, maxLength: 10 }).map((pieces) => pieces.join(""))
  .filter(isKey);
/** Arbitrary paths that resemble the output of the mapping. */
const path = fc.array(piece, { minLength: 1, maxLength: 8 }).map((pieces) => pieces.join(""));

const RUNS = { numRuns: 1000 };

Deno.test("ordinary keys are their own paths", () => {
  const ordinary = [
    "a",
    "a/b.txt",
    ".hidden",
    "...",
    "a b",
    "a%b",
    "a%~b",
    "~%",
    "x".repeat(255),
    "Grüße/日本/\u{1f600}",
    "a\\b",
    "a:b*?",
  ];
  for (const key of ordinary) {
    assertEquals(keyToPath(key), key);
    assertEquals(pathToKey(key), { key, place: "plain" });
  }
});

Deno.test("special components are escaped", () => {
  const table: readonly (readonly [key: string, path: string, alias: string])[] = [
    ["a", "a", "%~=a"],
    ["a/b", "a/b", "a/%~=b"],
    ["dir/", "dir/%~", "dir/%~="],
    ["/a", "%~/a", "%~/%~=a"],
    ["/", "%~/%~", "%~/%~="],
    ["a//b", "a/%~/b", "a/%~/%~=b"],
    ["./a", "%~_./a", "%~_./%~=a"],
    [".", "%~_.", "%~=."],
    ["%~", "%~_%25~", "%~=%25~"],
    ["%~=a", "%~_%25~=a", "%~=%25~=a"],
    ["a\n%", "%~_a%0A%25", "%~=a%0A%25"],
    [
      "x".repeat(256),
      `%~+${"x".repeat(200)}/${"x".repeat(56)}`,
      `%~+${"x".repeat(200)}/%~=${"x".repeat(56)}`,
    ],
    ["x".repeat(255), "x".repeat(255), `%~+${"x".repeat(200)}/%~=${"x".repeat(55)}`],
    ["x".repeat(252), "x".repeat(252), `%~=${"x".repeat(252)}`],
    [
      "\u{1f600}".repeat(64) + "/b",
      `%~+${"\u{1f600}".repeat(50)}/${"\u{1f600}".repeat(14)}/b`,
      `%~+${"\u{1f600}".repeat(50)}/${"\u{1f600}".repeat(14)}/%~=b`,
    ],
  ];
  for (const [key, path, alias] of table) {
    assertEquals(keyToPath(key), path);
    assertEquals(keyToAliasPath(key), alias);
    assertEquals(pathToKey(path), { key, place: "plain" });
    assertEquals(pathToKey(alias), { key, place: "alias" });
  }
});

Deno.test("portable paths escape everything that a file system could alter", () => {
  const table: readonly (readonly [key: string, path: string])[] = [
    ["a", "%~@/%~=a"],
    ["Read me.txt", "%~@/%~=%52ead%20me.txt"],
    ["docs/2026-01-01T12:00", "%~@/docs/%~=2026-01-01%5412%3A00"],
    ["..\\..\\host", "%~@/%~=..%5C..%5Chost"],
    ["é/e\u0301", "%~@/%C3%A9/%~=e%CC%81"],
    ["/a./con/nul.d/", "%~@/%~/a%2E/%63on/%6Eul.d/%~="],
    ["x".repeat(300), `%~@/%~+${"x".repeat(200)}/%~=${"x".repeat(100)}`],
    ["X".repeat(100) + "/y", `%~@/%~+${"%58".repeat(66)}/${"%58".repeat(34)}/%~=y`],
  ];
  for (const [key, path] of table) {
    assertEquals(keyToPortablePath(key), path);
    assertEquals(pathToKey(path), { key, place: "portable" });
  }
});

Deno.test("non-canonical paths map to no key", () => {
  const foreign = [
    "",
    "/",
    "/a",
    "a/",
    "a//b",
    ".",
    "./a",
    "..",
    "../a",
    "a/..",
    "%~_..",
    "%~_a",
    "%~_%25",
    "%~_%0a",
    "%~_%FF",
    "%~x",
    "%~=a/b",
    "%~+x",
    "%~+x/y",
    `%~+${"x".repeat(200)}`,
    `%~+${"x".repeat(200)}/y`,
    `%~+${"x".repeat(200)}/%~`,
    "a\nb",
    "%~=%0a",
    "%~=%~",
    "x".repeat(256),
    `${"x/".repeat(512)}x`,
    "%~@",
    "%~@/a",
    "%~@/%~=A",
    "%~@/%~=%61",
    "%~@/%~=%c3%a9",
    "%~@/%~=%FF",
    "%~@/A/%~=a",
    "%~@/%~=a/%~=b",
    "%~@/%~=..",
    "%~@/%~_%0A/%~=a",
  ];
  for (const path of foreign) assertEquals(pathToKey(path), undefined, JSON.stringify(path));
});

Deno.test("directories map to key prefixes", () => {
  const long = "x".repeat(200);
  const table: readonly (readonly [path: string, prefix: string | undefined])[] = [
    ["", ""],
    ["a", "a/"],
    ["a/b", "a/b/"],
    ["a/%~", "a//"],
    ["%~", "/"],
    ["%~_.", "./"],
    [`%~+${long}`, long],
    [`a/%~+${long}/%~+${long}`, `a/${long}${long}`],
    [`%~+${long}/${"y".repeat(60)}`, `${long}${"y".repeat(60)}/`],
    ["x/".repeat(511) + "x", "x/".repeat(512)],
    ["x/".repeat(512) + "x", undefined],
    ["%~+x", undefined],
    [`%~+${long}/y`, undefined],
    ["%~=a", undefined],
    ["%~x", undefined],
    ["%~_a", undefined],
    ["..", undefined],
    [".", undefined],
    ["a/", undefined],
    ["a\nb", undefined],
    ["%~@", "%~@"],
    ["%~@/a", "a/%~@"],
    ["%~@/%~", "/%~@"],
    [`%~@/%~+${long}`, `${long}/+%~@`],
    ["%~@/A", undefined],
    ["%~@/%~=a", undefined],
  ];
  for (const [path, prefix] of table) assertEquals(directoryToPrefix(path), prefix, path);
});

Deno.test("every key survives a round trip through each of its paths", () => {
  fc.assert(
    fc.property(key, (key) => {
      assertEquals(pathToKey(keyToPortablePath(key)), { key, place: "portable" });
      assertEquals(pathToKey(keyToPath(key)), { key, place: "plain" });
      assertEquals(pathToKey(keyToAliasPath(key)), { key, place: "alias" });
    }),
    RUNS,
  );
});

Deno.test("every path of a key is valid on a file system", () => {
  fc.assert(
    fc.property(key, (key) => {
      for (const path of pathsOf(key)) {
        assert(Buffer.byteLength(path) <= 3587, "longer than promised");
        for (const component of path.split("/")) {
          assert(component !== "" && component !== "." && component !== "..");
          assert(Buffer.byteLength(component) <= 255 && component.isWellFormed());
          // deno-lint-ignore no-control-regex -- the pattern must match control characters
          assert(!/[\0-\x1f\x7f]/.test(component));
        }
      }
    }),
    RUNS,
  );
});

Deno.test("a path is either canonical or maps to no key", () => {
  fc.assert(
    fc.property(path, (path) => {
      const placed = pathToKey(path);
      if (placed === undefined) return;
      assert(pathsOf(placed.key).includes(path));
    }),
    RUNS,
  );
});

Deno.test("the parent directories of a key's file map to prefixes of the key", () => {
  fc.assert(
    fc.property(key, (key) => {
      for (const path of pathsOf(key)) {
        for (const folder of foldersAbove(path)) {
          const prefix = directoryToPrefix(folder)?.replace(/(\/\+)?%~@$/, "");
          assert(prefix !== undefined && key.startsWith(prefix), folder);
        }
      }
    }),
    RUNS,
  );
});

Deno.test("all keys with the prefix of an unsplit directory are stored under it", () => {
  fc.assert(
    fc.property(key, key, (above, rest) => {
      const key = `${above}/${rest}`;
      fc.pre(isKey(key));
      for (const folder of ["", ...foldersAbove(keyToPath(`${above}/x`))]) {
        const prefix = directoryToPrefix(folder);
        const isCut = folder.split("/").at(-1)?.startsWith("%~+");
        if (prefix === undefined || isCut) continue;
        for (const path of [keyToPath(key), keyToAliasPath(key)]) {
          assert(folder === "" || path.startsWith(folder + "/"), folder);
        }
      }
    }),
    RUNS,
  );
});

Deno.test("portable paths are valid and distinct on every file system", () => {
  const folds = [
    (path: string) => path.toLowerCase(),
    (path: string) => path.toUpperCase().normalize("NFD"),
    (path: string) => path.normalize("NFKC"),
  ];
  const similar = key.chain((key) =>
    fc.tuple(
      fc.constant(key),
      fc.constantFrom(
        key.toUpperCase(),
        key.toLowerCase(),
        key.normalize("NFD"),
        key.normalize("NFC"),
        key.replaceAll("/", "\\"),
        `${key}.`,
        `${key} `,
        `${key}/`,
      ),
    )
  );
  fc.assert(
    fc.property(fc.oneof(similar, fc.tuple(key, key)), ([a, b]) => {
      fc.pre(a !== b && isKey(b));
      const one = keyToPortablePath(a);
      const other = keyToPortablePath(b);
      for (const fold of folds) {
        assert(fold(one) !== fold(other));
        assert(!fold(one).startsWith(`${fold(other)}/`), "a file is a folder of another key");
      }
      for (const name of one.split("/")) assert(isPortableName(name, "rewriting"), name);
    }),
    RUNS,
  );
});

Deno.test("distinct directories have distinct prefixes", () => {
  fc.assert(
    fc.property(key, key, (a, b) => {
      const folders = new Set([...pathsOf(a), ...pathsOf(b)].flatMap(foldersAbove));
      assertEquals(new Set(Array.from(folders, directoryToPrefix)).size, folders.size);
    }),
    { numRuns: 100 },
  );
});

Deno.test("the longest path has the documented length", () => {
  const key = "\x01/".repeat(512);
  assertEquals(Buffer.byteLength(key), 1024);
  assertEquals(Buffer.byteLength(keyToAliasPath(key)), 3587);
});

function pathsOf(key: string): string[] {
  return [keyToPath(key), keyToAliasPath(key), keyToPortablePath(key)];
}

function foldersAbove(path: string): string[] {
  const components = path.split("/").slice(0, -1);
  return components.map((_, index) => components.slice(0, index + 1).join("/"));
}
