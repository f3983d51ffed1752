/**
 * Backs up a node while it runs. The backup contains a snapshot of the records, and the blocks that
 * the node held around that time. Blocks are immutable, so a second pass after the snapshot picks
 * up new ones. Unreferenced blocks remain for `--gc-grace`, which leaves time to copy them.
 */

import {
  BACKUP_CONCURRENCY,
  type BackupSummary,
  markUnreadable,
  readSource,
  reportUnreadable,
} from "../../../jobs/maintenance/backup.ts";
import type { BackupJob } from "../../../jobs/maintenance/backup_job.ts";
import { blockPath, FOLDERS } from "../../blocks/disks/block_files.ts";
import type { DiskView } from "../../blocks/disks/disk_view.ts";
import type { ContentView } from "../records/content_view.ts";
import { FSYNC_CONCURRENCY } from "../../../base/disk/files.ts";
import { eachLimited } from "../../../base/async/concurrency.ts";
import { parentOf } from "../../../base/disk/paths.ts";

export interface ContentBackupOptions extends Pick<BackupJob, "files" | "placing" | "watch"> {
  readonly view: ContentView;
  /** The absolute path of the backup, which has `.index` and one `.cas` for all disks. */
  readonly target: string;
  /** An earlier backup on the same file system as the target. */
  readonly previous?: string | undefined;
}

/** A disk of the node, and the totals that the backup has taken from it. */
interface Source {
  readonly disk: DiskView;
  blocks: number;
  bytes: number;
}

const RECHECK_DELAY_MS = 50;
const REFERENCE_BATCH = 1000;

export class ContentBackup {
  readonly #options: ContentBackupOptions;
  /** The blocks and folders that were reported as unreadable. The second pass skips them. */
  readonly #unreadable = new Set<string>();
  readonly #disks: readonly Source[];

  constructor(options: ContentBackupOptions) {
    this.#options = options;
    // Draining disks are listed last. They are read first, so that no moving block is missed.
    this.#disks = options.view.disks.present.map((disk) => ({ disk, blocks: 0, bytes: 0 }))
      .reverse();
  }

  /** Runs the backup. Writes the records database to `recordsPath`, but does not fsync it. */
  async run(recordsPath: string): Promise<BackupSummary> {
    const { view, files, target, placing, watch } = this.#options;
    for (const { path, reason } of view.disks.absent) {
      watch.problem(`disk ${path}`, `not copied, because ${reason}`);
    }
    await this.#takeBlocks(0);
    await view.copyRecordsTo(recordsPath);
    await this.#takeBlocks(FOLDERS.length);
    const retained = await this.#retainBlocks();
    const folders = FOLDERS.map((folder) => `${target}/.cas/${folder}`);
    await eachLimited(
      [...folders, `${target}/.cas`],
      FSYNC_CONCURRENCY,
      (path) => files.sync(path),
    );
    const { linked, copied } = placing;
    const disks = this.#disks.map(({ disk: { path }, ...totals }) => ({ path, ...totals }))
      .reverse();
    const sum = (field: "blocks" | "bytes") =>
      disks.reduce((sum, disk) => sum + disk[field], retained[field]);
    const totals = { blocks: sum("blocks"), bytes: sum("bytes"), linked, copied };
    return { kind: "content", ...totals, ...(view.disks.isListed && { disks }) };
  }

  /** Adds the blocks that are not in the backup yet. */
  async #takeBlocks(done: number): Promise<void> {
    const { view, files, target, watch } = this.#options;
    for (const [index, folder] of FOLDERS.entries()) {
      for (const source of this.#disks) {
        const onDisk = view.disks.isListed ? ` on ${source.disk.path}` : "";
        await this.#unlessUnreadable(`.cas/${folder}${onDisk}`, async () => {
          const hashes = await source.disk.listFolder(folder).catch((error) => {
            throw markUnreadable(error);
          });
          if (hashes.length > 0) files.makeDirectory(`${target}/.cas/${folder}`);
          await eachLimited(hashes, BACKUP_CONCURRENCY, async (hash) => {
            watch.progress(done + index, 2 * FOLDERS.length, `block ${hash}`);
            await watch.pace(0);
            const take = () => this.#takeBlock(source, hash, done > 0);
            await this.#unlessUnreadable(`block ${hash}${onDisk}`, take);
          });
        });
      }
    }
  }

  /**
   * Takes the blocks that objects still use and that the node no longer has from the earlier
   * backup, which may hold their only copies.
   */
  async #retainBlocks(): Promise<Pick<Source, "blocks" | "bytes">> {
    const { view, files, target, previous, placing, watch } = this.#options;
    const totals = { blocks: 0, bytes: 0 };
    if (previous === undefined) return totals;
    for (let after: string | undefined = ""; after !== undefined;) {
      const page = view.references(after, REFERENCE_BATCH);
      await eachLimited(page, BACKUP_CONCURRENCY, async ({ hash }) => {
        const from = blockPath(previous, hash);
        const to = blockPath(target, hash);
        const stat = files.stat(to) === undefined ? files.stat(from) : undefined;
        if (stat === undefined) return;
        files.makeDirectory(parentOf(to));
        if (!await placing.place(from, to, stat.mtimeMs, { mayLink: true })) return;
        totals.blocks++;
        totals.bytes += stat.size;
      });
      await watch.pace(0);
      after = page.at(-1)?.hash;
    }
    return totals;
  }

  async #unlessUnreadable(subject: string, take: () => Promise<void>): Promise<void> {
    if (this.#unreadable.has(subject)) return;
    try {
      await take();
    } catch (error) {
      reportUnreadable(this.#options.watch, subject, error);
      this.#unreadable.add(subject);
    }
  }

  /** Reports a block that the node should hold, unless it was just being collected. */
  async #reportMissing(hash: string): Promise<void> {
    const { view, watch } = this.#options;
    await new Promise((resolve) => setTimeout(resolve, RECHECK_DELAY_MS));
    if (!view.isIndexed(hash) || view.hasFile(hash)) return;
    watch.problem(`block ${hash}`, "not copied, because its file is missing");
  }

  async #takeBlock(source: Source, hash: string, isLastPass: boolean): Promise<void> {
    const { files, target, previous, placing } = this.#options;
    const from = blockPath(source.disk.path, hash);
    const to = blockPath(target, hash);
    const stat = readSource(() => files.statExpected(from));
    if (files.stat(to) !== undefined) return;
    if (stat === undefined) return isLastPass ? await this.#reportMissing(hash) : undefined;
    const old = previous === undefined ? undefined : blockPath(previous, hash);
    const oldSize = old === undefined ? undefined : files.stat(old)?.size;
    // If the sizes differ, one of the two files is damaged.
    const isOld = old !== undefined && oldSize !== undefined &&
      (oldSize === stat.size || !(await source.disk.verify(hash).catch(() => undefined))?.isSound);
    const isTaken = isOld && await placing.place(old, to, stat.mtimeMs, { mayLink: true }) ||
      await placing.place(from, to, stat.mtimeMs, { mayLink: true });
    if (!isTaken) return;
    source.blocks++;
    source.bytes += isOld ? oldSize : stat.size;
  }
}
