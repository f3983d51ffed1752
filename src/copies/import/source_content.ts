/** Reads the content of a source's objects, and compares it with the source's evidence. */

import { S3Error } from "../../base/errors.ts";
import { compositeChecksum, openDigest } from "../../base/hashes/checksum.ts";
import { systemReason } from "../../base/start_error.ts";
import { encryptedSize } from "../../store/encryption/chunk_format.ts";
import { EtagHash } from "../../store/etag_hash.ts";
import type { Body, Checksum, ObjectPart } from "../../store/object_store.ts";
import { RemoteError } from "../remote/remote_error.ts";
import {
  type ExpectedHash,
  type FileAttributes,
  ImportStopped,
  type SourceObject,
  Unsupported,
} from "../../jobs/import_contract.ts";

/** A failure that affects one version and does not abort the import. */
export class ObjectProblem extends Error {}

/** The source deleted a version after listing it. */
export class ObjectDeleted extends ObjectProblem {}

/** One pass over an object's bytes, which may be the source's or those of an earlier copy. */
export class ContentCheck {
  readonly #object: SourceObject;
  /** The hash of the bytes, once all of them have been read. */
  hash: string | undefined;

  constructor(object: SourceObject) {
    this.#object = object;
  }

  /** Yields the bytes, and throws ObjectProblem at the end if they contradict the evidence. */
  async *pass(open: () => Body | Uint8Array): Body {
    const { info, parts, evidence } = this.#object;
    const isCiphertext = info.meta.encryption?.bytes !== undefined;
    const sizes = findExpected(this.#object)?.partSizes ??
      parts?.map(({ size }) => isCiphertext ? encryptedSize(size) : size);
    const hash = new EtagHash(sizes?.length ? sizes : undefined);
    const checksum = evidence.kind === "checksum" &&
      new ChecksumMatch(evidence.checksum, evidence.parts ?? parts);
    let size = 0;
    for await (const chunk of readAll(open)) {
      hash.update(chunk);
      if (checksum) checksum.update(chunk);
      size += chunk.length;
      yield chunk;
    }
    this.hash = hash.digest();
    const isIntact = size === (info.meta.encryption?.bytes?.stored ?? info).size &&
      (evidence.kind !== "hash" || this.hash === evidence.hash) &&
      (!checksum || checksum.matches());
    if (!isIntact) throw new ObjectProblem("its content is corrupt");
  }

  /** The reason why the bytes that were read are not verified. */
  get doubt(): string | undefined {
    const { evidence } = this.#object;
    if (evidence.kind !== "none" || this.hash === undefined) return undefined;
    return this.hash === evidence.candidate?.hash ? undefined : evidence.reason;
  }

  /** Passes the source's own bytes. Without evidence, a second transfer may have to agree. */
  async *transfer(): Body {
    const object = this.#object;
    yield* this.pass(() => object.body());
    const readAgain = this.doubt && object.evidence.kind === "none" && object.evidence.readAgain;
    if (readAgain && this.hash !== await new ContentCheck(object).drain(readAgain)) {
      throw new ObjectProblem("two transfers of its content differ: run the command again");
    }
  }

  /** Works like `pass`, but discards the bytes and returns their hash. */
  async drain(open: () => Body | Uint8Array): Promise<string | undefined> {
    for await (const _chunk of this.pass(open));
    return this.hash;
  }
}

/** Returns the hash that verifies the object if it matches. */
export function findExpected({ evidence }: SourceObject): ExpectedHash | undefined {
  return evidence.kind === "hash" ? evidence : evidence.candidate;
}

/**
 * Returns the attributes for the object's file. Without a record, it gets the time of the write.
 */
export function fileOf({ file, info }: SourceObject): FileAttributes {
  return file ?? { mtimeMs: info.modifiedMs, mode: undefined };
}

/** Prefers a copy's record of the folder. Without one, the object may have its file's date. */
export function chooseAttributes(
  recorded: FileAttributes | undefined,
  { file }: SourceObject,
): FileAttributes | undefined {
  return recorded && recorded.mode === undefined ? file ?? recorded : recorded;
}

/** Returns whether the work on other versions can continue. A lock causes AccessDenied. */
export function concernsOneVersion(error: unknown): error is Error {
  return error instanceof ObjectProblem || error instanceof Unsupported ||
    (error instanceof S3Error && error.code === "AccessDenied");
}

/** Converts a failure to read from the source into an ObjectProblem. */
export function asProblem<T>(reading: Promise<T>): Promise<T> {
  return reading.catch((error) => Promise.reject(toProblem(error)));
}

/** Compares a stream with a full-object checksum, or with the composite checksum of its parts. */
class ChecksumMatch {
  readonly #expected: Checksum;
  /** The sizes of the parts not yet started. */
  readonly #sizes: number[];
  readonly #values: string[] = [];
  #digest: ReturnType<typeof openDigest>;
  /** The number of bytes left in the current part. */
  #left: number;

  constructor(expected: Checksum, parts: readonly ObjectPart[] = []) {
    this.#expected = expected;
    this.#sizes = expected.type === "COMPOSITE" ? parts.map(({ size }) => size) : [];
    this.#digest = openDigest(expected.algorithm);
    this.#left = this.#sizes.shift() ?? Infinity;
  }

  update(bytes: Uint8Array): void {
    for (let rest = bytes; rest.length > 0;) {
      if (this.#left === 0) this.#endPart();
      const piece = rest.subarray(0, this.#left);
      this.#digest.update(piece);
      this.#left -= piece.length;
      rest = rest.subarray(piece.length);
    }
  }

  matches(): boolean {
    const { algorithm, type, value } = this.#expected;
    while (this.#sizes.length > 0) this.#endPart();
    const last = this.#digest.base64();
    return value ===
      (type === "COMPOSITE" ? compositeChecksum(algorithm, [...this.#values, last]) : last);
  }

  #endPart(): void {
    this.#values.push(this.#digest.base64());
    this.#digest = openDigest(this.#expected.algorithm);
    this.#left = this.#sizes.shift() ?? Infinity;
  }
}

async function* readAll(open: () => Body | Uint8Array): Body {
  try {
    const body = open();
    if (body instanceof Uint8Array) yield body;
    else yield* body;
  } catch (error) {
    throw toProblem(error);
  }
}

function toProblem(error: unknown): Error {
  if (error instanceof ImportStopped || error instanceof Unsupported) return error;
  // The whole server is failing, so the other objects would fail too.
  if (error instanceof RemoteError && error.isRetryable) return error;
  const isGone = error instanceof S3Error && ["NoSuchKey", "NoSuchVersion"].includes(error.code);
  return isGone
    ? new ObjectDeleted("it was deleted during the import", { cause: error })
    : new ObjectProblem(`it can't be read: ${systemReason(error)}`, { cause: error });
}
