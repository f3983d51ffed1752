/**
 * The identities of a node's disks. `.index/disks.json` in the data directory lists the disks, and
 * the marker `.disk_id` on each disk names the disk and its node. A directory without the expected
 * marker is not that disk, and may be an empty mount point.
 */

import { DISK_MARKER } from "../../../base/disk/fstab.ts";
import { type Files, isUnreadable } from "../../../base/disk/files.ts";
import { unlessThrown } from "../../../base/errors.ts";
import { isJsonObject } from "../../../base/json.ts";
import { StartError, systemReason } from "../../../base/start_error.ts";
import { readSmallFile } from "../../../base/disk/small_files.ts";
import { ignoreStalled } from "../../../base/disk/disk_channel.ts";
import { stateFile } from "../../../base/disk/state_file.ts";
import { statePath } from "../../../base/disk/state_names.ts";
import { QueuedFiles } from "./queued_files.ts";

export interface DiskEntry {
  /**
   * 32 hex digits, or `DATA_DIR_ID`. A replacement inherits the id of the disk that it replaces.
   */
  readonly id: string;
  readonly path: string;
  /** Whether the disk is no longer in `--block-dirs`, and may still hold blocks. */
  readonly isDraining: boolean;
  /** The last known size, which keeps the node's capacity constant while the disk has failed. */
  readonly totalBytes: number;
}

/** The contents of a marker. The operator creates an empty marker to let zs3 claim a disk. */
export type Marker =
  | { readonly kind: "missing" | "empty" }
  | { readonly kind: "unreadable"; readonly reason: string }
  | { readonly kind: "claimed"; readonly nodeId: string; readonly id: string };

/** The id of the data directory, which needs no marker and whose path is not stored. */
export const DATA_DIR_ID = "data";
export const MARKER = DISK_MARKER;

const MARKER_TEXT = /^node ([0-9a-f]{40})\ndisk ([0-9a-f]{32})\n$/;
const MARKER_BYTES_MAX = 128;

/** Returns the node's disks, or undefined if it has never had `--block-dirs`. Throws StartError. */
export function readDiskList(dataDir: string, files: Files): DiskEntry[] | undefined {
  const file = stateFile(files, dataDir, "disks.json");
  if (!file.exists()) return undefined;
  const text = file.findText() ?? "";
  const entries: unknown = unlessThrown(SyntaxError, () => JSON.parse(text));
  if (!Array.isArray(entries) || !entries.every(isEntry)) {
    throw new StartError(`${file.path} is damaged: delete it, and pass all disks in --block-dirs`);
  }
  return entries.map((entry) => entry.id === DATA_DIR_ID ? { ...entry, path: dataDir } : entry);
}

export async function writeDiskList(
  dataDir: string,
  entries: readonly DiskEntry[],
  files: Files,
): Promise<void> {
  const disks = entries.map((entry) => entry.id === DATA_DIR_ID ? { ...entry, path: "." } : entry);
  await stateFile(files, dataDir, "disks.json").saveText(
    `${JSON.stringify(disks, undefined, 2)}\n`,
  );
}

/**
 * Returns the path of a disk's block index. All indexes are in the data directory, so that a lookup
 * never waits for a slow or failing disk, and no open file keeps a disk from being unmounted.
 */
export function blockIndexPath(dataDir: string, id = DATA_DIR_ID): string {
  return statePath(dataDir, id === DATA_DIR_ID ? "blocks.db" : "blocks-ID.db", id);
}

export function removeBlockIndex(dataDir: string, id: string, files: Files): void {
  for (const suffix of ["", "-wal", "-shm"]) files.remove(blockIndexPath(dataDir, id) + suffix);
}

/** Blocks the thread, so a running node uses `fetchMarker`. */
export function readMarker(dir: string, files: Files): Marker {
  try {
    return parseMarker(readSmallFile(files, `${dir}/${MARKER}`, MARKER_BYTES_MAX));
  } catch (error) {
    if (!isUnreadable(error)) ignoreStalled(error);
    return { kind: "unreadable", reason: systemReason(error) };
  }
}

/** Waits for a disk that is spinning up. Throws DiskStalled if it does not respond. */
export async function fetchMarker(dir: string, files: Files): Promise<Marker> {
  try {
    using file = await new QueuedFiles(files).open(`${dir}/${MARKER}`);
    const bytes = new Uint8Array(MARKER_BYTES_MAX);
    return parseMarker(file && bytes.subarray(0, await file.read(bytes)));
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    return { kind: "unreadable", reason: systemReason(error) };
  }
}

export async function writeMarker(
  { path, id }: Pick<DiskEntry, "path" | "id">,
  nodeId: string,
  files: Files,
): Promise<void> {
  const queued = new QueuedFiles(files);
  const temp = `${path}/${MARKER}.new`;
  await files.discard(temp); // A crash may have left it behind.
  await queued.writeNew(temp, new TextEncoder().encode(`node ${nodeId}\ndisk ${id}\n`), true);
  await queued.rename(temp, `${path}/${MARKER}`);
  await files.sync(path);
}

/**
 * Returns the reason why the entry's directory is not the entry's disk, or undefined if it is. The
 * owner is compared only if `nodeId` is given.
 */
export function findMismatch(
  { path, id }: Pick<DiskEntry, "path" | "id">,
  nodeId: string | undefined,
  files: Files,
): string | undefined {
  return id === DATA_DIR_ID ? undefined : compareMarker(readMarker(path, files), id, nodeId);
}

/** Works like `findMismatch` for a marker that has been read. */
export function compareMarker(
  marker: Marker,
  id: string,
  nodeId: string | undefined,
): string | undefined {
  switch (marker.kind) {
    case "missing":
      return `it has no ${MARKER} and is probably not mounted`;
    case "empty":
      return `its ${MARKER} is empty`;
    case "unreadable":
      return `its ${MARKER} cannot be read: ${marker.reason}`;
    case "claimed":
      if (nodeId !== undefined && marker.nodeId !== nodeId) {
        return `a disk of another node (${marker.nodeId.slice(0, 8)}) is mounted there`;
      }
      return marker.id === id ? undefined : "a different disk is mounted there";
  }
}

function parseMarker(bytes: Uint8Array | undefined): Marker {
  if (bytes === undefined) return { kind: "missing" };
  if (bytes.length === 0) return { kind: "empty" };
  const [, nodeId, id] = MARKER_TEXT.exec(new TextDecoder().decode(bytes)) ?? [];
  return nodeId === undefined || id === undefined
    ? { kind: "unreadable", reason: "its contents are damaged" }
    : { kind: "claimed", nodeId, id };
}

function isEntry(entry: unknown): entry is DiskEntry {
  return isJsonObject(entry) && typeof entry["id"] === "string" &&
    /^(data|[0-9a-f]{32})$/.test(entry["id"]) &&
    typeof entry["path"] === "string" && typeof entry["isDraining"] === "boolean" &&
    typeof entry["totalBytes"] === "number";
}
