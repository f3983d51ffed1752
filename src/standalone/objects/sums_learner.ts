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

/** The number of passes, oldest first, that continue when their requests have stopped waiting. */
const LASTING_PASSES_MAX = 4;
const PROVEN_FILES_MAX = 10_000;
const STILL_LEARNING = "The object's file is being verified before its first range; try again.";

interface Pass {
  readonly outcome: Promise<boolean>;
  readonly stop: AbortController;
  /** The number of requests that wait for the outcome. */
  waiters: number;
}

export class SumsLearner implements AsyncDisposable {
  /** Receives the keys whose files are being served without a hash. */
  onWanted: (target: KeyAddress) => void = () => {};
  readonly #context: DamageContext & { readonly sums: SumStore };
  readonly #passes = new Map<string, Pass>();
  /** The files that passed their hash while the disk had no room for their sums. */
  readonly #proven = new LRUCache<string, true>({
    maxSize: PROVEN_FILES_MAX,
    sizeCalculation: () => 1,
  });

  constructor(context: DamageContext & { readonly sums: SumStore }) {
    this.#context = context;
  }

  /**
   * Returns true if the file has its hash, and false if it was edited or replaced. Otherwise
   * records the damage and throws ObjectDamaged. Throws SlowDown after `waitMsMax`.
   */
  async learn(file: HashedFile, waitMsMax?: number): Promise<boolean> {
    const pass = this.#join(file);
    pass.waiters++;
    const waiting = waitMsMax === undefined
      ? pass.outcome
      : waitAtMost(systemTimers, waitMsMax, pass.outcome);
    const isSound = await waiting.finally(() => pass.waiters--);
    if (isSound !== undefined) return isSound;
    // A thumbnailer would otherwise leave one pass for each film of a library.
    const isLasting = this.#passes.values().take(LASTING_PASSES_MAX).some((it) => it === pass);
    if (pass.waiters === 0 && !isLasting) pass.stop.abort();
    throw new S3Error("SlowDown", { message: STILL_LEARNING });
  }

  /** Returns whether the file has passed its hash, and another pass could not save its sums. */
  isProven(file: HashedFile): boolean {
    return this.#proven.get(idOf(file)) === true && !this.#context.sums.canSave;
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
    if (found !== hash) await throwIfDamaged(this.#context, blob, found);
    else if (!sums.canSave) this.#proven.set(idOf(file), true);
    return found === hash;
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
    const pass: Pass = { outcome, stop, waiters: 0 };
    this.#passes.set(id, pass);
    return pass;
  }
}

/** Names a file and not only its content, because one of two equal files can be damaged. */
function idOf({ blob, content }: HashedFile): string {
  return `${content.hash} ${blob.stat?.ino} ${blob.path}`;
}
