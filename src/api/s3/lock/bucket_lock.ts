/**
 * GetObjectLockConfiguration and PutObjectLockConfiguration. The configuration enables Object Lock
 * for a bucket and sets the default retention of new versions.
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { type DefaultRetention, findDefaultRetention } from "../../../store/rules/object_lock.ts";
import { invalidArgument } from "../../protocol/invalid_argument.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { group, leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import {
  allowChildren,
  findChild,
  findText,
  malformed,
  parseXml,
  type XmlElement,
} from "../../protocol/xml_reader.ts";
import { notConfigured, requireBucket } from "../buckets/bucket.ts";

const ROOT = "ObjectLockConfiguration";
const DAYS_MAX = 36_500;
const YEARS_MAX = 100;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObjectLockConfiguration.html */
export const getObjectLockConfiguration: Handler<BucketOperation> = async (call) => {
  const bucket = await requireBucket(call.services.store, call.operation.bucket);
  const retention = findDefaultRetention(bucket);
  if (retention === undefined) {
    throw notConfigured("ObjectLockConfigurationNotFoundError", bucket.name);
  }
  const rule = retention && group("Rule", [group("DefaultRetention", [
    leaf("Mode", retention.mode),
    "days" in retention ? leaf("Days", retention.days) : leaf("Years", retention.years),
  ])]);
  return xmlReply(xmlDocument(ROOT, [
    leaf("ObjectLockEnabled", "Enabled"),
    ...(rule === null ? [] : [rule]),
  ]));
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObjectLockConfiguration.html */
export const putObjectLockConfiguration: Handler<BucketOperation> = async (call) => {
  const { operation, payload, services } = call;
  const lock = parseLockXml(await readSmallBody(payload));
  await services.store.updateBucket(operation.bucket, { settings: { lock } });
  return new Reply(null);
};

/** Parses a lock configuration into its stored form. Throws MalformedXML or InvalidArgument. */
export function parseLockXml(bytes: Uint8Array): string {
  const root = parseXml(bytes, ROOT);
  allowChildren(root, ["ObjectLockEnabled", "Rule"]);
  if (findText(root, "ObjectLockEnabled")?.trim() !== "Enabled") {
    throw malformed("ObjectLockEnabled must be Enabled.");
  }
  return JSON.stringify(parseRule(findChild(root, "Rule")));
}

/** The stored setting of a bucket that has Object Lock enabled and no default retention. */
export const LOCK_WITHOUT_RETENTION = "null";

function parseRule(rule: XmlElement | undefined): DefaultRetention | null {
  const retention = rule && findChild(rule, "DefaultRetention");
  if (rule === undefined) return null;
  if (retention === undefined) throw malformed("A Rule must hold a DefaultRetention.");
  allowChildren(retention, ["Mode", "Days", "Years"]);
  const mode = findText(retention, "Mode")?.trim();
  if (mode !== "GOVERNANCE" && mode !== "COMPLIANCE") throw malformed("Unknown Mode.");
  const days = findCount(retention, "Days", DAYS_MAX);
  const years = findCount(retention, "Years", YEARS_MAX);
  if (days !== undefined && years === undefined) return { mode, days };
  if (years !== undefined && days === undefined) return { mode, years };
  throw malformed("A DefaultRetention needs either Days or Years.");
}

function findCount(retention: XmlElement, name: string, max: number): number | undefined {
  const text = findText(retention, name)?.trim();
  if (text === undefined) return undefined;
  const count = /^\d{1,9}$/.test(text) ? Number(text) : 0;
  if (count >= 1 && count <= max) return count;
  throw invalidArgument(
    `Default retention period must be a positive integer value of at most ${max} ${name}`,
  );
}
