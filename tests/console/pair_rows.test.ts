import { assertEquals } from "@std/assert";
import {
  findRepeatedName,
  mergeRows,
  valuesOfRows,
} from "../../src/console/app/forms/pair_rows.ts";

const lower = (name) => name.toLowerCase();
const parse = (text) => text.split(" ").filter(Boolean).map((it) => it.split("="));

Deno.test("the rows of an editor keep both clients' changes", () => {
  // The server's pairs at first, the user's rows, the server's new pairs, and the merged rows.
  for (
    const [before, typed, after, merged] of [
      ["a=1", "a=1 =x", "a=1", "a=1 =x"],
      ["a=1", "A=1", "a=2", "A=2"],
      ["a=1 b=1", "a=1 b=1", "b=1", "b=1"],
      ["a=1", "a=mine", "a=2", "a=mine"],
      ["a=1", "a=mine", "", "a=mine"],
      ["a=1", "", "a=1", ""],
      ["a=1", "", "a=2", "a=2"],
      ["a=1", "b=1", "a=2", "b=1 a=2"],
      ["", "a=mine", "a=2", "a=mine a=2"],
      ["", "a=2", "a=2", "a=2"],
    ]
  ) {
    const [old, now] = [before, after].map((it) => Object.fromEntries(parse(it)));
    assertEquals(mergeRows(parse(typed), old, now, lower), parse(merged), `${typed} and ${after}`);
  }
});

Deno.test("only named rows can repeat a name", () => {
  assertEquals(findRepeatedName(parse("=1 =2 a=1 b=1"), lower), undefined);
  assertEquals(findRepeatedName(parse("a=1 b=1 A=2"), lower), "a");
});

Deno.test("a tag whose name is a space is kept", () => {
  assertEquals(valuesOfRows([[" ", "1"], ["", "2"]], lower), { " ": "1" });
});
