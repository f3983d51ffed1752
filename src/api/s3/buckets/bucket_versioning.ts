/** GetBucketVersioning and PutBucketVersioning, with MinIO's excluded prefixes and folders. */

import { notImplemented } from "../../../base/errors.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { Versioning } from "../../../store/object_store.ts";
import {
  parseExclusions,
  type VersioningExclusions,
} from "../../../store/rules/versioning_exclusions.ts";
import { getWith, putWith } from "./bucket.ts";
import type { Setting } from "../call.ts";
import { xmlDocument } from "../../protocol/xml.ts";
import { malformed, oneOf, parseXml, type XmlElement } from "../../protocol/xml_reader.ts";

const ROOT = "VersioningConfiguration";

export interface VersioningConfiguration {
  readonly versioning: Versioning;
  /** The value for the bucket setting `versioningExclusions`, if any key is excluded. */
  readonly exclusions: string | undefined;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketVersioning.html */
export const VERSIONING: Setting = {
  GetBucketVersioning: getWith(({ versioning, settings }) => {
    const text = versioning === "Enabled" ? settings?.versioningExclusions : undefined;
    const exclusions = text === undefined ? undefined : parseExclusions(text);
    return xmlDocument(ROOT, {
      Status: versioning,
      ExcludedPrefixes: exclusions?.prefixes.map((Prefix) => ({ Prefix })),
      ExcludeFolders: exclusions?.folders || undefined,
    });
  }),
  PutBucketVersioning: putWith((body) => {
    const { versioning, exclusions = null } = parseVersioningXml(body);
    return { versioning, settings: { versioningExclusions: exclusions } };
  }),
};

/** Parses a versioning configuration. Throws MalformedXML or NotImplemented. */
export function parseVersioningXml(bytes: Uint8Array): VersioningConfiguration {
  const root = parseXml(bytes, ROOT);
  root.allow("Status", "MfaDelete", "ExcludedPrefixes", "ExcludeFolders");
  if ((root.findText("MfaDelete")?.trim() || "Disabled").toLowerCase() !== "disabled") {
    throw notImplemented("MFA delete is not implemented.");
  }
  const versioning = oneOf("The Status", root.findText("Status")?.trim(), ["Enabled", "Suspended"]);
  const { prefixes, folders } = readExclusions(root);
  if (versioning === "Suspended" && prefixes.length > 0) {
    throw malformed("ExcludedPrefixes requires the Status Enabled.");
  }
  const excludesKeys = versioning === "Enabled" && (folders || prefixes.length > 0);
  const exclusions = excludesKeys ? JSON.stringify({ prefixes, folders }) : undefined;
  return { versioning, exclusions };
}

function readExclusions(root: XmlElement): VersioningExclusions {
  const prefixes = root.all("ExcludedPrefixes").map((entry) => {
    const prefix = entry.allow("Prefix").findText("Prefix") ?? "";
    if (prefix !== "" && prefix.length <= LIMITS.keyBytesMax) return prefix;
    throw malformed(`An excluded Prefix must have 1 to ${LIMITS.keyBytesMax} characters.`);
  });
  if (prefixes.length > LIMITS.excludedPrefixesMax) {
    throw malformed(`At most ${LIMITS.excludedPrefixesMax} prefixes can be excluded.`);
  }
  return { prefixes, folders: root.findFlag("ExcludeFolders") ?? false };
}
