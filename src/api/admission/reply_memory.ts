/** Limits the memory of the documents that the server builds and that clients have not read yet. */

import { Buffer } from "node:buffer";
import { KeyedSemaphore } from "../../base/async/keyed_semaphore.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { systemTimers, type Timers } from "../../base/async/timers.ts";
import { Turns } from "../../base/async/turns.ts";
import { freeBytes } from "../../base/bytes.ts";
import { S3Error } from "../../base/errors.ts";
import { type ChunkSource, openChunkStream, takeSource } from "../../base/http/chunk_stream.ts";
import { MiB } from "../../base/limits.ts";
import { memoryFor } from "../../base/memory.ts";
import type { Staging } from "../../store/staging.ts";
import type { Caller } from "../auth/keyring.ts";
import type { Reply } from "../protocol/reply.ts";
import { findUserCounter } from "./user_shares.ts";

/** The approximate memory of the entries and the document of a full list page. */
export const PAGE_BYTES = 1 * MiB;
export const PAGE_TURN_MS = 2_000;

type Bytes = Uint8Array<ArrayBuffer>;

/** The shares of one thread. */
export class ReplyMemory {
  readonly #staging: Pick<Staging, "keep">;
  readonly #timers: Timers;
  readonly #unsent = new Semaphore(memoryFor("replies"));
  readonly #pages: Turns;
  /** The pages of each user, who gets half of the turns. The key is from `findUserCounter`. */
  readonly #userPages = new Map<number | undefined, Turns>();
  /** The pages of each user from one source, including those that have outlasted their turns. */
  readonly #sourcePages = new KeyedSemaphore(memoryFor("listings"));

  constructor(staging: Pick<Staging, "keep">, timers: Timers = systemTimers) {
    this.#staging = staging;
    this.#timers = timers;
    this.#pages = new Turns(memoryFor("listings"), timers, PAGE_TURN_MS);
  }

  /**
   * Builds a list page when there is memory for it, and passes it to `hold`. `source` names what is
   * listed. The listings of a slow source wait for each other, and take no turns meanwhile.
   */
  list(
    caller: Caller,
    source: string,
    completed: Promise<void>,
    build: () => Reply | Promise<Reply>,
  ): Promise<Reply> {
    const user = findUserCounter(caller);
    const own = this.#userPages.getOrInsertComputed(
      user,
      () => new Turns(memoryFor("listings") / 2, this.#timers, PAGE_TURN_MS),
    );
    const buildAndHold = async (): Promise<Reply> => {
      const reply = await build();
      return reply.isLarge ? await this.hold(reply, completed, false) : reply;
    };
    const inTurn = (): Promise<Reply> =>
      own.run(PAGE_BYTES, () => this.#pages.run(PAGE_BYTES, buildAndHold));
    return this.#sourcePages.run(`${user} ${source}`, PAGE_BYTES, inTurn);
  }

  /**
   * Returns a reply that `isLarge` with a stream as its body, which keeps the request in flight
   * until the last chunk. Deno would consider a string sent immediately, and retain any number.
   *
   * If stalled clients have used up the memory, the body waits in a temporary file. If that fails
   * too, throws SlowDown, unless the request `hasEffect` and so must get its answer.
   */
  async hold(reply: Reply, completed: Promise<void>, hasEffect: boolean): Promise<Reply> {
    const bytes = Buffer.from(reply.body as string) as Bytes;
    const size = bytes.length;
    const memory = this.#unsent.tryAcquire(Math.min(size, this.#unsent.total));
    const file = memory ? undefined : await this.#staging.keep(chunksOf(bytes)).catch((cause) => {
      if (!hasEffect) throw new S3Error("SlowDown", { cause });
    });
    if (file) freeBytes(bytes);
    const release = (): void => {
      memory?.[Symbol.dispose]();
      // A file that cannot be removed now is removed at the next start.
      if (file) Promise.resolve(file[Symbol.asyncDispose]()).catch(() => {});
    };
    completed.then(release, release);
    return reply.withStream(openChunkStream(file ? file.open() : sourceOf(bytes)), size);
  }
}

function sourceOf(bytes: Bytes): ChunkSource {
  return { ...takeSource(bytes), size: bytes.length, close: () => freeBytes(bytes) };
}

async function* chunksOf(bytes: Bytes): AsyncGenerator<Bytes> {
  yield bytes;
}
