import { assertEquals } from "@std/assert";
import { hasMoreJsonValues } from "../../src/base/json.ts";

Deno.test("values are counted, but not the punctuation inside strings", () => {
  const text = JSON.stringify({ a: ['"[,{', "\\", { b: ",,,,,,,," }], c: 1 });
  assertEquals([6, 7].map((countMax) => hasMoreJsonValues(text, countMax)), [true, false]);
});
