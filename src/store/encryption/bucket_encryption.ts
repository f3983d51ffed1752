/** Reads and applies a bucket's encryption configuration, which its settings store as JSON. */

import { accessDenied } from "../../base/errors.ts";
import type { BucketSettings } from "../object_store.ts";
import type { EncryptionRequest } from "./encryption.ts";

export interface BucketEncryption {
  /** The default encryption, for writes that request none. */
  readonly standard?: Exclude<EncryptionRequest, { kind: "customer" }>;
  /** Whether SSE-C writes are rejected. */
  readonly blocksCustomerKeys?: true;
  /** The parts of the client's document that have no effect, and are only read back. */
  readonly sent?: {
    /** The key's id, alias or ARN. */
    readonly keyId?: string;
    readonly usesBucketKey?: true;
    readonly blockedTypes?: readonly string[];
  };
}

/** Signals that a new object is not encrypted, although its bucket has a default by now. */
export class EncryptionRequired extends Error {
  constructor(readonly request: EncryptionRequest) {
    super("the bucket requires encryption");
  }
}

export function findBucketEncryption(
  settings: BucketSettings | undefined,
): BucketEncryption | undefined {
  const text = settings?.encryption;
  return text === undefined ? undefined : JSON.parse(text) as BucketEncryption;
}

/**
 * Returns the requested encryption, or else the bucket's default. Throws AccessDenied for SSE-C if
 * the bucket blocks it.
 */
export function encryptionOfNew(
  settings: BucketSettings | undefined,
  request: EncryptionRequest | undefined,
): EncryptionRequest | undefined {
  const bucket = findBucketEncryption(settings);
  if (request?.kind === "customer" && bucket?.blocksCustomerKeys) {
    throw accessDenied("This bucket blocks encryption with customer-provided keys (SSE-C).");
  }
  if (request?.kind === "aws:kms" && request.isServerDefault) {
    return findDefault(bucket) ?? { kind: "aws:kms" };
  }
  // As in LocalStack, a request that names no key gets the label of the bucket's default.
  const keyLabel = bucket?.standard?.kind === "aws:kms" ? bucket.standard.keyLabel : undefined;
  if (request?.kind === "aws:kms" && keyLabel !== undefined && request.keyName === undefined) {
    return { keyLabel, ...request };
  }
  return request ?? findDefault(bucket);
}

/** Returns whether a key's id is an ARN that a response header can hold. */
export function isKeyArn(id: string): boolean {
  return /^arn:[ -~]{1,2044}$/.test(id);
}

/** Returns the default encryption, with the key's ARN if the bucket's configuration has one. */
function findDefault(bucket: BucketEncryption | undefined): BucketEncryption["standard"] {
  const standard = bucket?.standard;
  const keyArn = bucket?.sent?.keyId ?? "";
  const namesMasterKey = standard?.kind === "aws:kms" && standard.keyName !== undefined;
  return namesMasterKey && isKeyArn(keyArn) ? { ...standard, keyArn } : standard;
}
