/**
 * Adds encryption on top of Blobs. It cannot implement the Blobs interface, because SSE-C keys
 * arrive with each request.
 */

import { createHash } from "node:crypto";
import { invalidRequest } from "../../base/errors.ts";
import { openBodyMd5 } from "../../base/hashes/body_md5.ts";
import { digested } from "../rules/copy_plan.ts";
import type { Blobs, BlobTarget, ReadPurpose } from "../blobs.ts";
import { multipartEtag } from "../rules/multipart.ts";
import type {
  Body,
  BodyDigest,
  ByteRange,
  ObjectInfo,
  OpenObject,
  PartInfo,
  PutPartRequest,
} from "../object_store.ts";
import type { BytesInfo, CustomerKey, Encryption, EncryptionRequest } from "./encryption.ts";
import type { MasterKeys } from "./master_keys.ts";
import { makeObjectKey, type ObjectKey, openObjectKey, requireCustomerKey } from "./object_key.ts";
import { encryptBody } from "./encrypt_body.ts";
import { encryptedSize, type PlainPart, TRAILER_BYTES } from "./chunk_format.ts";
import { encodeTrailer, parseTrailer } from "./trailer.ts";
import { DamagedBytes, decryptRange } from "./decrypt_range.ts";
import { ByteReader } from "../../base/bytes.ts";

const DEFAULT_ENCRYPTION: EncryptionRequest = { kind: "AES256" };

/** The part number of an object that is not multipart. */
const ONLY_PART = 1;

export interface Written<Blob> {
  readonly blob: Blob;
  /** The digest of the plaintext, except as `PutRequest.ignoresMd5` allows. */
  readonly digest: BodyDigest;
  /** The encryption metadata, if the bytes were encrypted. */
  readonly encryption?: Encryption & Required<Pick<Encryption, "bytes">>;
}

interface Encrypted<Blob> {
  readonly blob: Blob;
  readonly encryption: Encryption;
}

/** A part of a new object. `stored` is set if the part is encrypted with a key of its own. */
export type SourcePart = Pick<PartInfo, "number" | "size" | "stored">;

/** Wraps Blobs to encrypt and decrypt objects. Unencrypted objects pass through unchanged. */
export class EncryptedBlobs<Blob> {
  readonly #blobs: Blobs<Blob>;
  readonly #masterKeys: MasterKeys;

  constructor(blobs: Blobs<Blob>, masterKeys: MasterKeys) {
    this.#blobs = blobs;
    this.#masterKeys = masterKeys;
  }

  /**
   * Writes a body, encrypted on request. Throws the errors of `Blobs.write` and `makeObjectKey`.
   */
  write(
    target: BlobTarget,
    body: Body,
    request: EncryptionRequest | undefined,
  ): Promise<Written<Blob>> {
    return request === undefined
      ? this.#blobs.write(target, body)
      : this.#writeWithNewKey(target, body, request);
  }

  /** Writes a part with its upload's encryption. Also throws the errors of `openObjectKey`. */
  writePart(
    target: BlobTarget,
    body: Body,
    encryption: Encryption | undefined,
    { customerKey, mustEncrypt }: Pick<PutPartRequest, "customerKey" | "mustEncrypt">,
  ): Promise<Written<Blob>> {
    if (encryption?.kind === "customer" && customerKey && customerKey.md5 !== encryption.keyId) {
      throw invalidRequest(
        "The provided encryption parameters did not match the ones used originally.",
      );
    }
    requireCustomerKey(
      encryption,
      customerKey,
      "The multipart upload initiate requested encryption. " +
        "Subsequent part requests must include the appropriate encryption parameters.",
    );
    return encryption === undefined
      ? this.write(target, body, mustEncrypt ? DEFAULT_ENCRYPTION : undefined)
      : openObjectKey(encryption, customerKey, this.#masterKeys)
        .then((key) => this.#seal(target, body, { key, encryption }));
  }

  /**
   * Writes the bytes of a new object again, encrypted with a master key. The object keeps its
   * size, ETag and part boundaries. The caller still owns `source`.
   */
  encrypt(
    object: Omit<ObjectInfo, "modifiedMs" | "versionId">,
    source: Blob,
    parts: readonly SourcePart[] | undefined,
    request: EncryptionRequest = DEFAULT_ENCRYPTION,
  ): Promise<Encrypted<Blob>> {
    const size = parts?.reduce((sum, part) => sum + (part.stored ?? part).size, 0) ?? object.size;
    const info = { ...object, size, modifiedMs: 0, versionId: undefined };
    const readPart = (part: SourcePart, start: number) => this.#readPart(info, source, part, start);
    return this.#encryptParts(object, request, parts, readPart);
  }

  /**
   * Encrypts the plaintext of an object from another server, which used the given kind of
   * encryption. An empty `keyId` selects the newest master key. The object keeps its ETag and its
   * part boundaries.
   */
  async writeRestored(
    info: ObjectInfo,
    { kind, keyId, context }: Encryption,
    parts: readonly SourcePart[] | undefined,
    body: Body,
  ): Promise<Encrypted<Blob>> {
    const request: EncryptionRequest = kind === "aws:kms"
      ? { kind, ...(keyId !== "" && { keyName: keyId }), ...(context && { context }) }
      : DEFAULT_ENCRYPTION;
    // Disposal cancels a partly read body. The caller closes one that was never read.
    await using chunks = digested(body, undefined);
    const reader = new ByteReader(chunks);
    const last = parts?.at(-1);
    const readPart = (part: SourcePart) => takePart(reader, part.size, part === (last ?? part));
    return await this.#encryptParts(info, request, parts, readPart);
  }

  /** `readPart` yields the plain bytes of a part. It is called for each part in order. */
  async #encryptParts(
    { bucket, key, size, etag }: Pick<ObjectInfo, "bucket" | "key" | "size" | "etag">,
    request: EncryptionRequest,
    parts: readonly SourcePart[] | undefined,
    readPart: (part: SourcePart, start: number) => Body,
  ): Promise<Encrypted<Blob>> {
    const { encryption, key: objectKey } = await makeObjectKey(request, this.#masterKeys);
    const pieces = parts ?? [{ number: ONLY_PART, size }];
    const etags: string[] = [];
    async function* sealParts(): Body {
      let start = 0;
      for (const part of pieces) {
        const md5 = createHash("md5");
        const trailer = () => encodeTrailer(encryption, part);
        const body = encryptBody(readPart(part, start), objectKey, part.number, trailer);
        for await (const chunk of body) {
          md5.update(chunk);
          yield chunk;
        }
        etags.push(md5.digest("hex"));
        start += (part.stored ?? part).size;
      }
    }
    const sizeHint = pieces.reduce((sum, part) => sum + encryptedSize(part.size), 0);
    const contentHash = parts && (() => multipartEtag(etags));
    const target = { bucket, key, sizeHint, contentHash };
    const { blob, digest } = await this.#blobs.write(target, sealParts());
    const stored = { size: digest.size, etag: contentHash?.() ?? digest.md5 };
    const bytes = { plain: { size, etag }, stored, ...(parts && { parts: joinedRuns(parts) }) };
    return { blob, encryption: { ...encryption, bytes } };
  }

  /**
   * Opens an object for reading plaintext. Throws the errors of `Blobs.open` and `openObjectKey`.
   */
  open(
    info: ObjectInfo,
    blob: Blob,
    customerKey: CustomerKey | undefined,
    purpose?: ReadPurpose,
  ): Promise<OpenObject> {
    const { encryption } = info.meta;
    requireCustomerKey(encryption, customerKey);
    return encryption === undefined
      ? this.#blobs.open(info, blob, purpose)
      : this.#openSealed(info, encryption, blob, customerKey);
  }

  /** Opens an object without decrypting it. */
  async openStored(info: ObjectInfo, blob: Blob, purpose?: ReadPurpose): Promise<OpenObject> {
    const { meta } = info;
    const stored = { ...info, meta, ...meta.encryption?.bytes?.stored };
    const opened = await this.#blobs.open(stored, blob, purpose);
    return {
      info,
      body: (range) => opened.body(range),
      [Symbol.dispose]: () => opened[Symbol.dispose](),
    };
  }

  /** Yields the plain bytes of the part that begins at `start` in the blob. */
  async *#readPart(info: ObjectInfo, blob: Blob, part: SourcePart, start: number): Body {
    if (part.size === 0) return;
    const read = async (range: ByteRange) => {
      using object = await this.#blobs.open(info, blob);
      return object.body({ start: start + range.start, end: start + range.end });
    };
    const whole = { start: 0, end: part.size - 1 };
    if (part.stored === undefined) return yield* digested(await read(whole), undefined);
    const name = `part ${part.number} of ${info.bucket}/${info.key}`;
    const trailerAt = part.stored.size - TRAILER_BYTES;
    const tail = await read({ start: trailerAt, end: part.stored.size - 1 });
    const trailer = parseTrailer(await new Response(tail).bytes());
    if (trailer === undefined) throw new DamagedBytes(name, "the trailer is missing");
    const key = await openObjectKey(trailer.key, undefined, this.#masterKeys);
    const chunks = await read({ start: 0, end: trailerAt - 1 });
    yield* decryptRange({ name, parts: [part], key }, whole, () => chunks);
  }

  async #writeWithNewKey(
    target: BlobTarget,
    body: Body,
    request: EncryptionRequest,
  ): Promise<Written<Blob>> {
    return await this.#seal(target, body, await makeObjectKey(request, this.#masterKeys));
  }

  async #seal(
    target: BlobTarget,
    body: Body,
    { key, encryption }: ObjectKey,
  ): Promise<Written<Blob>> {
    const number = target.part?.number ?? ONLY_PART;
    const { sizeHint } = target;
    // S3 uses the MD5 of the plaintext as the ETag only with SSE-S3.
    const isEtag = encryption.kind === "AES256";
    using plainMd5 = isEtag || !target.ignoresMd5
      ? this.#blobs.openMd5?.(sizeHint) ?? openBodyMd5(undefined, sizeHint)
      : undefined;
    let plainSize: number | undefined;
    const trailer = (size: number) => encodeTrailer(encryption, { number, size: plainSize = size });
    const { blob, digest: { md5, size } } = await this.#blobs.write(
      { ...target, sizeHint: sizeHint === undefined ? undefined : encryptedSize(sizeHint) },
      encryptBody(body, key, number, trailer, plainMd5),
    );
    if (plainSize === undefined) throw new Error("the body hasn't ended");
    const digest = { md5: await plainMd5?.digest() ?? md5, size: plainSize };
    const etag = isEtag ? digest.md5 : md5;
    const bytes = { plain: { size: digest.size, etag }, stored: { size, etag: md5 } };
    return { blob, digest, encryption: { ...encryption, bytes } };
  }

  async #openSealed(
    info: ObjectInfo,
    encryption: Encryption,
    blob: Blob,
    customerKey: CustomerKey | undefined,
  ): Promise<OpenObject> {
    const stored = await this.openStored(info, blob);
    try {
      const key = await openObjectKey(encryption, customerKey, this.#masterKeys);
      const object = {
        name: `${info.bucket}/${info.key}`,
        parts: partsOf(info, encryption),
        key,
        onDamage: () => this.#blobs.noteDamage?.(blob),
      };
      const whole = { start: 0, end: info.size - 1 };
      return {
        info,
        body: (range = whole) => decryptRange(object, range, (range) => stored.body(range)),
        [Symbol.dispose]: () => stored[Symbol.dispose](),
      };
    } catch (error) {
      stored[Symbol.dispose]();
      throw error;
    }
  }
}

/**
 * Yields the next `size` bytes. The last part also reads the end of the body, where a verifying
 * body throws. Throws RangeError if the body has a different length than its parts.
 */
async function* takePart(reader: ByteReader, size: number, isLast: boolean): Body {
  for (let left = size; left > 0;) {
    const piece = await reader.some(left);
    if (piece === undefined) throw new RangeError("the body is shorter than its parts");
    left -= piece.length;
    yield piece;
  }
  if (!isLast || await reader.some(1) === undefined) return;
  // The body's own error is more specific, so the body is read to its end first.
  while (await reader.some(Infinity) !== undefined);
  throw new RangeError("the body is longer than its parts");
}

/** Returns the sizes and ETags of the encrypted object that is assembled from `parts`. */
export function joinedBytes(
  plain: BytesInfo,
  parts: readonly PartInfo[],
): NonNullable<Encryption["bytes"]> {
  const stored = parts.flatMap((part) => part.stored ?? []);
  const size = stored.reduce((sum, part) => sum + part.size, 0);
  const etag = multipartEtag(stored.map((part) => part.etag));
  return { plain, stored: { size, etag }, parts: joinedRuns(parts) };
}

type Run = [first: number, count: number, size: number];

/** Run-length encodes consecutive parts of equal size. */
export function joinedRuns(parts: readonly PlainPart[]): Run[] {
  const runs: Run[] = [];
  for (const { number, size } of parts) {
    const last = runs.at(-1);
    if (last !== undefined && last[2] === size && last[0] + last[1] === number) last[1]++;
    else runs.push([number, 1, size]);
  }
  return runs;
}

/** Expands the runs lazily, because each reader of an object would hold up to 10,000 parts. */
export function partsOf({ size }: ObjectInfo, { bytes }: Encryption): Iterable<PlainPart> {
  const runs = bytes?.parts ?? [[ONLY_PART, 1, size]];
  return {
    *[Symbol.iterator]() {
      for (const [first, count, size] of runs) {
        for (let index = 0; index < count; index++) yield { number: first + index, size };
      }
    },
  };
}
