/**
 * Generates IDs and secret keys in AWS's format:
 * https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_identifiers.html#identifiers-unique-ids
 */

import type { Random } from "../../../base/async/clock.ts";

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const ID_CHARS = 16;
const SECRET_BYTES = 30;

export type IdPrefix = "AIDA" | "AGPA" | "AROA" | "ANPA" | "AKIA" | "ASIA";

export function newId(prefix: IdPrefix, random: Random): string {
  return prefix + Array.from(random.bytes(ID_CHARS), (byte) => LETTERS[byte % 32]).join("");
}

/**
 * Returns 40 random letters and digits. A leading dash would be mistaken for a command-line flag.
 */
export function newSecret(random: Random): string {
  return random.bytes(SECRET_BYTES).toBase64({ alphabet: "base64url" })
    .replaceAll("-", "x").replaceAll("_", "y");
}
