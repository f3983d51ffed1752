/** Manages the per-object data keys, which are wrapped with a master key or an SSE-C key. */

import { invalidRequest, S3Error } from "../../base/errors.ts";
import {
  type CustomerKey,
  DEFAULT_KEY_NAME,
  type Encryption,
  type EncryptionRequest,
} from "./encryption.ts";
import { type ChunkKey, decryptChunk, encryptChunk } from "./chunk_format.ts";
import { keyNotFound, type MasterKey, type MasterKeys } from "./master_keys.ts";
import { hasName } from "./merge_keys.ts";

const KEY_BYTES = 32;
/** The chunk position used for wrapping a key. No object has a part 0, so it cannot collide. */
const WRAPPED = { part: 0, index: 0, isLast: true } as const;

/** A data key, and the metadata that holds its wrapped form. */
export interface ObjectKey {
  readonly key: ChunkKey;
  readonly encryption: Encryption;
}

/** Generates a data key. Throws KMS.NotFoundException or NotImplemented. */
export async function makeObjectKey(
  request: EncryptionRequest,
  masterKeys: MasterKeys,
): Promise<ObjectKey> {
  const bytes = crypto.getRandomValues(new Uint8Array(KEY_BYTES));
  const encryption = await wrapAsRequested(bytes, request, masterKeys);
  return { key: bytes, encryption };
}

async function wrapAsRequested(
  bytes: Uint8Array<ArrayBuffer>,
  request: EncryptionRequest,
  masterKeys: MasterKeys,
): Promise<Encryption> {
  if (request.kind === "customer") {
    const { md5, bytes: wrapping } = request.key;
    return { kind: "customer", keyId: md5, wrappedKey: await wrap(bytes, wrapping) };
  }
  const { name, bytes: wrapping } = await findMasterKey(request, masterKeys);
  const { kind, usesBucketKey } = request;
  const wrappedKey = await wrap(bytes, wrapping);
  const facts = { kind, keyId: name, wrappedKey, ...(usesBucketKey && { usesBucketKey }) };
  if (request.kind === "AES256") return facts;
  const { keyLabel, keyArn, context } = request;
  return {
    ...facts,
    ...(keyLabel && { keyLabel }),
    ...(keyArn && { keyArn }),
    ...(context && { context }),
  };
}

/** Returns the encryption that `makeObjectKey` would choose, without generating a data key. */
export async function describeRequested(
  request: EncryptionRequest,
  masterKeys: MasterKeys,
): Promise<Omit<Encryption, "wrappedKey">> {
  if (request.kind === "customer") return { kind: "customer", keyId: request.key.md5 };
  return { ...request, keyId: (await findMasterKey(request, masterKeys)).name };
}

/** Returns whether a master key protects the object. Copies of such an object stay encrypted. */
export function usesMasterKey(encryption: Encryption | undefined): boolean {
  return encryption !== undefined && encryption.kind !== "customer";
}

/** Returns whether an object's existing encryption matches `request`. */
export async function isAsRequested(
  encryption: Encryption | undefined,
  request: EncryptionRequest | undefined,
  masterKeys: MasterKeys,
): Promise<boolean> {
  if (encryption === undefined || request === undefined) return encryption === request;
  if (encryption.kind !== request.kind) return false;
  if (request.kind === "customer") return encryption.keyId === request.key.md5;
  const { name } = await findMasterKey(request, masterKeys);
  return encryption.keyId === name &&
    (request.kind === "AES256" ||
      (encryption.context === request.context && encryption.keyLabel === request.keyLabel));
}

/** Replaces the fields that are only read back, for a copy that reuses the source's ciphertext. */
export function withSentForm(
  encryption: Encryption,
  request: EncryptionRequest | undefined,
): Encryption {
  if (request === undefined || request.kind === "customer") return encryption;
  const { keyArn: _, usesBucketKey: __, ...others } = encryption;
  const { usesBucketKey } = request;
  const keyArn = request.kind === "aws:kms" && request.keyArn;
  return { ...others, ...(keyArn && { keyArn }), ...(usesBucketKey && { usesBucketKey }) };
}

/**
 * Unwraps an object's data key. The caller must have called `requireCustomerKey`. Throws
 * KMS.NotFoundException.
 */
export async function openObjectKey(
  encryption: Encryption,
  customerKey: CustomerKey | undefined,
  masterKeys: MasterKeys,
): Promise<ChunkKey> {
  const { keyId } = encryption;
  const keys = customerKey ? [customerKey] : masterKeys.all.filter((key) => hasName(key, keyId));
  const wrapped = Uint8Array.fromBase64(encryption.wrappedKey);
  for (const wrapping of keys) {
    const bytes = await decryptChunk(wrapping.bytes, WRAPPED, wrapped);
    if (bytes !== undefined) return bytes;
  }
  if (usesMasterKey(encryption)) masterKeys.noteFailure(keyId);
  if (keys.length === 0) throw keyNotFound(keyId);
  throw new S3Error("KMS.NotFoundException", {
    message: `This server's encryption key '${encryption.keyId}' differs from the key ` +
      "with which the object was encrypted.",
  });
}

/** Returns whether the object needs a master key, and none of these unwraps its data key. */
export async function lacksMasterKey(encryption: Encryption, keys: MasterKeys): Promise<boolean> {
  return usesMasterKey(encryption) &&
    await openObjectKey(encryption, undefined, keys).then(() => false, () => true);
}

/**
 * Throws InvalidRequest if an SSE-C key is missing for an SSE-C object, or is sent for any other
 * object. Throws AccessDenied if the key is wrong.
 */
export function requireCustomerKey(
  encryption: Encryption | undefined,
  customerKey: CustomerKey | undefined,
  missing = "The object was stored using a form of Server Side Encryption. " +
    "The correct parameters must be provided to retrieve the object.",
): void {
  if (encryption?.kind !== "customer") {
    if (customerKey === undefined) return;
    throw invalidRequest("The encryption parameters are not applicable to this object.");
  }
  if (customerKey === undefined) throw invalidRequest(missing);
  if (customerKey.md5 !== encryption.keyId) throw new S3Error("AccessDenied");
}

function findMasterKey(
  request: Exclude<EncryptionRequest, { kind: "customer" }>,
  masterKeys: MasterKeys,
): Promise<MasterKey> {
  const name = request.kind === "aws:kms" ? request.keyName : undefined;
  return masterKeys.choose(name === DEFAULT_KEY_NAME ? undefined : name);
}

async function wrap(
  bytes: Uint8Array<ArrayBuffer>,
  wrapping: Uint8Array<ArrayBuffer>,
): Promise<string> {
  const [nonce, encrypted] = await encryptChunk(wrapping, WRAPPED, bytes);
  return nonce.toBase64() + encrypted.toBase64(); // the 12-byte nonce needs no base64 padding
}
