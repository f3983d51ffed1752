/** Creates or updates an artifact bucket, which is an ordinary bucket with one lifecycle rule. */

import { invalidArgument } from "../../../base/errors.ts";
import type { ObjectStore } from "../../../store/object_store.ts";
import { isCache } from "../../../store/quota.ts";
import { type LifecycleRule, parseStoredLifecycle } from "../../../store/rules/lifecycle.ts";
import { formatLifecycle } from "../../s3/buckets/lifecycle_rules.ts";
import type { ArtifactBucket, ArtifactsRequest } from "./cache_types.ts";
import { createUnlessExists, requireEmpty } from "./provision.ts";

const RULE_ID = "zs3-artifacts";

/** Sets the expiry, and preserves the bucket's other lifecycle rules. */
export async function putArtifactBucket(
  store: ObjectStore,
  { name, days, converts }: ArtifactsRequest,
  owner: string | undefined,
): Promise<Pick<ArtifactBucket, "outcome">> {
  const rule: LifecycleRule = {
    id: RULE_ID,
    isEnabled: true,
    filter: {},
    expiration: { kind: "days", days },
    noncurrent: { days },
    uploadDays: days,
  };
  const initial = () => ({ lifecycle: formatLifecycle([rule]) });
  const bucket = await createUnlessExists(store, name, owner, initial);
  if (bucket === undefined) return { outcome: "created" };
  if (isCache(bucket.settings)) {
    throw invalidArgument(`The bucket ${name} is a cache, which evicts. Choose another name.`);
  }
  const rules = parseStoredLifecycle(bucket.settings?.lifecycle ?? "[]");
  // A rule that was disabled or narrowed by hand no longer shows that all objects may expire.
  const isOwn = rules.some(({ id, isEnabled, filter }) =>
    id === RULE_ID && isEnabled && !Object.values(filter).some(Boolean)
  );
  if (!isOwn && !converts) {
    const message = `The bucket ${name} has objects that would expire. ` +
      "Choose another name, or accept their loss with --force.";
    await requireEmpty(store, name, message);
  }
  const lifecycle = formatLifecycle([...rules.filter(({ id }) => id !== RULE_ID), rule]);
  if (lifecycle === bucket.settings?.lifecycle) return { outcome: "unchanged" };
  await store.updateBucket(name, {
    settings: { lifecycle, lifecycleDocument: null, lifecycleUpdated: null },
  });
  return { outcome: isOwn ? "updated" : "converted" };
}
