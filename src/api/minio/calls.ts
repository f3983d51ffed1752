/** The routing table of MinIO's admin API, and the alternatives to the calls that zs3 lacks. */

import { S3Error } from "../../base/errors.ts";
import type { AdminRoute } from "./call.ts";
import { authorizeQuota, getQuota, setQuota } from "./quota.ts";

/** The supported calls, by method and the path after `/minio/admin/v3/`. */
export const ADMIN_CALLS: Readonly<Record<string, AdminRoute>> = {
  "GET get-bucket-quota": { name: "GetBucketQuota", access: authorizeQuota, handle: getQuota },
  "PUT set-bucket-quota": { name: "PutBucketQuota", access: authorizeQuota, handle: setQuota },
};

/** Advice for unsupported calls, by a pattern of their path. The first match is used. */
const ALTERNATIVES: readonly (readonly [RegExp, string])[] = [
  [/^idp|^revoke-tokens/, "Use `aws iam` for OpenID Connect providers and roles (`zs3 help sts`)."],
  [/config/, "Use flags, variables or the configuration file (`zs3 help settings`)."],
  [/^(?:service|update)$/, "Use your service manager to stop, restart or update the server."],
  [/heal/, "Use `zs3 check` to verify and repair data, and `zs3 doctor` to check the machine."],
  [/^(?:trace|log)$/, "Use the server's request log, or the console's status page."],
  [/^kms/, "Use the server's own encryption keys (`zs3 help encryption`)."],
  [/^(?:pools|rebalance)/, "Add or remove cluster nodes instead (`zs3 help clusters`)."],
  [/^(?:export|import)-/, "Use `zs3 backup` and `zs3 import`."],
  [/^site-replication|^tier|job/, "Use `mc mirror` to copy objects to another server."],
  [/metrics|^top|^bandwidth|^profil|speedtest/, "Use the metrics at /_zs3/metrics."],
  [/^/, "Use `zs3 status` to check the server. `zs3 help minio` lists what is supported."],
];

export function unsupportedCall(path: string): S3Error {
  const advice = ALTERNATIVES.find(([pattern]) => pattern.test(path))?.[1];
  return new S3Error("NotImplemented", {
    message: `zs3 does not support this call of MinIO's admin API. ${advice}`,
  });
}
