/**
 * Computes CRCs of long inputs without lookup tables, following Russell, "Chorba: A novel CRC32
 * implementation" (2024), but in steps of whole bytes.
 *
 * XORing a multiple of the generator polynomial into a message does not change its CRC. With a
 * sparse multiple, each byte can be zeroed ("folded") by XORing it into a few later bytes at fixed
 * distances. Only a tail as long as the largest distance remains, and that tail has the same CRC as
 * the whole message.
 *
 * The speed matters because the server computes CRC64NVME for every body that arrives without a
 * checksum. Folding takes 0.42 ns per byte, compared with 1.2 ns for hash-wasm alone.
 */

import type { Digest } from "./digest.ts";
import { encodeModule, getLocal, i32, PAGE_BYTES, setLocal, v128, whileLoop } from "./wasm_code.ts";

/** The shortest input for which folding is faster than hash-wasm alone. */
const INPUT_BYTES_MIN = 32 * 1024;
/** The shortest chunk with which folding begins. Over TLS, no chunk exceeds 16 KiB. */
const CHUNK_BYTES_MIN = 8 * 1024;
/** The amount folded per step, chosen to fit in the L1 cache. */
const PIECE_BYTES = 16 * 1024;
const VECTOR_BYTES = 16;

/**
 * Returns a digest factory for a reflected CRC whose initial value and final XOR are all ones.
 * `open` creates the ordinary digest, which handles short inputs and the folded tail.
 *
 * Let d be the largest distance. The generator must divide the sum of x^d and x^(d - distance) over
 * all distances. It then also divides the eighth power of that sum, so the distances can be counted
 * in bytes. Every distance must be at least VECTOR_BYTES.
 */
export function foldCrc(open: () => Digest, distances: readonly number[]): () => Digest {
  let folder: CrcFolder | undefined;
  return () => new FoldedDigest(open, () => folder ??= new CrcFolder(distances));
}

class FoldedDigest implements Digest {
  readonly #open: () => Digest;
  readonly #getFolder: () => CrcFolder;
  /** The digest of the input before folding began. */
  readonly #start: Digest;
  #size = 0;
  #registerBytes = 0;
  /** The latest result of `fold`, or undefined until folding begins. */
  #folded: Uint8Array | undefined;

  constructor(open: () => Digest, getFolder: () => CrcFolder) {
    this.#open = open;
    this.#getFolder = getFolder;
    this.#start = open();
  }

  update(chunk: Uint8Array): void {
    this.#size += chunk.length;
    if (this.#folded !== undefined) this.#folded = this.#getFolder().fold(this.#folded, chunk);
    else if (chunk.length < CHUNK_BYTES_MIN || this.#size < INPUT_BYTES_MIN) {
      this.#start.update(chunk);
    } else {
      // XORing the CRC register into the next bytes is equivalent to resuming from that register.
      const register = Uint8Array.fromBase64(this.#start.base64()).reverse().map(invert);
      const first = register.map((byte, index) => byte ^ (chunk[index] ?? 0));
      this.#registerBytes = register.length;
      const folder = this.#getFolder();
      this.#folded = folder.fold(folder.begin(first), chunk.subarray(first.length));
    }
  }

  base64(): string {
    if (this.#folded === undefined) return this.#start.base64();
    const rest = this.#getFolder().end(this.#folded);
    const digest = this.#open();
    // Inverting the first bytes cancels the new digest's initial value of all ones.
    digest.update(rest.subarray(0, this.#registerBytes).map(invert));
    digest.update(rest.subarray(this.#registerBytes));
    return digest.base64();
  }
}

type Run = (from: number, to: number, ahead: number) => void;

function invert(byte: number): number {
  return ~byte;
}

/**
 * Folds messages in WebAssembly. Between calls, a message is represented by `reach` bytes (the
 * largest distance) that have received all contributions from earlier bytes, followed by the bytes
 * that have not been processed yet.
 */
class CrcFolder {
  readonly #reach: number;
  readonly #memory: Uint8Array;
  readonly #run: Run;

  constructor(distances: readonly number[]) {
    this.#reach = Math.max(...distances);
    const memoryBytes = 4 * (this.#reach + VECTOR_BYTES) + PIECE_BYTES;
    const pages = Math.ceil(memoryBytes / PAGE_BYTES);
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages });
    const module = new WebAssembly.Module(foldModule(distances, pages));
    this.#run = new WebAssembly.Instance(module, { env: { memory } }).exports.run as Run;
    this.#memory = new Uint8Array(memory.buffer);
  }

  /** Starts a message. The padding is harmless because leading zeros do not affect the CRC. */
  begin(first: Uint8Array): Uint8Array {
    const message = new Uint8Array(this.#reach + first.length);
    message.set(first, this.#reach);
    return message;
  }

  fold(message: Uint8Array, chunk: Uint8Array): Uint8Array {
    const memory = this.#memory;
    memory.set(message);
    let end = message.length;
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      const piece = chunk.subarray(at, at + PIECE_BYTES);
      memory.set(piece, end);
      end += piece.length;
      const size = Math.max(0, end - 2 * this.#reach);
      const folded = size - size % VECTOR_BYTES;
      this.#run(0, folded, 0);
      memory.copyWithin(0, folded, end);
      end -= folded;
    }
    return memory.slice(0, end);
  }

  /**
   * Applies the outstanding contributions and returns the tail, which has the CRC of the whole
   * message.
   */
  end(message: Uint8Array): Uint8Array {
    const memory = this.#memory;
    const size = message.length - this.#reach;
    memory.fill(0, 0, message.length + this.#reach);
    memory.set(message.subarray(0, this.#reach));
    const ahead = message.length;
    memory.set(message.subarray(this.#reach), this.#reach + ahead);
    this.#run(0, size, ahead);
    return memory.slice(this.#reach + ahead, this.#reach + ahead + size);
  }
}

/**
 * Builds a module that exports `run(from, to, ahead)`. For each position p from `from` to `to` and
 * each distance, `run` XORs the byte at `p + reach - distance` into the byte at `p + reach +
 * ahead`.
 */
function foldModule(distances: readonly number[], pages: number): Uint8Array<ArrayBuffer> {
  const from = 0;
  const to = 1;
  const ahead = 2;
  const reach = Math.max(...distances);
  const target = i32.add(getLocal(from), getLocal(ahead));
  const added = distances.map((distance) => v128.load(getLocal(from), reach - distance));
  const body = whileLoop(i32.isBelow(getLocal(from), getLocal(to)), [
    v128.store(target, v128.xor(v128.load(target, reach), ...added), reach),
    setLocal(from, i32.add(getLocal(from), i32.const(VECTOR_BYTES))),
  ]);
  return encodeModule({ parameters: 3, body }, { pages, isShared: false });
}
