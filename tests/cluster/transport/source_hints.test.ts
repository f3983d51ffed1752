/** Tests reaching a node whose name still resolves to its old address. */

import { assertEquals, assertRejects } from "@std/assert";
import { SourceHints } from "../../../src/cluster/transport/source_hints.ts";
import { StepTimers } from "../../support/step_timers.ts";
import { TestTimers } from "../../support/cluster/peer_node.ts";

const NODE = { id: "a".repeat(40), address: "pod-0.svc:9000" };
const SOURCE = "10.0.0.7:9000";

const refused = () => Promise.reject(new Error("refused"));
const answers = (id: string) => () => Promise.resolve({ id });

/** Returns the endpoint that was chosen, and those that were tried. */
async function meet(byName, bySource, timers = new TestTimers(100)) {
  const hints = new SourceHints(timers);
  hints.record(NODE, "::ffff:10.0.0.7");
  const tried = [];
  const { endpoint } = await hints.meet(NODE.address, async (endpoint) => {
    tried.push(endpoint);
    return { ...await (endpoint === SOURCE ? bySource() : byName()), endpoint };
  });
  return [endpoint, tried.length];
}

Deno.test("the source of a node's calls is used only if its name leads elsewhere", async () => {
  const itself = answers(NODE.id);
  const other = answers("b".repeat(40));
  assertEquals(await meet(itself, itself, new StepTimers()), [NODE.address, 1]);
  for (const byName of [refused, other, () => new Promise(() => {})]) {
    assertEquals(await meet(byName, itself), [SOURCE, 2]);
  }
  // The source may be a gateway, behind which another node has the same port.
  assertEquals(await meet(other, other), [NODE.address, 2]);
  await assertRejects(() => meet(refused, other), Error, "refused");
});

Deno.test("only a new source of a node with a host name is a change", () => {
  const hints = new SourceHints(new StepTimers());
  const sources = ["10.0.0.7", "10.0.0.7", "10.0.0.8", "127.0.0.6"];
  assertEquals(sources.map((host) => hints.record(NODE, host)), [true, false, true, false]);
  for (const address of ["10.0.0.1:9000", "[fd00::1]:9000"]) {
    assertEquals(hints.record({ ...NODE, address }, "10.0.0.7"), false);
  }
});
