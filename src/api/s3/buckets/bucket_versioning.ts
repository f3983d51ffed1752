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
import { isTolerant } from "../../protocol/tolerance.ts";

const ROOT = "VersioningConfiguration";
/** The name of the element in AWS's schema, and the name that MinIO's libraries send. */
const MFA = ["MfaDelete", "MFADelete"];

export interface VersioningConfiguration {
  readonly versioning: Versioning;
  /** The value for the bucket setting `versioningExclusions`, if any key is excluded. */
  readonly exclusions: string | undefined;
  /** The value for the bucket setting `mfaDelete`, which is only read back. */
  readonly mfaDelete: "Disabled" | undefined;
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketVersioning.html */
export const VERSIONING: Setting = {
  GetBucketVersioning: getWith(({ versioning, settings }) => {
    const text = versioning === "Enabled" ? settings?.versioningExclusions : undefined;
    const exclusions = text === undefined ? undefined : parseExclusions(text);
    return xmlDocument(ROOT, {
      Status: versioning,
      MfaDelete: settings?.mfaDelete,
      ExcludedPrefixes: exclusions?.prefixes.map((Prefix) => ({ Prefix })),
      ExcludeFolders: exclusions?.folders || undefined,
    });
  }),
  PutBucketVersioning: putWith((body, { services }) => {
    const parsed = parseVersioningXml(body, isTolerant(services));
    const { versioning, exclusions = null, mfaDelete } = parsed;
    // As in S3, a document without MfaDelete leaves that setting unchanged.
    const settings = { versioningExclusions: exclusions, ...(mfaDelete && { mfaDelete }) };
    return { versioning, settings };
  }),
};

/** Parses a versioning configuration. Throws MalformedXML or NotImplemented. */
export function parseVersioningXml(
  bytes: Uint8Array,
  ignoresCase = false,
): VersioningConfiguration {
  const root = parseXml(bytes, ROOT).withoutUnknown([
    "Status",
    ...MFA,
    "ExcludedPrefixes",
    "ExcludeFolders",
  ], { reserved: ["Prefix", "Exclude"] });
  if (MFA.some((name) => (root.findValue(name) ?? "Disabled").toLowerCase() !== "disabled")) {
    throw notImplemented("MFA delete is not implemented.");
  }
  const versioning = oneOf(
    "The Status",
    root.findText("Status"),
    ["Enabled", "Suspended"],
    ignoresCase,
  );
  const { prefixes, folders } = readExclusions(root);
  if (versioning === "Suspended" && prefixes.length > 0) {
    throw malformed("ExcludedPrefixes requires the Status Enabled.");
  }
  const excludesKeys = versioning === "Enabled" && (folders || prefixes.length > 0);
  const exclusions = excludesKeys ? JSON.stringify({ prefixes, folders }) : undefined;
  const mfaDelete = root.findValue("MfaDelete") === undefined ? undefined : "Disabled";
  return { versioning, exclusions, mfaDelete };
}

function readExclusions(root: XmlElement): VersioningExclusions {
  const prefixes = root.all("ExcludedPrefixes").filter(({ children, text }) =>
    children.length > 0 || text.trim() !== ""
  ).map((entry) => {
    const prefix = entry.allow("Prefix").findText("Prefix") ?? "";
    if (prefix !== "" && prefix.length <= LIMITS.keyBytesMax) return prefix;
    throw malformed(`An excluded Prefix must have 1 to ${LIMITS.keyBytesMax} characters.`);
  });
  if (prefixes.length > LIMITS.excludedPrefixesMax) {
    throw malformed(`At most ${LIMITS.excludedPrefixesMax} prefixes can be excluded.`);
  }
  return { prefixes, folders: root.findFlag("ExcludeFolders") ?? false };
}
