/** Registers the background jobs that every deployment runs on its store. */

import type { SharedLoad } from "../../api/admission/shared_load.ts";
import { AccessLogs } from "../../api/s3/access_log/access_logs.ts";
import { PublicAclSurvey } from "../../api/s3/acl/public_acl_survey.ts";
import { type Clock, systemClock, systemRandom } from "../../base/async/clock.ts";
import { systemTimers } from "../../base/async/timers.ts";
import type { Log } from "../../base/log.ts";
import { byLabel, type Exposition } from "../../base/metrics/exposition.ts";
import { EventDelivery } from "../../jobs/events/delivery.ts";
import { Lifecycle } from "../../jobs/lifecycle.ts";
import { Quotas } from "../../jobs/quotas/quotas.ts";
import { type Job, Scheduler } from "../../jobs/scheduler.ts";
import { expireUploads, UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";
import { type Config, DEFAULT_REGION } from "../config/config.ts";
import type { Deployment } from "../deployments/deployment.ts";
import { replacesMinio } from "../deployments/minio_volume.ts";
import { CLOCK_INTERVAL_MS, ClockWatch } from "./clock_watch.ts";
import { createIntegrityJobs } from "./integrity_jobs.ts";
import { locateMirrors } from "./mirror_settings.ts";
import { exposeValues } from "../metrics/descriptions.ts";
import { exposeQuotas } from "../metrics/quota_metrics.ts";
import { exposeEvents } from "../metrics/store_metrics.ts";
import { ConfiguredSecrets } from "../../api/access/identities/configured_secrets.ts";
import { SecretCipher } from "../../api/access/identities/secret_cipher.ts";
import type { KeyPair } from "../../api/auth/keyring.ts";
import { LazyReplication } from "../../copies/replication/lazy_replication.ts";
import { windowFor } from "../../jobs/daily_window.ts";
import { statePath } from "../../base/disk/state_names.ts";

const LIFECYCLE_INTERVAL_MS_MAX = 3_600_000;
const WINDOW_POLL_MS = 60_000; // how soon a job notices that the maintenance window has opened
const ACCESS_LOG_INTERVAL_MS = 60_000;
const EVENTS_POLL_MS = 500; // the polling interval of the event queues
const READ_NOTIFICATIONS_MS = 30_000; // the interval for reloading notification rules
const REPLICATION_INTERVAL_MS = 5_000; // the interval for noticing handovers and full queues
const ACL_SURVEY_INTERVAL_MS = 86_400_000;
const QUOTA_INTERVAL_MS = 60_000;
const CACHE_INTERVAL_MS = 5_000; // the interval for saving uses, and for noticing a full disk

export type BackgroundJobs = Readonly<Awaited<ReturnType<typeof openJobs>>>;

/** Also makes the store enforce quotas. Nothing runs until the scheduler is started. */
export async function openJobs(
  config: Config,
  deployment: Deployment,
  log: Log,
  load: SharedLoad,
  clock: Clock = systemClock,
  usesMirrorWorkers = false,
) {
  const { webhooks, sqs, region = DEFAULT_REGION, lifecycleDayMs: dayMs } = config;
  const { store, cooperation: { ownsLifecycle, ownsEvents, isUnattached, reads } } = deployment;
  const { index, listeners } = store;
  const { fileChanges } = index;
  const isCluster = deployment.cluster !== undefined;
  const common = { store, clock, timers: systemTimers, log, region, isCluster };
  const mirroring = await locateMirrors(config, log, usesMirrorWorkers);
  const opened = new AsyncDisposableStack();
  // A test moves the clock on purpose.
  const clockWatch = config.isTesting
    ? undefined
    : opened.use(new ClockWatch(store, config.dataDir));

  const sendsEvents = webhooks.length > 0 || sqs !== undefined;
  const isPaused = (): boolean => replication.isPaused;
  const findRegion = async (bucket: string): Promise<string | undefined> =>
    config.region ?? (await store.findBucket(bucket))?.region;
  const targets = { webhooks, sqs, findRegion };
  const events = opened.use(
    new EventDelivery({ ...common, ...targets, index, listeners, isOwn: ownsEvents, isPaused }),
  );
  const accessLogs = opened.use(new AccessLogs({ ...common, random: systemRandom }));
  const cipher = new SecretCipher(
    config.keyPairs,
    config.cluster?.clusterSecret,
    config.previousSecret,
  );
  const secrets = new ConfiguredSecrets(config.keyPairs, config.cluster?.clusterSecret);
  const replication = opened.use(
    new LazyReplication({
      ...common,
      cipher,
      secrets,
      ...mirroring,
      dataDir: config.dataDir,
      drill: config.drill,
      serverClock: clockWatch?.clock,
      window: config.maintenanceWindow,
      isOwn: ownsEvents,
      isAlone: !isCluster,
      usesDatabase: config.cluster?.index !== undefined,
      isUnattached,
      // The tests define this global before the program is loaded. No setting can hold the copies.
      mayCopy: (globalThis as { zs3MayCopy?: () => boolean }).zs3MayCopy,
    }),
  );
  const copies = { open: (bucket: string) => replication.checkCopies(bucket) };
  const openAges = clockWatch && ((bucket: string) => clockWatch.openAges(bucket, replication));
  const folder = statePath(config.dataDir, "reads");
  const quotas = opened.use(
    new Quotas({
      ...common,
      copies,
      openAges,
      fileChanges,
      isOpenForWriting: store.index.isOpenForWriting?.bind(store.index),
      folder,
      room: deployment.room,
      fetchPeerReads: reads?.ask.bind(reads),
      announce: reads?.announce.bind(reads),
    }),
  );
  store.quotas = quotas;
  if (reads !== undefined) {
    reads.own = (bucket, keys) => quotas.readsOf(bucket, keys);
    reads.onChanges = (bucket, changes) => quotas.notePeerChanges(bucket, changes);
  }
  // A test expects expiry as soon as it has advanced the clock.
  const window = config.isTesting ? undefined : windowFor(config.maintenanceWindow, dayMs);
  const expiring = { ...common, openAges, isOwn: ownsLifecycle };
  const lifecycle = new Lifecycle({ ...expiring, copies, dayMs, window, fileChanges });
  const integrity = createIntegrityJobs({
    config,
    deployment,
    load,
    log,
    async repairFromCopies(...repair) {
      const { repairFromCopies } = await import("../recovery/restore_online.ts");
      const server = { config, store, cipher, replication: await replication.load() };
      return await repairFromCopies(server, ...repair);
    },
  });
  const publicAcls = new PublicAclSurvey(store, replacesMinio(config));

  const jobs: Job[] = [
    {
      name: "lifecycle",
      intervalMs: window
        ? WINDOW_POLL_MS
        : Math.min(Math.max(dayMs / 10, 1000), LIFECYCLE_INTERVAL_MS_MAX),
      run: (pass) => lifecycle.run(pass),
    },
    {
      name: "upload expiry",
      intervalMs: UPLOAD_SWEEP_INTERVAL_MS,
      run: (pass) => expireUploads({ ...expiring, ageMsMax: config.uploadAgeMsMax }, pass),
    },
    { name: "quotas", intervalMs: QUOTA_INTERVAL_MS, run: (pass) => quotas.run(pass) },
    { name: "caches", intervalMs: CACHE_INTERVAL_MS, run: (pass) => quotas.maintainCaches(pass) },
    { name: "cache space", intervalMs: CACHE_INTERVAL_MS, run: () => deployment.room.maintain() },
    {
      name: "access logs",
      intervalMs: ACCESS_LOG_INTERVAL_MS,
      run: (pass) => accessLogs.run(pass),
      backlog: () => accessLogs.waitingLines,
    },
    {
      name: "replication",
      intervalMs: REPLICATION_INTERVAL_MS,
      run: (pass) => replication.run(pass),
      backlog: () => replication.backlog,
    },
    {
      name: "events",
      intervalMs: sendsEvents ? EVENTS_POLL_MS : READ_NOTIFICATIONS_MS,
      run: (pass) => events.run(pass),
      backlog: () => events.counts.waiting.reduce((sum, { waiting }) => sum + waiting, 0),
    },
    {
      name: "public ACLs",
      intervalMs: ACL_SURVEY_INTERVAL_MS,
      run: (pass) => publicAcls.run(pass),
    },
    ...integrity.jobs,
    ...deployment.jobs ?? [],
  ];
  if (clockWatch !== undefined) {
    jobs.push({
      name: "clock",
      intervalMs: CLOCK_INTERVAL_MS,
      run: (pass) => clockWatch.run(pass),
    });
  }
  if (sendsEvents) {
    const run: Job["run"] = (pass) => events.refreshReadRules(pass);
    jobs.push({ name: "read events", intervalMs: READ_NOTIFICATIONS_MS, run });
  }

  return {
    scheduler: opened.use(new Scheduler(jobs, common)),
    events,
    accessLogs,
    replication,
    /** The cipher of the targets' credentials, which follows `replaceKeys`. */
    cipher,
    quotas,
    publicAcls,
    clockWatch,
    /** Passes reloaded credentials to the jobs whose stored secrets are encrypted with them. */
    replaceKeys(pairs: readonly KeyPair[]) {
      cipher.replace(pairs);
      secrets.replace(pairs);
    },
    integrity,
    exposeMetrics(metrics: Exposition) {
      integrity.exposeMetrics(metrics);
      exposeValues(metrics, { zs3_lifecycle_removed_total: byLabel("bucket", lifecycle.removed) });
      exposeEvents(metrics, events.counts);
      exposeValues(metrics, { zs3_evicted_total: byLabel("bucket", quotas.evicted) });
      exposeQuotas(metrics, quotas.report());
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}
