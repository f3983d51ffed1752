/** Assembles the scrub, the repair job and the hashing job, with their status and metrics. */

import { type SharedLoad, takeActivity } from "../../api/admission/shared_load.ts";
import { systemTimers as timers } from "../../base/async/timers.ts";
import type { Log } from "../../base/log.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import type { Job, Pass } from "../../jobs/scheduler.ts";
import { Repair, type RepairOptions } from "../../jobs/maintenance/repair.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import { Scrub } from "../../jobs/maintenance/scrub.ts";
import { createPace, REPAIR_BUSY_SHARE } from "../../jobs/maintenance/scrub_pace.ts";
import type { Config } from "../config/config.ts";
import type { Deployment } from "../deployments/deployment.ts";
import { exposeScrub } from "../metrics/store_metrics.ts";
import { windowFor } from "../../jobs/daily_window.ts";

const SCRUB_POLL_MS = 1_000; // how soon a requested pass or a repair starts

export interface IntegrityJobsOptions {
  readonly repairFromCopies: RepairOptions["repairFromCopies"];
  readonly config: Config;
  readonly deployment: Deployment;
  readonly load: SharedLoad;
  readonly log: Log;
}

export function createIntegrityJobs(
  { config, deployment: { store, integrity }, load, log, repairFromCopies }: IntegrityJobsOptions,
) {
  const { dataDir, scrub: { intervalMs, bytesPerSecondMax } } = config;
  const pacing = { timers, bytesPerSecondMax, wasBusy: () => takeActivity(load) };
  const common = { integrity, dataDir, timers, log, createPace: createPace.bind(null, pacing) };
  const checkKey = createKeyCheck(dataDir, config.encryptionKeys, diskFiles);
  const window = windowFor(config.maintenanceWindow, intervalMs);
  const scrub = new Scrub({ ...common, intervalMs, checkKey, window });
  const repair = new Repair({
    ...common,
    store,
    repairFromCopies,
    createPace: (signal) => createPace({ ...pacing, busyShare: REPAIR_BUSY_SHARE }, signal),
  });
  const status = () => ({ ...scrub.status(), ...repair.status() });
  const { hashing } = integrity;
  return {
    jobs: [
      { name: "scrub", intervalMs: SCRUB_POLL_MS, run: (pass) => scrub.run(pass) },
      {
        name: "object repair",
        intervalMs: SCRUB_POLL_MS,
        run: (pass) => repair.run(pass),
        backlog: () => integrity.damaged.size,
      },
      ...(hashing === undefined ? [] : [{
        name: "hashing",
        intervalMs: SCRUB_POLL_MS,
        run: ({ signal }: Pass) => hashing.run(createPace(pacing, signal)),
        backlog: () => hashing.backlog,
      }]),
    ] satisfies Job[],
    /** Starts a pass and retries the failed repairs. Returns false if one was already running. */
    startScrub() {
      repair.retryNow();
      return scrub.start();
    },
    resolveDamage: repair.resolve.bind(repair),
    status,
    listProblems: () => [...repair.listProblems(), ...scrub.listProblems()],
    exposeMetrics: (metrics: Exposition) => exposeScrub(metrics, status()),
  };
}
