/** Applies the setting `caches`, and connects the admin endpoints for caches to the server. */

import type { CacheView } from "../api/admin/caches/cache_types.ts";
import type { CacheServices } from "../api/admin/caches/provision.ts";
import { systemRandom } from "../base/async/clock.ts";
import { invalidArgument, S3Error } from "../base/errors.ts";
import { StartError } from "../base/start_error.ts";
import type { Quotas } from "../jobs/quotas/quotas.ts";
import { parseCacheLimits } from "./config/caches.ts";
import type { Config } from "./config/config.ts";
import { ValueError } from "./config/usage_error.ts";

/** Writes nothing if the caches are already in effect. Throws StartError for a conflict. */
export async function declareCaches(
  { caches, keyPairs }: Pick<Config, "caches" | "keyPairs">,
  services: Omit<CacheServices, "random">,
): Promise<void> {
  const owner = keyPairs.find(({ role }) => role === "admin")?.accessKeyId;
  for (const spec of caches) {
    const { putCache } = await import("../api/admin/caches/provision.ts");
    try {
      await putCache({ ...services, random: systemRandom }, spec, owner);
    } catch (cause) {
      if (!(cause instanceof S3Error)) throw cause;
      // The status reports a lockout, and the administrator can still use the server.
      if (services.identities.store.findProblem() !== undefined) return;
      const advice = `Remove ${spec.name} from the caches setting to start the server.`;
      throw new StartError(`cannot create the cache ${spec.name}: ${cause.message} ${advice}`, {
        cause,
      });
    }
  }
}

export function createCacheView(
  { caches, buckets }: Pick<Config, "caches" | "buckets">,
  quotas: Pick<Quotas, "findSizeWarning" | "report">,
): CacheView {
  return {
    findSizeWarning: (name, bytes) => quotas.findSizeWarning(name, bytes),
    findUsedBytes: (name) => quotas.report().find(({ bucket }) => bucket === name)?.usedBytes,
    findFolder: (name) => buckets.find((bucket) => bucket.name === name)?.folder,
    findDeclaration(name) {
      const { secrets } = caches.find((cache) => cache.name === name) ?? {};
      if (secrets) return { setting: "caches", hasSecrets: Object.keys(secrets).length > 0 };
      const hasQuota = buckets.some((bucket) => bucket.name === name && bucket.quota);
      return hasQuota ? { setting: "buckets", hasSecrets: false } : undefined;
    },
    parseLimits(request) {
      try {
        return parseCacheLimits(request);
      } catch (error) {
        throw error instanceof ValueError ? invalidArgument(`${error.message}.`) : error;
      }
    },
  };
}
