/** The metrics of the disks in a node's `--block-dirs`. */

import type { DiskStatus } from "../../base/disk/disk_status.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import type { BlockStore } from "../../cluster/blocks/block.ts";
import { DiskSet } from "../../cluster/blocks/disks/disk_set.ts";

type Figure = "blocks" | "bytes" | "freeBytes" | "totalBytes" | "damagedBlocks";

const STATES: readonly DiskStatus["state"][] = ["online", "failed", "draining", "drained"];

export function exposeDisks(metrics: Exposition, blocks: BlockStore): void {
  if (!(blocks instanceof DiskSet)) return;
  const disks = blocks.describeDisks();
  const samples = (figure: Figure) =>
    disks.flatMap(({ path: disk, [figure]: value }) =>
      value === undefined ? [] : [[{ disk }, value] as const]
    );
  metrics.gauge(
    "zs3_cluster_disk_state",
    "1 for the state of each disk in --block-dirs (online, failed, draining or drained), and 0 for the other states.",
    disks.flatMap((one) =>
      STATES.map((state) => [{ disk: one.path, state }, Number(state === one.state)] as const)
    ),
  );
  metrics.gauge("zs3_cluster_disk_blocks", "Number of blocks on each disk.", samples("blocks"));
  metrics.gauge(
    "zs3_cluster_disk_block_bytes",
    "Total size in bytes of the blocks on each disk.",
    samples("bytes"),
  );
  metrics.gauge(
    "zs3_cluster_disk_free_bytes",
    "Free space in bytes on each disk.",
    samples("freeBytes"),
  );
  metrics.gauge(
    "zs3_cluster_disk_size_bytes",
    "Size in bytes of each disk.",
    samples("totalBytes"),
  );
  metrics.counter(
    "zs3_cluster_disk_damaged_blocks_total",
    "Number of damaged blocks detected on each disk.",
    samples("damagedBlocks"),
  );
}
