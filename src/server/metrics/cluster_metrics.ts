/** The metrics of a cluster node. */

import type { BlockStore, BlockStoreStats } from "../../cluster/blocks/block.ts";
import type { BlockTotals } from "../../cluster/postgres/block_totals.ts";
import { byLabel, type Exposition } from "../../base/metrics/exposition.ts";
import { exposeValues } from "./descriptions.ts";
import type { DiskStatus } from "../../base/disk/disk_status.ts";
import { DiskSet } from "../../cluster/blocks/disks/disk_set.ts";

/** The values that a node reports about itself. */
export interface NodeGauges {
  readonly isReady: boolean;
  /** The seconds since the last contact with each member, by address. */
  readonly silentSeconds: ReadonlyMap<string, number>;
  readonly underReplicatedBlocks: number | undefined;
  readonly garbageWaitingBlocks: number;
  readonly counters: { readonly [name: string]: number };
  readonly blocks: BlockStoreStats;
}

type Figure = "blocks" | "bytes" | "freeBytes" | "totalBytes" | "damagedBlocks";

const STATES: readonly DiskStatus["state"][] = ["online", "failed", "draining", "drained"];

/** Adds the sizes before and after deduplication, unless they have not been counted yet. */
export function exposeBlockTotals(metrics: Exposition, totals: BlockTotals | undefined): void {
  exposeValues(metrics, {
    zs3_cluster_referenced_bytes: totals?.referencedBytes,
    zs3_cluster_distinct_bytes: totals?.distinctBytes,
    zs3_cluster_dedup_saved_bytes: totals && totals.referencedBytes - totals.distinctBytes,
  });
}

/** Adds the metrics that PostgreSQL nodes and peer nodes have in common. */
export function exposeNode(metrics: Exposition, node: NodeGauges): void {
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

/** Adds the metrics of the disks in `--block-dirs`. */
export function exposeDisks(metrics: Exposition, blocks: BlockStore): void {
  if (!(blocks instanceof DiskSet)) return;
  const disks = blocks.describeDisks();
  const samples = (figure: Figure) =>
    disks.flatMap(({ path: disk, [figure]: value }) =>
      value === undefined ? [] : [[{ disk }, value] as const]
    );
  exposeValues(metrics, {
    zs3_cluster_disk_state: disks.flatMap((one) =>
      STATES.map((state) => [{ disk: one.path, state }, Number(state === one.state)])
    ),
    zs3_cluster_disk_blocks: samples("blocks"),
    zs3_cluster_disk_block_bytes: samples("bytes"),
    zs3_cluster_disk_free_bytes: samples("freeBytes"),
    zs3_cluster_disk_size_bytes: samples("totalBytes"),
    zs3_cluster_disk_damaged_blocks_total: samples("damagedBlocks"),
  });
}
