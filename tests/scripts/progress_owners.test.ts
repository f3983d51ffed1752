import { assertEquals, assertGreater } from "@std/assert";
import { readdirSync } from "node:fs";
import { basename } from "node:path";

const COPIES = new URL("../../src/copies/", import.meta.url);
const OWNED = /\/\*\* Owned by (\w+\.ts)\. \*\/\nexport interface (\w+)/g;

// `Progress` is read-only, so a file needs the type of a record to assign one of its fields.
Deno.test("only its owner can change a record of a target's progress", () => {
  const files = readdirSync(COPIES, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts"))
    .map((path) => ({ name: basename(path), text: Deno.readTextFileSync(new URL(path, COPIES)) }));
  const records = files.flatMap(({ text }) => [...text.matchAll(OWNED)]);
  assertGreater(records.length, 0);
  for (const [, owner, type] of records) {
    const writers = files.filter(({ text }) => new RegExp(`: ${type}\\b`).test(text));
    assertEquals(writers.map(({ name }) => name), [owner], type);
  }
});
