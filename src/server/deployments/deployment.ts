/** The interface that the three deployments implement. */

import type { ClusterView } from "../../api/admin/node_endpoints.ts";
import type { Status, StatusSummary } from "../../api/admin/status.ts";
import type { Clock } from "../../base/async/clock.ts";
import type { LoopTracker } from "../../base/async/run_record.ts";
import type { Log } from "../../base/log.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import type { Problem, ProblemReport } from "../../base/problem.ts";
import type { PeerKeys } from "../../cluster/members/peer_keys.ts";
import type { PeerReads } from "../../cluster/members/peer_reads.ts";
import type { PeerUsage } from "../../cluster/members/peer_usage.ts";
import type { StoreWriter } from "../../standalone/workers/store_writer.ts";
import type { DiskRoom } from "../../jobs/quotas/disk_room.ts";
import type { Job } from "../../jobs/scheduler.ts";
import type { EventSource } from "../../store/listeners.ts";
import type { BackupRequest, BackupSummary } from "../../jobs/maintenance/backup.ts";
import type { BackupJob } from "../../jobs/maintenance/backup_job.ts";
import type { BackupDisk } from "../../jobs/maintenance/backup_disk.ts";
import type { BackupNeed } from "../../jobs/maintenance/backup_room.ts";
import type { Checkable } from "../../jobs/maintenance/check.ts";
import type { Integrity } from "../../jobs/maintenance/integrity.ts";
import type { ObjectInfo, ObjectStore } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import type { WorkerStore } from "../../store/worker_store.ts";
import type { Config } from "../config/config.ts";
import type { UnfinishedImports } from "./unfinished_imports.ts";
import type { SharedStore } from "../../standalone/workers/shared_store.ts";
import type { Files } from "../../base/disk/files.ts";

/** The ways to open one kind of deployment. Each throws StartError for an unusable store. */
export interface DeploymentKind {
  /**
   * Whether `openOffline` opens the data directory. Otherwise it connects to a running cluster, and
   * a backup copies the objects from there.
   */
  readonly isOfflineLocal: boolean;
  /** `objectClock` is the clock of `--testing`, which only a standalone server supports. */
  open(config: Config, log: Log, objectClock?: Clock): Promise<Deployment>;
  /** Opens a worker's view of the store. Absent if workers forward every request. */
  openForWorker?(
    config: Config,
    sharing: Sharing,
    loops: LoopTracker,
    main: StoreWriter,
  ): Promise<WorkerStore>;
  /**
   * Opens the store for a command, without serving it or joining a cluster. A single server writes
   * its plain files through `files`.
   */
  openOffline(config: Config, log: Log, files?: Files): Promise<OfflineStore>;
  /** Opens the listing of `zs3 index`. Absent if the offline store provides it. */
  openListing?(config: Config, log: Log): Promise<Listing>;
  /** Opens `config.dataDir`, an absolute path, for `zs3 check` or for the check of a new backup. */
  openCheck(config: Config, log: Log, isNewBackup?: boolean): Promise<Checkable & AsyncDisposable>;
  /** Copies a data directory that may be in use. Absent if the directory has no metadata. */
  readonly backup?: {
    /** Changes nothing. Throws StartError if the previous backup must not be replaced. */
    measure(request: BackupRequest, disk: BackupDisk): Promise<BackupNeed>;
    copy(job: BackupJob): Promise<BackupSummary>;
  };
}

/** An open store, together with the behavior that is specific to its kind. */
export interface Deployment extends AsyncDisposable {
  readonly store: Store<unknown>;
  readonly integrity: Integrity;
  readonly room: DiskRoom;
  readonly cooperation: Cooperation;
  /** The background jobs that only this kind has. */
  readonly jobs?: readonly Job[];
  /** This node's view of its cluster. Absent on a standalone server. */
  readonly cluster?: ClusterView;
  /** The state that workers need to answer requests. Absent if they forward every request. */
  readonly sharing?: Sharing | undefined;
  /** Opens the service that writes for one worker. Absent if workers write for themselves. */
  readonly openWriter?: () => StoreWriter & Disposable;
  /** Called once, when the port is open. Resolves when requests will succeed. */
  start(port: number): Promise<void>;
  /**
   * Calls `declare`, which creates the declared users and caches, after `start` and whenever they
   * have been discarded. Absent if one direct call is enough.
   */
  configure?(declare: () => Promise<void>): Promise<void>;
  /** Resolves when the running nodes and this one can call each other, or after a time limit. */
  awaitDirectLinks?(): Promise<void>;
  /** Explains why `start` has not resolved yet, in a phrase that completes "this node …". */
  findObstacle?(): string | undefined;
  /** Ends the requests that would never finish by themselves, such as event streams. */
  endStreams(): void;
  /** A routine call comes from the server itself, and must leave idle disks alone. */
  status(isRoutine?: boolean): Promise<DeploymentStatus>;
  /** Returns the totals of `status` alone. Absent in a cluster, which must ask its nodes anyway. */
  summarize?(): Promise<Omit<StatusSummary, "version">>;
  exposeMetrics(metrics: Exposition): Promise<void> | void;
}

/** Decides which node runs a bucket's background jobs, and shares the state that they need. */
export interface Cooperation {
  ownsLifecycle(bucket: string): boolean;
  ownsEvents(bucket: string): boolean;
  /** Returns whether this peer has neither data nor peers. A write would keep it apart. */
  readonly isUnattached?: () => boolean;
  /** Exchanges the uses of caches with the other nodes, for eviction. */
  readonly reads?: Pick<PeerReads, "own" | "ask" | "onChanges" | "announce">;
  /** Exchanges request counts with the other nodes, and the uses of access keys. */
  readonly usage?: Pick<PeerUsage, "own" | "ask" | "ownKeyUses" | "askKeyUses">;
  /** Compares the master keys with those of the other nodes. */
  readonly keys?: Pick<PeerKeys, "own" | "ask">;
  /** Reports the changes that are made through any node. */
  readonly listening: EventSource;
}

export interface OfflineStore extends AsyncDisposable {
  readonly store: Store<unknown>;
  /** The record of unfinished imports, unless it is in the data directory. */
  readonly imports?: UnfinishedImports;
}

export interface Listing extends AsyncDisposable {
  readonly store: Pick<ObjectStore, "listBuckets" | "list" | "listVersions">;
  /** The content hashes of a content-addressed store, as strings without spaces. */
  readonly hashes?: { findHash(object: ObjectInfo): string | undefined };
}

/** The shared state that lets a worker handle requests itself. */
export interface Sharing {
  /** The number of event subscribers, from `Listeners.count`. */
  readonly listeners: Int32Array;
  /** The state of a standalone store. Absent if the metadata is in PostgreSQL. */
  readonly files?: SharedStore;
  /** The counter `DatabaseNode.bucketChanges`. Absent on a standalone server. */
  readonly bucketChanges?: Int32Array;
}

/** The part of the status that depends on the engine. */
export interface DeploymentStatus extends Omit<Status, "version" | keyof ProblemReport> {
  readonly problems: readonly Problem[];
}
