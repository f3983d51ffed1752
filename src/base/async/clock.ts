/** Injectable sources of time and randomness, which make tests and simulations reproducible. */

import { randomBytes } from "node:crypto";

/** A wall clock that reports milliseconds since the Unix epoch. */
export interface Clock {
  now(): number;
  /**
   * Returns the time by which to judge a signature that is dated `signedMs`. Only the clock of
   * `--testing` has this method, because it runs ahead of the clocks of its clients. A URL or form
   * with Signature Version 2 has no date.
   */
  nowForSigner?(signedMs: number | undefined, form: "header" | "presigned"): number;
  /** Reports the time of a verified signature in a header, which is the client's current time. */
  noteSigner?(signedMs: number): void;
}

/** A source of cryptographically secure random bytes. Simulations substitute a seeded generator. */
export interface Random {
  bytes(count: number): Uint8Array;
}

export const systemClock: Clock = { now: () => Date.now() };
export const systemRandom: Random = { bytes: (count) => new Uint8Array(randomBytes(count)) };
