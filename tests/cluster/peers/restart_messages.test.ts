/** Tests what the members of a cluster say while they restart one after the other. */

import { assertEquals } from "@std/assert";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { contactOf } from "./bench.ts";
import { NodeBench } from "./node_bench.ts";

const ORDINARY = /^is (waiting for [\d.:, ]+|catching up with the other nodes)$/;

for (const order of ["012", "021", "102", "120", "201", "210", "40213"]) {
  Deno.test(`nodes that restart in the order ${order} only say that they wait`, async () => {
    await using bench = await NodeBench.open(order.length);
    await bench.sleep(5_000);
    await bench.drive(Promise.all(bench.nodes.map((node) => node[Symbol.asyncDispose]())));
    bench.faults.length = 0;
    const started = [];
    const said = new Set<string>();
    // Each message is delayed, so that the short states between two calls are seen too.
    bench.gate = async (_from, to) => {
      await bench.loop.sleep(20);
      if (!started.includes(bench.node(to))) throw new PeerError("unreachable", "it is stopped");
    };
    for (const index of order) {
      const bootstrap = [contactOf(0).address, "localhost:9001"];
      bench.alias(1, "localhost:9001");
      started.push(await bench.start(Number(index), { bootstrap }));
      for (let step = 0; step < 300; step++) {
        for (const { obstacle } of started) if (obstacle !== undefined) said.add(obstacle);
        await bench.sleep(20);
      }
      const isMajority = 2 * started.length > order.length;
      assertEquals(started.map(({ isReady }) => isReady), started.map(() => isMajority));
    }
    assertEquals([...said].filter((text) => !ORDINARY.test(text)), []);
    assertEquals([said.size > 0, bench.faults], [true, []]);
  });
}
