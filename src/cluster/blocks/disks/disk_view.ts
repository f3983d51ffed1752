/** Direct access to the blocks on a node's disks, whether or not the node is running. */

import { type Database, openDatabase, openDatabaseToRead } from "../../../base/disk/database.ts";
import { isDamage } from "../../../base/disk/database_failure.ts";
import { type Files, isUnreadable } from "../../../base/disk/files.ts";
import { blake3Hex } from "../../../base/hashes/blake3.ts";
import { systemReason } from "../../../base/start_error.ts";
import { hashToBytes } from "../block.ts";
import { BlockFiles, blockPath } from "./block_files.ts";
import { blockIndexPath, DATA_DIR_ID, findMismatch, readDiskList } from "./disk_list.ts";

export interface DiskViews extends Disposable {
  /** Whether the node has `--block-dirs`. Otherwise its only disk is the data directory. */
  readonly isListed: boolean;
  readonly present: readonly DiskView[];
  readonly absent: readonly { readonly path: string; readonly reason: string }[];
}

const BLOCKS_VERSION = 1;

/** Opens the disks that the node's data directory lists. */
export function openDiskViews(dataDir: string, files: Files): DiskViews {
  using opened = new DisposableStack();
  const list = readDiskList(dataDir, files);
  const present: DiskView[] = [];
  const absent: DiskViews["absent"][number][] = [];
  for (const { id, path } of list ?? [{ id: DATA_DIR_ID, path: dataDir }]) {
    try {
      const reason = findMismatch({ id, path }, undefined, files);
      if (reason !== undefined) absent.push({ path, reason });
      else present.push(opened.use(new DiskView(path, blockIndexPath(dataDir, id), files)));
    } catch (error) {
      if (list === undefined || !isUnreadable(error)) throw error;
      absent.push({ path, reason: `it cannot be read: ${systemReason(error)}` });
    }
  }
  return Object.assign(opened.move(), { isListed: list !== undefined, present, absent });
}

export class DiskView implements Disposable {
  readonly path: string;
  readonly #indexPath: string;
  readonly #files: Files;
  readonly #blocks: BlockFiles;
  readonly #index: Database | undefined;

  constructor(path: string, indexPath: string, files: Files) {
    this.path = path;
    this.#indexPath = indexPath;
    this.#files = files;
    this.#blocks = new BlockFiles({ dataDir: path, files, durability: "strict" });
    this.#index = openIndex(indexPath, files);
  }

  /** Returns the hashes of the blocks in one of FOLDERS that have a file or are in the index. */
  async listFolder(folder: string): Promise<string[]> {
    const sql = "SELECT lower(hex(hash)) AS hash FROM blocks WHERE hash >= ? AND hash <= ?";
    const bounds = [hashToBytes(folder), hashToBytes(folder + "ff".repeat(31))] as const;
    const indexed = (this.#index?.prepare(sql).all(...bounds) ?? []) as { hash: string }[];
    const found = await this.#blocks.listFolder(folder);
    return [...new Set([...found, ...indexed.map(({ hash }) => hash)])];
  }

  isIndexed(hash: string): boolean {
    const sql = "SELECT 1 FROM blocks WHERE hash = ?";
    return this.#index?.prepare(sql).get(hashToBytes(hash)) !== undefined;
  }

  hasFile(hash: string): boolean {
    return this.#files.stat(blockPath(this.path, hash))?.kind === "file";
  }

  /** Reads a block and compares it with its hash. Returns undefined if its file is missing. */
  async verify(
    hash: string,
  ): Promise<{ isSound: boolean; bytes: Uint8Array<ArrayBuffer> } | undefined> {
    const bytes = await this.#blocks.read(hash);
    return bytes && { isSound: blake3Hex(bytes) === hash, bytes };
  }

  /**
   * Quarantines a block in `.damaged`. The node must be stopped, and fetches a new copy after it
   * starts.
   */
  quarantine(hash: string): void {
    const folder = `${this.path}/.damaged`;
    this.#files.makeDirectory(folder);
    this.#files.rename(blockPath(this.path, hash), `${folder}/${hash}.blob`);
    this.forget(hash);
  }

  /** Removes a block from the block index. The node must be stopped. */
  forget(hash: string): void {
    if (this.#index === undefined) return;
    const index = openDatabase(this.#indexPath);
    try {
      index.prepare("DELETE FROM blocks WHERE hash = ?").run(hashToBytes(hash));
    } finally {
      index.close();
    }
  }

  [Symbol.dispose](): void {
    this.#index?.close();
  }
}

/**
 * Opens the block index. Returns undefined if it is missing or corrupt, in which case the node
 * rebuilds it from the block files.
 */
function openIndex(path: string, files: Files): Database | undefined {
  if (files.stat(path) === undefined) return undefined;
  try {
    return openDatabaseToRead(path, BLOCKS_VERSION, "the index of blocks");
  } catch (error) {
    if (isDamage(error)) return undefined;
    throw error;
  }
}
