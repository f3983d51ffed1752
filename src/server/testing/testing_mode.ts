/** Connects the testing API to a server. This module is loaded only with `--testing`. */

import { AdjustableClock } from "../../api/testing/adjustable_clock.ts";
import { TestingApi } from "../../api/testing/testing_api.ts";
import type { Clock } from "../../base/async/clock.ts";
import type { Scheduler } from "../../jobs/scheduler.ts";
import type { Store } from "../../store/store.ts";
import { createBuckets } from "../buckets.ts";
import type { Config } from "../config/config.ts";
import { parseDurationMs } from "../config/flags/values.ts";
import { ValueError } from "../config/usage_error.ts";
import { emptyStore } from "./empty_store.ts";
import { claimTestingDataDir } from "./testing_data_dir.ts";
import { unlessThrown } from "../../base/errors.ts";

export interface TestingMode {
  /** The clock for the store, the background jobs and the request path. */
  readonly clock: Clock;
  createApi(parts: ServerParts): TestingApi;
}

interface ServerParts {
  readonly store: Store<unknown>;
  readonly scheduler: Scheduler;
  /** Reloads the cached IAM users. */
  refreshUsers(): Promise<void> | undefined;
}

/**
 * One pass can make work for the next: an object expires, its noncurrent versions are removed, and
 * then its delete marker is.
 */
const LIFECYCLE_PASSES = 3;

/** Must be called before the store is opened. Throws StartError for a directory with real data. */
export async function prepareTesting(config: Config): Promise<TestingMode> {
  await claimTestingDataDir(config.dataDir);
  const clock = new AdjustableClock();
  return {
    clock,
    createApi: (parts) =>
      new TestingApi({
        clock,
        canDisconnect: config.http.listener === "node",
        findDurationMs: (text) => unlessThrown(ValueError, () => parseDurationMs(text)),
        resetStore: () => resetStore(config, parts),
        finishDueWork: () => finishDueWork(parts.scheduler),
      }),
  };
}

async function resetStore(config: Config, parts: ServerParts): Promise<void> {
  const { store, scheduler } = parts;
  // Buffered access log lines would otherwise be delivered after the reset.
  await scheduler.runNow("access logs");
  await emptyStore(store.index);
  // These jobs drop their cached state for buckets that no longer exist.
  await scheduler.runNow("access logs", "quotas", "read events");
  await parts.refreshUsers();
  await createBuckets(store, config);
  await scheduler.runNow("replication");
}

async function finishDueWork(scheduler: Scheduler): Promise<void> {
  for (let pass = 0; pass < LIFECYCLE_PASSES; pass++) await scheduler.runNow("lifecycle");
  await scheduler.runNow("upload expiry", "caches", "access logs");
}
