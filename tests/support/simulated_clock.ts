/** Simulates the time of the servers in this process. A test that uses it needs its own process. */

import { systemTimers } from "../../src/base/async/timers.ts";
import { HistorySite } from "../../src/copies/replication/server/history_site.ts";
import { FileScan } from "../../src/copies/replication/sync/file_scan.ts";
import { isUpkeepDue } from "../../src/copies/replication/sync/past_upkeep.ts";

/** The interval of the replication job. Other timers of more than a second are timeouts. */
const JOB_MS = 5_000;

export function simulateClock() {
  const RealDate = Date;
  const real = { ...systemTimers };
  const { runIfDue } = FileScan.prototype;
  const { findHealth } = HistorySite.prototype;
  /**
   * The context of each target's last search, and the last addition for which a site could write.
   */
  const contexts = new Map();
  const claims = new WeakMap();
  let passedMs = 0;
  const clock = {
    /** The error of the system clock. */
    wrongMs: 0,
    /** Returns the true time. */
    now: () => RealDate.now() + passedMs,
    advance: (ms: number) => void (passedMs += ms),
    /** Returns whether the target of this report has an expiry or a count to start or to finish. */
    isUpkeepDue({ bucket, id }) {
      const context = contexts.get(`${bucket}/${id}`);
      return !context || isUpkeepDue(context.progress, context.window, context.holds);
    },
    [Symbol.dispose]() {
      HistorySite.prototype.findHealth = findHealth;
      globalThis.Date = RealDate;
      Object.assign(systemTimers, real);
      FileScan.prototype.runIfDue = runIfDue;
    },
  };
  const read = () => clock.now() + clock.wrongMs;
  globalThis.Date = new Proxy(RealDate, {
    construct: (target, values) => Reflect.construct(target, values.length ? values : [read()]),
    get: (target, name) => name === "now" ? read : target[name],
  });
  systemTimers.elapsed = () => real.elapsed() + passedMs;
  systemTimers.after = (ms, callback) =>
    real.after(ms <= 1000 || Math.abs(ms - JOB_MS) < 500 ? Math.min(ms, 40) : ms, callback);
  // The days that are skipped during a search count toward the rest that follows it.
  FileScan.prototype.runIfDue = function (context, ...others) {
    contexts.set(`${context.bucket}/${context.target.id}`, context);
    const startMs = passedMs;
    const timers = { ...context.timers, elapsed: () => real.elapsed() + startMs };
    return runIfDue.call(this, { ...context, timers }, ...others);
  };
  // The checks of a target's owner would have passed during the skipped time. Without them, every
  // step of three minutes would abort the work on that target.
  HistorySite.prototype.findHealth = async function (server, buckets) {
    const health = await findHealth.call(this, server, buckets);
    if (health.outage !== undefined) claims.delete(this);
    if (health.mayWrite) claims.set(this, server.addedMs);
    return { ...health, mayWrite: claims.get(this) === server.addedMs };
  };
  return clock;
}
