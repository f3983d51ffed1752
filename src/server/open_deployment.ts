/** The first step of a start: opens the storage that the settings select, and the work on it. */

import { createSharedLoad, type SharedLoad } from "../api/admission/shared_load.ts";
import { leaveEmptyLogs } from "../base/disk/data_dir.ts";
import { reportStalls } from "../base/disk/disk.ts";
import { diskFiles } from "../base/disk/files.ts";
import { type RestoreJob, RESTORES } from "../copies/restore_job.ts";
import { type JobKind, JobRegistry } from "../jobs/job_registry.ts";
import { type MoveJob, MOVES } from "../jobs/move_job.ts";
import type { UserJob } from "../jobs/user_job.ts";
import { type BackgroundJobs, openJobs } from "./background/background_jobs.ts";
import type { Config } from "./config/config.ts";
import type { Deployment } from "./deployments/deployment.ts";
import { findDeploymentKind } from "./deployments/deployment_kinds.ts";
import { checkDataDir, markDataDir } from "./deployments/required_data_dir.ts";
import { requireFinishedImports } from "./deployments/unfinished_imports.ts";
import { openServerKeys, type ServerKeys } from "./keys/server_keys.ts";
import { createServerLog, type ServerLog } from "./log/server_log.ts";
import type { TestingMode } from "./testing/testing_mode.ts";
import { keepBlockingThread } from "./workers/keep_blocking_thread.ts";

export interface DeploymentOptions {
  /** Defaults to a log that writes nowhere. */
  readonly log?: ServerLog;
  /** Whether each mirror works in a worker. By default it works on the calling thread. */
  readonly usesMirrorWorkers?: boolean;
}

/** A deployment with its master keys and its jobs, which have not started yet. */
export interface OpenDeployment extends AsyncDisposable {
  readonly config: Config;
  readonly log: ServerLog;
  readonly deployment: Deployment;
  readonly keys: ServerKeys;
  readonly jobs: BackgroundJobs;
  readonly restores: JobRegistry<RestoreJob>;
  readonly moves: JobRegistry<MoveJob>;
  /** The counts of requests and connections, which all threads share. */
  readonly load: SharedLoad;
  /** Present only with `--testing`. */
  readonly testingMode: TestingMode | undefined;
}

/** Throws StartError, and then leaves nothing open. Disposing of the result is idempotent. */
export async function openDeployment(
  config: Config,
  { log = createServerLog(config, () => {}), usesMirrorWorkers }: DeploymentOptions = {},
): Promise<OpenDeployment> {
  await using opened = new AsyncDisposableStack();
  using _stalls = reportStalls((message) => log.notice(message));
  await checkDataDir(config);
  const testingMode = config.isTesting
    ? await (await import("./testing/testing_mode.ts")).prepareTesting(config)
    : undefined;
  const clock = testingMode?.clock;
  const afterClosing = opened.use(new DisposableStack());
  const deployment = opened.use(await (await findDeploymentKind(config)).open(config, log, clock));
  afterClosing.defer(() => leaveEmptyLogs(config.dataDir, diskFiles));
  await requireFinishedImports(config, log);
  await markDataDir(config);
  const keys = opened.use(await openServerKeys(config, deployment));
  const load = createSharedLoad();
  const jobs = opened.use(
    await openJobs(config, deployment, log, load, clock, usesMirrorWorkers),
  );
  opened.use(keepBlockingThread(log.loops));
  const openRegistry = <Job extends UserJob>(kind: JobKind) =>
    opened.use(new JobRegistry<Job>(kind, deployment.store, deployment.cluster?.id, log));
  const restores = openRegistry<RestoreJob>(RESTORES);
  const moves = openRegistry<MoveJob>(MOVES);
  const resources = opened.move();
  const parts = { config, log, deployment, keys, jobs, restores, moves, load, testingMode };
  return { ...parts, [Symbol.asyncDispose]: () => resources.disposeAsync() };
}
