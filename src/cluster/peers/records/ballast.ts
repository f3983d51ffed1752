/**
 * A file whose removal lets a node record a membership change after another program has filled its
 * disk. Otherwise no node could join, although that is the remedy for a full disk.
 */

import { randomBytes } from "node:crypto";
import { diskFiles } from "../../../base/disk/files.ts";
import { MiB } from "../../../base/limits.ts";

const BALLAST_BYTES = MiB;
const FREE_BYTES_MIN = 32 * MiB; // the free space below which no ballast is created

/** Creates the file if it is missing and there is room. Random bytes defeat compression. */
export async function holdBallast(dataDir: string): Promise<void> {
  if (diskFiles.stat(pathOf(dataDir))?.size === BALLAST_BYTES) return;
  if (diskFiles.space(dataDir).freeBytes < FREE_BYTES_MIN) return;
  await Deno.writeFile(pathOf(dataDir), randomBytes(BALLAST_BYTES));
}

export async function dropBallast(dataDir: string): Promise<void> {
  if (diskFiles.stat(pathOf(dataDir)) !== undefined) await Deno.remove(pathOf(dataDir));
}

function pathOf(dataDir: string): string {
  return `${dataDir}/.index/ballast`;
}
