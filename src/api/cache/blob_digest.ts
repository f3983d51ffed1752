/** Verifies a blob against its name. Bazel's requests do not say which hash the name is. */

import { S3Error } from "../../base/errors.ts";
import { openBlake3 } from "../../base/hashes/blake3.ts";
import { INLINE_BODY_BYTES_MAX } from "../../store/hashed_body.ts";
import type { Body } from "../../store/object_store.ts";
import type { Payload } from "../auth/body/payload.ts";

const SHA1_CHARS = 40;

/** Returns a payload that throws BadDigest at its end, unless `name` is its hash. */
export function requireDigest(payload: Payload, name: string): Payload {
  payload.wantChecksum(name.length === SHA1_CHARS ? "SHA1" : "SHA256");
  return { ...payload, wantChecksum: () => {}, body: verify(payload, name) };
}

async function* verify(payload: Payload, name: string): Body {
  let blake3: ReturnType<typeof openBlake3> | undefined;
  // BLAKE3 is the slower hash here, so a small blob gets it only if its SHA-256 does not match.
  const isSmall = (payload.length ?? Infinity) <= INLINE_BODY_BYTES_MAX;
  const retained: Uint8Array[] = [];
  for await (const chunk of payload.body) {
    if (isSmall) retained.push(chunk);
    else if (name.length !== SHA1_CHARS) (blake3 ??= openBlake3()).update(chunk);
    yield chunk;
  }
  if (payload.checksum()?.value === Uint8Array.fromHex(name).toBase64()) return;
  blake3 ??= openBlake3();
  for (const chunk of retained) blake3.update(chunk);
  if (blake3.finalize().toHex() === name) return;
  throw new S3Error("BadDigest", {
    message: "The name of the entry in cas/ is not its SHA-256, BLAKE3 or SHA-1 hash.",
  });
}
