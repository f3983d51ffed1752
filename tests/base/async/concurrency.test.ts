import { assertEquals, assertRejects } from "@std/assert";
import { allSettled, eachLimited, nextTurn } from "../../../src/base/async/concurrency.ts";

Deno.test("after a failure, eachLimited waits for the calls in flight and starts no more", async () => {
  const ended: number[] = [];
  const work = async (item: number) => {
    if (item === 3) throw new Error("first");
    await nextTurn();
    ended.push(item);
    if (item === 1) throw new Error("second");
  };
  await assertRejects(() => eachLimited([1, 2, 3, 4, 5], 3, work), Error, "first");
  assertEquals(ended, [1, 2]);
  await nextTurn();
  assertEquals(ended, [1, 2]);
});

Deno.test("allSettled returns the results in order, and rejects only when all work has ended", async () => {
  assertEquals(await allSettled([nextTurn().then(() => 1), Promise.resolve(2)]), [1, 2]);
  let hasEnded = false;
  const work = [Promise.reject(new Error("failed")), nextTurn().then(() => hasEnded = true)];
  await assertRejects(() => allSettled(work), Error, "failed");
  assertEquals(hasEnded, true);
});
