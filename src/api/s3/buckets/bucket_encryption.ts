/** A bucket's default encryption, which applies to writes without encryption headers. */

import { invalidArgument } from "../../../base/errors.ts";
import {
  type BucketEncryption,
  findBucketEncryption,
} from "../../../store/encryption/bucket_encryption.ts";
import { parseKmsKey } from "../../protocol/headers/encryption_headers.ts";
import { xmlDocument } from "../../protocol/xml.ts";
import { malformed, oneOf, parseXml, type XmlElement } from "../../protocol/xml_reader.ts";
import { deleteWith, getWith, notConfigured, putWith } from "./bucket.ts";
import type { Setting } from "../call.ts";
import { isEmulator } from "../../protocol/emulator.ts";

const ROOT = "ServerSideEncryptionConfiguration";
const DEFAULT = "ApplyServerSideEncryptionByDefault";
const BLOCKED = "BlockedEncryptionTypes";

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketEncryption.html */
export const ENCRYPTION: Setting = {
  GetBucketEncryption: getWith(({ name, settings }) => {
    const { standard, blocksCustomerKeys, sent } = findBucketEncryption(settings) ??
      notConfigured("ServerSideEncryptionConfigurationNotFoundError", name);
    const kms = standard?.kind === "aws:kms" ? standard : undefined;
    const blockedTypes = sent?.blockedTypes ?? (blocksCustomerKeys && ["SSE-C"]);
    const Rule = {
      [DEFAULT]: standard &&
        {
          SSEAlgorithm: standard.kind,
          KMSMasterKeyID: sent?.keyId ?? kms?.keyLabel ?? kms?.keyName,
        },
      BucketKeyEnabled: (sent?.usesBucketKey ?? kms?.usesBucketKey) === true,
      [BLOCKED]: blockedTypes && { EncryptionType: blockedTypes },
    };
    return xmlDocument(ROOT, { Rule });
  }),
  PutBucketEncryption: putWith((body, { services }) => {
    const encryption = parseDocument(body, isEmulator(services));
    return { settings: { encryption: JSON.stringify(encryption) } };
  }),
  DeleteBucketEncryption: deleteWith({ settings: { encryption: null } }),
};

/** Parses the effective settings of another server. Throws MalformedXML or InvalidArgument. */
export function parseEncryptionXml(bytes: Uint8Array): BucketEncryption {
  const { sent: _, ...effective } = parseDocument(bytes, false);
  return effective;
}

function parseDocument(bytes: Uint8Array, acceptsAnyKey: boolean): BucketEncryption {
  const [rule, ...others] = parseXml(bytes, ROOT).allow("Rule").children;
  if (rule === undefined || others.length > 0) throw malformed(`${ROOT} must hold one Rule.`);
  const element = rule.allow(DEFAULT, "BucketKeyEnabled", BLOCKED).find(DEFAULT);
  const blocked = rule.find(BLOCKED);
  if (element === undefined && blocked === undefined) {
    throw malformed(`A Rule must hold ${DEFAULT} or ${BLOCKED}.`);
  }
  const usesBucketKey = rule.findText("BucketKeyEnabled")?.trim().toLowerCase() === "true";
  const standard = element && parseDefault(element, usesBucketKey, acceptsAnyKey);
  const keyId = element?.findText("KMSMasterKeyID")?.trim();
  const blockedTypes = blocked === undefined ? [] : parseBlockedTypes(blocked);
  const sent = {
    ...(keyId && { keyId }),
    ...(usesBucketKey && { usesBucketKey }),
    ...(blockedTypes.length > 0 && { blockedTypes }),
  };
  return {
    ...(standard && { standard }),
    ...(blockedTypes.includes("SSE-C") && { blocksCustomerKeys: true }),
    ...(Object.keys(sent).length > 0 && { sent }),
  };
}

function parseDefault(
  element: XmlElement,
  usesBucketKey: boolean,
  acceptsAnyKey: boolean,
): NonNullable<BucketEncryption["standard"]> {
  element.allow("SSEAlgorithm", "KMSMasterKeyID");
  const kind = element.findText("SSEAlgorithm")?.trim();
  const keyName = element.findText("KMSMasterKeyID")?.trim();
  if (kind === "AES256") {
    if (!keyName) return { kind };
    throw invalidArgument(
      "a KMSMasterKeyID is not applicable if the default sse algorithm is not aws:kms",
    );
  }
  if (kind !== "aws:kms") throw malformed("SSEAlgorithm must be AES256 or aws:kms.");
  return {
    kind,
    ...(keyName && parseKmsKey(keyName, acceptsAnyKey)),
    ...(usesBucketKey && { usesBucketKey }),
  };
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_BlockedEncryptionTypes.html */
function parseBlockedTypes(element: XmlElement): readonly string[] {
  const types = element.allow("EncryptionType").children
    .map(({ name, text }) => oneOf(name, text.trim(), ["SSE-C", "NONE"]));
  return [...new Set(types)];
}
