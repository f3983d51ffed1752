/** Decides which hashes a copy can inherit from its source and which must be computed. */

import { type Digest, openDigest } from "../../base/hashes/checksum.ts";
import type * as api from "../object_store.ts";

const HEX_MD5 = /^[0-9a-f]{32}$/;

/** Returns the copy's metadata if the source's hashes can be reused, and otherwise undefined. */
export function findReusableMeta(
  source: api.ObjectInfo,
  plan: api.CopyPlan,
): api.ObjectMeta | undefined {
  const { checksum, contentHash } = source.meta;
  if (contentHash !== undefined || !HEX_MD5.test(source.etag)) return undefined;
  if (checksum?.type !== "FULL_OBJECT") return undefined;
  if (plan.checksum !== "keep" && plan.checksum !== checksum.algorithm) return undefined;
  return { ...plan.meta, checksum };
}

/** Returns the digest to feed while copying, if one is needed, and a getter for the checksum. */
export function copyDigest(
  source: api.ObjectInfo,
  plan: api.CopyPlan,
): { digest: Digest | undefined; checksum: () => api.Checksum } {
  const { checksum } = source.meta;
  if (plan.checksum === "keep" && checksum?.type === "FULL_OBJECT") {
    return { digest: undefined, checksum: () => checksum };
  }
  const algorithm = plan.checksum === "keep" ? checksum?.algorithm ?? "CRC64NVME" : plan.checksum;
  const digest = openDigest(algorithm);
  return { digest, checksum: () => ({ algorithm, value: digest.base64(), type: "FULL_OBJECT" }) };
}

/**
 * Yields the body unchanged while it updates `digest`. A chunk that the consumer passes to `next`
 * is returned to the body, which may reuse its buffer.
 */
export async function* digested(
  body: AsyncIterable<Uint8Array> | Uint8Array<ArrayBuffer>,
  digest: Pick<Digest, "update"> | undefined,
): AsyncGenerator<Uint8Array> {
  const chunks = body instanceof Uint8Array ? [body].values() : body[Symbol.asyncIterator]();
  let next = await chunks.next();
  try {
    while (next.done !== true) {
      digest?.update(next.value);
      next = await chunks.next(yield next.value);
    }
  } finally {
    if (next.done !== true) await chunks.return?.();
  }
}

/** Closes the source of a write, which stays open if the write fails before it reads anything. */
export async function cancelUnread(bytes: ReadableStream | Uint8Array): Promise<void> {
  if (bytes instanceof ReadableStream && !bytes.locked) await bytes.cancel().catch(() => {});
}
