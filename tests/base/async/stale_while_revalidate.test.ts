import { assert, assertEquals } from "@std/assert";
import { StaleWhileRevalidate } from "../../../src/base/async/stale_while_revalidate.ts";

Deno.test("a cheap value is computed again for each reader, and a costly one is cached", async () => {
  for (const [tookMs, expected] of [[0, 2], [60_000, 1]]) {
    let count = 0;
    const compute = () => Promise.resolve({ value: ++count, tookMs });
    const cache = new StaleWhileRevalidate(compute, () => {});
    await cache.latest();
    assertEquals((await cache.latest())?.value, expected);
  }
});

Deno.test("a failed computation leaves the value unknown, or old and with its true age", async () => {
  const faults: unknown[] = [];
  let isFailing = true;
  const cache = new StaleWhileRevalidate(
    () => isFailing ? Promise.reject("failed") : Promise.resolve({ value: 1, tookMs: 0 }),
    (error) => faults.push(error),
  );
  assertEquals(await cache.latest(), undefined);
  isFailing = false;
  const first = await cache.latest();
  isFailing = true;
  const second = await cache.latest();
  assertEquals([second?.value, faults], [1, ["failed", "failed"]]);
  assert(second.ageMs >= first.ageMs);
});

Deno.test("a value with a revision is computed only after a change, or else marked as old", async () => {
  for (const [tookMs, expected] of [[50, 2], [60_000, 1]]) {
    let count = 0;
    let revision = "a";
    const compute = () => Promise.resolve({ value: ++count, tookMs });
    const cache = new StaleWhileRevalidate(compute, () => {}, () => revision);
    await cache.latest();
    assertEquals(await cache.latest(), { value: 1, ageMs: 0 });
    revision = "b";
    const { value, ageMs } = await cache.latest();
    assertEquals(value, expected);
    if (value === 1) assert(ageMs >= 1_000);
  }
});
