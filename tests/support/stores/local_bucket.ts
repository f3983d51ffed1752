/** A standalone store with one bucket, and shorthands for writing objects to it. */

import { Buffer } from "node:buffer";
import { type ChecksumAlgorithm, checksumOf } from "../../../src/base/hashes/checksum.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import type { EncryptionRequest } from "../../../src/store/encryption/encryption.ts";
import type { Body, BucketInit, ObjectMeta } from "../../../src/store/object_store.ts";
import { TempDir } from "../temp_dir.ts";

const PLAIN: ObjectMeta = {
  headers: { "content-type": "text/plain" },
  user: {},
  tags: {},
  acl: "private",
};

/** Opens the store in `directory`, or else in a temporary one. */
export async function openLocalBucket(init: Partial<BucketInit> = {}, directory?: string) {
  const stack = new AsyncDisposableStack();
  const dataDir = directory ?? stack.use(await TempDir.make()).path;
  await Deno.mkdir(dataDir, { recursive: true });
  const store = stack.use(await openFileStore({ dataDir, durability: "relaxed", onFault() {} }));
  const bucket = "photos";
  await store.createBucket(bucket, { owner: undefined, acl: "private", ...init });
  return {
    store,
    bucket,
    dataDir,
    put(
      key: string,
      content: string | Uint8Array,
      meta: Partial<ObjectMeta> = {},
      encryption?: EncryptionRequest,
    ) {
      const body = ReadableStream.from([
        typeof content === "string" ? Buffer.from(content) : content,
      ]);
      const finalize = () => ({ ...PLAIN, ...meta });
      return store.put({ bucket, key, body, finalize, ...(encryption && { encryption }) });
    },
    /** Stores a multipart object with a composite checksum. */
    async putParts(key: string, contents: readonly Uint8Array[], algorithm: ChecksumAlgorithm) {
      const upload = await store.createUpload({
        bucket,
        key,
        initiator: undefined,
        meta: PLAIN,
        checksum: { algorithm, type: "COMPOSITE" },
      });
      const parts = [];
      for (const [index, bytes] of contents.entries()) {
        const finalize = () => ({ algorithm, value: checksumOf(algorithm, bytes) });
        const body = ReadableStream.from([bytes]);
        parts.push(await store.putPart({ ...upload, number: index + 1, body, finalize }));
      }
      return await store.completeUpload({ bucket, key, uploadId: upload.uploadId, parts });
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

export async function readAll(body: Body): Promise<Uint8Array> {
  return Buffer.concat(await Array.fromAsync(body));
}
