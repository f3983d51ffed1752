/** Continuation tokens, which encode a listing position as an opaque string. */

import { invalidArgument, unlessThrown } from "../../../base/errors.ts";
import type { ListPosition } from "../../../store/object_store.ts";

const ALPHABET = { alphabet: "base64url" } as const;

/** Encodes a position. The token remains valid even if the key that it names is deleted. */
export function formatToken(position: ListPosition): string {
  const text = position.kind === "prefix"
    ? `p${position.prefix}`
    : `k${position.kind === "key" ? position.key : ""}`;
  return new TextEncoder().encode(text).toBase64({ ...ALPHABET, omitPadding: true });
}

/** Decodes a token made by `formatToken`. Throws InvalidArgument for a malformed token. */
export function parseToken(token: string): ListPosition {
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const text = unlessThrown(Error, () => decoder.decode(Uint8Array.fromBase64(token, ALPHABET)));
  if (text?.startsWith("k")) return { kind: "key", key: text.slice(1) };
  if (text?.startsWith("p")) return { kind: "prefix", prefix: text.slice(1) };
  throw invalidArgument(
    "The continuation token provided is incorrect",
    "continuation-token",
    token,
  );
}
