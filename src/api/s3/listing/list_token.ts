/** Continuation tokens, which encode a listing position as an opaque string. */

import type { ListPosition } from "../../../store/object_store.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";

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
  const text = findText(token);
  if (text?.startsWith("k")) return { kind: "key", key: text.slice(1) };
  if (text?.startsWith("p")) return { kind: "prefix", prefix: text.slice(1) };
  throw invalidArgument(
    "The continuation token provided is incorrect",
    "continuation-token",
    token,
  );
}

function findText(token: string): string | undefined {
  try {
    const bytes = Uint8Array.fromBase64(token, ALPHABET);
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
