/**
 * A minimal WebAssembly assembler that covers the part of the binary format used by the hash
 * kernels.
 */

/**
 * Instruction bytes in nested arrays. An expression leaves one value on the stack, and a statement
 * leaves none.
 */
export type Code = number | readonly Code[];

export interface WasmFunction {
  /** The number of parameters, all of type i32. */
  readonly parameters: number;
  /** The number and type of the locals. Their indexes follow the parameters. */
  readonly locals?: { readonly count: number; readonly type: number };
  readonly body: Code;
}

/** A data segment, which initializes memory at offset `at`. */
export interface WasmData {
  readonly at: number;
  readonly bytes: Uint8Array;
}

export const PAGE_BYTES = 65_536;

export const getLocal = (index: number): Code => [0x20, unsigned(index)];
export const setLocal = (index: number, value: Code): Code => [value, 0x21, unsigned(index)];

export const i32 = {
  type: 0x7f,
  const: (value: number): Code => [0x41, signed(value)],
  load: (address: Code, offset = 0): Code => [address, 0x28, 0, unsigned(offset)],
  store: (address: Code, value: Code, offset = 0): Code => [
    ...[address, value],
    ...[0x36, 0, unsigned(offset)],
  ],
  isBelow: binary(0x49),
  add: binary(0x6a),
  sub: binary(0x6b),
  and: binary(0x71),
  /** Computes `a & ~b`. */
  andNot: (a: Code, b: Code): Code => [a, b, 0x41, signed(-1), 0x73, 0x71],
  xor: binary(0x73),
  rotl: binary(0x77),
};

/** SIMD instructions on vectors of 16 bytes or four 32-bit words. */
export const v128 = {
  type: 0x7b,
  load: (address: Code, offset = 0): Code => [address, 0xfd, 0x00, 0, unsigned(offset)],
  store: (address: Code, value: Code, offset = 0): Code => [
    ...[address, value],
    ...[0xfd, 0x0b, 0, unsigned(offset)],
  ],
  /** Selects bytes by index from `a` (0 to 15) and `b` (16 to 31). */
  shuffle: (a: Code, b: Code, bytes: readonly number[]): Code => [a, b, 0xfd, 0x0d, bytes],
  and: binary([0xfd, 0x4e]),
  /** Computes `a & ~b`. */
  andNot: binary([0xfd, 0x4f]),
  xor: binary([0xfd, 0x51]),
  /** Adds 32-bit lanes. The remaining instructions also operate on 32-bit lanes. */
  add: binary([0xfd, 0xae, 0x01]),
  sub: binary([0xfd, 0xb1, 0x01]),
  shl: binary([0xfd, 0xab, 0x01]),
  shr: binary([0xfd, 0xad, 0x01]),
};

/** Concatenates the code for each index from 0 to `count - 1`. */
export function repeat(count: number, code: (index: number) => Code): Code {
  return Array.from({ length: count }, (_, index) => code(index));
}

/** Emits a loop that runs `body` while `condition` is nonzero. */
export function whileLoop(condition: Code, body: Code): Code {
  return [0x02, 0x40, 0x03, 0x40, condition, 0x45, 0x0d, 1, body, 0x0c, 0, 0x0b, 0x0b];
}

/**
 * Encodes a module that exports the function as `run`. It imports `env.memory`, which must have
 * exactly `memory.pages` pages.
 */
export function encodeModule(
  run: WasmFunction,
  memory: { readonly pages: number; readonly isShared: boolean },
  data: readonly WasmData[] = [],
): Uint8Array<ArrayBuffer> {
  const { parameters, locals, body } = run;
  const declared = vector(locals === undefined ? [] : [[unsigned(locals.count), locals.type]]);
  const limits = [memory.isShared ? 3 : 1, unsigned(memory.pages), unsigned(memory.pages)];
  return Uint8Array.from(flatten([
    [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    section(1, [[0x60, vector(Array(parameters).fill(i32.type)), 0]]),
    section(2, [[name("env"), name("memory"), 2, limits]]),
    section(3, [0]),
    section(7, [[name("run"), 0, 0]]),
    section(10, [sized([declared, body, 0x0b])]),
    section(11, data.map(({ at, bytes }) => [0, i32.const(at), 0x0b, vector([...bytes])])),
  ]));
}

function section(id: number, entries: readonly Code[]): Code {
  return [id, sized(vector(entries))];
}

function sized(code: Code): Code {
  const bytes = flatten(code);
  return [unsigned(bytes.length), bytes];
}

function vector(entries: readonly Code[]): Code {
  return [unsigned(entries.length), entries];
}

function name(text: string): Code {
  return vector([...new TextEncoder().encode(text)]);
}

function flatten(code: Code, bytes: number[] = []): number[] {
  if (typeof code === "number") bytes.push(code);
  else for (const part of code) flatten(part, bytes);
  return bytes;
}

/**
 * Returns an emitter for a binary operator. More than two operands are combined from left to right.
 */
function binary(opcode: Code): (first: Code, ...rest: readonly Code[]) => Code {
  return (first, ...rest) => [first, rest.map((operand) => [operand, opcode])];
}

/** Encodes an unsigned LEB128 integer. */
function unsigned(value: number): Code {
  return value < 0x80 ? value : [value & 0x7f | 0x80, unsigned(value >>> 7)];
}

function signed(value: number): Code {
  const low = value & 0x7f;
  const rest = value >> 7;
  return rest === (low < 0x40 ? 0 : -1) ? low : [low | 0x80, signed(rest)];
}
