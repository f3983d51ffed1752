/**
 * Generates WebAssembly kernels that compute the MD5 (RFC 1321) of several messages together. Each
 * MD5 step waits for the previous one, so a single message leaves most of a core unused. A kernel
 * interleaves the steps of independent groups. A group is one message in scalar registers, or four
 * messages in the lanes of SIMD registers.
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

export interface Md5Kernel {
  /** The number of messages per call. */
  readonly lanes: number;
  /**
   * A module whose `run(blocks, ...addresses)` hashes that many blocks at each address into the
   * state of the corresponding lane.
   */
  readonly module: Uint8Array<ArrayBuffer>;
}

export const MD5_LAYOUT = {
  /** The address of the state: word A of every lane, followed by B, C and D. */
  state: 0,
  /** The lanes of the widest kernel in SHAPES. */
  lanesMax: 8,
  /** The most input per lane and call. */
  passBytesMax: 128 * 1024,
} as const;

/**
 * The instructions and the number of groups of each kernel, widest first. The rates are those of an
 * AMD Zen 5, which needs two cycles for a SIMD operation. Scalar groups compete for registers, so
 * four of them gain nothing over three.
 */
const SHAPES = [
  [v128, 2], // 8 lanes: 3.0 GB/s
  [v128, 1], // 4 lanes: 1.6 GB/s
  [i32, 3], // 1.7 GB/s
  [i32, 2], // 1.5 GB/s
  [i32, 1], // 0.8 GB/s
] as const;
/** The kernels with four lanes and with one. Building and compiling the others takes 3.5 MB. */
const FEW_SHAPES = [[v128, 1], [i32, 1]] as const;

/** The address of the per-step constants, which are repeated for the four lanes of a vector. */
const CONSTANTS = 1024;
/** The address of the current block's words, interleaved by lane. Only SIMD uses it. */
const WORDS = 2048;
const BLOCK_BYTES = 64;
const STEPS = 64;
/** The rotation amounts for each of the four rounds. */
const ROTATIONS = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]] as const;

// The WebAssembly locals are the parameters, the state words of each group, and the temporaries.
const BLOCKS = 0;
const ADDRESSES = 1;
const TEMPORARIES = 8;

/** The place of a group in a kernel. */
interface Group {
  readonly ops: typeof i32 | typeof v128;
  readonly firstLane: number;
  /** The index of the local that holds the state word A. B, C and D follow it. */
  readonly sums: number;
  /** The index of the first temporary. All groups share the temporaries. */
  readonly free: number;
}

/** Builds the kernels for a shared memory of `pages` pages, widest first. */
export function md5Kernels(pages: number, selection: "all" | "few" = "all"): Md5Kernel[] {
  const shapes = selection === "all" ? SHAPES : FEW_SHAPES;
  return shapes.map(([ops, groupCount]) => buildKernel({ pages, isShared: true }, ops, groupCount));
}

/** Builds the module of the kernel with one lane, for a private memory of `pages` pages. */
export function scalarMd5Kernel(pages: number): Md5Kernel["module"] {
  return buildKernel({ pages, isShared: false }, i32, 1).module;
}

function buildKernel(
  memory: Parameters<typeof encodeModule>[1],
  ops: Group["ops"],
  groupCount: number,
): Md5Kernel {
  const width = ops === v128 ? 4 : 1;
  const lanes = width * groupCount;
  const parameters = ADDRESSES + lanes;
  const free = parameters + 4 * groupCount;
  const eachGroup = (code: (group: Group) => Code) =>
    repeat(groupCount, (n) => code({ ops, firstLane: n * width, sums: parameters + 4 * n, free }));
  const body = [
    eachGroup((group) => repeat(4, (sum) => setLocal(group.sums + sum, loadState(group, sum)))),
    whileLoop(getLocal(BLOCKS), [
      ops === v128 ? eachGroup((group) => repeat(4, (n) => transposeWords(group, n))) : [],
      repeat(STEPS, (step) => eachGroup((group) => takeStep(group, step))),
      eachGroup((group) => repeat(4, (sum) => addToState(group, sum))),
      repeat(lanes, (lane) => addTo(ADDRESSES + lane, BLOCK_BYTES)),
      addTo(BLOCKS, -1),
    ]),
  ];
  const locals = { count: 4 * groupCount + TEMPORARIES, type: ops.type };
  const words = Uint32Array.from({ length: 4 * STEPS }, (_, index) => constantOf(index >> 2));
  const constants = { at: CONSTANTS, bytes: new Uint8Array(words.buffer) };
  return { lanes, module: encodeModule({ parameters, locals, body }, memory, [constants]) };
}

function addTo(local: number, amount: number): Code {
  return setLocal(local, i32.add(getLocal(local), i32.const(amount)));
}

function stateAddress({ firstLane }: Group, sum: number): number {
  return MD5_LAYOUT.state + 4 * (sum * MD5_LAYOUT.lanesMax + firstLane);
}

function loadState(group: Group, sum: number): Code {
  return group.ops.load(i32.const(0), stateAddress(group, sum));
}

function addToState(group: Group, sum: number): Code {
  const { ops, sums } = group;
  return [
    setLocal(sums + sum, ops.add(getLocal(sums + sum), loadState(group, sum))),
    ops.store(i32.const(0), getLocal(sums + sum), stateAddress(group, sum)),
  ];
}

function constantOf(step: number): number {
  const constant = Math.floor(Math.abs(Math.sin(step + 1)) * 2 ** 32);
  // The last round subtracts ~f, which equals adding f + 1, so its constants are reduced by 1.
  return (step < 48 ? constant : constant - 1) | 0;
}

function wordAddress({ firstLane }: Group, word: number): number {
  return WORDS + BLOCK_BYTES * firstLane + 16 * word;
}

/**
 * Transposes words 4n to 4n + 3 of the block, so that each vector holds one word from all four
 * lanes.
 */
function transposeWords(group: Group, n: number): Code {
  const { free, firstLane } = group;
  const vector = (index: number) => getLocal(free + index);
  const store = (word: number, a: number, b: number, bytes: readonly number[]) =>
    v128.store(
      i32.const(0),
      v128.shuffle(vector(a), vector(b), bytes),
      wordAddress(group, 4 * n + word),
    );
  return [
    repeat(
      4,
      (lane) => setLocal(free + lane, v128.load(getLocal(ADDRESSES + firstLane + lane), 16 * n)),
    ),
    setLocal(free + 4, v128.shuffle(vector(0), vector(1), bytesOfWords(0, 4, 1, 5))),
    setLocal(free + 5, v128.shuffle(vector(2), vector(3), bytesOfWords(0, 4, 1, 5))),
    setLocal(free + 6, v128.shuffle(vector(0), vector(1), bytesOfWords(2, 6, 3, 7))),
    setLocal(free + 7, v128.shuffle(vector(2), vector(3), bytesOfWords(2, 6, 3, 7))),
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
 * The speed depends on the chain of operations from b, the previous step's result. SIMD has no
 * rotation, so it adds two shifts. The left shift is applied to f and to the other terms
 * separately, which shortens that chain by one operation.
 */
function takeStep(group: Group, step: number): Code {
  const { ops, sums, free } = group;
  const sum = (index: number) => sums + (index + STEPS - step) % 4;
  const a = getLocal(sum(0));
  const b = getLocal(sum(1));
  const c = getLocal(sum(2));
  const d = getLocal(sum(3));
  const round = step >> 4;
  const bits = ROTATIONS[round]?.[step % 4] ?? 0;
  const terms = ops.add(a, loadInput(group, step));
  const base = getLocal(free);
  const late = getLocal(free + 1);
  const combine = round === 3 ? ops.sub : ops.add;
  const left = (value: Code) => v128.shl(value, i32.const(bits));
  const result = ops === i32
    ? i32.add(b, i32.rotl(combine(base, late), i32.const(bits)))
    : v128.add(
      combine(v128.add(left(base), b), left(late)),
      v128.shr(combine(base, late), i32.const(32 - bits)),
    );
  return [
    setLocal(free, round === 1 ? ops.add(terms, ops.andNot(c, d)) : terms),
    setLocal(free + 1, mix(ops, round, b, c, d)),
    setLocal(sum(0), result),
  ];
}

/** Emits the sum of the step's word and its constant. */
function loadInput(group: Group, step: number): Code {
  const word = ([step, 5 * step + 1, 3 * step + 5, 7 * step][step >> 4] ?? 0) % 16;
  if (group.ops === i32) {
    const address = getLocal(ADDRESSES + group.firstLane);
    return i32.add(i32.load(address, 4 * word), i32.const(constantOf(step)));
  }
  const load = (address: number) => v128.load(i32.const(0), address);
  return v128.add(load(wordAddress(group, word)), load(CONSTANTS + 16 * step));
}

/**
 * Emits f(b, c, d), with the operations on b last. For the second round it emits only the term with
 * b, and for the last round ~f.
 */
function mix(ops: Group["ops"], round: number, b: Code, c: Code, d: Code): Code {
  switch (round) {
    case 0:
      return ops.xor(d, ops.and(b, ops.xor(c, d)));
    case 1:
      return ops.and(b, d);
    case 2:
      return ops.xor(b, ops.xor(c, d));
    default:
      return ops.xor(c, ops.andNot(d, b));
  }
}
