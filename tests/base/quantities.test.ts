import { assertEquals } from "@std/assert";
import { formatBytes } from "../../src/base/quantities.ts";

Deno.test("a size of one byte is in the singular", () => {
  assertEquals([0, 1, 2, 1000].map(formatBytes), ["0 bytes", "1 byte", "2 bytes", "1.0 kB"]);
});
