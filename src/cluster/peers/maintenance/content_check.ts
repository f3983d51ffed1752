/**
 * Implements `zs3 check` and the scrub for a node. It verifies every block against its hash, and
 * decodes and verifies every record. Without repair it only reads, so it can run while the node
 * does. Suspect blocks are checked twice. Its items are the blocks, the objects whose bytes are in
 * their records, and the records that are unreadable or describe unproven bytes.
 */

import { isUnreadable } from "../../../base/disk/files.ts";
import { systemReason } from "../../../base/start_error.ts";
import { FOLDERS } from "../../blocks/block_files.ts";
import type {
  CheckPoint,
  CheckSummary,
  CheckWatch,
  ProblemKind,
} from "../../../jobs/maintenance/check.ts";
import { checkRecordedObject } from "../../blocks/object_search.ts";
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
  readonly kind: ProblemKind;
  first: string | undefined;
  count: number;
}

type Counts = { blocks: number; bytes: number };

const RECHECK_DELAY_MS = 50;

export class ContentCheck {
  readonly #content: ContentView;
  readonly #watch: CheckWatch;
  readonly #isRepair: boolean;
  readonly #refetch: ContentCheckOptions["refetch"];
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
    this.#isRepair = options.isRepair;
    this.#refetch = options.refetch;
  }

  /** Runs the check, optionally resuming from a checkpoint that was given to `watch.passed`. */
  async run(from?: CheckPoint): Promise<CheckSummary> {
    Object.assign(this.#counts, from?.counts);
    for (const [hash, kind] of Object.entries(from?.untold ?? {})) this.#note(hash, kind);
    await this.#verifyBlocks(from?.place[0] ?? "");
    const records = await this.#readRecords();
    for (const [hash, users] of this.#unsound) this.#reportBlock(hash, users);
    const blocksElsewhere = this.#refetch === undefined ? this.#countNotHeld() : 0;
    const scope = this.#content.hasRecords ? {} : { hasOnlyBlocks: true } as const;
    return { kind: "content", ...this.#counts, records, blocksElsewhere, ...scope };
  }

  async #verifyBlocks(after: string): Promise<void> {
    for (const [index, folder] of FOLDERS.entries()) {
      if (folder < after.slice(0, 2)) continue;
      const hashes = this.#listFolder(folder);
      for (const [place, hash] of hashes.entries()) {
        if (hash <= after) continue;
        this.#watch.progress(index + place / hashes.length, FOLDERS.length, blockText(hash));
        await this.#verify(hash).catch(async (error) => {
          const isRepaired = isUnreadable(error) && await this.#refetch?.(hash);
          this.#reportUnreadable(blockText(hash), error, isRepaired);
        });
        this.#watch.passed({
          place: [hash],
          counts: { ...this.#counts },
          untold: this.#untold,
        });
      }
    }
  }

  #listFolder(folder: string): string[] {
    try {
      return this.#content.listFolder(folder);
    } catch (error) {
      this.#reportUnreadable(`.cas/${folder}`, error);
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
  async #verify(hash: string): Promise<void> {
    let last: ProblemKind | undefined;
    for (;;) {
      const verdict = await this.#content.verify(hash);
      await this.#watch.pace(verdict?.size ?? 0);
      if (verdict?.isSound) {
        this.#counts.blocks++;
        this.#counts.bytes += verdict.size;
        return this.#watch.verified();
      }
      if (verdict === undefined && !this.#content.isIndexed(hash)) return;
      const kind = verdict === undefined ? "missing" : "damaged";
      if (kind === last) return await this.#noteUnsound(hash, kind);
      last = kind;
      await new Promise((resolve) => setTimeout(resolve, RECHECK_DELAY_MS));
    }
  }

  async #noteUnsound(hash: string, kind: ProblemKind): Promise<void> {
    if (this.#refetch !== undefined) {
      const what = kind === "missing" ? "its file is missing" : "its bytes are damaged";
      const isRepaired = await this.#refetch(hash);
      const problem = { kind, subject: blockText(hash), what, isRepaired };
      return this.#watch.problem({ ...problem, isTracked: true });
    }
    if (this.#isRepair && kind === "damaged") this.#content.quarantine(hash);
    if (this.#isRepair && kind === "missing") this.#content.forget(hash);
    if (this.#unsound.size < UNSOUND_BLOCKS_NAMED_MAX) this.#note(hash, kind);
    else this.#reportBlock(hash, { kind, first: undefined, count: 0 });
  }

  #note(hash: string, kind: ProblemKind): void {
    this.#unsound.set(hash, { kind, first: undefined, count: 0 });
    this.#untold = { ...this.#untold, [hash]: kind };
  }

  #reportBlock(hash: string, { kind, first, count }: Users): void {
    const more = count > 1 ? ` and ${count - 1} more` : "";
    const owner = first === undefined ? "no object" : `${first}${more}`;
    const end = this.#content.hasRecords ? `; it belongs to ${owner}` : "";
    const isKept = kind === "damaged" && !this.#isRepair;
    const what = kind === "missing"
      ? "its file is missing"
      : isKept
      ? "its bytes are damaged"
      : "its bytes are damaged and were moved to .damaged";
    const remedy = isKept
      ? "the node will replace it from another node when it is next read"
      : "the running node will fetch it from another node";
    this.#watch.problem({
      kind,
      subject: blockText(hash),
      what: `${what}: ${remedy}${end}`,
      isRepaired: this.#isRepair,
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
          if (this.#refetch !== undefined) await this.#watch.pace(record?.inline?.length ?? 0);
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
