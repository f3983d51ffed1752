/** The deployment of a single server: metadata in SQLite, and objects as plain files. */

import type { BucketDisk, StatusSummary } from "../../api/admin/status.ts";
import type { Clock } from "../../base/async/clock.ts";
import { Background } from "../../base/async/background.ts";
import { systemTimers } from "../../base/async/timers.ts";
import { holdBallast } from "../../base/disk/ballast.ts";
import { findSpace, findSpaceProblem } from "../../base/disk/disk_usage.ts";
import { diskFiles, type DiskSpace, isDiskFull } from "../../base/disk/files.ts";
import { realPath, resolveAbsolute } from "../../base/disk/system_paths.ts";
import { MiB } from "../../base/limits.ts";
import type { Log } from "../../base/log.ts";
import { isMemoryTight } from "../../base/memory.ts";
import { shell } from "../../base/shell.ts";
import { StartError, systemReason } from "../../base/start_error.ts";
import { outageProblem, type Problem } from "../../base/problem.ts";
import {
  type FileStore,
  type FileStoreOptions,
  openFileStore,
} from "../../standalone/file_store.ts";
import { Changes } from "../../standalone/workers/shared_store.ts";
import { storeWriter } from "../../standalone/workers/store_writer.ts";
import { openWorkerStore } from "../../standalone/workers/worker_store.ts";
import { isOperatorBucketName, isStoredBucketName, SYSTEM_BUCKET } from "../../store/names.ts";
import { createBuckets } from "../buckets.ts";
import type { Config } from "../config/config.ts";
import { findDataDir, prepareDataDir } from "./data_dir.ts";
import { outageLog } from "../log/log.ts";
import { exposeBucketDisks, exposeCommits, exposeSurvey } from "../metrics/store_metrics.ts";
import { exposeValues } from "../metrics/descriptions.ts";
import { countThreads, hasCoreForFiles } from "../memory/thread_count.ts";
import type { Deployment, DeploymentKind, DeploymentStatus, OfflineStore } from "./deployment.ts";
import { describeTotals } from "./status_parts.ts";
import {
  INCOMPLETE,
  listIncomplete,
  listIncompleteProblems,
} from "../../copies/replication/mirror/incomplete_buckets.ts";
import {
  endMirror,
  MIRROR_TARGETS_KEY,
  servedFile,
  statMark,
} from "../../copies/replication/mirror/mirror_identity.ts";
import { UPLOAD_SWEEP_INTERVAL_MS } from "../../jobs/upload_expiry.ts";
import { locateFolders } from "../../standalone/files/locate_folders.ts";
import { catalogPath } from "../../base/disk/data_dir.ts";
import { findDisk } from "../../base/disk/disk.ts";
import { queryMounts, querySpace } from "../../base/disk/disk_queries.ts";

export const STANDALONE: DeploymentKind = {
  isOfflineLocal: true,
  open,
  openForWorker(_config, { files }, _loops, main) {
    if (files === undefined) throw new TypeError("the main thread did not share its files");
    return Promise.resolve(openWorkerStore(files, main));
  },
  async openOffline(config, log, files = diskFiles) {
    const store = await openStore(config, log, { files });
    return { store, [Symbol.asyncDispose]: () => store[Symbol.asyncDispose]() };
  },
  async openListing(config) {
    // A directory of existing files can be listed before a server has used it.
    const hasBuckets = diskFiles.readDirectorySync(config.dataDir)
      .some(({ name, kind }) => kind === "directory" && isStoredBucketName(name));
    if (!hasBuckets) await findDataDir(config.dataDir);
    return await openSnapshot(config);
  },
  openCheck: async (...args) => await (await loadMaintenance()).openCheck(...args),
  backup: {
    measure: async (request, disk) => await (await loadMaintenance()).measureBackup(request, disk),
    copy: async (job) => await (await loadMaintenance()).backup(job),
  },
};

/** The free space below which no ballast is created, and the interval between the attempts. */
const BALLAST = { freeBytesMin: 8 * MiB, intervalMs: 60_000 };

const loadMaintenance = () => import("./standalone_maintenance.ts");

async function open(config: Config, log: Log, objectClock?: Clock): Promise<Deployment> {
  await using opened = new AsyncDisposableStack();
  const changes = countThreads(config).max > 1 ? new Changes() : undefined;
  const store = opened.use(
    await openStore(config, log, {
      changes,
      objectClock,
      window: config.maintenanceWindow,
      separatesDisks: true,
      usesFileThread: hasCoreForFiles(config) && !isMemoryTight(),
    }),
  );
  await createBuckets(store, config, log).catch((cause) => {
    if (!isDiskFull(cause)) throw cause;
    throw new StartError(
      `the changes to --buckets cannot be applied, because the disk that holds ${config.dataDir} is full: free some space, or start with the earlier settings`,
      { cause },
    );
  });
  const { index, listeners } = store;
  const { integrity } = index;
  // The status must also work after the working directory has been removed.
  const dataPath = resolveAbsolute(config.dataDir);
  if (!config.isTesting) {
    // A disk that refuses the file fails requests too, which the status reports.
    const hold = () => holdBallast(`${dataPath}/.index`, BALLAST.freeBytesMin).catch(() => {});
    await hold();
    opened.use(new Background(systemTimers, () => {})).every("ballast", BALLAST.intervalMs, hold);
  }
  const shareFiles = () =>
    changes?.share({
      dataDir: dataPath,
      diskNames: index.diskNames,
      separateBuckets: index.separateBuckets,
      isStrict: config.durability === "strict",
      ...readChecksOf(config),
      damaged: integrity.damaged.memory,
    });
  const resources = opened.move();
  return {
    store,
    integrity,
    room: store.room,
    cooperation: { ownsLifecycle: () => true, ownsEvents: () => true, listening: listeners },
    jobs: [
      index.indexer,
      { name: "catalog sweep", intervalMs: UPLOAD_SWEEP_INTERVAL_MS, run: () => index.sweep() },
    ],
    // A worker may start much later, when more buckets are on extra disks.
    get sharing() {
      const files = index.isExclusive ? undefined : shareFiles();
      return files && { listeners: listeners.count, files };
    },
    openWriter: () => storeWriter(store, store.blobs),
    start: () => Promise.resolve(),
    endStreams: () => listeners.endAll(),
    status: (isRoutine) => readStatus(store, config, dataPath, isRoutine),
    summarize: () => summarize(store),
    async exposeMetrics(metrics) {
      exposeCommits(metrics, index.commits);
      const { entries, bytes } = index.journalLoad;
      exposeValues(metrics, { zs3_journal_entries: entries, zs3_journal_bytes: bytes });
      exposeBucketDisks(metrics, toBucketDisks(await measureDisks(store, config.dataDir)));
      exposeValues(metrics, { zs3_indexing_folders: index.indexer.backlog() });
      const survey = await index.survey();
      if (survey !== undefined) exposeSurvey(metrics, survey);
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

async function readStatus(
  store: FileStore,
  { dataDir, diskAlertPercent }: Config,
  dataPath: string,
  isRoutine = false,
): Promise<DeploymentStatus> {
  const { index } = store;
  const summary = await summarize(store);
  const outages = new Map<string, Problem>();
  for (const subject of ["reads", "writes", "buckets"] as const) {
    const message = await store.findOutage(subject);
    if (message !== undefined) outages.set(message, outageProblem(subject, message));
  }
  const space = findSpace(dataDir);
  const mounts = await measureDisks(store, dataDir);
  const named = await index.listProblems(isRoutine);
  // An outage would only repeat these problems, without the name of the disk.
  const isNamed = named.some(({ kind }) => kind === "directory-outage" || kind.startsWith("disk-"));
  const isMissing = named.some(({ kind, subject }) => kind === "directory-outage" && !subject);
  const problems = [
    ...outages.values().filter(({ subject }) => subject === "buckets" ? !isNamed : !isMissing),
    ...named,
    // The data directory may be unreadable during an outage.
    ...await store.findOutage("reads") ? [] : listIncompleteProblems(dataDir),
    findSpaceProblem("the disk", space, diskAlertPercent, dataPath),
    ...[...mounts].map(([name, own]) =>
      findSpaceProblem(describeMount(name), own, diskAlertPercent)
    ),
  ];
  const bucketDisks = toBucketDisks(mounts);
  const withoutSums = isRoutine ? undefined : await index.sums.bytesWithoutSums.latest();
  return {
    ...summary,
    ...(space && { freeBytes: space.freeBytes, totalBytes: space.totalBytes }),
    ...(bucketDisks.length > 0 && { bucketDisks }),
    ...(withoutSums && { bytesWithoutSums: withoutSums.value }),
    problems: problems.filter((problem) => problem !== undefined),
  };
}

async function summarize({ index }: FileStore): Promise<Omit<StatusSummary, "version">> {
  const survey = await index.survey();
  const { progress: indexing } = index.indexer;
  return {
    ...describeTotals(survey && { ...survey, value: survey.value.buckets }),
    ...(indexing && { indexing }),
  };
}

/** Measures the mount points in the data directory, and the served folders that are present. */
async function measureDisks(
  store: FileStore,
  dataDir: string,
): Promise<Map<string, DiskSpace | undefined>> {
  const disks = await queryMounts(dataDir);
  for (const [bucket, { path, isReadOnly }] of store.index.places.folders) {
    const isWritten = !isReadOnly && !(await store.findBucket(bucket))?.isMissing;
    const space = isWritten ? await querySpace(path) : undefined;
    if (isWritten && (space || !findDisk(path)?.channel.isStalled)) disks.set(bucket, space);
  }
  return disks;
}

function describeMount(name: string): string {
  return `the disk of the ${isOperatorBucketName(name) ? "bucket" : "directory"} ${name}`;
}

function toBucketDisks(mounts: ReadonlyMap<string, DiskSpace | undefined>): BucketDisk[] {
  return [...mounts].flatMap(([bucket, space]) =>
    space !== undefined && isOperatorBucketName(bucket)
      ? { bucket, freeBytes: space.freeBytes, totalBytes: space.totalBytes }
      : []
  );
}

/** Creates the data directory if it is missing. Throws StartError. */
async function openStore(
  config: Config,
  log: Log,
  options: Pick<
    FileStoreOptions,
    "changes" | "objectClock" | "window" | "separatesDisks" | "usesFileThread" | "files"
  > = {},
): Promise<FileStore> {
  const dataDir = await prepareDataDir(config.dataDir);
  const folders = await locateFolders(config.buckets, dataDir);
  const store = await openFileStore({
    dataDir,
    // A command that runs without the server's configuration leaves the folders as they are.
    folders: config.command === "serve" || folders.size > 0 ? folders : undefined,
    durability: config.durability,
    ...readChecksOf(config),
    encryptionKeys: config.encryptionKeys,
    ...options,
    ...outageLog(log),
  });
  await requireTimes(store, store, config);
  try {
    // The store holds the lock, so the mirror's source cannot be writing.
    if (statMark(dataDir) || isBackupOfMirror(dataDir)) await takeMirror(store, dataDir, log);
    return store;
  } catch (error) {
    await store[Symbol.asyncDispose]();
    throw error;
  }
}

function readChecksOf(
  { verifiesReads, buckets }: Config,
): { verifiesReads: boolean; unverifiedBuckets: string[] } {
  const unverifiedBuckets = buckets.flatMap(({ name, isUnverified }) => isUnverified ? name : []);
  return { verifiesReads, unverifiedBuckets };
}

/** Recognizes a mirror's backup that no server has used, by a record that only mirrors receive. */
function isBackupOfMirror(dataDir: string): boolean {
  const record = diskFiles.stat(`${dataDir}/${SYSTEM_BUCKET}/${MIRROR_TARGETS_KEY}`);
  return record !== undefined && !servedFile(dataDir).exists();
}

/**
 * Turns a mirror into a data directory. Its objects age from now on, because earlier releases did
 * not copy the times of arrival, and a file that returns to its key is not copied again.
 */
async function takeMirror(store: FileStore, dataDir: string, log: Log): Promise<void> {
  for (const { name, settings } of await store.listBuckets()) {
    await store.recovery.renewArrivals(name).catch((error) => {
      const message = `lifecycle rules could expire objects of ${name} early, because ` +
        `${dataDir} cannot be written: ${systemReason(error)}`;
      if (settings?.lifecycle !== undefined) throw new StartError(message);
      log.notice(message);
    });
  }
  // With relaxed durability, a power failure could otherwise keep only the end of the mirror.
  await diskFiles.sync(`${catalogPath(dataDir)}-wal`);
  if (await endMirror(dataDir)) log.notice(`${dataDir} was a mirror, and is no longer updated`);
  else await markAsServed(dataDir);
  for (const bucket of listIncomplete(dataDir)) log.notice(`${bucket}: ${INCOMPLETE}`);
}

async function markAsServed(backup: string): Promise<void> {
  try {
    await servedFile(backup).saveText("{}\n");
  } catch (error) {
    if (!isDiskFull(error)) throw error; // The next start then renews the times again.
  }
}

/** Opens an existing data directory for a command that must not change it. Throws StartError. */
export async function openSnapshot(
  config: Config,
  isRunning = false,
): Promise<OfflineStore & { store: FileStore }> {
  const { openStoreSnapshot } = await import("../../standalone/store_snapshot.ts");
  const dataDir = await realPath(config.dataDir);
  const { encryptionKeys } = config;
  const snapshot = await openStoreSnapshot({ dataDir, encryptionKeys }, isRunning);
  return isRunning ? snapshot : await requireTimes(snapshot.store, snapshot, config);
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
      shell`copy it again with cp -a, or run zs3 check --repair --data-dir=${config.dataDir}`,
  );
}
