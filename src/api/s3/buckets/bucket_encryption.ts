/**
 * A bucket's default encryption, which applies to writes without encryption headers:
 * GetBucketEncryption, PutBucketEncryption and DeleteBucketEncryption.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import {
  type BucketEncryption,
  findBucketEncryption,
} from "../../../store/encryption/bucket_encryption.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import type { Handler } from "../call.ts";
import { parseKeyName } from "../../protocol/headers/encryption_headers.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { group, leaf, optionalLeaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import {
  allowChildren,
  childrenNamed,
  findChild,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";
import { deleteWith, notConfigured, requireBucket } from "./bucket.ts";

const ROOT = "ServerSideEncryptionConfiguration";
const DEFAULT = "ApplyServerSideEncryptionByDefault";
const BLOCKED = "BlockedEncryptionTypes";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketEncryption.html */
export const getBucketEncryption: Handler<BucketOperation> = async ({ operation, services }) => {
  const { settings, name } = await requireBucket(services.store, operation.bucket);
  const encryption = findBucketEncryption(settings);
  if (encryption === undefined) {
    throw notConfigured("ServerSideEncryptionConfigurationNotFoundError", name);
  }
  const { standard, blocksCustomerKeys } = encryption;
  const kms = standard?.kind === "aws:kms" ? standard : undefined;
  return xmlReply(xmlDocument(ROOT, [
    group("Rule", [
      ...(standard === undefined ? [] : [group(DEFAULT, [
        leaf("SSEAlgorithm", standard.kind),
        optionalLeaf("KMSMasterKeyID", kms?.keyName),
      ])]),
      leaf("BucketKeyEnabled", kms?.usesBucketKey === true),
      ...(blocksCustomerKeys ? [group(BLOCKED, [leaf("EncryptionType", "SSE-C")])] : []),
    ]),
  ]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketEncryption.html */
export const putBucketEncryption: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const body = await readSmallBody(payload);
  const encryption = JSON.stringify(parseEncryptionXml(body));
  await services.store.updateBucket(operation.bucket, { settings: { encryption } });
  return new Reply(null);
};

/** Parses a PutBucketEncryption document. Throws MalformedXML or InvalidArgument. */
export function parseEncryptionXml(bytes: Uint8Array): BucketEncryption {
  const [rule, ...others] = childrenNamed(parseXml(bytes, ROOT), "Rule");
  if (rule === undefined || others.length > 0) throw malformed(`${ROOT} must hold one Rule.`);
  return parseRule(rule);
}

function parseRule(rule: XmlElement): BucketEncryption {
  allowChildren(rule, [DEFAULT, "BucketKeyEnabled", BLOCKED]);
  const element = findChild(rule, DEFAULT);
  const blocked = findChild(rule, BLOCKED);
  if (element === undefined && blocked === undefined) {
    throw malformed(`A Rule must hold ${DEFAULT} or ${BLOCKED}.`);
  }
  const usesBucketKey = findText(rule, "BucketKeyEnabled")?.trim().toLowerCase() === "true";
  return {
    ...(element && { standard: parseDefault(element, usesBucketKey) }),
    ...(blocked && blocksCustomerKeys(blocked) && { blocksCustomerKeys: true }),
  };
}

function parseDefault(
  element: XmlElement,
  usesBucketKey: boolean,
): NonNullable<BucketEncryption["standard"]> {
  allowChildren(element, ["SSEAlgorithm", "KMSMasterKeyID"]);
  const kind = findText(element, "SSEAlgorithm")?.trim();
  const keyName = findText(element, "KMSMasterKeyID")?.trim();
  if (kind === "AES256") {
    if (!keyName) return { kind };
    throw invalidArgument(
      "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms",
    );
  }
  if (kind !== "aws:kms") throw malformed("SSEAlgorithm must be AES256 or aws:kms.");
  return {
    kind,
    ...(keyName && { keyName: parseKeyName(keyName) }),
    ...(usesBucketKey && { usesBucketKey }),
  };
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_BlockedEncryptionTypes.html */
function blocksCustomerKeys(element: XmlElement): boolean {
  const types = childrenNamed(element, "EncryptionType").map(({ text }) => text.trim());
  const isKnown = types.every((type) => type === "SSE-C" || type === "NONE");
  if (isKnown) return types.includes("SSE-C");
  throw malformed("EncryptionType must be SSE-C or NONE.");
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketEncryption.html */
export const deleteBucketEncryption = deleteWith({ settings: { encryption: null } });
