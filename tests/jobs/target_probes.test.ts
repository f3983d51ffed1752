import { assertEquals } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { systemTimers } from "../../src/base/async/timers.ts";
import { silentLog } from "../../src/base/log.ts";
import { RemoteError } from "../../src/jobs/remote/remote_error.ts";
import {
  PROBE_INTERVAL_MS,
  PROBES_PER_ROUND,
  TargetProbes,
} from "../../src/jobs/replication/target_probes.ts";

Deno.test("1,000 targets on one server share a few probes, in turn", async () => {
  const all = Array.from({ length: 1000 }, (_, id) => ({ id, url: `http://server.test/b${id}` }));
  let [nowMs, requests] = [0, 0];
  let errorOf = (_id: number): Error | undefined => undefined;
  const openDestination = ({ id }) => ({
    ping: () => (requests++, errorOf(id) ? Promise.reject(errorOf(id)) : Promise.resolve()),
    within: (_, request) => request,
    [Symbol.dispose]() {},
  });
  const timers = { ...systemTimers, elapsed: () => nowMs };
  await using probes = new TargetProbes({ targets: { openDestination }, timers, log: silentLog });
  /** Returns the number of requests, and the targets that are down afterwards. */
  const update = async (afterMs: number) => {
    [nowMs, requests] = [nowMs + afterMs, 0];
    probes.update(all);
    await setImmediate();
    return [requests, all.filter((target) => probes.find(target)?.outage).length];
  };
  assertEquals(probes.find(all[0]), undefined);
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
