/** Finds out what files cost on the disk of a backup, by trying what its file system can do. */

import { callsFor } from "../../base/disk/disk.ts";
import { findDevice, findSpace } from "../../base/disk/disk_usage.ts";
import { type Files, type FileStat, unlessUnreadable } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { unlessThrown } from "../../base/errors.ts";
import { KiB, MiB } from "../../base/limits.ts";
import { measureHoles } from "./backup_files.ts";
import type { BackupSpace } from "./backup_room.ts";

/** The type of Btrfs in statfs(2). Each of its subvolumes has its own device number. */
const BTRFS = 0x9123683e;
/** The types of XFS and bcachefs, which have reflinks only if they were formatted that way. */
const OPTIONAL_REFLINKS: readonly unknown[] = [0x58465342, 0xca451a4e];
/** The types of Btrfs, ZFS and bcachefs, which can compress files. */
const COMPRESSING: readonly unknown[] = [BTRFS, 0x2fc12fc1, 0xca451a4e];
const BLOCK_BYTES = { usual: 4 * KiB, max: 256 * KiB } as const;
const COMPARISONS_MAX = 10;

export class BackupDisk {
  /** Whether the file system has hard links. Without them, each run copies every file. */
  hasLinks = true;
  /** The unit in which the file system allocates space. */
  blockBytes: number = BLOCK_BYTES.usual;
  /** Whether files may take less space than their size. */
  readonly mayCompress: boolean;
  #hasReflinks: boolean;
  readonly #files: Files;
  readonly #folder: string;
  readonly #device: number | undefined;
  readonly #probePath: string;
  /** The results of `holds` by device, and of `canLink` by device and access. */
  readonly #answers = new Map<number | string, boolean>();

  private constructor(files: Files, backup: string) {
    this.#files = files;
    this.#folder = `${parentOf(backup)}/.`;
    this.#device = findDevice(this.#folder);
    this.#probePath = `${backup}.zs3-probe`;
    const type = findFileSystem(this.#folder)?.type;
    this.#hasReflinks = type === BTRFS;
    this.mayCompress = COMPRESSING.includes(type);
  }

  /** Uses temporary files next to `backup`, whose lock the caller must hold. */
  static async probe(files: Files, backup: string): Promise<BackupDisk> {
    const disk = new BackupDisk(files, backup);
    const sample = `${backup}.zs3-sample`;
    const removeFiles = () => [sample, disk.#probePath].forEach((path) => files.remove(path));
    removeFiles();
    try {
      await disk.#probeWith(sample);
    } catch {
      // A disk that is too full for the sample is taken for an ordinary one.
    }
    removeFiles();
    return disk;
  }

  /** Returns an unlimited space if the disk does not report its own. */
  findSpace(): BackupSpace {
    const space = findSpace(this.#folder);
    if (space === undefined) return { totalBytes: 0, freeBytes: Infinity };
    const { totalBytes, freeBytes, reservedBytes = 0 } = space;
    return { totalBytes: totalBytes - reservedBytes, freeBytes };
  }

  /** Returns whether the path is on the backup's file system. */
  holds(path: string, device = findDevice(path)): boolean {
    if (device === undefined) return false;
    return device === this.#device ||
      this.#answers.getOrInsertComputed(device, () => isSameBtrfs(path, this.#folder));
  }

  canClone(path: string, { dev }: FileStat): boolean {
    return this.#hasReflinks && this.holds(path, dev);
  }

  /**
   * Returns whether this user can link the file into the backup. That depends on the mount and on
   * the file's access, so one file of each kind is tried.
   */
  canLink(root: string, path: string, { dev }: FileStat): boolean {
    if (dev !== this.#device) return false;
    const files = this.#files;
    const kind = JSON.stringify([root, unlessUnreadable(() => files.findAccess(path))]);
    const tryLink = () => files.link(path, this.#probePath) && files.remove(this.#probePath);
    return this.#answers.getOrInsertComputed(kind, tryLink);
  }

  /** Returns the space that a copy of the file takes, unless it is a reflink. */
  measureCopy(path: string, stat: FileStat): number {
    return this.roundUp(stat.size - measureHoles(this.#files, path, stat, this.#device));
  }

  /** Returns the space that the removal of a backup's file frees. */
  measureOwn(path: string, stat: FileStat): number {
    const details = unlessUnreadable(() => this.#files.findDetails(path));
    return details?.sharedId === undefined ? this.measureCopy(path, stat) : 0;
  }

  roundUp(bytes: number): number {
    return Math.ceil(bytes / this.blockBytes) * this.blockBytes;
  }

  async #probeWith(sample: string): Promise<void> {
    const files = this.#files;
    const findHoleBytes = (path: string): number => files.findDetails(path)?.holeBytes ?? 0;
    {
      using file = files.create(sample);
      await file.write(Uint8Array.of(1));
    }
    const allocated = 1 - findHoleBytes(sample);
    this.blockBytes = Math.min(Math.max(allocated, BLOCK_BYTES.usual), BLOCK_BYTES.max);
    this.hasLinks = files.link(sample, this.#probePath) && files.remove(this.#probePath);
    if (!OPTIONAL_REFLINKS.includes(findFileSystem(sample)?.type)) return;
    {
      using file = await files.openWritable(sample);
      file.seekSync(MiB);
      await file.write(Uint8Array.of(1));
    }
    // The kernel fills a hole when it copies the bytes, but not when it shares the blocks.
    await files.copy(sample, this.#probePath);
    this.#hasReflinks = findHoleBytes(this.#probePath) > MiB / 2;
  }
}

function findFileSystem(path: string): { type: number; blocks: number; bfree: number } | undefined {
  const found = unlessThrown(Error, () => callsFor(path).statfsSync(path));
  return found && { type: found.type >>> 0, blocks: found.blocks, bfree: found.bfree };
}

/** Deno omits the id of a file system, so this compares the usage, which may be changing. */
function isSameBtrfs(path: string, otherPath: string): boolean {
  for (let attempt = 0; attempt < COMPARISONS_MAX; attempt++) {
    const one = findFileSystem(path);
    const other = findFileSystem(otherPath);
    if (one?.type !== BTRFS || other?.type !== BTRFS || one.blocks !== other.blocks) return false;
    if (one.bfree === other.bfree) return true;
  }
  return false;
}
