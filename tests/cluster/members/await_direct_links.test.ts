/** Tests the wait of a started node for direct links to the running members. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { awaitDirectLinks } from "../../../src/cluster/members/await_direct_links.ts";
import { nodeOf } from "../../../src/cluster/members/member.ts";
import { Relay } from "../../../src/cluster/members/relay.ts";
import { PeerError } from "../../../src/cluster/transport/transport.ts";
import { TestTimers } from "../../support/cluster/peer_node.ts";

/**
 * Returns the relay of node a, of three nodes. "ab" in `cuts` fails the calls from a to b. The nodes
 * in `old` run the previous release, which cannot seal.
 */
function openRelay(cuts: string[], old = ""): Relay {
  const relays = Object.fromEntries(["a", "b", "c"].map((self, _, all) => {
    const keyOf = (name: string) => `${name.repeat(40)}#1`;
    const contactOf = (member: string) => ({ id: nodeOf(member), address: member[0] });
    const others = () => all.filter((name) => name !== self).map(keyOf);
    const call = async ({ address }, message) => {
      if (cuts.includes(self + address)) throw new PeerError("unreachable", "cut");
      const reply = await relays[address].receive(contactOf(keyOf(self)), message);
      const recipient = message.data.to?.[0] ?? address;
      if (old.includes(recipient)) delete reply.data.canSeal;
      return reply;
    };
    const transport = { call, sendsClearText: (id: string) => old.includes(id[0]) };
    const membership = { self: keyOf(self), others, contactOf };
    return [self, new Relay({ transport, membership, background: { run() {} } })];
  }));
  return relays.a;
}

Deno.test("a link counts as indirect if it fails in either direction, but not if a node is down", async () => {
  assertEquals(await openRelay([]).listIndirect(), []);
  assertEquals(await openRelay(["ab"]).listIndirect(), ["b"]);
  assertEquals(await openRelay(["ca"]).listIndirect(), ["c"]);
  assertEquals(await openRelay(["ab", "cb"]).listIndirect(), []);
});

Deno.test("an old node forwards no calls between two nodes that can seal them", async () => {
  assertEquals(await openRelay(["ab"], "c").listIndirect(), []);
  assertEquals(await openRelay(["ab"], "bc").listIndirect(), ["b"]);
  assertEquals(await openRelay(["ab"], "b").listIndirect(), ["b"]);
});

Deno.test("the wait ends with a direct link, at its time limit, or when the node stops", async () => {
  async function wait(next: (state) => void): Promise<string> {
    const cuts = ["ba"];
    const timers = new TestTimers(1000);
    const stop = new AbortController();
    const notices = [];
    const onNotice = (text: string) => (notices.push(text), next({ cuts, timers, stop }));
    await awaitDirectLinks({ relay: openRelay(cuts), timers, signal: stop.signal, onNotice });
    return notices.join("\n");
  }
  assertMatch(await wait(({ cuts }) => cuts.pop()), /^waiting until this node and b .*$/);
  assertMatch(await wait(({ timers }) => timers.skip(60_000)), /\ndirect calls .* b still fail/);
  await assertRejects(() => wait(({ stop }) => stop.abort()), DOMException);
});
