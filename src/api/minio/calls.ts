/** The routing table of MinIO's admin API, and the alternatives to the calls that zs3 lacks. */

import * as group from "./groups.ts";
import * as policy from "./policies.ts";
import * as quota from "./quota.ts";
import * as target from "./remote_targets.ts";
import * as account from "./service_accounts.ts";
import * as user from "./users.ts";
import { notImplemented, S3Error } from "../../base/errors.ts";
import { getServerInfo } from "./server_info.ts";
import { restartService } from "./service.ts";
import { trace } from "./trace.ts";
import type { AdminRoute } from "./call.ts";
import { anyAction } from "../access/authorize_admin.ts";

const ASSOCIATING = anyAction("UpdatePolicyAssociation", "AttachUserOrGroupPolicy");
const LISTING = anyAction("ListGroups", "ListUsers", "ListUserPolicies");
const CREATING = account.authorizeCreation;
const UPDATING = "UpdateServiceAccount";
const REMOVING = account.actionOrParent("RemoveServiceAccount");
const READING = account.actionOrParent("ListServiceAccounts");
const SEARCHING = account.authorizeListing;

const get = rows("GET");
const put = rows("PUT");
const post = rows("POST");
const del = rows("DELETE");

/** The supported calls, by method and the path after `/minio/admin/v3/`. */
export const ADMIN_CALLS: Readonly<Record<string, AdminRoute>> = Object.fromEntries([
  get("info", "MinioServerInfo", "ServerInfo", getServerInfo),
  post("service", "MinioRestart", "ServiceRestart", restartService),
  get("trace", "MinioTrace", "ServerTrace", trace),
  get("metrics", "MinioLiveMetrics", "ServerInfo", refuseLiveMetrics),

  put("add-user", "MinioAddUser", user.actionOrOwn("CreateUser"), user.add, "request"),
  get("user-info", "MinioGetUser", user.actionOrOwn("GetUser"), user.get),
  get("list-users", "MinioListUsers", "ListUsers", user.list, "reply"),
  del("remove-user", "MinioDeleteUser", "DeleteUser", user.remove),
  put("set-user-status", "MinioSetUserStatus", "EnableUser", user.setStatus),

  put("update-group-members", "MinioUpdateGroup", "AddUserToGroup", group.update),
  get("group", "MinioGetGroup", "GetGroup", group.get),
  get("groups", "MinioListGroups", "ListGroups", group.list),
  put("set-group-status", "MinioSetGroupStatus", "EnableGroup", group.setStatus),

  put("add-canned-policy", "MinioAddPolicy", "CreatePolicy", policy.add),
  get("info-canned-policy", "MinioGetPolicy", "GetPolicy", policy.get),
  get("list-canned-policies", "MinioListPolicies", "ListUserPolicies", policy.list),
  del("remove-canned-policy", "MinioDeletePolicy", "DeletePolicy", policy.remove),
  put("set-user-or-group-policy", "MinioSetPolicies", "AttachUserOrGroupPolicy", policy.set),
  post("idp/builtin/policy/attach", "MinioAttachPolicies", ASSOCIATING, policy.attach, "both"),
  post("idp/builtin/policy/detach", "MinioDetachPolicies", ASSOCIATING, policy.detach, "both"),
  get("idp/builtin/policy-entities", "MinioListPolicyEntities", LISTING, policy.listUses, "reply"),

  put("add-service-account", "MinioAddServiceAccount", CREATING, account.add, "both"),
  post("update-service-account", "MinioUpdateServiceAccount", UPDATING, account.update, "request"),
  del("delete-service-account", "MinioDeleteServiceAccount", REMOVING, account.remove),
  get("info-service-account", "MinioGetServiceAccount", READING, account.get, "reply"),
  get("info-access-key", "MinioGetAccessKey", READING, account.getAccessKey, "reply"),
  get("list-service-accounts", "MinioListServiceAccounts", SEARCHING, account.list, "reply"),
  get("list-access-keys-bulk", "MinioListAccessKeys", SEARCHING, account.listAccessKeys, "reply"),

  get("get-bucket-quota", "GetBucketQuota", quota.authorizeQuota, quota.get),
  put("set-bucket-quota", "PutBucketQuota", quota.authorizeQuota, quota.set),

  put("set-remote-target", "SetRemoteTarget", "SetBucketTarget", target.set, "request"),
  get("list-remote-targets", "ListRemoteTargets", "GetBucketTarget", target.list),
  del("remove-remote-target", "RemoveRemoteTarget", "SetBucketTarget", target.remove),
]);

/** Returns the function that makes the table's rows for one method. */
function rows(method: string) {
  return (
    path: string,
    name: string,
    access: AdminRoute["access"],
    handle: AdminRoute["handle"],
    encrypted?: AdminRoute["encrypted"],
  ): [string, AdminRoute] => [`${method} ${path}`, { name, access, handle, encrypted }];
}

/** Advice for unsupported calls, by a pattern of their path. The first match is used. */
const ALTERNATIVES: readonly (readonly [RegExp, string])[] = [
  [/^idp|^revoke-tokens/, "Use `aws iam` for OpenID Connect providers and roles (`zs3 help sts`)."],
  [/config/, "Use flags, variables or the configuration file (`zs3 help settings`)."],
  [/^(?:service|update)$/, "Use your service manager to stop, restart or update the server."],
  [/heal/, "Use `zs3 scrub` to verify and repair data, and `zs3 doctor` to check the machine."],
  [/^log$/, "Use `mc admin trace`, the server's log, or the console's status page."],
  [/^kms/, "Use the server's own encryption keys (`zs3 help encryption`)."],
  [/^(?:pools|rebalance)/, "Add or remove cluster nodes instead (`zs3 help clusters`)."],
  [/^(?:export|import)-/, "Use `zs3 backup` and `zs3 import`."],
  [
    /^site-replication|^tier|job/,
    "Use bucket replication (`zs3 help replication`) or `mc mirror`.",
  ],
  [/metrics|^top|^bandwidth|^profil|speedtest/, "Use the metrics at /_zs3/metrics."],
  [/^/, "Use `zs3 status` to check the server. `zs3 help minio` lists what is supported."],
];

export function unsupportedCall(path: string): S3Error {
  const advice = ALTERNATIVES.find(([pattern]) => pattern.test(path))?.[1];
  return notImplemented(`zs3 does not support this call of MinIO's admin API. ${advice}`, {
    ArgumentName: path,
  });
}

/**
 * Refuses `mc admin scanner status`. madmin-go discards the body of this call's error responses,
 * but it fails on an invalid time, and quotes it.
 */
function refuseLiveMetrics(): Promise<unknown> {
  const message = "zs3 does not support live metrics. Use `zs3 status` or /_zs3/metrics.";
  return Promise.resolve({ errors: [message], aggregated: { scanner: { collected: message } } });
}
