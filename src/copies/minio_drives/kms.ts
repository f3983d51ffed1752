/**
 * Unseals what MinIO encrypted with the key in MINIO_KMS_SECRET_KEY. That master key seals a data
 * key, which in turn seals an object's key or encrypts a configuration file. The formats are
 * defined in MinIO's internal/kms/secret-key.go, internal/crypto and internal/config/crypto.go.
 */

import { Buffer } from "node:buffer";
import { createCipheriv } from "node:crypto";
import { posix } from "node:path";
import { unlessThrown } from "../../base/errors.ts";
import { decryptFragments } from "../../base/sio_stream.ts";
import { decodeUtf8 } from "../../base/text.ts";
import type { Encryption } from "../../store/encryption/encryption.ts";
import type { MasterKey } from "../../store/encryption/master_keys.ts";
import { compareUtf8 } from "../../store/names.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { decryptDare, decryptedSize, hmac } from "./dare.ts";
import type { ObjectMetadata } from "./xl_meta.ts";
import { openAead } from "../../base/aead.ts";

/** Thrown if the key that something was encrypted with is not available. */
export class MissingKey extends Error {}

export interface UnsealedObject extends Pick<ObjectMetadata, "headers" | "parts" | "checksums"> {
  readonly objectKey: Uint8Array;
  /** The encryption that the imported object is to get. See `Store.restore`. */
  readonly encryption: Encryption;
}

type Context = Readonly<Record<string, string>>;

const SSE = "server-side-encryption";
const IV_BYTES = 16;
const NONCE_BYTES = 12;
const MD5_HEX_LENGTH = 32;

/**
 * Returns whether MinIO encrypted the object, with either its own key or the client's. A context
 * alone is a remnant from the source of a copy.
 */
export function isEncrypted({ notes }: Pick<ObjectMetadata, "notes">): boolean {
  return notes.keys().some((name) => name.startsWith(SSE) && name !== `${SSE}-context`);
}

/** Returns an encrypted object's key, and its metadata as clients saw it. Throws MissingKey. */
export function unsealObject(
  { notes, headers, parts, checksums }: ObjectMetadata,
  { bucket, key }: KeyAddress,
  masterKeys: readonly MasterKey[],
): UnsealedObject {
  if (notes.has(`${SSE}-sealed-key`)) {
    throw new MissingKey("it is encrypted with a key that only its client has (SSE-C)");
  }
  const isKms = notes.has(`${SSE}-kms-sealed-key`);
  const keyId = notes.get(`${SSE}-s3-kms-key-id`) ?? "";
  const path = posix.join(bucket, key).replace(/\/$/, "");
  const unseal = (given: Context) =>
    unsealObjectKey(notes, path, { [bucket]: path, ...given }, masterKeys);
  let context = isKms ? notes.get(`${SSE}-context`) : undefined;
  let objectKey: Uint8Array;
  try {
    objectKey = unseal(context ? JSON.parse(decodeUtf8(Uint8Array.fromBase64(context))) : {});
  } catch (error) {
    if (!(error instanceof MissingKey && context)) throw error;
    // CopyObject retains the context of its source even if the copy's key is sealed without one.
    objectKey = unseal({});
    context = undefined;
  }
  const etag = unsealEtag(headers.get("etag") ?? "", isKms ? undefined : objectKey);
  return {
    objectKey,
    encryption: {
      kind: isKms ? "aws:kms" : "AES256",
      keyId,
      wrappedKey: "",
      ...(context && { context }),
    },
    headers: new Map([...headers, ["etag", etag]]),
    parts: notes.has("compression")
      ? parts
      : parts.map((part) => ({ ...part, size: decryptedSize(part.storedSize) })),
    checksums: checksums && findUnsealedChecksums(checksums, objectKey),
  };
}

/**
 * Decrypts a file of the system bucket, or returns undefined if it does not have this format. The
 * file is a version byte, the 32-bit length of a JSON header, the header and the ciphertext. Throws
 * MissingKey.
 */
export function findDecryptedConfig(
  file: Uint8Array,
  path: string,
  masterKeys: readonly MasterKey[],
): Uint8Array | undefined {
  const HEADER_AT = 5;
  if (file[0] !== 1 || file[HEADER_AT] !== "{".charCodeAt(0)) return undefined;
  const end = HEADER_AT + Buffer.from(file).readUInt32LE(1);
  const { keyid, kmskey, algorithm, nonce } = JSON.parse(decodeUtf8(file.subarray(HEADER_AT, end)));
  const context = { ".minio.sys": `.minio.sys/${path}` };
  const key = unsealDataKey(masterKeys, keyid, Buffer.from(kmskey, "base64"), context);
  const cipher = /^AES/.test(algorithm) ? "aes-256-gcm" : "chacha20-poly1305";
  const noncePrefix = Buffer.from(nonce, "base64");
  return decryptFragments(file.subarray(end), { cipher, key, noncePrefix });
}

/** Returns a bucket's list of replication targets as plaintext. Throws MissingKey. */
export function decryptTargets(
  stored: Uint8Array,
  meta: Pick<ObjectMetadata, "notes">,
  bucket: string,
  masterKeys: readonly MasterKey[],
): Uint8Array {
  if (!isEncrypted(meta)) return stored;
  const context = { [bucket]: bucket, "bucket-targets.json": "bucket-targets.json" };
  return decryptDare(stored, unsealObjectKey(meta.notes, bucket, context, masterKeys));
}

function unsealObjectKey(
  notes: ObjectMetadata["notes"],
  path: string,
  context: Context,
  masterKeys: readonly MasterKey[],
): Uint8Array {
  const note = (name: string) => notes.get(`${SSE}-${name}`) ?? "";
  const bytesOf = (name: string) => Uint8Array.fromBase64(note(name));
  const keyId = note("s3-kms-key-id");
  const dataKey = unsealDataKey(masterKeys, keyId, bytesOf("s3-kms-sealed-key"), context);
  const isKms = note("kms-sealed-key") !== "";
  const domain = isKms ? "SSE-KMS" : "SSE-S3";
  const sealingKey = hmac(dataKey, bytesOf("iv"), domain, note("seal-algorithm"), path);
  return decryptDare(bytesOf(isKms ? "kms-sealed-key" : "s3-sealed-key"), sealingKey);
}

/**
 * CopyObject retains the source's checksums, which are plaintext or sealed with the source's key.
 * MinIO then returns none.
 */
function findUnsealedChecksums(sealed: Uint8Array, objectKey: Uint8Array): Uint8Array | undefined {
  return unlessThrown(Error, () => decryptDare(sealed, hmac(objectKey, "object-checksum")));
}

/** With SSE-S3, clients see the decrypted ETag. Otherwise they see the end of the ciphertext. */
function unsealEtag(etag: string, objectKey: Uint8Array | undefined): string {
  if (etag.length <= MD5_HEX_LENGTH || etag.includes("-")) return etag;
  if (objectKey === undefined) return etag.slice(-MD5_HEX_LENGTH);
  return decryptDare(Uint8Array.fromHex(etag), hmac(objectKey, "SSE-etag")).toHex();
}

function unsealDataKey(
  masterKeys: readonly MasterKey[],
  keyId: string,
  sealed: Uint8Array,
  context: Context,
): Uint8Array {
  const master = masterKeys.find(({ name }) => name === keyId)?.bytes;
  if (master === undefined) {
    throw new MissingKey(`MinIO encrypted it with the key "${keyId}": set MINIO_KMS_SECRET_KEY`);
  }
  try {
    const { isChaCha, iv, nonce, bytes } = parseSealedKey(sealed);
    const key = isChaCha ? hChaCha20(master, iv) : hmac(master, iv);
    const cipher = isChaCha ? "chacha20-poly1305" : "aes-256-gcm";
    const plain = openAead(cipher, { key, nonce, associatedData: encodeContext(context) }, bytes);
    if (plain === undefined) throw new Error("the sealed key is not authentic");
    return plain;
  } catch (cause) {
    throw new MissingKey(
      `the key "${keyId}" does not decrypt it: set MINIO_KMS_SECRET_KEY to MinIO's value`,
      { cause },
    );
  }
}

/** Parses a sealed data key, which is JSON before 2024 and a plain concatenation since then. */
function parseSealedKey(sealed: Uint8Array) {
  const text = Buffer.from(sealed).toString("latin1");
  if (text.startsWith('{"') && text.endsWith('"}')) {
    const { aead, ...fields } = JSON.parse(text);
    const decode = (name: string) => Uint8Array.fromBase64(fields[name]);
    const isChaCha = aead === "ChaCha20Poly1305";
    return { isChaCha, iv: decode("iv"), nonce: decode("nonce"), bytes: decode("bytes") };
  }
  return {
    isChaCha: false,
    bytes: sealed.subarray(0, -IV_BYTES - NONCE_BYTES),
    iv: sealed.subarray(-IV_BYTES - NONCE_BYTES, -NONCE_BYTES),
    nonce: sealed.subarray(-NONCE_BYTES),
  };
}

/** Serializes a context exactly as MinIO does: with sorted names, and with Go's JSON escapes. */
export function encodeContext(context: Context): Uint8Array {
  const escape = (text: string) => `\\u${text.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const quote = (text: string) => {
    const characters = Array.from(
      text,
      (one) => "<>&\b\f\u2028\u2029".includes(one) ? escape(one) : JSON.stringify(one).slice(1, -1),
    );
    return `"${characters.join("")}"`;
  };
  const pairs = Object.entries(context).sort(([a], [b]) => compareUtf8(a, b));
  return new TextEncoder().encode(`{${pairs.map((pair) => pair.map(quote).join(":")).join(",")}}`);
}

/**
 * Computes HChaCha20, which MinIO used on processors without AES instructions. It equals the first
 * and last rows of a ChaCha20 block before the initial state is added, so that state is subtracted.
 */
export function hChaCha20(key: Uint8Array, input: Uint8Array): Uint8Array {
  const cipher = createCipheriv("chacha20", key, input);
  const block = Buffer.concat([cipher.update(new Uint8Array(64)), cipher.final()]);
  const result = Buffer.concat([block.subarray(0, 16), block.subarray(48)]);
  const initial = Buffer.concat([Buffer.from("expand 32-byte k"), input]);
  for (let at = 0; at < result.length; at += 4) {
    result.writeUInt32LE((result.readUInt32LE(at) - initial.readUInt32LE(at)) >>> 0, at);
  }
  return result;
}
