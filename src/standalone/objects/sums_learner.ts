/**
 * Compares a whole file with its hash, and so learns its sums. The requests of a thread share one
 * pass over each file, which continues after they have ended, so that damage gets recorded.
 */

import { LRUCache } from "lru-cache";
import { systemTimers, waitAtMost } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { hashFile, type HashOptions } from "../files/file_hash.ts";
import {
  type DamageContext,
  findPartSizes,
  type HashedFile,
  throwIfDamaged,
} from "./object_file.ts";
import type { SumStore } from "../files/sums/sum_store.ts";

/** The time for which the first range of a file waits for its sums. A film must start. */
const FIRST_RANGE_WAIT_MS = 1000;
const POSTPONED_FILES_MAX = 1000;

/** A file that is being served without sums. */
export interface WantedFile extends KeyAddress {
  /** The `VersionRow.id` of a noncurrent version. */
  readonly id?: string | undefined;
  /** The offset at which a read has missed the sums. */
  readonly offset: number;
}

interface Pass {
  readonly outcome: Promise<boolean>;
  readonly stop: AbortController;
  /** Whether a request waits for the outcome however long it takes. */
  isNeeded: boolean;
  /** The wait that all ranges share. */
  briefWait?: Promise<boolean | undefined>;
}

export class SumsLearner implements AsyncDisposable {
  /** Receives the files that are being served without sums. */
  onWanted: (file: WantedFile) => void = () => {};
  readonly #context: DamageContext & { readonly sums: SumStore };
  readonly #passes = new Map<string, Pass>();
  /** The files for which a range has waited in vain. */
  readonly #postponed = new LRUCache<string, true>({
    maxSize: POSTPONED_FILES_MAX,
    sizeCalculation: () => 1,
  });

  constructor(context: DamageContext & { readonly sums: SumStore }) {
    this.#context = context;
  }

  /**
   * Returns true if the file has its hash, and false if it was edited or replaced. Otherwise
   * records the damage and throws ObjectDamaged.
   */
  learn(file: HashedFile): Promise<boolean> {
    const pass = this.#join(file);
    pass.isNeeded = true;
    return pass.outcome;
  }

  /** Works like `learn` for a background job, for whose pace no request must wait. */
  async learnAlone(
    file: HashedFile,
    options: Pick<HashOptions, "pace" | "signal">,
  ): Promise<boolean> {
    const { files, sums } = this.#context;
    const { blob, content: { hash, size } } = file;
    const partSizes = findPartSizes(this.#context, blob);
    const found = await hashFile(files, blob.path, size, { ...options, partSizes, sums });
    if (found === hash) return true;
    await throwIfDamaged(this.#context, blob, found);
    return false;
  }

  /**
   * Works like `learn`, but leaves a file that takes too long to the hashing job, and then returns
   * true. Later calls for that file return immediately.
   */
  async learnBriefly(file: HashedFile, offset: number): Promise<boolean> {
    const id = idOf(file);
    if (!this.#postponed.has(id)) {
      const pass = this.#join(file);
      const isSound = await (pass.briefWait ??= this.#waitBriefly(id, pass));
      if (isSound !== undefined) return isSound;
    }
    this.want(file, offset);
    return true;
  }

  /** Puts the file at the front of the hashing job's queue. */
  want({ blob: { noncurrent }, info: { bucket, key } }: HashedFile, offset: number): void {
    this.onWanted({ bucket, key, id: noncurrent?.id, offset });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const passes = [...this.#passes.values()];
    for (const { stop } of passes) stop.abort(new S3Error("ServiceUnavailable"));
    await Promise.allSettled(passes.map(({ outcome }) => outcome));
  }

  #join(file: HashedFile): Pass {
    const id = idOf(file);
    const running = this.#passes.get(id);
    if (running !== undefined && !running.stop.signal.aborted) return running;
    const stop = new AbortController();
    const outcome = this.learnAlone(file, { signal: stop.signal }).finally(() => {
      if (this.#passes.get(id) === pass) this.#passes.delete(id);
    });
    const pass: Pass = { outcome, stop, isNeeded: false };
    this.#passes.set(id, pass);
    return pass;
  }

  async #waitBriefly(id: string, pass: Pass): Promise<boolean | undefined> {
    const isSound = await waitAtMost(systemTimers, FIRST_RANGE_WAIT_MS, pass.outcome);
    if (isSound !== undefined) return isSound;
    this.#postponed.set(id, true);
    if (!pass.isNeeded) pass.stop.abort();
    return undefined;
  }
}

/** Names a file and not only its content, because one of two equal files can be damaged. */
function idOf({ blob, content }: HashedFile): string {
  return `${content.hash} ${blob.stat?.ino} ${blob.path}`;
}
