/** Reports the problems of `zs3 status` to the outside: as alerts, a heartbeat and a metric. */

import { StaleWhileRevalidate } from "../../base/async/stale_while_revalidate.ts";
import { systemTimers as timers } from "../../base/async/timers.ts";
import type { Log } from "../../base/log.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import { Alerts, type Observation } from "../../jobs/alerts/alerts.ts";
import type { Config } from "../config/config.ts";
import { exposeValues } from "../metrics/descriptions.ts";

/** The cost that is assumed for a count of the problems, which is then reused for five seconds. */
const COUNT_MS = 50;
/** An older count has no sample, because its refresh is failing. */
const COUNT_AGE_MS_MAX = 600_000;

/** Starts immediately, because a node that cannot join its cluster needs attention too. */
export function openMonitoring(
  { alertUrl, heartbeatUrl, dataDir }: Config,
  port: number,
  observe: () => Promise<Observation>,
  log: Log,
) {
  const name = `${Deno.hostname()}:${port}`;
  const alerts = new Alerts({ alertUrl, heartbeatUrl, dataDir, name, observe, timers, log });
  const counted = new StaleWhileRevalidate(async () => {
    const { own, shared } = await observe();
    return { value: own.length + shared.length + alerts.listProblems().length, tookMs: COUNT_MS };
  }, () => {});
  alerts.start();
  return {
    listProblems: () => alerts.listProblems(),
    /** Looks for the problems, unless that has just been done. Never rejects. */
    refresh: () => counted.latest(),
    async exposeMetrics(metrics: Exposition) {
      const count = await counted.latest();
      const isFresh = count !== undefined && count.ageMs < COUNT_AGE_MS_MAX;
      exposeValues(metrics, { zs3_problems: isFresh ? count.value : undefined });
    },
    async [Symbol.asyncDispose]() {
      await alerts[Symbol.asyncDispose]();
      await counted.idle();
    },
  };
}
