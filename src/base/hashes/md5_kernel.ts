/**
 * Generates a WebAssembly kernel that computes the MD5 (RFC 1321) of four messages in the four
 * lanes of SIMD registers. Each MD5 step depends on the previous one, so a single message cannot be
 * parallelized, but four take no longer than one.
 */

import {
  type Code,
  encodeModule,
  getLocal,
  i32,
  repeat,
  setLocal,
  v128,
  whileLoop,
} from "./wasm_code.ts";

export const MD5_KERNEL = {
  lanes: 4,
  /** The offset of the state: word A of every lane, followed by B, C and D. */
  state: 0,
  /** The most input per lane and call. An unused lane reads this much from address 0. */
  passBytesMax: 128 * 1024,
} as const;

/** The offset of the per-step constants, which are repeated for every lane. */
const CONSTANTS = 1024;
/** The offset of the current block's words, interleaved by lane. */
const WORDS = 2048;
const BLOCK_BYTES = 64;
const STEPS = 64;
/** The rotation amounts for each of the four rounds. */
const ROTATIONS = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]] as const;

// The indexes of the WebAssembly locals: the parameters, the state words A to D, and the
// temporaries.
const BLOCKS = 0;
const ADDRESSES = 1;
const SUMS = ADDRESSES + MD5_KERNEL.lanes;
const FREE = SUMS + 4;

/**
 * Builds a module for a shared memory of `pages` pages. Its `run(blocks, ...addresses)` hashes that
 * many blocks at each address into the state of the corresponding lane.
 */
export function md5Module(pages: number): Uint8Array<ArrayBuffer> {
  const { lanes, state } = MD5_KERNEL;
  const body = [
    repeat(4, (sum) => setLocal(SUMS + sum, loadAt(state + 16 * sum))),
    whileLoop(getLocal(BLOCKS), [
      repeat(4, loadWords),
      repeat(STEPS, takeStep),
      repeat(4, (sum) => [
        setLocal(SUMS + sum, v128.add(getLocal(SUMS + sum), loadAt(state + 16 * sum))),
        storeAt(state + 16 * sum, getLocal(SUMS + sum)),
      ]),
      repeat(lanes, (lane) => addTo(ADDRESSES + lane, BLOCK_BYTES)),
      addTo(BLOCKS, -1),
    ]),
  ];
  const run = { parameters: SUMS, locals: FREE - SUMS + 8, body };
  const constants = { at: CONSTANTS, bytes: new Uint8Array(stepConstants().buffer) };
  return encodeModule(run, { pages, isShared: true }, [constants]);
}

function addTo(local: number, amount: number): Code {
  return setLocal(local, i32.add(getLocal(local), i32.const(amount)));
}

function stepConstants(): Uint32Array<ArrayBuffer> {
  return Uint32Array.from({ length: 4 * STEPS }, (_, index) => {
    const step = index >> 2;
    // The last round subtracts ~f, which equals adding f + 1, so its constants are reduced by 1.
    return Math.floor(Math.abs(Math.sin(step + 1)) * 2 ** 32) - (step < 48 ? 0 : 1);
  });
}

/**
 * Transposes words 4n to 4n + 3 of the block, so that each vector holds one word from all four
 * lanes.
 */
function loadWords(n: number): Code {
  const vector = (index: number) => getLocal(FREE + index);
  const store = (word: number, a: number, b: number, bytes: readonly number[]) =>
    storeAt(WORDS + 16 * (4 * n + word), v128.shuffle(vector(a), vector(b), bytes));
  return [
    repeat(4, (lane) => setLocal(FREE + lane, v128.load(getLocal(ADDRESSES + lane), 16 * n))),
    setLocal(FREE + 4, v128.shuffle(vector(0), vector(1), bytesOfWords(0, 4, 1, 5))),
    setLocal(FREE + 5, v128.shuffle(vector(2), vector(3), bytesOfWords(0, 4, 1, 5))),
    setLocal(FREE + 6, v128.shuffle(vector(0), vector(1), bytesOfWords(2, 6, 3, 7))),
    setLocal(FREE + 7, v128.shuffle(vector(2), vector(3), bytesOfWords(2, 6, 3, 7))),
    store(0, 4, 5, bytesOfWords(0, 1, 4, 5)),
    store(1, 4, 5, bytesOfWords(2, 3, 6, 7)),
    store(2, 6, 7, bytesOfWords(0, 1, 4, 5)),
    store(3, 6, 7, bytesOfWords(2, 3, 6, 7)),
  ];
}

function bytesOfWords(...words: readonly number[]): number[] {
  return words.flatMap((word) => [0, 1, 2, 3].map((byte) => 4 * word + byte));
}

/**
 * Emits one step: a = b + rotate(a + f(b, c, d) + word + constant). The locals rotate roles from
 * step to step, so no value has to be moved.
 *
 * The speed depends on the chain of operations from b, the previous step's result. The rotation is
 * the sum of two shifts, and the left shift is applied to f and to the other terms separately,
 * which shortens that chain by one operation.
 */
function takeStep(step: number): Code {
  const sum = (index: number) => SUMS + (index + STEPS - step) % 4;
  const [a, b, c, d] = [getLocal(sum(0)), getLocal(sum(1)), getLocal(sum(2)), getLocal(sum(3))];
  const round = step >> 4;
  const bits = ROTATIONS[round]?.[step % 4] ?? 0;
  const terms = v128.add(a, loadAt(CONSTANTS + 16 * step), loadAt(WORDS + 16 * wordOfStep(step)));
  const [base, late] = [getLocal(FREE), getLocal(FREE + 1)];
  const combine = round === 3 ? v128.sub : v128.add;
  const left = (value: Code) => v128.shl(value, i32.const(bits));
  return [
    setLocal(FREE, round === 1 ? v128.add(terms, v128.andNot(c, d)) : terms),
    setLocal(FREE + 1, mix(round, b, c, d)),
    setLocal(
      sum(0),
      v128.add(
        combine(v128.add(left(base), b), left(late)),
        v128.shr(combine(base, late), i32.const(32 - bits)),
      ),
    ),
  ];
}

function wordOfStep(step: number): number {
  return ([step, 5 * step + 1, 3 * step + 5, 7 * step][step >> 4] ?? 0) % 16;
}

/**
 * Emits f(b, c, d), with the operations on b last. For the second round it emits only the term with
 * b, and for the last round ~f.
 */
function mix(round: number, b: Code, c: Code, d: Code): Code {
  switch (round) {
    case 0:
      return v128.xor(d, v128.and(b, v128.xor(c, d)));
    case 1:
      return v128.and(b, d);
    case 2:
      return v128.xor(b, v128.xor(c, d));
    default:
      return v128.xor(c, v128.andNot(d, b));
  }
}

function loadAt(address: number): Code {
  return v128.load(i32.const(0), address);
}

function storeAt(address: number, value: Code): Code {
  return v128.store(i32.const(0), value, address);
}
