/**
 * Stores piece sums by the hash of their content. A copy, a rename, a noncurrent version and a
 * repaired file therefore have the sums of their source, and an edited file has none.
 */

import { LRUCache } from "lru-cache";
import { TimeSlice } from "../../../base/async/concurrency.ts";
import { KiB, MiB } from "../../../base/limits.ts";
import { scaleToBudget } from "../../../base/memory.ts";
import type { GrownSums } from "../../catalog/saved_growth.ts";
import { lastPieceOf, type Run, RunBuilder, wholeBytesOf } from "./piece_sums.ts";
import type { SumTable } from "./sum_table.ts";

/** The runs that are saved or changed at a time. They describe 1 GiB. */
const BATCH_RUNS = 128;
const CACHED_BYTES_MAX = 512 * KiB;
/** The memory for the sums that a full disk cannot take. They describe about 90 GiB. */
const UNSAVED_BYTES_MAX = 8 * MiB;
/** The memory of a run apart from its sums. */
const RUN_OVERHEAD_BYTES = 200;
const DRAFT_IDS_PER_MS = 1000;

/** The stored bytes of an object or a part. */
export interface Content {
  readonly hash: string;
  readonly size: number;
  /** The sums that appends have left, which are not stored by the hash. */
  readonly grown?: GrownSums | undefined;
}

/** Computes the sums of bytes whose hash is known only at their end. */
export interface SumRecorder extends AsyncDisposable {
  update(bytes: Uint8Array): void;
  /** Stores the sums. `hash` must have been computed from the same bytes. Never rejects. */
  save(hash: string): Promise<void>;
}

export interface SumStoreOptions {
  /** The file of the sums. Without one, only the most recent sums are retained, in memory. */
  readonly table?: SumTable | undefined;
  /** Returns whether the disk has room, apart from the reserve that the catalog needs. */
  readonly hasRoom?: () => boolean;
}

/** Returns the key of a content's runs. A collision only makes zs3 learn the sums again. */
export function sumsIdOf(hash: string): number {
  return parseInt(hash.slice(0, 13), 16) || 0;
}

/** Returns whether the id belongs to a recorder of this process, whose hash is not known yet. */
export function isLiveDraft(id: number): boolean {
  return -id >= Math.floor(performance.timeOrigin) * DRAFT_IDS_PER_MS;
}

/** The runs of a content that could not be saved. They cover only the start of a huge file. */
interface Unsaved {
  readonly runs: readonly Run[];
  /** Whether the saved runs are wrong, and could not be replaced. */
  isSavedWrong?: boolean;
}

export class SumStore implements Disposable {
  readonly #table: SumTable | undefined;
  readonly #hasRoom: () => boolean;
  /** The saved run that was read last, by id. */
  readonly #cached = new LRUCache<number, Run>({
    maxSize: CACHED_BYTES_MAX,
    sizeCalculation: bytesOf,
  });
  readonly #unsaved: LRUCache<number, Unsaved>;

  constructor({ table, hasRoom = () => true }: SumStoreOptions) {
    this.#table = table;
    this.#hasRoom = hasRoom;
    this.#unsaved = new LRUCache({
      maxSize: table === undefined ? CACHED_BYTES_MAX : scaleToBudget(UNSAVED_BYTES_MAX),
      sizeCalculation: ({ runs }) => runs.reduce((bytes, run) => bytes + bytesOf(run), 1),
    });
  }

  /** Whether there is a file for new sums, and room for them. */
  get canSave(): boolean {
    return this.#table !== undefined && this.#hasRoom();
  }

  /** Returns the run that contains the offset. It may be wrong, but lies within the content. */
  find(content: Content, offset: number): Run | undefined {
    // Sums that were learned from the whole file replace wrong ones that appends have left.
    return this.findByHash(content, offset) ?? this.findGrown(content, offset);
  }

  /** Works like `find`, but only for the sums that appends have left. */
  findGrown({ size, grown }: Content, offset: number): Run | undefined {
    if (grown === undefined || offset >= size) return undefined;
    const whole = wholeBytesOf(size);
    if (offset >= whole) return lastPieceOf(size, grown.lastSum);
    const [run] = this.#table?.list(sumsIdOf(grown.id), offset, 1) ?? [];
    // A later append may have extended the run.
    return run && run.start <= offset ? { ...run, end: Math.min(run.end, whole) } : undefined;
  }

  /** Stores consecutive runs of whole pieces under `GrownSums.id`. */
  saveGrown(id: string, runs: readonly Run[]): void {
    this.#write(sumsIdOf(id), runs);
  }

  /** Works like `find`, but ignores the sums that appends have left. */
  findByHash({ hash, size }: Content, offset: number): Run | undefined {
    const id = sumsIdOf(hash);
    const contains = ({ start, end }: Run) => start <= offset && offset < end && end <= size;
    const unsaved = this.#unsaved.get(id);
    const known = unsaved?.runs.find(contains);
    if (known !== undefined || unsaved?.isSavedWrong) return known;
    const cached = this.#cached.get(id);
    if (cached !== undefined && contains(cached)) return cached;
    const run = this.#table?.list(id, offset, 1).find(contains);
    if (run !== undefined) this.#cached.set(id, run);
    return run;
  }

  /**
   * Ignores the saved runs, which a sound file has contradicted, unless they have been replaced.
   */
  distrustSaved({ hash }: Content): void {
    const unsaved = this.#unsaved.peek(sumsIdOf(hash));
    if (unsaved !== undefined) unsaved.isSavedWrong = true;
  }

  record(): SumRecorder {
    let held: Run[] = [];
    /** The id of the batches that were saved before the hash was known, and their end. */
    let draft: { readonly id: number; size: number } | undefined;
    /** The runs that stay in memory if they cannot be saved. */
    const retained: Run[] = [];
    let computedBytes = 0;
    const builder = new RunBuilder((run) => {
      computedBytes += bytesOf(run);
      if (computedBytes < this.#unsaved.maxSize) retained.push(run);
      if (held.length === BATCH_RUNS) {
        draft ??= { id: newDraftId(), size: 0 };
        draft.size = run.start;
        this.#write(draft.id, held);
        held = [];
      }
      held.push(run);
    });
    return {
      update: (bytes) => builder.update(bytes),
      save: async (hash) => {
        builder.end();
        const id = sumsIdOf(hash);
        const isBegun = draft === undefined || await this.#copy([draft], id);
        this.#cached.delete(id);
        if (isBegun && this.#write(id, held)) this.#unsaved.delete(id);
        else this.#unsaved.set(id, { ...this.#unsaved.peek(id), runs: retained });
      },
      [Symbol.asyncDispose]: async () => {
        if (draft !== undefined) await this.remove(draft.id);
      },
    };
  }

  /** Derives the sums of a multipart object from those of its parts, if they all have sums. */
  async join(hash: string, parts: readonly Content[]): Promise<void> {
    const sources = parts.map(({ hash, size }) => ({ id: sumsIdOf(hash), size }));
    await this.#copy(sources, sumsIdOf(hash));
  }

  /** Yields all saved ids in ascending order, each with the end of its last run. */
  *listSaved(batch: number): Generator<readonly { id: number; end: number }[]> {
    for (let after = -Number.MAX_SAFE_INTEGER;;) {
      const page = this.#table?.listIds(after, batch) ?? [];
      const last = page.at(-1);
      if (last === undefined || !(last.id > after)) return;
      yield page;
      after = last.id;
    }
  }

  async remove(id: number, turn = new TimeSlice()): Promise<void> {
    this.#cached.delete(id);
    this.#unsaved.delete(id);
    do if (turn.isOver) await turn.rest(); while (this.#table?.remove(id, BATCH_RUNS));
  }

  [Symbol.dispose](): void {
    this.#table?.[Symbol.dispose]();
  }

  /** Concatenates the runs of `sources` under another id. Returns false at the first gap. */
  async #copy(sources: readonly { id: number; size: number }[], to: number): Promise<boolean> {
    const turn = new TimeSlice();
    // A part usually has only a few runs, so several parts share a transaction.
    const moved: Run[] = [];
    const flush = (): boolean => moved.length === 0 || this.#write(to, moved.splice(0));
    let base = 0;
    for (const { id, size } of sources) {
      for (let offset = 0; offset < size;) {
        const listed = this.#table?.list(id, offset, BATCH_RUNS - moved.length) ?? [];
        const runs = listed.filter(({ end }) => end <= size);
        if (runs[0]?.start !== offset) {
          flush();
          return false;
        }
        for (const run of runs) {
          moved.push({ ...run, start: base + run.start, end: base + run.end });
        }
        if (moved.length === BATCH_RUNS && !flush()) return false;
        offset = runs.at(-1)?.end ?? size;
        if (turn.isOver) await turn.rest();
      }
      base += size;
    }
    return flush();
  }

  #write(id: number, runs: readonly Run[]): boolean {
    return this.canSave && this.#table?.replace(id, runs) === true;
  }
}

function bytesOf({ sums }: Run): number {
  return sums.length + RUN_OVERHEAD_BYTES;
}

/** Returns a negative id that contains the time, so that the drafts of a dead process are known. */
function newDraftId(): number {
  const nowMs = Math.ceil(performance.timeOrigin + performance.now());
  return -(nowMs * DRAFT_IDS_PER_MS + Math.floor(Math.random() * DRAFT_IDS_PER_MS));
}
