import { assertEquals } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { silentLog } from "../../../src/base/log.ts";
import { loadProof, proofNameOf } from "../../../src/copies/replication/targets/proof.ts";
import { Drills } from "../../../src/copies/replication/verify/drills.ts";
import { openMemoryStore } from "../../support/stores/memory_store.ts";

Deno.test("a drill that does not finish has stored its start, so that a restart waits", async () => {
  const store = await openMemoryStore();
  const timers = { ...systemTimers, now: () => 1000 };
  const options = { store, timers, log: silentLog, isOwn: () => true };
  await using drills = new Drills({ ...options, drill: { intervalMs: 10, bytesMax: 1 } });
  const target = { id: "id", url: "/mirror", addedMs: 0, rules: [] };
  await drills.update([{ bucket: "absent", target }]);
  const { startedMs, drilledMs } = await loadProof(store, proofNameOf("absent", target));
  assertEquals([startedMs, drilledMs], [1000, undefined]);
});
