/** The parts of the status that several deployments report in the same way. */

import type { NodeStatus, Status } from "../../api/admin/status.ts";
import type { Aged } from "../../base/async/stale_while_revalidate.ts";
import { sumFreeBytes } from "../../base/disk/disk_status.ts";
import { findSpace } from "../../base/disk/disk_usage.ts";
import { diskFiles, type DiskSpace } from "../../base/disk/files.ts";
import type { JsonObject } from "../../base/json.ts";
import { VERSION } from "../../base/version.ts";
import type { BlockStore } from "../../cluster/blocks/block.ts";
import { DiskSet } from "../../cluster/blocks/disks/disk_set.ts";
import type { MemberView } from "../../cluster/members/problems.ts";
import { type BucketTotal, sumOf } from "../../store/totals.ts";

type Capacity = Pick<DiskSpace, "totalBytes" | "freeBytes">;

/** Returns the totals with their age. Totals that have not been counted are absent, not 0. */
export function describeTotals(
  counted: Aged<ReadonlyMap<string, Readonly<BucketTotal>>> | undefined,
): Partial<Omit<Status, "problems">> {
  if (counted === undefined) return { countedAgeSeconds: null };
  const { value, ageMs } = counted;
  const countedAgeSeconds = Math.floor(ageMs / 1000);
  return { buckets: value.size, ...sumOf(value.values()), countedAgeSeconds };
}

/** Returns the facts about this machine that a node includes in its report to other nodes. */
export function describeMachine(dataDir: string, blocks?: BlockStore): JsonObject {
  const space = Object.entries(findSpace(dataDir) ?? {}).filter(([, n]) => Number.isFinite(n));
  const uptimeSeconds = Math.floor(performance.now() / 1000);
  const disks = blocks instanceof DiskSet && { disks: blocks.describeDisks() };
  const used = blocks && { usedBytes: blocks.stats().bytes };
  return { version: VERSION, uptimeSeconds, ...Object.fromEntries(space), ...used, ...disks };
}

/** Returns the space that a node has for blocks, which determines its share of them. */
export function measureBlockSpace(dataDir: string, blocks: BlockStore): Capacity {
  if (!(blocks instanceof DiskSet)) return diskFiles.space(dataDir);
  return { totalBytes: blocks.capacityBytes, freeBytes: blocks.freeBytes };
}

/** Returns the space of the disks that are in service. Evicting cannot free any on the others. */
export function measureUsableSpace(dataDir: string, blocks: BlockStore): Capacity {
  if (!(blocks instanceof DiskSet)) return diskFiles.space(dataDir);
  return { totalBytes: blocks.onlineBytes, freeBytes: blocks.freeBytes };
}

/** Returns a node's entry in the status. A node that did not answer has no current figures. */
export function describeMember(
  { address, silentMs, report, rejection }: MemberView,
): Omit<NodeStatus, "id" | "state"> {
  const { underReplicatedBlocks, isScanning, freeBytes, version, uptimeSeconds } = report ?? {};
  const { disks, usedBytes } = report ?? {};
  return {
    address,
    isReachable: report !== undefined,
    silentSeconds: Math.round(silentMs / 1000),
    missingCopies: isScanning ? null : underReplicatedBlocks ?? null,
    ...(usedBytes !== undefined && { usedBytes }),
    freeBytes: disks === undefined ? freeBytes ?? null : sumFreeBytes(disks),
    ...(disks !== undefined && { disks }),
    ...(version !== undefined && { version }),
    ...(uptimeSeconds !== undefined && { uptimeSeconds }),
    ...(rejection !== undefined && { rejection }),
  };
}
