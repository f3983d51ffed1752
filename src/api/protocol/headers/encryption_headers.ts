/**
 * Parses and formats the server-side encryption headers, including SSE-C keys.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/serv-side-encryption.html
 */

import { hash } from "node:crypto";
import { invalidArgument, invalidRequest, S3Error, unlessThrown } from "../../../base/errors.ts";
import type { HeaderMap, IncomingRequest } from "../../../base/http/incoming_request.ts";
import { isJsonObject } from "../../../base/json.ts";
import { isKeyArn } from "../../../store/encryption/bucket_encryption.ts";
import {
  type CustomerKey,
  DEFAULT_KEY_NAME,
  type Encryption,
  type EncryptionRequest,
} from "../../../store/encryption/encryption.ts";
import { isLoopback } from "../../../base/http/this_machine.ts";
import { decodeKey } from "../../../store/encryption/master_keys.ts";
import type { ReplyHeaders } from "../reply.ts";
import { decodeUtf8 } from "../../../base/text.ts";
import { type EmulatorContext, isEmulator } from "../emulator.ts";

export const ENCRYPTION_HEADER = "x-amz-server-side-encryption";
export const KMS_KEY = `${ENCRYPTION_HEADER}-aws-kms-key-id`;
const KMS_CONTEXT = `${ENCRYPTION_HEADER}-context`;
export const BUCKET_KEY = `${ENCRYPTION_HEADER}-bucket-key-enabled`;

interface KeyHeaders {
  readonly algorithm: string;
  readonly key: string;
  readonly md5: string;
}

const CUSTOMER = keyHeaders(ENCRYPTION_HEADER);
const COPY_SOURCE = keyHeaders("x-amz-copy-source-server-side-encryption");

function keyHeaders(prefix: string): KeyHeaders {
  const name = `${prefix}-customer`;
  return { algorithm: `${name}-algorithm`, key: `${name}-key`, md5: `${name}-key-md5` };
}

/** The request and the setting that determine whether an SSE-C key is accepted. */
export interface EncryptionContext {
  readonly request: Pick<IncomingRequest, "headers" | "isSecure" | "clientAddress">;
  readonly services: EmulatorContext & {
    readonly settings: { readonly allowsKeysOverHttp: boolean; readonly autoEncrypts: boolean };
  };
}

/**
 * Returns the encryption requested for a new object, or undefined if none is requested. Throws
 * InvalidArgument or InvalidRequest.
 */
export function readEncryption(context: EncryptionContext): EncryptionRequest | undefined {
  const { headers } = context.request;
  const kind = headers.get(ENCRYPTION_HEADER);
  const key = readCustomerKey(context);
  if (key !== undefined) {
    if (kind === undefined) return { kind: "customer", key };
    throw invalidArgument(
      "Server Side Encryption with Customer provided key is incompatible with the encryption method specified",
      ENCRYPTION_HEADER,
    );
  }
  if (kind === "aws:kms") return readKms(headers, context.services);
  for (const name of [KMS_KEY, KMS_CONTEXT]) {
    if (!headers.has(name)) continue;
    throw invalidArgument(
      `Server Side Encryption with AWS KMS managed key requires HTTP header ${ENCRYPTION_HEADER} : aws:kms`,
      name,
    );
  }
  if (kind === "AES256") return { kind, ...readBucketKey(headers) };
  if (kind === undefined) {
    return context.services.settings.autoEncrypts
      ? { kind: "aws:kms", isServerDefault: true }
      : undefined;
  }
  throw invalidArgument("The encryption method specified is not supported", ENCRYPTION_HEADER);
}

function readKms(headers: HeaderMap, services: EmulatorContext): EncryptionRequest {
  const keyName = headers.get(KMS_KEY);
  const context = headers.get(KMS_CONTEXT);
  if (context !== undefined && !isContext(context)) {
    throw invalidArgument(
      `The header '${KMS_CONTEXT}' shall be Base64-encoded UTF-8 string holding JSON with the encryption context key-value pairs`,
      KMS_CONTEXT,
    );
  }
  const isLabel = isEmulator(services);
  return {
    kind: "aws:kms",
    ...(keyName && parseKmsKey(keyName, isLabel)),
    ...(keyName && !isLabel && isKeyArn(keyName) && { keyArn: keyName }),
    ...(context !== undefined && { context }),
    ...readBucketKey(headers),
  };
}

function readBucketKey(headers: HeaderMap): { readonly usesBucketKey?: true } {
  return headers.get(BUCKET_KEY)?.toLowerCase() === "true" ? { usesBucketKey: true } : {};
}

/** Parses a KMS key id. Throws InvalidArgument for a label that no response header could hold. */
export function parseKmsKey(
  id: string,
  isLabel: boolean,
): { readonly keyName: string } | { readonly keyLabel: string } {
  if (!isLabel) return { keyName: parseKeyName(id) };
  if (/^[ -~]{1,2048}$/.test(id)) return { keyLabel: id };
  throw invalidArgument("A KMS key id must have at most 2048 ASCII characters.", KMS_KEY);
}

/**
 * Extracts a KMS key name from AWS's forms (`arn:aws:kms:REGION:ACCOUNT:key/NAME`, `alias/NAME`),
 * MinIO's form (`arn:aws:kms:NAME`) or a bare name.
 */
export function parseKeyName(text: string): string {
  return text.replace(/^arn:aws:kms:(?:[^:]*:[^:]*:)?/, "").replace(/^(?:key|alias)\//, "");
}

function isContext(text: string): boolean {
  const value = unlessThrown(Error, () => JSON.parse(decodeUtf8(Uint8Array.fromBase64(text))));
  return isJsonObject(value) && Object.values(value).every((each) => typeof each === "string");
}

/** Returns the request's SSE-C key, if any. Throws InvalidArgument or InvalidRequest. */
export function readCustomerKey(context: EncryptionContext): CustomerKey | undefined {
  return readKey(context, CUSTOMER);
}

/** Returns the SSE-C key of a copy's source, if any. Throws as `readCustomerKey` does. */
export function readSourceKey(context: EncryptionContext): CustomerKey | undefined {
  return readKey(context, COPY_SOURCE);
}

/**
 * Returns the SSE-C key of a read request. Also throws InvalidArgument if the request has
 * `x-amz-server-side-encryption`, which is only valid on writes.
 */
export function readReaderKey(context: EncryptionContext): CustomerKey | undefined {
  if (!context.request.headers.has(ENCRYPTION_HEADER)) return readCustomerKey(context);
  throw invalidArgument(
    `${ENCRYPTION_HEADER} header is not supported for this operation.`,
    ENCRYPTION_HEADER,
  );
}

function readKey(
  { request, services }: EncryptionContext,
  names: KeyHeaders,
): CustomerKey | undefined {
  const { headers } = request;
  const algorithm = headers.get(names.algorithm);
  const key = headers.get(names.key);
  const md5 = headers.get(names.md5);
  if (algorithm === undefined && key === undefined && md5 === undefined) return undefined;
  const isPrivate = request.isSecure || isLoopback(request.clientAddress) ||
    services.settings.allowsKeysOverHttp;
  if (!isPrivate) {
    throw invalidRequest(
      "Requests specifying Server Side Encryption with Customer provided keys " +
        "must be made over a secure connection.",
    );
  }
  if (algorithm !== "AES256") throw badKey(names.algorithm, "a valid encryption algorithm");
  if (key === undefined) throw badKey(names.key, "an appropriate secret key");
  if (md5 === undefined) throw badKey(names.md5, "the client calculated MD5 of the key");
  const bytes = decodeKey(key);
  if (bytes === undefined) {
    throw invalidArgument("The secret key was invalid for the specified algorithm.", names.key);
  }
  if (hash("md5", bytes, "base64") === md5) return { bytes, md5 };
  throw invalidArgument(
    "The calculated MD5 hash of the key did not match the hash that was provided.",
    names.md5,
  );
}

function badKey(header: string, what: string): S3Error {
  return invalidArgument(
    `Requests specifying Server Side Encryption with Customer provided keys must provide ${what}.`,
    header,
  );
}

/**
 * Returns the response headers that describe an object's encryption, if it is encrypted.
 * The names are lowercase, because policy conditions look them up.
 */
export function encryptionHeaders(
  encryption: Omit<Encryption, "wrappedKey"> | undefined,
): ReplyHeaders {
  if (encryption === undefined) return {};
  const { kind, keyId, context, usesBucketKey } = encryption;
  if (kind === "customer") {
    return { [CUSTOMER.algorithm]: "AES256", [CUSTOMER.md5]: keyId };
  }
  return {
    [ENCRYPTION_HEADER]: kind,
    ...(kind === "aws:kms" && { [KMS_KEY]: reportedKeyId(encryption) }),
    ...(context !== undefined && { [KMS_CONTEXT]: context }),
    ...(usesBucketKey && { [BUCKET_KEY]: "true" }),
  };
}

/** Returns the key in the client's form, unless the object has moved to another key since. */
function reportedKeyId({ keyId, keyLabel, keyArn }: Omit<Encryption, "wrappedKey">): string {
  if (keyLabel !== undefined) return toKeyArn(keyLabel);
  const isCurrent = keyArn !== undefined &&
    [keyId, DEFAULT_KEY_NAME].includes(parseKeyName(keyArn));
  return isCurrent ? keyArn : keyId;
}

/** Completes a key id to an ARN, as LocalStack does. */
function toKeyArn(id: string): string {
  return id.startsWith("arn:") ? id : `arn:aws:kms:us-east-1:000000000000:key/${id}`;
}

/**
 * Throws InvalidArgument if a part's encryption header differs from the multipart upload's. A
 * matching header is accepted, because some clients repeat it on every part.
 */
export function checkPartEncryption(headers: HeaderMap, encryption: Encryption | undefined): void {
  const kind = headers.get(ENCRYPTION_HEADER);
  if (kind === undefined || kind === encryption?.kind) return;
  throw invalidArgument(
    `${ENCRYPTION_HEADER} does not match the encryption of the multipart upload.`,
    ENCRYPTION_HEADER,
  );
}
