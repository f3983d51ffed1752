/** GetBucketVersioning and PutBucketVersioning, with MinIO's excluded prefixes and folders. */

import { readSmallBody } from "../../auth/body/payload.ts";
import { S3Error } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Versioning } from "../../../store/object_store.ts";
import {
  parseExclusions,
  type VersioningExclusions,
} from "../../../store/rules/versioning_exclusions.ts";
import { requireBucket } from "./bucket.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { group, leaf, optionalLeaf, type Xml, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import {
  allowChildren,
  findFlag,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";

const ROOT = "VersioningConfiguration";

export interface VersioningConfiguration {
  readonly versioning: Versioning;
  /** The value for the bucket setting `versioningExclusions`, if any key is excluded. */
  readonly exclusions: string | undefined;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketVersioning.html */
export const getBucketVersioning: Handler<BucketOperation> = async ({ operation, services }) => {
  const { versioning, settings } = await requireBucket(services.store, operation.bucket);
  const text = versioning === "Enabled" ? settings?.versioningExclusions : undefined;
  const exclusions = text === undefined ? [] : exclusionsXml(parseExclusions(text));
  return xmlReply(xmlDocument(ROOT, [optionalLeaf("Status", versioning), ...exclusions]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketVersioning.html */
export const putBucketVersioning: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const body = await readSmallBody(payload);
  const { versioning, exclusions = null } = parseVersioningXml(body);
  await services.store.updateBucket(operation.bucket, {
    versioning,
    settings: { versioningExclusions: exclusions },
  });
  return new Reply(null);
};

/** Parses a versioning configuration. Throws MalformedXML or NotImplemented. */
export function parseVersioningXml(bytes: Uint8Array): VersioningConfiguration {
  const root = parseXml(bytes, ROOT);
  allowChildren(root, ["Status", "MfaDelete", "ExcludedPrefixes", "ExcludeFolders"]);
  if ((findText(root, "MfaDelete")?.trim() || "Disabled").toLowerCase() !== "disabled") {
    throw new S3Error("NotImplemented", { message: "MFA delete is not implemented." });
  }
  const versioning = findText(root, "Status")?.trim();
  if (versioning !== "Enabled" && versioning !== "Suspended") {
    throw malformed("The Status must be Enabled or Suspended.");
  }
  const { prefixes, folders } = readExclusions(root);
  if (versioning === "Suspended" && prefixes.length > 0) {
    throw malformed("ExcludedPrefixes requires the Status Enabled.");
  }
  const excludesKeys = versioning === "Enabled" && (folders || prefixes.length > 0);
  return {
    versioning,
    exclusions: excludesKeys ? JSON.stringify({ prefixes, folders }) : undefined,
  };
}

function readExclusions(root: XmlElement): VersioningExclusions {
  const prefixes = root.children.filter(({ name }) => name === "ExcludedPrefixes").map((entry) => {
    allowChildren(entry, ["Prefix"]);
    const prefix = findText(entry, "Prefix") ?? "";
    if (prefix !== "" && prefix.length <= LIMITS.keyBytesMax) return prefix;
    throw malformed(`An excluded Prefix must have 1 to ${LIMITS.keyBytesMax} characters.`);
  });
  if (prefixes.length > LIMITS.excludedPrefixesMax) {
    throw malformed(`At most ${LIMITS.excludedPrefixesMax} prefixes can be excluded.`);
  }
  return { prefixes, folders: findFlag(root, "ExcludeFolders") ?? false };
}

function exclusionsXml({ prefixes, folders }: VersioningExclusions): Xml[] {
  return [
    ...prefixes.map((prefix) => group("ExcludedPrefixes", [leaf("Prefix", prefix)])),
    ...(folders ? [leaf("ExcludeFolders", true)] : []),
  ];
}
