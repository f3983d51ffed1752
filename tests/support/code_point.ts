import fc from "fast-check";

/**
 * Any Unicode scalar value, as a `unit` for `fc.string`. The built-in unit "binary" has the same
 * values, but first spends two seconds on a reverse index of them.
 */
export const CODE_POINT = fc.integer({ min: 0, max: 0x10ffff - 0x800 })
  .map((n) => String.fromCodePoint(n < 0xd800 ? n : n + 0x800));
