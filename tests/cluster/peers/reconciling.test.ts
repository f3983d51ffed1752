/** Tests a node whose block store has not finished listing its files. */

import { assertEquals } from "@std/assert";
import { NodeBench } from "./node_bench.ts";

Deno.test("a node stops without waiting for the listing of its disks", async () => {
  const bench = await NodeBench.open(1);
  const waiting = Promise.withResolvers();
  bench.content(0).blocks.reconciled = () => (waiting.resolve(), new Promise(() => {}));
  await bench.drive(waiting.promise);
  const stopping = bench.node(0)[Symbol.asyncDispose]().then(() => "stopped");
  assertEquals(await bench.drive(stopping), "stopped");
});
