/** The document at `/_zs3/status`. Scripts depend on it, so fields are added but never changed. */

import type { DiskStatus } from "../../base/disk/disk_status.ts";
import type { JsonObject } from "../../base/json.ts";
import type { ProblemReport } from "../../base/problem.ts";
import type { RunStatus } from "../../base/async/run_record.ts";
import type { UserJobStatus } from "../../jobs/user_job.ts";
import type { RecorderStatus } from "../../jobs/quotas/quota_report.ts";
import type { JobStatus } from "../../jobs/scheduler.ts";
import type { ScrubStatus } from "../../jobs/maintenance/integrity.ts";
import type { BucketTotal } from "../../store/totals.ts";
import type { ServerTargetReport } from "../../copies/replication/server/server_report.ts";
import type { TargetReport } from "../../copies/replication/sync/target_report.ts";

/**
 * A figure that is unknown is absent or null, never 0. The totals are always absent with `--index`,
 * where counting would scan the database.
 */
export interface Status extends ProblemReport, Partial<Readonly<BucketTotal>> {
  readonly version: string;
  /** The absolute path of the data directory of the server or node that answers. */
  readonly dataDir?: string;
  readonly buckets?: number;
  /** The age of the totals, or null until they have been counted. Absent with `--index`. */
  readonly countedAgeSeconds?: number | null;
  /** The earliest expiry in this server's TLS chain, in ISO 8601. */
  readonly certificateExpires?: string;
  /** The limits of this set-up. Unlike problems, they need no action. */
  readonly notes?: readonly string[];
  /** The background jobs of this server, not of its whole cluster. */
  readonly jobs?: readonly JobStatus[];
  /** The other recurring work of this server, such as gossip. A loop appears when it first runs. */
  readonly loops?: readonly RunStatus[];
  /** The replication targets of all buckets. Absent if there are none. */
  readonly replication?: readonly TargetReport[];
  /** The targets of `replication add --all`. Absent if there are none. */
  readonly serverTargets?: readonly ServerTargetReport[];
  /** The buckets that nothing copies. Absent if there are none, or if no target exists. */
  readonly bucketsWithoutTarget?: readonly string[];
  readonly scrub?: ScrubStatus;
  /** The running and the recent restores of all nodes. Absent if there are none. */
  readonly restores?: readonly UserJobStatus[];

  // Standalone servers only.
  readonly freeBytes?: number;
  readonly totalBytes?: number;
  /** The disks of the buckets that are not on the disk of the data directory. */
  readonly bucketDisks?: readonly BucketDisk[];
  /** Present while existing files are being indexed. The totals are too low until then. */
  readonly indexing?: { readonly filesAdded: number; readonly foldersLeft: number };
  /** The size of the objects that have no piece sums yet. This is not a problem. */
  readonly bytesWithoutSums?: number;
  /** The buckets that have or had `drop-unsent`. Absent if there are none. */
  readonly recorders?: readonly RecorderStatus[];

  // Clusters only.
  /** The id of the node that answers. */
  readonly nodeId?: string;
  readonly isReady?: boolean;
  readonly nodes?: readonly NodeStatus[];
  /** The new peers that are admitted when all members are reachable or evicted. */
  readonly waitingNodes?: readonly Pick<NodeStatus, "id" | "address">[];
  readonly underReplicatedBlocks?: number;
  /** The bytes that deduplication saves, before replication. Absent until they are counted. */
  readonly dedupSavedBytes?: number;
  /** The time at which `dedupSavedBytes` was counted. Absent if every write updates it. */
  readonly dedupCounted?: string;
  /**
   * The number of further nodes that may fail at the same time while every request still succeeds.
   * Absent while missing copies leave that unknown.
   */
  readonly failuresSurvived?: number;

  // Peer clusters only.
  /** The zones of which any one is known to be able to fail now. Absent without zones. */
  readonly zonesSurvived?: readonly string[];
  readonly members?: readonly MemberStatus[];
  readonly recordsBehind?: number;
  readonly garbageWaitingBlocks?: number;
  readonly counters?: Readonly<Record<string, number>>;
  readonly dht?: JsonObject;
}

/** The totals and the nodes, which a single server knows without searching for problems. */
export type StatusSummary = Pick<
  Status,
  keyof BucketTotal | "version" | "buckets" | "countedAgeSeconds" | "indexing" | "isReady" | "nodes"
>;

export interface BucketDisk {
  readonly bucket: string;
  readonly freeBytes: number;
  readonly totalBytes: number;
}

/** A current node of the cluster. Values that the node has not reported are null. */
export interface NodeStatus {
  readonly id: string;
  readonly address: string;
  readonly zone?: string;
  readonly state: string;
  /** Whether the node answered when this status was assembled. */
  readonly isReachable: boolean;
  readonly silentSeconds: number;
  /** The number of copies that the node lacks, or null until they have been counted. */
  readonly missingCopies: number | null;
  /** The size of the node's blocks, if it has reported that. */
  readonly usedBytes?: number;
  /** The space that is left for blocks, on all of the node's disks. */
  readonly freeBytes: number | null;
  /** The node's `--block-dirs`, if it has any. */
  readonly disks?: readonly DiskStatus[];
  readonly version?: string;
  readonly uptimeSeconds?: number;
  /** Present when the node runs but rejects this one, for example as an incompatible version. */
  readonly rejection?: string;
}

/** One incarnation of a node. The membership also lists incarnations that have left. */
export interface MemberStatus {
  readonly member: string;
  readonly address: string;
  readonly state: string;
  readonly heardAgoMs: number | null;
}

/** The requests of one interval, as `/_zs3/history` lists them. Counts and sizes are per second. */
export interface HistoryPoint {
  /** The end of the interval, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  readonly requests: number;
  /** The rates of 4xx (`refused`) and 5xx (`failed`) responses. */
  readonly refused: number;
  readonly failed: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  /** The median and the 99th percentile of the latency, or null if there were no requests. */
  readonly medianMs: number | null;
  readonly slowMs: number | null;
}
