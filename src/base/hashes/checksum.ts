/**
 * S3's checksum algorithms: their names, value formats and types, and how part checksums combine
 * into an object's checksum.
 */

import { Buffer } from "node:buffer";
import { combineCrcs, type CrcKind } from "./crc_combine.ts";
import type { Digest } from "./digest.ts";
import * as digests from "./digests.ts";
import { invalidRequest } from "../errors.ts";

export type { Digest };

/**
 * A FULL_OBJECT checksum covers the object's bytes, regardless of how they were uploaded. A
 * COMPOSITE checksum covers the checksums of the parts.
 */
export type ChecksumType = "FULL_OBJECT" | "COMPOSITE";

interface AlgorithmFacts {
  readonly sizeBytes: number;
  /** The checksum types allowed for a multipart upload. The first is the default. */
  readonly types: readonly [ChecksumType, ...ChecksumType[]];
  /**
   * The CRC parameters for deriving a FULL_OBJECT checksum from part checksums. Absent for hashes.
   */
  readonly crc?: CrcKind;
  readonly open: () => Digest;
}

// The allowed types are listed in
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/checking-object-integrity-upload.html
// All values are big-endian. XXHASH3 and XXHASH128 are the 64-bit and 128-bit variants of XXH3.
// Every xxHash variant uses seed 0, as in the AWS SDKs.
const ALGORITHMS = {
  CRC32: {
    sizeBytes: 4,
    types: ["COMPOSITE", "FULL_OBJECT"],
    crc: { widthBits: 32, polynomial: 0xedb88320n },
    open: digests.openCrc32,
  },
  CRC32C: {
    sizeBytes: 4,
    types: ["COMPOSITE", "FULL_OBJECT"],
    crc: { widthBits: 32, polynomial: 0x82f63b78n },
    open: digests.openCrc32c,
  },
  CRC64NVME: {
    sizeBytes: 8,
    types: ["FULL_OBJECT"],
    crc: { widthBits: 64, polynomial: 0x9a6c9329ac4bc9b5n },
    open: digests.openCrc64Nvme,
  },
  MD5: { sizeBytes: 16, types: ["COMPOSITE"], open: () => digests.openHash("md5") },
  SHA1: { sizeBytes: 20, types: ["COMPOSITE"], open: () => digests.openHash("sha1") },
  SHA256: { sizeBytes: 32, types: ["COMPOSITE"], open: () => digests.openHash("sha256") },
  SHA512: { sizeBytes: 64, types: ["COMPOSITE"], open: () => digests.openHash("sha512") },
  XXHASH128: { sizeBytes: 16, types: ["COMPOSITE"], open: digests.openXxhash128 },
  XXHASH3: { sizeBytes: 8, types: ["COMPOSITE"], open: digests.openXxhash3 },
  XXHASH64: { sizeBytes: 8, types: ["COMPOSITE"], open: digests.openXxhash64 },
} as const satisfies Record<string, AlgorithmFacts>;

export type ChecksumAlgorithm = keyof typeof ALGORITHMS;

export const CHECKSUM_ALGORITHMS = Object.keys(ALGORITHMS) as readonly ChecksumAlgorithm[];

const algorithmOfHeader: ReadonlyMap<string, ChecksumAlgorithm> = new Map(
  CHECKSUM_ALGORITHMS.map((algorithm) => [checksumHeaderName(algorithm), algorithm]),
);

export function openDigest(algorithm: ChecksumAlgorithm): Digest {
  return ALGORITHMS[algorithm].open();
}

/** Returns the base64 checksum of an in-memory buffer. */
export function checksumOf(algorithm: ChecksumAlgorithm, bytes: Uint8Array): string {
  const digest = openDigest(algorithm);
  digest.update(bytes);
  return digest.base64();
}

export function checksumHeaderName(algorithm: ChecksumAlgorithm): string {
  return `x-amz-checksum-${algorithm.toLowerCase()}`;
}

/** Returns the algorithm for a lowercase `x-amz-checksum-*` header name. */
export function findAlgorithmOfHeader(headerName: string): ChecksumAlgorithm | undefined {
  return algorithmOfHeader.get(headerName);
}

/** Looks up an `x-amz-checksum-algorithm` value, ignoring case. */
export function findAlgorithm(name: string): ChecksumAlgorithm | undefined {
  const upper = name.toUpperCase();
  return Object.hasOwn(ALGORITHMS, upper) ? upper as ChecksumAlgorithm : undefined;
}

/** Returns whether the value is canonical base64 of the algorithm's digest size. */
export function isChecksumValue(algorithm: ChecksumAlgorithm, value: string): boolean {
  const bytes = Buffer.from(value, "base64");
  return bytes.byteLength === ALGORITHMS[algorithm].sizeBytes &&
    bytes.toString("base64") === value;
}

/** Returns a checksum header's value. Throws InvalidRequest if the value is malformed. */
export function parseChecksumValue(algorithm: ChecksumAlgorithm, value: string): string {
  if (isChecksumValue(algorithm, value)) return value;
  throw invalidRequest(`Value for ${checksumHeaderName(algorithm)} header is invalid.`);
}

/** Returns the checksum type of a multipart upload that specifies only the algorithm. */
export function defaultChecksumType(algorithm: ChecksumAlgorithm): ChecksumType {
  return ALGORITHMS[algorithm].types[0];
}

/** Returns whether a multipart upload may combine this algorithm and checksum type. */
export function isChecksumTypeAllowed(algorithm: ChecksumAlgorithm, type: ChecksumType): boolean {
  const types: readonly ChecksumType[] = ALGORITHMS[algorithm].types;
  return types.includes(type);
}

/** The checksum of one segment of a longer byte sequence. */
export interface ChecksumPiece {
  /** The checksum in base64. */
  readonly value: string;
  /** The segment's length in bytes. */
  readonly size: number;
}

/**
 * Computes the base64 CRC of the concatenated pieces from their individual CRCs. Throws a
 * RangeError if the algorithm is not a CRC.
 */
export function combineFullObject(
  algorithm: ChecksumAlgorithm,
  pieces: readonly ChecksumPiece[],
): string {
  const { crc, sizeBytes }: AlgorithmFacts = ALGORITHMS[algorithm];
  if (crc === undefined) throw new RangeError(`${algorithm} values can't be combined`);
  const toBigint = (value: string) => BigInt("0x" + Buffer.from(value, "base64").toString("hex"));
  const crcs = pieces.map(({ value, size }) => ({ crc: toBigint(value), size }));
  const hex = combineCrcs(crc, crcs).toString(16).padStart(2 * sizeBytes, "0");
  return Buffer.from(hex, "hex").toString("base64");
}

/** Returns the checksum of the N concatenated binary part checksums, formatted as `base64-N`. */
export function compositeChecksum(
  algorithm: ChecksumAlgorithm,
  values: readonly string[],
): string {
  const digest = openDigest(algorithm);
  for (const value of values) digest.update(Buffer.from(value, "base64"));
  return `${digest.base64()}-${values.length}`;
}
