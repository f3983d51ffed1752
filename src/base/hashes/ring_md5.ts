/** Passes one body to the MD5 worker through a ring in shared memory. */

import {
  MD5_SLOTS,
  MD5_WORDS,
  releaseSlots,
  SLOT_WORDS,
  slotAddress,
  slotWords,
  wakeWorker,
} from "./md5_memory.ts";
import {
  INITIAL_MD5,
  MD5_BLOCK_BYTES,
  md5PaddingOf,
  type Md5State,
  type ResumedMd5,
} from "./md5_state.ts";

/**
 * Implements `BodyMd5`. The worker is woken only when the ring is three quarters full, and then has
 * to reduce it only to one half. The backlog lets it hash several bodies together even if their
 * chunks alternate. `take` and `digest` throw if the worker has stopped.
 */
export class RingMd5 implements ResumedMd5 {
  readonly ring: Uint8Array;
  readonly #words: Int32Array;
  readonly #control: Int32Array;
  readonly #release: () => void;
  /** The number of bytes that had been hashed before this ring. */
  readonly #resumedSize: number;
  #size = 0;
  #isDisposed = false;

  /** Takes ownership of `count` slots, which the caller has taken. */
  constructor(words: Int32Array, first: number, count: number, state: Md5State = INITIAL_MD5) {
    const start = slotAddress(first);
    const end = slotAddress(first + count);
    this.ring = new Uint8Array(words.buffer, start, end - start);
    this.#words = words;
    this.#release = () => releaseWhenHashed(words, first, count);
    const control = this.#control = slotWords(words, first);
    control[SLOT_WORDS.start] = control[SLOT_WORDS.cursor] = start;
    control[SLOT_WORDS.end] = end;
    control.set(new Int32Array(Uint8Array.fromHex(state.words).buffer), SLOT_WORDS.state);
    this.#resumedSize = state.size;
    Atomics.store(control, SLOT_WORDS.target, this.ring.length / 2);
  }

  async take(chunk: Uint8Array): Promise<void> {
    const { ring } = this;
    for (let rest = chunk; rest.length > 0;) {
      const at = this.#size % ring.length;
      const partial = at % MD5_BLOCK_BYTES;
      const count = Math.min(rest.length, ring.length - at, ring.length / 4);
      if (loadPending(this.#words, this.#control) + partial + count > ring.length) {
        await drainTo(this.#words, this.#control, ring.length / 2);
      }
      copyToShared(rest.subarray(0, count), ring, at);
      this.#size += count;
      const whole = partial + count - (partial + count) % MD5_BLOCK_BYTES;
      const pending = Atomics.add(this.#control, SLOT_WORDS.pending, whole) + whole;
      if (pending >= ring.length * 3 / 4) wakeWorker(this.#words);
      rest = rest.subarray(count);
    }
  }

  async digest(): Promise<string> {
    await this.take(md5PaddingOf(this.#resumedSize + this.#size));
    return await this.saveWords();
  }

  async saveWords(): Promise<string> {
    await drainTo(this.#words, this.#control, 0);
    const state = this.#control.slice(SLOT_WORDS.state, SLOT_WORDS.state + 4);
    return new Uint8Array(state.buffer).toHex();
  }

  [Symbol.dispose](): void {
    if (this.#isDisposed) return;
    this.#isDisposed = true;
    this.#release();
  }
}

/** Releases the slots of a thread that has ended without disposing of its rings. */
export function releaseRings(memory: SharedArrayBuffer, owner: number): void {
  const words = new Int32Array(memory);
  for (let slot = 0; slot < MD5_SLOTS; slot++) {
    // The worker may still read the later slots of a ring, but that ring's hash is never used.
    const isOwned = Atomics.load(slotWords(words, slot), SLOT_WORDS.owner) === owner;
    if (isOwned) releaseWhenHashed(words, slot, 1);
  }
}

/** Releases slots. After an aborted body, the worker must first be finished with them. */
function releaseWhenHashed(words: Int32Array, first: number, count: number): void {
  const control = slotWords(words, first);
  const release = () => releaseSlots(words, first, count);
  if (Atomics.load(control, SLOT_WORDS.pending) === 0) return release();
  // The memory of a stopped worker is not used again, so its slots need no release.
  drainTo(words, control, 0).then(release, () => {});
}

/** Waits until at most `target` bytes of a ring are pending. */
async function drainTo(words: Int32Array, control: Int32Array, target: number): Promise<void> {
  Atomics.store(control, SLOT_WORDS.target, target);
  wakeWorker(words);
  for (;;) {
    const pending = loadPending(words, control);
    if (pending <= target) return;
    await Atomics.waitAsync(control, SLOT_WORDS.pending, pending).value;
  }
}

function loadPending(words: Int32Array, control: Int32Array): number {
  const pending = Atomics.load(control, SLOT_WORDS.pending);
  if (Atomics.load(words, MD5_WORDS.isStopped) === 0) return pending;
  throw new Error("the MD5 worker stopped during the upload");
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
