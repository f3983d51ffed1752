/** Validates the fields of a peer's message. */

import type { Json } from "../../base/json.ts";
import { PeerFault } from "./transport.ts";

export const HASH = /^[0-9a-f]{64}$/;

/** Throws PeerFault "malformed" unless the value is a block hash. */
export function decodeHash(json: Json | undefined): string {
  if (typeof json === "string" && HASH.test(json)) return json;
  throw malformed("a hash");
}

export function decodeHashes(json: Json | undefined, countMax: number): string[] {
  return list(json, countMax, "hashes").map(decodeHash);
}

export function isCount(json: Json | undefined): json is number {
  return typeof json === "number" && Number.isSafeInteger(json) && json >= 0;
}

/** Narrows to a read-only array, which `Array.isArray` does not do. */
export function isArray(json: Json | undefined): json is readonly Json[] {
  return Array.isArray(json);
}

/** Returns the error for a message that lacks the expected `what`. */
export function malformed(what: string): PeerFault {
  return new PeerFault("malformed", `malformed message: expected ${what}`);
}

export function list(json: Json | undefined, countMax: number, what: string): readonly Json[] {
  if (isArray(json) && json.length <= countMax) return json;
  throw malformed(what);
}
