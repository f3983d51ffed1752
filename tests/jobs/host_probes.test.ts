import { assertEquals } from "@std/assert";
import { systemTimers } from "../../src/base/async/timers.ts";
import { RemoteError } from "../../src/copies/remote/remote_error.ts";
import {
  HostProbes,
  PROBE_INTERVAL_MS,
  PROBES_PER_ROUND,
} from "../../src/copies/replication/bucket/host_probes.ts";

Deno.test("1,000 targets on one server share a few probes, in turn", async () => {
  let nowMs = 0;
  let requests = 0;
  let errorOf = (_id: number): Error | undefined => undefined;
  const all = Array.from(
    { length: 1000 },
    (_, id) => ({ run: () => (requests++, Promise.resolve(errorOf(id))) }),
  );
  const host = new HostProbes({ ...systemTimers, elapsed: () => nowMs });
  for (const probe of all) host.probes.add(probe);
  /** Returns the number of requests, and the targets that are down afterwards. */
  const update = async (afterMs: number) => {
    nowMs = nowMs + afterMs;
    requests = 0;
    await host.runIfDue();
    return [requests, all.filter((target) => host.find(target)?.outage).length];
  };
  assertEquals(host.find(all[0]), undefined);
  assertEquals(await update(0), [PROBES_PER_ROUND, 0]);
  assertEquals(await update(1), [0, 0]);
  errorOf = () => new RemoteError("Unreachable", "refused");
  assertEquals(await update(PROBE_INTERVAL_MS), [PROBES_PER_ROUND, 1000]);
  const missing = new RemoteError("NoSuchBucket", "missing", { status: 404 });
  errorOf = (id) => id === 2 * PROBES_PER_ROUND ? missing : undefined;
  assertEquals(await update(1), [PROBES_PER_ROUND, 1]);
  errorOf = () => undefined;
  assertEquals(await update(1), [PROBES_PER_ROUND + 1, 0]);
});
