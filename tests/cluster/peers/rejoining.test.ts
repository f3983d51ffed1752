import { assertEquals } from "@std/assert";
import { Joining } from "../../../src/cluster/peers/joining.ts";
import { keyOf } from "./bench.ts";

Deno.test("rejoining: an evicted node does not vote while it drops records", async () => {
  const steps = [];
  const membership = {
    isSettled: false,
    isEvicted: true,
    contact: { id: "self" },
    removals: { stepOf: () => undefined },
    complete: () => [keyOf(1)],
    reconciled: () => void (membership.isEvicted = false),
    transitions: { advance: () => false },
  };
  const joining = new Joining({
    membership,
    background: { isStopping: false },
    standing: { isBelieved: true },
    horizon: { ms: 0 },
    sync: { forgetWithheld: () => steps.push("forget") },
    rangeSync: { compare: () => Promise.resolve(steps.push(`compare, votes: ${joining.mayVote}`)) },
  });
  await joining.advance();
  assertEquals([steps, joining.mayVote], [["forget", "compare, votes: false"], true]);
});
