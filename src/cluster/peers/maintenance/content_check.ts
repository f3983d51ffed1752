/**
 * Implements `zs3 check` and the scrub for a node. It verifies every block against its hash, and
 * decodes and verifies every record. Without repair it only reads, so it can run while the node
 * does. Suspect blocks are checked twice. Its items are the blocks, the objects whose bytes are in
 * their records, and the records that are unreadable or describe unproven bytes.
 */

import { isUnreadable } from "../../../base/disk/files.ts";
import { systemReason } from "../../../base/start_error.ts";
import { FOLDERS } from "../../blocks/disks/block_files.ts";
import type { DiskView } from "../../blocks/disks/disk_view.ts";
import type {
  CheckPoint,
  CheckSummary,
  CheckWatch,
  FindingKind,
} from "../../../jobs/maintenance/check.ts";
import { checkRecordedObject } from "../../blocks/node/object_search.ts";
import { objectInfo } from "../index/object_record.ts";
import type { ContentView } from "../records/content_view.ts";
import { textToName } from "../records/name_text.ts";
import type { ClusterRecord, RecordName } from "../records/record.ts";

export const SCAN_BATCH = 1000;
const UNSOUND_BLOCKS_NAMED_MAX = 10_000;

export interface ContentCheckOptions {
  /** Whether to quarantine damaged blocks and unregister missing ones. The node must be stopped. */
  readonly isRepair: boolean;
  /** Replaces a block through the running node, and returns whether that worked. */
  readonly refetch?: (hash: string) => Promise<boolean>;
}

/** The objects that refer to a damaged or missing block. */
interface Users {
  readonly kind: FindingKind;
  /** The words that name the block's disk. A checkpoint does not store them. */
  readonly onDisk: string;
  first: string | undefined;
  count: number;
}

/** The verified blocks and bytes, in total and as `blocks PATH` and `bytes PATH` for each disk. */
type Counts = { blocks: number; bytes: number; [name: string]: number };

const RECHECK_DELAY_MS = 50;

export class ContentCheck {
  readonly #content: ContentView;
  readonly #watch: CheckWatch;
  readonly #options: ContentCheckOptions;
  /**
   * The damaged and missing blocks, by hash. Blocks beyond UNSOUND_BLOCKS_NAMED_MAX are
   * reported immediately.
   */
  readonly #unsound = new Map<string, Users>();
  /** An immutable copy of `#unsound`, in the form that a checkpoint stores. */
  #untold: NonNullable<CheckPoint["untold"]> = {};
  readonly #counts: Counts = { blocks: 0, bytes: 0 };

  constructor(content: ContentView, watch: CheckWatch, options: ContentCheckOptions) {
    this.#content = content;
    this.#watch = watch;
    this.#options = options;
  }

  /** Runs the check, optionally resuming from a checkpoint that was given to `watch.passed`. */
  async run(from?: CheckPoint): Promise<CheckSummary> {
    Object.assign(this.#counts, from?.counts);
    for (const [hash, kind] of Object.entries(from?.untold ?? {})) {
      this.#rememberUnsound(hash, kind);
    }
    await this.#verifyBlocks(from?.place[0] ?? "");
    for (const { path, reason } of this.#content.disks.absent) {
      const what = `its blocks cannot be checked, because ${reason}`;
      const problem = { kind: "unreadable", subject: `disk ${path}`, what } as const;
      this.#watch.problem({ ...problem, isRepaired: false, isTracked: true });
    }
    const records = await this.#readRecords();
    for (const [hash, users] of this.#unsound) this.#reportBlock(hash, users);
    const blocksElsewhere = this.#options.refetch === undefined ? this.#countNotHeld() : 0;
    const scope = this.#content.hasRecords ? {} : { hasOnlyBlocks: true } as const;
    return { kind: "content", ...this.#totals(), records, blocksElsewhere, ...scope };
  }

  #totals(): Pick<CheckSummary & { kind: "content" }, "blocks" | "bytes" | "disks"> {
    const { blocks, bytes } = this.#counts;
    const { isListed, present } = this.#content.disks;
    const disks = present.map(({ path }) => ({
      path,
      blocks: this.#counts[`blocks ${path}`] ?? 0,
      bytes: this.#counts[`bytes ${path}`] ?? 0,
    }));
    return { blocks, bytes, ...(isListed && { disks }) };
  }

  #countVerified({ path }: DiskView, bytes: number): void {
    const suffixes = this.#content.disks.isListed ? ["", ` ${path}`] : [""];
    for (const suffix of suffixes) {
      this.#counts[`blocks${suffix}`] = (this.#counts[`blocks${suffix}`] ?? 0) + 1;
      this.#counts[`bytes${suffix}`] = (this.#counts[`bytes${suffix}`] ?? 0) + bytes;
    }
    this.#watch.verified();
  }

  /** Returns the words that name a disk in a message, unless the node has no `--block-dirs`. */
  #onDisk({ path }: DiskView): string {
    return this.#content.disks.isListed ? ` on ${path}` : "";
  }

  async #verifyBlocks(after: string): Promise<void> {
    for (const [index, folder] of FOLDERS.entries()) {
      if (folder < after.slice(0, 2)) continue;
      const copies = [];
      for (const disk of this.#content.disks.present) {
        for (const hash of await this.#listFolder(disk, folder)) copies.push({ hash, disk });
      }
      const byHash = Map.groupBy(copies, ({ hash }) => hash);
      const hashes = [...byHash.keys()].sort();
      for (const [place, hash] of hashes.entries()) {
        if (hash <= after) continue;
        this.#watch.progress(index + place / hashes.length, FOLDERS.length, blockText(hash));
        for (const { disk } of byHash.get(hash) ?? []) {
          await this.#verify(disk, hash).catch(async (error) => {
            const isRepaired = isUnreadable(error) && await this.#options.refetch?.(hash);
            this.#reportUnreadable(blockText(hash) + this.#onDisk(disk), error, isRepaired);
          });
        }
        this.#watch.passed({
          place: [hash],
          counts: { ...this.#counts },
          untold: this.#untold,
        });
      }
    }
  }

  async #listFolder(disk: DiskView, folder: string): Promise<string[]> {
    try {
      return await disk.listFolder(folder);
    } catch (error) {
      this.#reportUnreadable(`.cas/${folder}${this.#onDisk(disk)}`, error);
      return [];
    }
  }

  #reportUnreadable(subject: string, error: unknown, isRepaired = false): void {
    if (!isUnreadable(error)) throw error;
    const what = `it cannot be read: ${systemReason(error)}`;
    this.#watch.problem({ kind: "unreadable", subject, what, isRepaired });
  }

  /**
   * Verifies a block. A problem must be seen twice in a row, because a running node may be
   * replacing or removing the file.
   */
  async #verify(disk: DiskView, hash: string): Promise<void> {
    let last: FindingKind | undefined;
    for (;;) {
      const verdict = await disk.verify(hash);
      await this.#watch.pace(verdict?.bytes.length ?? 0);
      if (verdict?.isSound) return this.#countVerified(disk, verdict.bytes.length);
      if (verdict === undefined && !disk.isIndexed(hash)) return;
      const kind = verdict === undefined ? "missing" : "damaged";
      if (kind === last) return await this.#noteUnsound(disk, hash, kind);
      last = kind;
      await new Promise((resolve) => setTimeout(resolve, RECHECK_DELAY_MS));
    }
  }

  async #noteUnsound(disk: DiskView, hash: string, kind: FindingKind): Promise<void> {
    const { refetch, isRepair } = this.#options;
    const onDisk = this.#onDisk(disk);
    if (refetch !== undefined) {
      const problem = { kind, subject: blockText(hash), what: faultText(kind) + onDisk };
      return this.#watch.problem({ ...problem, isRepaired: await refetch(hash), isTracked: true });
    }
    if (isRepair && kind === "damaged") disk.quarantine(hash);
    if (isRepair && kind === "missing") disk.forget(hash);
    if (this.#unsound.size < UNSOUND_BLOCKS_NAMED_MAX) this.#rememberUnsound(hash, kind, onDisk);
    else this.#reportBlock(hash, { kind, onDisk, first: undefined, count: 0 });
  }

  #rememberUnsound(hash: string, kind: FindingKind, onDisk = ""): void {
    this.#unsound.set(hash, { kind, onDisk, first: undefined, count: 0 });
    this.#untold = { ...this.#untold, [hash]: kind };
  }

  #reportBlock(hash: string, { kind, onDisk, first, count }: Users): void {
    const more = count > 1 ? ` and ${count - 1} more` : "";
    const owner = first === undefined ? "no object" : `${first}${more}`;
    const end = this.#content.hasRecords ? `; it belongs to ${owner}` : "";
    const isKept = kind === "damaged" && !this.#options.isRepair;
    const moved = kind === "missing" || isKept ? "" : " and were moved to .damaged";
    const remedy = isKept
      ? "the node will replace it from another node when it is next read"
      : "the running node will fetch it from another node";
    this.#watch.problem({
      kind,
      subject: blockText(hash),
      what: `${faultText(kind)}${moved}${onDisk}: ${remedy}${end}`,
      isRepaired: false, // Only another node can supply the bytes.
    });
  }

  /** Decodes every record and returns their number. */
  async #readRecords(): Promise<number> {
    let count = 0;
    for (const isDeleted of [false, true]) {
      for (let after = "";;) {
        const page = this.#content.names(isDeleted, after, SCAN_BATCH);
        for (const name of page) {
          const record = this.#readRecord(isDeleted, name);
          if (record !== undefined && !isDeleted) await this.#examine(record);
          if (this.#options.refetch) await this.#watch.pace(record?.inline?.length ?? 0);
        }
        count += page.length;
        const last = page.at(-1);
        if (last === undefined) break;
        after = last;
      }
    }
    return count;
  }

  #readRecord(isDeleted: boolean, name: string): ClusterRecord | undefined {
    try {
      return this.#content.find(isDeleted, name);
    } catch (error) {
      const what = `its record can't be read: ${error instanceof Error ? error.message : error}`;
      this.#watch.problem({ kind: "record", subject: recordText(name), what, isRepaired: false });
      return undefined;
    }
  }

  /** Verifies the record's inline bytes, and notes the damaged blocks that it uses. */
  async #examine(record: ClusterRecord): Promise<void> {
    if (record.data["meta"] !== undefined && record.kind !== "upload") {
      const info = objectInfo(record, record.kind === "version" || "id" in record.data);
      await checkRecordedObject(this.#watch, nameText(record), info, record.inline);
    }
    if (this.#unsound.size === 0) return;
    for (const { hash } of record.blocks) {
      const users = this.#unsound.get(hash);
      if (users === undefined) continue;
      users.first ??= nameText(record);
      users.count++;
    }
  }

  /**
   * Counts the referenced blocks that this node does not hold. That is normal in a cluster with
   * more nodes than replicas.
   */
  #countNotHeld(): number {
    let count = 0;
    for (let after = "";;) {
      const page = this.#content.references(after, SCAN_BATCH);
      for (const { hash } of page.filter(({ hash }) => !this.#content.hasFile(hash))) {
        count++;
        if (this.#unsound.has(hash) || this.#content.isIndexed(hash)) continue; // already reported
        const reason = "this node does not hold it; check the other nodes";
        this.#watch.skipped({ outcome: "notVerified", subject: blockText(hash), reason });
      }
      const last = page.at(-1);
      if (last === undefined) return count;
      after = last.hash;
    }
  }
}

function blockText(hash: string): string {
  return `block ${hash}`;
}

function faultText(kind: FindingKind): string {
  return kind === "missing" ? "its file is missing" : "its bytes are damaged";
}

function recordText(text: string): string {
  try {
    return nameText(textToName(text));
  } catch {
    return `record ${JSON.stringify(text)}`;
  }
}

/** Formats a name as `bucket/key`, followed by its kind unless it is an object. */
function nameText({ kind, bucket, key }: RecordName): string {
  if (kind === "bucket") return bucket;
  return kind === "object" ? `${bucket}/${key}` : `${bucket}/${key} (${kind})`;
}
