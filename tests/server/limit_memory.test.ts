import { assertEquals } from "@std/assert";
import { memoryTarget } from "../../src/server/memory/limit_memory.ts";

const MiB = 1024 ** 2;

Deno.test("the memory targets are those with which the jobs were measured", () => {
  for (const [threads, budget, target] of [[1, 256, 110], [1, 1024, 158], [2, 1024, 184]]) {
    assertEquals(memoryTarget(threads, budget * MiB), target * MiB);
  }
});
