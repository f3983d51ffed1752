/**
 * Finds the room for a backup. It deletes kept files (see kept_files.ts) if the backup needs their
 * space, but not for copies that hard links can replace (see served_files.ts).
 */

import { catalogPath } from "../../base/disk/data_dir.ts";
import { findSpace } from "../../base/disk/disk_usage.ts";
import { type Files, type FileStat, unlessUnreadable } from "../../base/disk/files.ts";
import { parentOf } from "../../base/disk/paths.ts";
import { type CopiesUsage, type Keeping, KEPT_FOLDER } from "../../jobs/maintenance/backup.ts";
import { BucketPlaces } from "../files/bucket_places.ts";
import { walkBucket } from "../files/tree_walk.ts";
import { groupStamps, isAlike, type KeptFile, readKeptTimes, sumBytes } from "./kept_folder.ts";
import { selectKept } from "./kept_limits.ts";

/** The estimate of a backup's size omits folders, noncurrent versions and partly used blocks. */
const NEED_MARGIN = 1.1;
/** The share of the disk that optional copies leave to uploads. It is that of the default alert. */
const SPARED_SHARE = 0.1;
/** The share of the free space that such copies may always take, as kept files may. */
const SMALL_SHARE = 0.1;

interface KeptSpaceOptions {
  readonly files: Files;
  readonly source: string;
  readonly backup: string;
  readonly keepMs: number | undefined;
  readonly stop: AbortSignal;
}

export class KeptSpace implements Keeping {
  readonly evicted: string[] = [];
  isOutOfRoom = false;
  readonly #options: KeptSpaceOptions;
  readonly #places: BucketPlaces;
  #freedBytes = 0;
  #copies: "unclaimed" | "claimed" | "abandoned" = "unclaimed";

  constructor(options: KeptSpaceOptions) {
    this.#options = options;
    this.#places = new BucketPlaces(options.files, options.source);
  }

  get keepMs(): number | undefined {
    return this.isOutOfRoom ? 0 : this.#options.keepMs;
  }

  claimRoom(bytes: number, usage: CopiesUsage): boolean {
    if (this.#copies === "abandoned") return false;
    if (bytes * NEED_MARGIN > this.#measureRoom(usage)) return false;
    this.#copies = "claimed";
    return true;
  }

  needsRoomOf(usage: CopiesUsage): boolean {
    return this.#measureRoom(usage) < 0;
  }

  /** Makes the next attempt use hard links. Returns false if the failed one did so already. */
  abandonCopies(): boolean {
    if (this.#copies !== "claimed") return false;
    this.#copies = "abandoned";
    return true;
  }

  /**
   * Deletes files until the next backup should fit, or only the expired ones if it cannot fit.
   * Returns whether it deleted any. The need is an estimate, so if an attempt `hasFailed` for lack
   * of space, this deletes at least a quarter, and as much again as before.
   */
  async makeRoom(hasFailed = false): Promise<boolean> {
    const { files, backup, stop } = this.#options;
    const { expired, current } = groupStamps(files, backup, this.keepMs);
    if (expired.length + current.length === 0) return false;
    const need = await this.#estimateNeed();
    const freeBytes = findSpace(backup)?.freeBytes ?? Infinity;
    const lacking = need * NEED_MARGIN - freeBytes;
    if (lacking <= 0 && !hasFailed) return false;
    const old = (await readKeptTimes(files, backup, expired)).flatMap((time) => time.files);
    const times = await readKeptTimes(files, backup, current);
    const all = times.flatMap((time) => time.files);
    const bytes = sumBytes(old) + sumBytes(all);
    const goal = hasFailed ? Math.max(lacking, bytes / 4, this.#freedBytes, 1) : lacking;
    const absent = times.map((it) => ({ ...it, files: it.files.filter((f) => !this.#isBack(f)) }));
    const kept = freeBytes + bytes < need ? new Set(all) : selectKept(absent, () => bytes - goal);
    const excess = all.filter((file) => !kept.has(file));
    for (const { from } of excess) this.evicted.push(from.slice(this.#root.length + 1));
    for (const { from, stat } of [...old, ...excess]) {
      stop.throwIfAborted();
      files.remove(from);
      this.#freedBytes += stat.size;
    }
    return old.length + excess.length > 0;
  }

  /**
   * Returns the room for further copies, which is negative if the present ones take too much. They
   * give way only during a backup, so they leave the room to replace every file before the next.
   */
  #measureRoom({ heldBytes, liveBytes }: CopiesUsage): number {
    const space = findSpace(parentOf(this.#options.backup));
    if (space === undefined) return Infinity;
    const freeBytes = space.freeBytes + heldBytes;
    const sparedBytes = liveBytes + space.totalBytes * SPARED_SHARE;
    return Math.max(freeBytes - sparedBytes, freeBytes * SMALL_SHARE) - heldBytes;
  }

  get #root(): string {
    return `${this.#options.backup}/${KEPT_FOLDER}`;
  }

  /** Returns whether the source has got the file back since the backup was made. */
  #isBack({ path, stat }: KeptFile): boolean {
    const [, bucket = "", ...names] = path.split("/");
    const isAt = (place: string): boolean => isAlike(this.#find(place), stat);
    const inSource = [this.#places.pathOf(bucket), ...names].join("/");
    return isAt(inSource) && !isAt(this.#options.backup + path);
  }

  /** Returns the size of the catalog and of the current files that the backup has to copy. */
  async #estimateNeed(): Promise<number> {
    const { files, source, backup, stop } = this.#options;
    const probe = `${this.#root}/.link`;
    files.link(catalogPath(backup), probe);
    const hasLinks = files.remove(probe);
    const device = this.#find(backup)?.dev;
    let bytes = this.#find(catalogPath(source))?.size ?? 0;
    for (const bucket of this.#places.list()) {
      const root = this.#places.rootOf(bucket);
      for await (const { kind, path } of walkBucket(root)) {
        stop.throwIfAborted();
        const stat = kind === "file" ? this.#find(`${root.path}/${path}`) : undefined;
        if (stat === undefined) continue;
        const isOnDisk = stat.dev === device ||
          isAlike(this.#find(`${backup}/${bucket}/${path}`), stat);
        if (!hasLinks || !isOnDisk) bytes += stat.size;
      }
    }
    return bytes;
  }

  #find(path: string): FileStat | undefined {
    return unlessUnreadable(() => this.#options.files.stat(path));
  }
}
