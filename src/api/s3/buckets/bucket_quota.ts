/**
 * GetBucketQuota and PutBucketQuota, modeled on Huawei OBS and extended with the elements
 * `WhenFull`, `UnusedSeconds` and `DropUnsent`:
 * https://support.huaweicloud.com/intl/en-us/api-obs/obs_04_0052.html
 */

import { invalidRequest } from "../../../base/errors.ts";
import { MiB } from "../../../base/limits.ts";
import { compose, markCommand } from "../../../base/marks.ts";
import { shell } from "../../../base/shell.ts";
import { findQuota, isCache, type Quota } from "../../../store/quota.ts";
import { Store } from "../../../store/store.ts";
import { xmlDocument } from "../../protocol/xml.ts";
import { malformed, oneOf, parseXml } from "../../protocol/xml_reader.ts";
import { APPROVAL_HEADER, requireApproved } from "../approval.ts";
import { getWith, putWith, requireAvailableBucket } from "./bucket.ts";
import type { BucketCall, Setting } from "../call.ts";
import { announceEviction, findServedPath } from "./eviction_effects.ts";

export const QUOTA: Setting = {
  GetBucketQuota: getWith(({ settings }) => {
    const { bytes = 0, whenFull, unusedMs, dropsUnsent } = findQuota(settings) ?? {};
    const UnusedSeconds = unusedMs && Math.ceil(unusedMs / 1000);
    return xmlDocument("Quota", {
      StorageQuota: bytes,
      WhenFull: whenFull,
      UnusedSeconds,
      DropUnsent: dropsUnsent,
    });
  }),
  // A `StorageQuota` of 0 removes the quota.
  PutBucketQuota: putWith(async (body, call) => {
    const quota = parseQuotaXml(body);
    const { store } = call.services;
    if (quota.dropsUnsent && !(store instanceof Store && store.index.tree !== undefined)) {
      throw invalidRequest("DropUnsent needs a single server. A cluster does not support it.");
    }
    if (quota.bytes > 0 && quota.whenFull === "evict") await checkEviction(call, quota);
    return { settings: { quota: quota.bytes === 0 ? null : JSON.stringify(quota) } };
  }),
};

/** A served folder holds its owner's files, so it starts to evict only with an approval. */
async function checkEviction(
  { operation: { bucket }, request, services }: BucketCall,
  quota: Quota,
): Promise<void> {
  const approval = request.headers.get(APPROVAL_HEADER);
  if (approval === undefined && findServedPath(services.store, bucket) === undefined) return;
  const info = await requireAvailableBucket(services.store, bucket);
  if (approval === undefined && isCache(info.settings)) return;
  const announcement = await announceEviction(services, info, quota);
  if (approval !== undefined) return requireApproved(approval, announcement);
  const { bytes } = quota;
  const advice = bytes < MiB
    ? "confirm it in the console, or run this command, whose smallest size is 1M"
    : "run";
  const size = bytes < MiB ? "1M" : String(bytes);
  throw invalidRequest(compose(
    `The quota was not changed. ${announcement.effects.join(" ")} To accept that, ${advice}: `,
    markCommand(shell`zs3 cache create ${bucket} --size=${size} --force`),
  ));
}

/** Throws MalformedXML. */
function parseQuotaXml(bytes: Uint8Array): Quota {
  const root = parseXml(bytes, "Quota").allow(
    "StorageQuota",
    "WhenFull",
    "UnusedSeconds",
    "DropUnsent",
  );
  const size = root.findText("StorageQuota")?.trim() ?? "";
  if (!/^\d{1,15}$/.test(size)) throw malformed("StorageQuota must be a number of bytes.");
  const mode = root.findText("WhenFull")?.trim() ?? "refuse";
  const whenFull = oneOf("WhenFull", mode, ["refuse", "evict"]);
  const unused = root.findText("UnusedSeconds")?.trim();
  const drop = root.findText("DropUnsent")?.trim() ?? "false";
  if (oneOf("DropUnsent", drop, ["true", "false"]) === "true") {
    if (whenFull !== "evict" || unused !== undefined) {
      throw malformed("DropUnsent requires that WhenFull is evict, and excludes UnusedSeconds.");
    }
    return { bytes: Number(size), whenFull, dropsUnsent: true };
  }
  if (unused === undefined) return { bytes: Number(size), whenFull };
  if (!/^[1-9]\d{0,8}$/.test(unused)) throw malformed("UnusedSeconds must be a positive number.");
  if (whenFull !== "evict") throw malformed("UnusedSeconds requires that WhenFull is evict.");
  return { bytes: Number(size), whenFull, unusedMs: Number(unused) * 1000 };
}
