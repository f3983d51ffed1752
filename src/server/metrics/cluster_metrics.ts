/** The metrics of a cluster node. */

import type { RecordStoreStats } from "../../cluster/peers/records/content_store.ts";
import type { BlockStoreStats } from "../../cluster/blocks/block.ts";
import type { BlockTotals } from "../../cluster/postgres/block_totals.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";

/** The values that a node reports about itself. */
export interface NodeGauges {
  readonly isReady: boolean;
  /** The number of members in each membership state. */
  readonly members: ReadonlyMap<string, number>;
  /** The seconds since the last contact with each member, by address. */
  readonly silentSeconds: ReadonlyMap<string, number>;
  readonly underReplicatedBlocks: number | undefined;
  readonly recordsBehind: number;
  readonly garbageWaitingBlocks: number;
  readonly counters: { readonly [name: string]: number };
  readonly records: RecordStoreStats;
  readonly blocks: BlockStoreStats;
}

export function exposeNode(metrics: Exposition, node: NodeGauges): void {
  const { records } = node;
  exposeDatabaseNode(metrics, node);
  metrics.gauge(
    "zs3_cluster_members",
    "Number of cluster members in each membership state.",
    Array.from(node.members, ([state, count]) => [{ state }, count] as const),
  );
  metrics.gauge(
    "zs3_cluster_records",
    "Number of metadata records stored on this node, by kind.",
    Object.entries({ ...records.live, tombstone: records.tombstones })
      .map(([kind, count]) => [{ kind }, count] as const),
  );
  exposeBlockTotals(metrics, records);
  metrics.gauge(
    "zs3_cluster_records_behind",
    "Number of metadata changes on other nodes that this node has not replicated yet. Absent until the node has joined.",
    node.isReady ? node.recordsBehind : undefined,
  );
}

/** Adds the sizes before and after deduplication, unless they have not been counted yet. */
export function exposeBlockTotals(metrics: Exposition, totals: BlockTotals | undefined): void {
  metrics.gauge(
    "zs3_cluster_referenced_bytes",
    "Logical size in bytes of the objects and parts that are stored in blocks, before deduplication.",
    totals?.referencedBytes,
  );
  metrics.gauge(
    "zs3_cluster_distinct_bytes",
    "Size in bytes of the blocks that objects and parts reference, after deduplication.",
    totals?.distinctBytes,
  );
  metrics.gauge(
    "zs3_cluster_dedup_saved_bytes",
    "Bytes that deduplication saves in the whole cluster, before replication.",
    totals && totals.referencedBytes - totals.distinctBytes,
  );
}

/** Adds the metrics that PostgreSQL nodes and peer nodes have in common. */
export function exposeDatabaseNode(
  metrics: Exposition,
  node: Omit<NodeGauges, "members" | "records" | "recordsBehind">,
): void {
  metrics.gauge(
    "zs3_cluster_ready",
    "1 if this node has joined the cluster and serves requests, otherwise 0.",
    Number(node.isReady),
  );
  metrics.gauge(
    "zs3_cluster_member_silent_seconds",
    "Seconds since the last contact with each cluster member. A member counts as unreachable after 10, or after 15 with PostgreSQL.",
    Array.from(node.silentSeconds, ([member, seconds]) => [{ member }, seconds] as const),
  );
  metrics.gauge(
    "zs3_cluster_under_replicated_blocks",
    "Number of missing block replicas that this node is responsible for restoring. Absent while they are being counted.",
    node.underReplicatedBlocks,
  );
  metrics.gauge(
    "zs3_cluster_garbage_blocks",
    "Number of unreferenced blocks on this node that await deletion after the grace period.",
    node.garbageWaitingBlocks,
  );
  metrics.gauge("zs3_cluster_blocks", "Number of blocks stored on this node.", node.blocks.blocks);
  metrics.gauge(
    "zs3_cluster_block_bytes",
    "Total size in bytes of the blocks stored on this node.",
    node.blocks.bytes,
  );
  metrics.counter(
    "zs3_cluster_damaged_blocks_total",
    "Number of damaged blocks detected on this node. They are fetched again from other nodes.",
    node.blocks.damaged,
  );
  metrics.counter(
    "zs3_cluster_events_total",
    "Number of internal cluster events on this node, by event name.",
    Object.entries(node.counters).map(([event, count]) => [{ event }, count] as const),
  );
}
