/** The metrics of the disks in a node's `--block-dirs`. */

import type { DiskStatus } from "../../base/disk/disk_status.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import type { BlockStore } from "../../cluster/blocks/block.ts";
import { DiskSet } from "../../cluster/blocks/disks/disk_set.ts";
import { exposeValues } from "./descriptions.ts";

type Figure = "blocks" | "bytes" | "freeBytes" | "totalBytes" | "damagedBlocks";

const STATES: readonly DiskStatus["state"][] = ["online", "failed", "draining", "drained"];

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
