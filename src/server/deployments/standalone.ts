/** The deployment of a single server: metadata in SQLite, and objects as plain files. */

import { resolve } from "node:path";
import type { Clock } from "../../base/async/clock.ts";
import { diskFiles } from "../../base/disk/files.ts";
import type { Log } from "../../base/log.ts";
import { StartError } from "../../base/start_error.ts";
import {
  type FileStore,
  type FileStoreOptions,
  openFileStore,
} from "../../standalone/file_store.ts";
import { Changes } from "../../standalone/workers/shared_store.ts";
import { storeWriter } from "../../standalone/workers/store_writer.ts";
import { openWorkerStore } from "../../standalone/workers/worker_store.ts";
import { isStoredBucketName } from "../../store/names.ts";
import { sumOf } from "../../store/totals.ts";
import { createBuckets } from "../buckets.ts";
import type { Config } from "../config/config.ts";
import { findDataDir, prepareDataDir } from "./data_dir.ts";
import { outageLog } from "../log/log.ts";
import { exposeCommits, exposeJournal, exposeSurvey } from "../metrics/store_metrics.ts";
import { countThreads } from "../workers/thread_count.ts";
import type { Deployment, DeploymentKind, OfflineStore } from "./deployment.ts";
import { UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";

export const STANDALONE: DeploymentKind = {
  isOfflineLocal: true,
  open,
  openForWorker(_config, { files }, main) {
    if (files === undefined) throw new TypeError("the main thread did not share its files");
    return Promise.resolve(openWorkerStore(files, main));
  },
  async openOffline(config, log) {
    const store = await openStore(config, log);
    return { store, [Symbol.asyncDispose]: () => store[Symbol.asyncDispose]() };
  },
  async openListing(config) {
    // A directory of existing files can be listed before a server has used it.
    const hasBuckets = diskFiles.readDirectorySync(config.dataDir)
      .some(({ name, kind }) => kind === "directory" && isStoredBucketName(name));
    if (!hasBuckets) await findDataDir(config.dataDir);
    return await openSnapshot(config);
  },
  openCheck: async (config, log) => await (await loadMaintenance()).openCheck(config, log),
  backup: async (job) => await (await loadMaintenance()).backup(job),
};

const loadMaintenance = () => import("./standalone_maintenance.ts");

async function open(config: Config, log: Log, objectClock?: Clock): Promise<Deployment> {
  await using opened = new AsyncDisposableStack();
  const changes = countThreads(config) > 1 ? new Changes() : undefined;
  const store = opened.use(await openStore(config, log, { changes, objectClock }));
  await createBuckets(store, config);
  const { index, listeners } = store;
  const { integrity } = index;
  const files = changes?.share({
    dataDir: resolve(config.dataDir),
    diskNames: index.diskNames,
    isStrict: config.durability === "strict",
    verifiesReads: config.verifiesReads,
    damaged: integrity.damaged.memory,
  });
  const resources = opened.move();
  return {
    store,
    integrity,
    cooperation: { ownsLifecycle: () => true, ownsEvents: () => true, listening: listeners },
    jobs: [
      index.indexer,
      { name: "catalog sweep", intervalMs: UPLOAD_SWEEP_INTERVAL_MS, run: () => index.sweep() },
    ],
    sharing: files && { listeners: listeners.count, files },
    writer: storeWriter(store, store.blobs),
    start: () => Promise.resolve(),
    endStreams: () => listeners.endAll(),
    async status() {
      const { freeBytes, totalBytes } = diskFiles.space(config.dataDir);
      const { buckets } = await index.survey();
      const outages = await Promise.all(
        (["reads", "writes", "buckets"] as const).map((of) => store.findOutage(of)),
      );
      const problems = [...new Set([...outages, ...await index.listProblems()])].filter((outage) =>
        outage !== undefined
      );
      const { progress: indexing } = index.indexer;
      const totals = { buckets: buckets.size, ...sumOf(buckets.values()) };
      return { ...totals, freeBytes, totalBytes, problems, ...(indexing && { indexing }) };
    },
    async exposeMetrics(metrics) {
      exposeCommits(metrics, index.commits);
      exposeJournal(metrics, index.journalLoad);
      exposeSurvey(metrics, await index.survey());
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

/** Creates the data directory if it is missing. Throws StartError. */
async function openStore(
  config: Config,
  log: Log,
  options: Pick<FileStoreOptions, "changes" | "objectClock"> = {},
): Promise<FileStore> {
  const store = await openFileStore({
    dataDir: await prepareDataDir(config.dataDir),
    durability: config.durability,
    verifiesReads: config.verifiesReads,
    encryptionKeys: config.encryptionKeys,
    ...options,
    ...outageLog(log),
  });
  return await requireTimes(store, store, config);
}

/** Opens an existing data directory for a command that must not change it. Throws StartError. */
export async function openSnapshot(config: Config): Promise<OfflineStore> {
  const { openStoreSnapshot } = await import("../../standalone/store_snapshot.ts");
  const dataDir = await Deno.realPath(config.dataDir);
  const snapshot = await openStoreSnapshot({ dataDir, encryptionKeys: config.encryptionKeys });
  return await requireTimes(snapshot.store, snapshot, config);
}

/** Returns `opened`, or closes it and throws if the files have lost their modification times. */
async function requireTimes<T extends AsyncDisposable>(
  store: FileStore,
  opened: T,
  config: Config,
): Promise<T> {
  if (!await store.index.hasLostTimes()) return opened;
  await opened[Symbol.asyncDispose]();
  throw new StartError(
    `the data directory ${config.dataDir} was copied without the modification times of its files, so its objects would lose their metadata: ` +
      `copy it again with cp -a, or run zs3 check --repair --data-dir=${config.dataDir}`,
  );
}
