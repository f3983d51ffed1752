/**
 * Combines the CRCs of consecutive pieces without reading their bytes. A CRC is a polynomial over
 * GF(2) modulo the generator, and appending n bytes to a message multiplies that message's
 * contribution by x^(8n).
 */

/** A reflected CRC whose initial value and final XOR are all ones, like every CRC in S3. */
export interface CrcKind {
  readonly widthBits: number;
  /** The generator polynomial, bit-reversed and without its leading term. */
  readonly polynomial: bigint;
}

export interface CrcPiece {
  readonly crc: bigint;
  readonly size: number;
}

/** The `squares` of `powerOfBytes`, which depend only on the kind. */
const squaresByKind = new WeakMap<CrcKind, bigint[]>();

/**
 * Returns the CRC of the concatenated pieces, or 0 if there are none. Consecutive pieces of equal
 * size, as in a typical multipart upload, reuse one shift factor.
 */
export function combineCrcs(kind: CrcKind, pieces: readonly CrcPiece[]): bigint {
  const squares = squaresByKind.getOrInsertComputed(kind, () => [one(kind) >> 8n]);
  let combined = pieces[0]?.crc ?? 0n;
  let shift = { size: 0, factor: one(kind) };
  for (const { crc, size } of pieces.slice(1)) {
    if (size !== shift.size) shift = { size, factor: powerOfBytes(kind, size, squares) };
    combined = multiply(kind, combined, shift.factor) ^ crc;
  }
  return combined;
}

/** Returns x^(8 · size). `squares[k]` caches x^(8 · 2^k) and is extended on demand. */
function powerOfBytes(kind: CrcKind, size: number, squares: bigint[]): bigint {
  let power = one(kind);
  let square = one(kind) >> 8n;
  for (let k = 0, rest = size; rest > 0; k++, rest = Math.floor(rest / 2)) {
    square = squares[k] ??= multiply(kind, square, square);
    if (rest % 2 === 1) power = multiply(kind, power, square);
  }
  return power;
}

/** Returns a · b modulo the generator. In the reflected representation the highest bit is x^0. */
function multiply(kind: CrcKind, a: bigint, b: bigint): bigint {
  let product = 0n;
  let shifted = b;
  for (let bit = one(kind); bit !== 0n; bit >>= 1n) {
    if ((a & bit) !== 0n) product ^= shifted;
    shifted = (shifted & 1n) === 0n ? shifted >> 1n : (shifted >> 1n) ^ kind.polynomial;
  }
  return product;
}

/** Returns the polynomial 1. */
function one(kind: CrcKind): bigint {
  return 1n << BigInt(kind.widthBits - 1);
}
