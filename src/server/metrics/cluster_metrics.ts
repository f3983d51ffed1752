/** The metrics of a cluster node. */

import type { RecordStoreStats } from "../../cluster/peers/records/content_store.ts";
import type { BlockStoreStats } from "../../cluster/blocks/block.ts";
import type { BlockTotals } from "../../cluster/postgres/block_totals.ts";
import { byLabel, type Exposition } from "../../base/metrics/exposition.ts";
import { exposeValues } from "./descriptions.ts";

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
  exposeValues(metrics, {
    zs3_cluster_members: byLabel("state", node.members),
    zs3_cluster_records: byLabel(
      "kind",
      Object.entries({ ...records.live, tombstone: records.tombstones }),
    ),
  });
  exposeBlockTotals(metrics, records);
  exposeValues(metrics, {
    zs3_cluster_records_behind: node.isReady ? node.recordsBehind : undefined,
  });
}

/** Adds the sizes before and after deduplication, unless they have not been counted yet. */
export function exposeBlockTotals(metrics: Exposition, totals: BlockTotals | undefined): void {
  exposeValues(metrics, {
    zs3_cluster_referenced_bytes: totals?.referencedBytes,
    zs3_cluster_distinct_bytes: totals?.distinctBytes,
    zs3_cluster_dedup_saved_bytes: totals && totals.referencedBytes - totals.distinctBytes,
  });
}

/** Adds the metrics that PostgreSQL nodes and peer nodes have in common. */
export function exposeDatabaseNode(
  metrics: Exposition,
  node: Omit<NodeGauges, "members" | "records" | "recordsBehind">,
): void {
  exposeValues(metrics, {
    zs3_cluster_ready: Number(node.isReady),
    zs3_cluster_member_silent_seconds: byLabel("member", node.silentSeconds),
    zs3_cluster_under_replicated_blocks: node.underReplicatedBlocks,
    zs3_cluster_garbage_blocks: node.garbageWaitingBlocks,
    zs3_cluster_blocks: node.blocks.blocks,
    zs3_cluster_block_bytes: node.blocks.bytes,
    zs3_cluster_damaged_blocks_total: node.blocks.damaged,
    zs3_cluster_events_total: byLabel("event", Object.entries(node.counters)),
  });
}
