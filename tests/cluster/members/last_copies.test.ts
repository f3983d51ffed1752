import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { S3Error } from "../../../src/base/errors.ts";
import { checkLastCopies } from "../../../src/cluster/members/named_node.ts";

const HEALTHY = { copiesMin: 2, unreachable: [], lostBlocks: 0, isRepairing: false };

Deno.test("removal: a node that may hold last copies is removed only by force, with a warning", () => {
  for (
    const [facts, reason] of [
      [{ unreachable: ["a:1"] }, "a:1 cannot be reached either"],
      [{ copiesMin: 1 }, "only one copy"],
      [{ lostBlocks: 2 }, "no reachable node has 2 blocks"],
    ]
  ) {
    assertThrows(() => checkLastCopies({ ...HEALTHY, ...facts }, false), S3Error, reason);
    assertMatch(checkLastCopies({ ...HEALTHY, ...facts }, true), new RegExp(reason));
  }
});

Deno.test("removal: a running repair causes a warning, and a healthy cluster none", () => {
  assertMatch(checkLastCopies({ ...HEALTHY, isRepairing: true }, false), /last copies/);
  assertEquals(checkLastCopies(HEALTHY, false), undefined);
  const fiveReplicas = { ...HEALTHY, copiesMin: 3, unreachable: ["a:1"] };
  assertEquals(checkLastCopies(fiveReplicas, false), undefined);
});
