/** Simulates the time of the servers in this process. A test that uses it needs its own process. */

import { systemTimers } from "../../src/base/async/timers.ts";
import { FileScan } from "../../src/jobs/replication/sync/file_scan.ts";

/** The interval of the replication job. Other timers of more than a second are timeouts. */
const JOB_MS = 5_000;

export function simulateClock() {
  const [RealDate, real] = [Date, { ...systemTimers }];
  const { runIfDue } = FileScan.prototype;
  let passedMs = 0;
  const clock = {
    /** The error of the system clock. */
    wrongMs: 0,
    /** Returns the true time. */
    now: () => RealDate.now() + passedMs,
    advance: (ms: number) => void (passedMs += ms),
    [Symbol.dispose]() {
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
  // A search rests for a multiple of its duration, which must not include the skipped days.
  FileScan.prototype.runIfDue = function (context, ...others) {
    const startMs = passedMs;
    const timers = { ...context.timers, elapsed: () => real.elapsed() + startMs };
    return runIfDue.call(this, { ...context, timers }, ...others);
  };
  return clock;
}
