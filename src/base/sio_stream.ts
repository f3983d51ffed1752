/**
 * The encryption that MinIO applies to admin requests and responses, and to its stored settings:
 * https://pkg.go.dev/github.com/minio/madmin-go/v3#EncryptData
 *
 * A message is a 32-byte salt, an algorithm byte and an 8-byte nonce, followed by fragments in the
 * stream format of https://github.com/secure-io/sio-go.
 */

import { randomBytes } from "node:crypto";
import { concat } from "@std/bytes/concat";
import { KeyedQueue } from "./async/keyed_queue.ts";
import { S3Error } from "./errors.ts";
import { type Cipher, openAead, sealAead, TAG_BYTES } from "./aead.ts";

const SALT_BYTES = 32;
const HEADER_BYTES = SALT_BYTES + 1 + 8;
const FRAGMENT_BYTES = 16_384;

const ARGON2ID = { name: "Argon2id", memory: 65_536, passes: 1, parallelism: 4 };
const PBKDF2 = { name: "PBKDF2", hash: "SHA-256", iterations: 8192 };

/** The key derivation and the cipher, indexed by the algorithm byte. */
const ALGORITHMS = [
  { kdf: ARGON2ID, cipher: "aes-256-gcm" },
  { kdf: ARGON2ID, cipher: "chacha20-poly1305" },
  { kdf: PBKDF2, cipher: "aes-256-gcm" },
] as const;

/** The cipher, the key and the 8-byte nonce of a stream. */
interface StreamKey {
  readonly cipher: Cipher;
  readonly key: Uint8Array;
  readonly noncePrefix: Uint8Array;
}

/** Responses use PBKDF2, which clients can read and which is far cheaper than Argon2id. */
const REPLY_ALGORITHM = 2;

/** Serializes Argon2id derivations, because each one takes 64 MiB of memory. */
const derivations = new KeyedQueue();

export async function encryptBody(
  plaintext: Uint8Array,
  password: string,
): Promise<Uint8Array<ArrayBuffer>> {
  const header = Uint8Array.from(randomBytes(HEADER_BYTES));
  header[SALT_BYTES] = REPLY_ALGORITHM;
  const { cipher, inputsOf } = streamOf(await openHeader(header, password));
  const sealed = split(plaintext, FRAGMENT_BYTES).map((fragment, at, all) =>
    sealAead(cipher, inputsOf(at, all.length), fragment)
  );
  return concat([header, ...sealed]);
}

/** Decrypts a message. Throws XMinioAdminConfigBadJSON if it is damaged or the password differs. */
export async function decryptBody(message: Uint8Array, password: string): Promise<Uint8Array> {
  if (message.length < HEADER_BYTES + TAG_BYTES) throw undecryptable();
  const streamKey = await openHeader(message.slice(0, HEADER_BYTES), password);
  return decryptFragments(message.subarray(HEADER_BYTES), streamKey);
}

/** Decrypts the fragments of a stream whose key and 8-byte nonce are known. */
export function decryptFragments(bytes: Uint8Array, streamKey: StreamKey): Uint8Array {
  const { cipher, inputsOf } = streamOf(streamKey);
  return concat(
    split(bytes, FRAGMENT_BYTES + TAG_BYTES).map((fragment, at, all) => {
      const plain = openAead(cipher, inputsOf(at, all.length), fragment);
      if (plain === undefined) throw undecryptable();
      return plain;
    }),
  );
}

/** Derives the key of a message from its header. */
async function openHeader(header: Uint8Array<ArrayBuffer>, password: string): Promise<StreamKey> {
  const algorithm = ALGORITHMS[header[SALT_BYTES] ?? -1];
  if (algorithm === undefined) throw undecryptable();
  const key = await deriveKey(algorithm.kdf, password, header.slice(0, SALT_BYTES));
  return { cipher: algorithm.cipher, key, noncePrefix: header.subarray(SALT_BYTES + 1) };
}

function streamOf({ cipher, key, noncePrefix }: StreamKey) {
  const nonce = (counter: number) => {
    const bytes = concat([noncePrefix, new Uint8Array(4)]);
    new DataView(bytes.buffer).setUint32(8, counter, true);
    return bytes;
  };
  const empty = new Uint8Array();
  const tag = sealAead(cipher, { key, nonce: nonce(0), associatedData: empty }, empty);
  const inputsOf = (at: number, fragments: number) => {
    const associatedData = Uint8Array.of(at === fragments - 1 ? 0x80 : 0, ...tag);
    return { key, nonce: nonce(at + 1), associatedData };
  };
  return { cipher, inputsOf };
}

async function deriveKey(
  kdf: typeof ARGON2ID | typeof PBKDF2,
  password: string,
  salt: Uint8Array<ArrayBuffer>,
): Promise<Uint8Array> {
  // TypeScript's declarations do not know the format "raw-secret", which Argon2id requires.
  const format = (kdf === ARGON2ID ? "raw-secret" : "raw") as "raw";
  const bytes = new TextEncoder().encode(password);
  const secret = await crypto.subtle.importKey(format, bytes, kdf.name, false, ["deriveBits"]);
  const parameters = { ...kdf, salt, nonce: salt };
  const derive = () => crypto.subtle.deriveBits(parameters, secret, 256);
  return new Uint8Array(await derivations.run(kdf.name, derive));
}

/** Splits bytes into fragments. An empty input is one empty fragment. */
function split(bytes: Uint8Array, size: number): Uint8Array[] {
  const length = Math.max(1, Math.ceil(bytes.length / size));
  return Array.from({ length }, (_, at) => bytes.subarray(at * size, (at + 1) * size));
}

function undecryptable(): Error {
  const message = "The body must be encrypted with the secret key that signs the request.";
  return new S3Error("XMinioAdminConfigBadJSON", { message });
}
