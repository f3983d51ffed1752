/**
 * GetBucketQuota and PutBucketQuota, modeled on Huawei OBS and extended with a `WhenFull` element:
 * https://support.huaweicloud.com/intl/en-us/api-obs/obs_04_0052.html
 */

import { readSmallBody } from "../../auth/body/payload.ts";
import { LIMITS } from "../../../base/limits.ts";
import { parseQuota, type Quota } from "../../../store/quota.ts";
import type { Handler } from "../call.ts";
import type { BucketOperation } from "../../protocol/operation.ts";
import { Reply } from "../../protocol/reply.ts";
import { leaf, xmlDocument, xmlReply } from "../../protocol/xml.ts";
import { allowChildren, findText, malformed, parseXml } from "../../protocol/xml_reader.ts";
import { requireBucket } from "./bucket.ts";

export const getBucketQuota: Handler<BucketOperation> = async ({ operation, services }) => {
  const { settings } = await requireBucket(services.store, operation.bucket);
  const quota = settings?.quota === undefined ? undefined : parseQuota(settings.quota);
  return xmlReply(xmlDocument("Quota", [
    leaf("StorageQuota", quota?.bytes ?? 0),
    ...(quota === undefined ? [] : [leaf("WhenFull", quota.whenFull)]),
  ]));
};

/** Sets the bucket's quota. A `StorageQuota` of 0 removes it. */
export const putBucketQuota: Handler<BucketOperation> = async (call) => {
  const { operation: { bucket }, payload, services: { store } } = call;
  const quota = parseQuotaXml(await readSmallBody(payload, LIMITS.xmlBytesMax));
  await store.updateBucket(bucket, {
    settings: { quota: quota.bytes === 0 ? null : JSON.stringify(quota) },
  });
  return new Reply(null);
};

/** Throws MalformedXML. */
function parseQuotaXml(bytes: Uint8Array): Quota {
  const root = parseXml(bytes, "Quota");
  allowChildren(root, ["StorageQuota", "WhenFull"]);
  const size = findText(root, "StorageQuota")?.trim() ?? "";
  if (!/^\d{1,15}$/.test(size)) throw malformed("StorageQuota must be a number of bytes.");
  const whenFull = findText(root, "WhenFull")?.trim() ?? "refuse";
  if (whenFull === "refuse" || whenFull === "evict") return { bytes: Number(size), whenFull };
  throw malformed("WhenFull must be refuse or evict.");
}
