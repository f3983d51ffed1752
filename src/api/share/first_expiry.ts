/** Finds out whether a lifecycle rule deletes shared files while their link is still valid. */

import { ignoreCodes } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { allVersions } from "../../store/all_versions.ts";
import { findExpiration, parseStoredLifecycle } from "../../store/rules/lifecycle.ts";
import { isShared } from "../auth/shared_link.ts";
import { authorizeRead } from "../s3/authorize.ts";
import { asOwnRequest, type LinkCall } from "./read_shared.ts";

/** Returns the time at which the first readable file expires, if that is before `endMs`. */
export async function findFirstExpiry(call: LinkCall, endMs: number): Promise<number | undefined> {
  const { caller: { link }, services: { store, expirations: { dayMs } } } = call;
  const { bucket, path } = link;
  const rules = parseStoredLifecycle((await store.findBucket(bucket))?.settings?.lifecycle ?? "[]");
  if (!rules.some(({ isEnabled, expiration }) => isEnabled && expiration)) return undefined;
  let firstMs = endMs;
  let checked = 0;
  for await (const [current] of allVersions(store, bucket, { prefix: path, skipsHashing: true })) {
    if (++checked > LIMITS.sharedExpiryChecksMax) break;
    if (current?.kind !== "object") continue;
    const { key } = current.object;
    if (!isShared(link, key)) break;
    const { atMs = Infinity } = findExpiration(current.object, rules, dayMs) ?? {};
    if (atMs >= firstMs) continue;
    const reading = authorizeRead(asOwnRequest(call), { bucket, key }).then(() => true);
    if (await reading.catch(ignoreCodes("AccessDenied"))) firstMs = atMs;
  }
  return firstMs < endMs ? firstMs : undefined;
}
