/**
 * Reads a local object for an upload. The whole object is verified against its recorded hash before
 * any byte is sent, so damage is never replicated. A large object is then read a second time, and
 * the target checks each part against the MD5 from the first pass.
 */

import { createHash, hash } from "node:crypto";
import { ByteReader } from "../../base/bytes.ts";
import { openDigest } from "../../base/hashes/checksum.ts";
import { recycleChunks } from "../../base/http/chunk_stream.ts";
import { MiB } from "../../base/limits.ts";
import { EtagHash, findContentHash } from "../../store/etag_hash.ts";
import type { FolderTree } from "../../store/folder_tree.ts";
import type { FileMoves } from "../../store/key_index.ts";
import type {
  Body,
  Checksum,
  ObjectInfo,
  ObjectStore,
  OpenObject,
  PinnedObject,
  VersionAddress,
} from "../../store/object_store.ts";
import { multipartEtag } from "../../store/rules/multipart.ts";
import { canRecordParts } from "./marker.ts";
import { RemoteError } from "./remote_error.ts";
import { FEW_PARTS_MAX } from "./round_trip.ts";

/** Larger objects are read twice instead of held in memory. */
const REMOTE_BUFFERED_BYTES_MAX = 1 * MiB;
export const REMOTE_PART_BYTES = 16 * MiB;
const REMOTE_PUT_BYTES_MAX = 5_000_000_000; // the largest single PUT that other servers accept

export type SourceStore =
  & Pick<ObjectStore, "findBucket" | "findParts" | "head" | "list" | "open">
  & { readonly index?: { readonly moves?: FileMoves; readonly tree?: FolderTree | undefined } };

export interface SourcePart {
  readonly start: number;
  readonly size: number;
  readonly body: Uint8Array | { readonly size: number; open(): Body };
  /** The MD5, in base64. */
  readonly md5: string;
  /** The part's checksum in the object's algorithm, if the object has a checksum. */
  readonly checksum: string | undefined;
}

export interface SourceBytes {
  readonly isMultipart: boolean;
  /** Whether a multipart object is sent in other parts than its own. */
  readonly isRedivided?: boolean;
  readonly parts: readonly SourcePart[];
  /** The hash of the plaintext: an ETag over `partSizes`, or else an MD5. */
  readonly hash: string;
  /** The sizes of the object's own parts, if it has parts and a marker has room for them. */
  readonly partSizes?: readonly number[] | undefined;
  /** The ETag that S3 gives to an upload of `parts`. */
  readonly etag: string;
}

/** Returns whether the object is held in memory during its upload. */
export function isBuffered({ size, partCount }: ObjectInfo): boolean {
  return size <= REMOTE_BUFFERED_BYTES_MAX && partCount === undefined;
}

/**
 * Verifies the object and divides it into parts. A multipart object keeps its parts, and with them
 * its ETag and composite checksum, if the target `accepts` their sizes. Throws RemoteError with the
 * code SourceDamaged.
 */
export async function readSource(
  store: SourceStore,
  object: OpenObject,
  signal: AbortSignal,
  accepts: (sizes: readonly number[]) => Promise<boolean> = () => Promise.resolve(true),
  pinned?: PinnedObject,
): Promise<SourceBytes> {
  const { info } = object;
  if (isBuffered(info)) return await readBuffered(object);
  const address = { bucket: info.bucket, key: info.key, isBackground: true, pinned };
  const stored = info.partCount === undefined ? undefined : await store.findParts(address);
  if (stored !== undefined || info.partCount !== undefined) {
    requireUnchanged(info, await store.head(address));
  }
  const ownSizes = stored?.map(({ size }) => size);
  // Garage refuses an empty part, and MinIO any part of a key that ends with a slash.
  const isKept = ownSizes !== undefined && !ownSizes.includes(0) && !info.key.endsWith("/") &&
    await accepts(ownSizes);
  const sizes = isKept ? ownSizes : evenSizes(info.size);
  const isMultipart = isKept || sizes.length > 1;
  const partSizes = ownSizes !== undefined && canRecordParts(ownSizes) ? ownSizes : undefined;
  const hasParts = isMultipart || ownSizes !== undefined;
  const whole = hasParts && partSizes === undefined ? new EtagHash(undefined) : undefined;
  const own = ownSizes === undefined ? whole : isKept ? undefined : new EtagHash(ownSizes);
  const hashes = await hashParts(borrowChunks(object), sizes, info.meta.checksum, (chunk) => {
    signal.throwIfAborted();
    whole?.update(chunk);
    if (own !== whole) own?.update(chunk);
  });
  if (hashes === undefined) throw sourceDamaged();
  const digests = hashes.map(({ md5 }) => Uint8Array.fromBase64(md5).toHex());
  const etag = isMultipart ? multipartEtag(digests) : digests[0] ?? "";
  const ownHash = own?.digest() ?? etag;
  const actual = whole === undefined || whole === own ? ownHash : whole.digest();
  if (ownHash !== (findPlainHash(info) ?? ownHash)) throw sourceDamaged();
  let end = 0;
  const parts = hashes.map(({ size, ...hashes }) => {
    const start = (end += size) - size;
    return {
      ...hashes,
      start,
      size,
      body: { size, open: () => readRange(store, address, info, start, size) },
    };
  });
  const isRedivided = ownSizes !== undefined && !isKept;
  return { isMultipart, isRedivided, parts, hash: actual, partSizes, etag };
}

async function readBuffered(object: OpenObject): Promise<SourceBytes> {
  const { size, meta } = object.info;
  const expected = findPlainHash(object.info);
  const opened = object.body();
  const body = opened instanceof Uint8Array ? opened : await new Response(opened).bytes();
  const md5 = hash("md5", body, "buffer");
  const etag = md5.toString("hex");
  if (body.length !== size || (expected !== undefined && etag !== expected)) throw sourceDamaged();
  const part = {
    start: 0,
    size,
    body,
    md5: md5.toString("base64"),
    checksum: meta.checksum?.value,
  };
  return { isMultipart: false, parts: [part], hash: etag, etag };
}

/** Returns the hash that the bytes must have. Decryption authenticates an encrypted object. */
export function findPlainHash(info: ObjectInfo): string | undefined {
  return info.meta.encryption === undefined ? findContentHash(info) : undefined;
}

/** Returns part sizes that every target accepts. */
function evenSizes(size: number): number[] {
  if (size <= REMOTE_PART_BYTES) return [size];
  const fewest = Math.min(REMOTE_PUT_BYTES_MAX, Math.ceil(size / FEW_PARTS_MAX));
  const partSize = Math.max(REMOTE_PART_BYTES, fewest);
  const length = Math.ceil(size / partSize);
  return Array.from({ length }, (_, index) => Math.min(partSize, size - index * partSize));
}

/** Returns undefined if the body's length is not the sum of `sizes`. */
async function hashParts(
  body: Body,
  sizes: readonly number[],
  checksum: Checksum | undefined,
  onChunk: (chunk: Uint8Array) => void,
) {
  const chunks = body[Symbol.asyncIterator]();
  try {
    const reader = new ByteReader(chunks);
    const hashes = [];
    for (const size of sizes) {
      const md5 = createHash("md5");
      const digest = checksum && openDigest(checksum.algorithm);
      for (let left = size; left > 0;) {
        const piece = await reader.some(left);
        if (piece === undefined) return undefined;
        onChunk(piece);
        md5.update(piece);
        digest?.update(piece);
        left -= piece.length;
      }
      hashes.push({ size, md5: md5.digest("base64"), checksum: digest?.base64() });
    }
    return await reader.some(1) === undefined ? hashes : undefined;
  } finally {
    await chunks.return?.();
  }
}

async function* readRange(
  store: SourceStore,
  address: VersionAddress,
  info: ObjectInfo,
  start: number,
  size: number,
): Body {
  if (size === 0) return;
  using object = await store.open(address);
  requireUnchanged(info, object.info);
  yield* chunksOf(object.body({ start, end: start + size - 1 }));
}

/** Reads an object into one buffer, so each chunk is valid only until the next is requested. */
export function borrowChunks(object: OpenObject): Body {
  const body = object.body();
  if (body instanceof ReadableStream) recycleChunks(body, "reuse");
  return chunksOf(body);
}

export async function* chunksOf(body: Body | Uint8Array): Body {
  // The body of an empty object may be one empty chunk, which a caller could take for excess.
  for await (const chunk of body instanceof Uint8Array ? [body] : body) {
    if (chunk.length > 0) yield chunk;
  }
}

function requireUnchanged(old: ObjectInfo, { etag, size }: ObjectInfo): void {
  if (etag !== old.etag || size !== old.size) throw sourceChanged();
}

export function sourceChanged(): RemoteError {
  return new RemoteError("SourceChanged", "the object changed during the copy", {
    isRetryable: true,
  });
}

export function sourceDamaged(): RemoteError {
  const message = "the object's bytes do not match its recorded hash, so it was not copied";
  return new RemoteError("SourceDamaged", message);
}
