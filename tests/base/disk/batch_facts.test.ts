import { assertEquals } from "@std/assert";
import { BatchFacts } from "../../../src/base/disk/batch_facts.ts";

Deno.test("keys that are released together share a fact, but only for one step", async () => {
  const facts = new BatchFacts<number>();
  let checks = 0;
  const released = Promise.resolve();
  const seen = await Promise.all(Array.from({ length: 3 }, async () => {
    await released;
    const first = facts.find("folder", () => ++checks);
    await undefined;
    return [first, facts.find("folder", () => ++checks)];
  }));
  assertEquals(seen, [[1, 2], [1, 2], [1, 2]]);
});

Deno.test("an absence and a forgotten fact are checked again", () => {
  const facts = new BatchFacts<string>();
  assertEquals(facts.find("folder", () => undefined), undefined);
  assertEquals(facts.find("folder", () => "made"), "made");
  assertEquals(facts.find("other", () => "another"), "another");
  facts.forget();
  assertEquals(facts.find("folder", () => "replaced"), "replaced");
});
