/** Incremental checksums, computed by the runtime where possible and otherwise by hash-wasm. */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import {
  createCRC32,
  createCRC64,
  createXXHash128,
  createXXHash3,
  createXXHash64,
  type IHasher,
} from "hash-wasm";
import { foldCrc } from "./crc_fold.ts";
import type { Digest } from "./digest.ts";

export const openCrc32c = foldCrc(
  shareHasher(await createCRC32(0x82f63b78)),
  [767, 2524, 5275],
);
export const openCrc64Nvme = foldCrc(
  shareHasher(await createCRC64("9a6c9329ac4bc9b5")),
  [280, 979, 1172, 1598, 1607, 1645, 1740],
);
export const openXxhash64 = shareHasher(await createXXHash64());
export const openXxhash3 = shareHasher(await createXXHash3());
export const openXxhash128 = shareHasher(await createXXHash128());

export function openCrc32(): Digest {
  let crc = 0;
  return {
    update: (chunk) => void (crc = crc32(chunk, crc)),
    base64() {
      const bytes = Buffer.alloc(4);
      bytes.writeUInt32BE(crc);
      return bytes.toString("base64");
    },
  };
}

export function openHash(name: "md5" | "sha1" | "sha256" | "sha512"): Digest {
  const hash = createHash(name);
  return { update: (chunk) => void hash.update(chunk), base64: () => hash.digest("base64") };
}

/**
 * Returns a factory of digests that share one hash-wasm hasher, because creating a hasher is
 * asynchronous and allocates its own WebAssembly memory.
 */
function shareHasher(hasher: IHasher): () => Digest {
  /** The digest that is loaded. Its state is saved when another digest takes over the hasher. */
  let user: { state?: Uint8Array } | undefined;
  return () => {
    const own: NonNullable<typeof user> = {};
    // A swap takes microseconds, so it is skipped if the state is already loaded.
    const takeHasher = (): IHasher => {
      if (user === own) return hasher;
      if (user !== undefined) user.state = hasher.save();
      user = own;
      return own.state === undefined ? hasher.init() : hasher.load(own.state);
    };
    return {
      update: (chunk) => void takeHasher().update(chunk),
      base64() {
        const value = takeHasher().digest("binary");
        user = undefined;
        return value.toBase64();
      },
    };
  };
}
