/** Passes one body to the MD5 worker through a ring in shared memory. */

import {
  MD5_WORDS,
  releaseSlots,
  SLOT_WORDS,
  slotAddress,
  slotWords,
  wakeWorker,
} from "./md5_memory.ts";

const BLOCK_BYTES = 64;
const INITIAL_STATE = [0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476];

/**
 * Implements `BodyMd5`. The worker is woken only when the ring is three quarters full, and then has
 * to reduce it only to one half. The backlog lets it hash several bodies together even if their
 * chunks alternate. `take` and `digest` throw if the worker has stopped.
 */
export class RingMd5 implements Disposable {
  readonly ring: Uint8Array;
  readonly #words: Int32Array;
  readonly #control: Int32Array;
  readonly #release: () => void;
  #size = 0;
  #isDisposed = false;

  /** Takes ownership of `count` slots, which the caller has taken. */
  constructor(words: Int32Array, first: number, count: number) {
    const [start, end] = [slotAddress(first), slotAddress(first + count)];
    this.ring = new Uint8Array(words.buffer, start, end - start);
    this.#words = words;
    this.#release = () => releaseSlots(words, first, count);
    const control = this.#control = slotWords(words, first);
    control[SLOT_WORDS.start] = control[SLOT_WORDS.cursor] = start;
    control[SLOT_WORDS.end] = end;
    control.set(INITIAL_STATE, SLOT_WORDS.state);
    Atomics.store(control, SLOT_WORDS.target, this.ring.length / 2);
  }

  async take(chunk: Uint8Array): Promise<void> {
    const { ring } = this;
    for (let rest = chunk; rest.length > 0;) {
      const at = this.#size % ring.length;
      const partial = at % BLOCK_BYTES;
      const count = Math.min(rest.length, ring.length - at, ring.length / 4);
      if (this.#loadPending() + partial + count > ring.length) await this.#drainTo(ring.length / 2);
      copyToShared(rest.subarray(0, count), ring, at);
      this.#size += count;
      const whole = partial + count - (partial + count) % BLOCK_BYTES;
      const pending = Atomics.add(this.#control, SLOT_WORDS.pending, whole) + whole;
      if (pending >= ring.length * 3 / 4) wakeWorker(this.#words);
      rest = rest.subarray(count);
    }
  }

  async digest(): Promise<string> {
    await this.take(paddingOf(this.#size));
    await this.#drainTo(0);
    const state = this.#control.slice(SLOT_WORDS.state, SLOT_WORDS.state + 4);
    return new Uint8Array(state.buffer).toHex();
  }

  /** Releases the slots. After an aborted body, the worker must first be finished with them. */
  [Symbol.dispose](): void {
    if (this.#isDisposed) return;
    this.#isDisposed = true;
    if (Atomics.load(this.#control, SLOT_WORDS.pending) === 0) return this.#release();
    // The memory of a stopped worker is not used again, so its slots need no release.
    this.#drainTo(0).then(this.#release, () => {});
  }

  /** Waits until at most `target` bytes are pending. */
  async #drainTo(target: number): Promise<void> {
    Atomics.store(this.#control, SLOT_WORDS.target, target);
    wakeWorker(this.#words);
    for (let pending = this.#loadPending(); pending > target; pending = this.#loadPending()) {
      await Atomics.waitAsync(this.#control, SLOT_WORDS.pending, pending).value;
    }
  }

  #loadPending(): number {
    const pending = Atomics.load(this.#control, SLOT_WORDS.pending);
    if (Atomics.load(this.#words, MD5_WORDS.isStopped) === 0) return pending;
    throw new Error("the MD5 worker stopped during the upload");
  }
}

/** Returns MD5's padding: a 1 bit, zeros up to the end of a block, and the length in bits. */
function paddingOf(size: number): Uint8Array {
  const padding = new Uint8Array(BLOCK_BYTES - (size + 8) % BLOCK_BYTES + 8);
  padding[0] = 0x80;
  new DataView(padding.buffer).setBigUint64(padding.length - 8, 8n * BigInt(size), true);
  return padding;
}

const STAGE_BYTES = 16 * 1024;
const stage = new Uint8Array(STAGE_BYTES + 8);

/**
 * Copies `source` to `target` at index `at`. V8 copies into shared memory byte by byte unless both
 * addresses are congruent modulo 8. That is seven times as slow, so the source is realigned first.
 */
function copyToShared(source: Uint8Array, target: Uint8Array, at: number): void {
  const shift = at % 8;
  if (source.byteOffset % 8 === shift) return target.set(source, at);
  for (let done = 0; done < source.length; done += STAGE_BYTES) {
    const piece = source.subarray(done, done + STAGE_BYTES);
    stage.set(piece, shift);
    target.set(stage.subarray(shift, shift + piece.length), at + done);
  }
}
