/** Continues an MD5 from a saved state, which `node:crypto` cannot do. */

import { MD5_LAYOUT, scalarMd5Kernel } from "./md5_kernel.ts";
import { PAGE_BYTES } from "./wasm_code.ts";

export const MD5_BLOCK_BYTES = 64;

/** The state of an MD5 between two blocks. */
export interface Md5State {
  /** The words A to D in little-endian order, as 32 hex digits. */
  readonly words: string;
  /** The number of hashed bytes, which is a multiple of the block size. */
  readonly size: number;
}

export const INITIAL_MD5: Md5State = { words: "0123456789abcdeffedcba9876543210", size: 0 };

/** An MD5 that starts at a given state. Each call must finish before the next one starts. */
export interface ResumedMd5 extends Disposable {
  /** Adds a chunk. The caller may reuse the chunk once the promise resolves. */
  take(chunk: Uint8Array): Promise<void>;
  /** Returns `Md5State.words` after the last whole block. Call it before `digest`. */
  saveWords(): Promise<string>;
  /** Ends the message, and returns the hash in hex. */
  digest(): Promise<string>;
}

/** Hashes on the calling thread. */
export class InlineMd5 implements ResumedMd5 {
  readonly #words: Uint8Array;
  /** The bytes after the last whole block. */
  #rest = new Uint8Array();
  #size: number;

  constructor({ words, size }: Md5State) {
    this.#words = Uint8Array.fromHex(words);
    this.#size = size;
  }

  take(chunk: Uint8Array): Promise<void> {
    const { run, state, input } = kernel ??= loadKernel();
    state.write(this.#words);
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + input.length - this.#rest.length);
      input.set(this.#rest);
      input.set(piece, this.#rest.length);
      const filled = this.#rest.length + piece.length;
      run(Math.floor(filled / MD5_BLOCK_BYTES), input.byteOffset);
      this.#rest = input.slice(filled - filled % MD5_BLOCK_BYTES, filled);
      at += piece.length;
    }
    state.read(this.#words);
    this.#size += chunk.length;
    return Promise.resolve();
  }

  saveWords(): Promise<string> {
    return Promise.resolve(this.#words.toHex());
  }

  async digest(): Promise<string> {
    await this.take(md5PaddingOf(this.#size));
    return this.#words.toHex();
  }

  [Symbol.dispose](): void {}
}

/** Returns MD5's padding: a 1 bit, zeros up to the end of a block, and the length in bits. */
export function md5PaddingOf(size: number): Uint8Array {
  const padding = new Uint8Array(MD5_BLOCK_BYTES - (size + 8) % MD5_BLOCK_BYTES + 8);
  padding[0] = 0x80;
  new DataView(padding.buffer).setBigUint64(padding.length - 8, 8n * BigInt(size), true);
  return padding;
}

/** The kernel that all instances share. It is compiled on first use. */
let kernel: ReturnType<typeof loadKernel> | undefined;

/** The first page of the memory holds the state and the constants, and the second the input. */
function loadKernel() {
  const memory = new WebAssembly.Memory({ initial: 2, maximum: 2 });
  const module = new WebAssembly.Module(scalarMd5Kernel(2));
  const { exports } = new WebAssembly.Instance(module, { env: { memory } });
  const words = [0, 1, 2, 3].map((word) =>
    new Uint8Array(memory.buffer, MD5_LAYOUT.state + 4 * word * MD5_LAYOUT.lanesMax, 4)
  );
  return {
    run: exports.run as (blocks: number, address: number) => void,
    input: new Uint8Array(memory.buffer, PAGE_BYTES),
    state: {
      write: (from: Uint8Array) =>
        words.forEach((word, at) => word.set(from.subarray(4 * at, 4 * at + 4))),
      read: (to: Uint8Array) => words.forEach((word, at) => to.set(word, 4 * at)),
    },
  };
}
