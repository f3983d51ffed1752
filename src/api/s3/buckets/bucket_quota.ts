/**
 * GetBucketQuota and PutBucketQuota, modeled on Huawei OBS and extended with the elements
 * `WhenFull` and `UnusedSeconds`:
 * https://support.huaweicloud.com/intl/en-us/api-obs/obs_04_0052.html
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { findQuota, type Quota } from "../../../store/quota.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { allowChildren, findText, malformed, parseXml } from "../../protocol/xml_reader.ts";
import { requireBucket } from "./bucket.ts";

export const getBucketQuota: Handler<BucketOperation> = async ({ operation, services }) => {
  const { settings } = await requireBucket(services.store, operation.bucket);
  const quota = findQuota(settings);
  return xmlReply(xmlDocument("Quota", [
    leaf("StorageQuota", quota?.bytes ?? 0),
    ...(quota === undefined ? [] : [leaf("WhenFull", quota.whenFull)]),
    ...(quota?.unusedMs === undefined
      ? []
      : [leaf("UnusedSeconds", Math.ceil(quota.unusedMs / 1000))]),
  ]));
};

/** Sets the bucket's quota. A `StorageQuota` of 0 removes it. */
export const putBucketQuota: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket }, payload, services: { store } } = call;
  const quota = parseQuotaXml(await readSmallBody(payload));
  await store.updateBucket(bucket, {
    settings: { quota: quota.bytes === 0 ? null : JSON.stringify(quota) },
  });
  return new Reply(null);
};

/** Throws MalformedXML. */
function parseQuotaXml(bytes: Uint8Array): Quota {
  const root = parseXml(bytes, "Quota");
  allowChildren(root, ["StorageQuota", "WhenFull", "UnusedSeconds"]);
  const size = findText(root, "StorageQuota")?.trim() ?? "";
  if (!/^\d{1,15}$/.test(size)) throw malformed("StorageQuota must be a number of bytes.");
  const whenFull = findText(root, "WhenFull")?.trim() ?? "refuse";
  if (whenFull !== "refuse" && whenFull !== "evict") {
    throw malformed("WhenFull must be refuse or evict.");
  }
  const unused = findText(root, "UnusedSeconds")?.trim();
  if (unused === undefined) return { bytes: Number(size), whenFull };
  if (!/^[1-9]\d{0,8}$/.test(unused)) throw malformed("UnusedSeconds must be a positive number.");
  if (whenFull !== "evict") throw malformed("UnusedSeconds requires that WhenFull is evict.");
  return { bytes: Number(size), whenFull, unusedMs: Number(unused) * 1000 };
}
