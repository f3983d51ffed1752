/**
 * GetBucketQuota and PutBucketQuota, modeled on Huawei OBS and extended with the elements
 * `WhenFull` and `UnusedSeconds`:
 * https://support.huaweicloud.com/intl/en-us/api-obs/obs_04_0052.html
 */

import { findQuota, type Quota } from "../../../store/quota.ts";
import { xmlDocument } from "../../protocol/xml.ts";
import { malformed, oneOf, parseXml } from "../../protocol/xml_reader.ts";
import { getWith, putWith } from "./bucket.ts";
import type { Setting } from "../call.ts";

export const QUOTA: Setting = {
  GetBucketQuota: getWith(({ settings }) => {
    const { bytes = 0, whenFull, unusedMs } = findQuota(settings) ?? {};
    const UnusedSeconds = unusedMs && Math.ceil(unusedMs / 1000);
    return xmlDocument("Quota", { StorageQuota: bytes, WhenFull: whenFull, UnusedSeconds });
  }),
  // A `StorageQuota` of 0 removes the quota.
  PutBucketQuota: putWith((body) => {
    const quota = parseQuotaXml(body);
    return { settings: { quota: quota.bytes === 0 ? null : JSON.stringify(quota) } };
  }),
};

/** Throws MalformedXML. */
function parseQuotaXml(bytes: Uint8Array): Quota {
  const root = parseXml(bytes, "Quota").allow("StorageQuota", "WhenFull", "UnusedSeconds");
  const size = root.findText("StorageQuota")?.trim() ?? "";
  if (!/^\d{1,15}$/.test(size)) throw malformed("StorageQuota must be a number of bytes.");
  const mode = root.findText("WhenFull")?.trim() ?? "refuse";
  const whenFull = oneOf("WhenFull", mode, ["refuse", "evict"]);
  const unused = root.findText("UnusedSeconds")?.trim();
  if (unused === undefined) return { bytes: Number(size), whenFull };
  if (!/^[1-9]\d{0,8}$/.test(unused)) throw malformed("UnusedSeconds must be a positive number.");
  if (whenFull !== "evict") throw malformed("UnusedSeconds requires that WhenFull is evict.");
  return { bytes: Number(size), whenFull, unusedMs: Number(unused) * 1000 };
}
