import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { Leases } from "../../../src/cluster/blocks/ledger/leases.ts";
import { Ledger, openMemoryLedger } from "../../../src/cluster/blocks/ledger/ledger.ts";
import { visitBlocks } from "../../../src/cluster/blocks/upkeep/block_visit.ts";
import { Counters } from "../../../src/cluster/members/counters.ts";

const HASH = "a".repeat(64);

/** Returns whether a surplus copy is dropped, if `lease` lists what its home cannot lease. */
async function isDropped(lease: (placement) => string[]): Promise<boolean> {
  using stack = new DisposableStack();
  const ledger = new Ledger(stack.adopt(openMemoryLedger(), (it) => it.close()), systemTimers);
  const placement = { epoch: 1, isSettled: true, homes: () => ["home"] };
  const held = new Set([HASH]);
  await visitBlocks({
    ledger,
    placement,
    leases: new Leases(ledger, 1e9),
    gcGraceMs: 1e9,
    timers: systemTimers,
    counters: new Counters(),
    unreachable: new Set(),
    membership: { self: "self" },
    references: { find: (hashes) => new Set(hashes) },
    blocks: {
      has: (hash) => held.has(hash),
      list: () => [...held],
      remove: (hash) => Promise.resolve(held.delete(hash)),
    },
    exchange: {
      missingOn: (_home, _hashes, mode) => Promise.resolve(mode === "peek" ? [] : lease(placement)),
    },
    spares: { isCutOff: () => false },
    dht: { announce() {} },
    queue: { update() {} },
    rechecks: { plan: () => 1 },
  }, [HASH]);
  return held.size === 0;
}

Deno.test("a surplus copy is dropped only after its home has leased one under this placement", async () => {
  assertEquals(await isDropped(() => []), true);
  assertEquals(await isDropped(() => [HASH]), false);
  assertEquals(await isDropped((placement) => (placement.epoch++, [])), false);
});
