/** The routing table of MinIO's admin API, and the alternatives to the calls that zs3 lacks. */

import { S3Error } from "../../base/errors.ts";
import { anyAction } from "../access/authorize_admin.ts";
import type { AdminRoute } from "./call.ts";
import { getGroup, listGroups, setGroupStatus, updateGroup } from "./groups.ts";
import {
  addPolicy,
  attachPolicies,
  deletePolicy,
  detachPolicies,
  getPolicy,
  listPolicies,
  listPolicyEntities,
  setPolicies,
} from "./policies.ts";
import { authorizeQuota, getQuota, setQuota } from "./quota.ts";
import { getServerInfo } from "./server_info.ts";
import { restartService } from "./service.ts";
import {
  actionOrParent,
  addServiceAccount,
  authorizeCreation,
  authorizeListing,
  deleteServiceAccount,
  getAccessKey,
  getServiceAccount,
  listAccessKeys,
  listServiceAccounts,
  updateServiceAccount,
} from "./service_accounts.ts";
import {
  actionOrOwnUser,
  addUser,
  deleteUser,
  getUser,
  listUsers,
  setUserStatus,
} from "./users.ts";
import { REPLICATION_CALLS } from "./remote_targets.ts";

const ASSOCIATING = anyAction("UpdatePolicyAssociation", "AttachUserOrGroupPolicy");

/** The supported calls, by method and the path after `/minio/admin/v3/`. */
export const ADMIN_CALLS: Readonly<Record<string, AdminRoute>> = {
  ...REPLICATION_CALLS,
  "GET info": { name: "MinioServerInfo", access: "ServerInfo", handle: getServerInfo },
  "POST service": { name: "MinioRestart", access: "ServiceRestart", handle: restartService },

  "PUT add-user": {
    name: "MinioAddUser",
    access: actionOrOwnUser("CreateUser"),
    handle: addUser,
    encrypted: "request",
  },
  "GET user-info": { name: "MinioGetUser", access: actionOrOwnUser("GetUser"), handle: getUser },
  "GET list-users": {
    name: "MinioListUsers",
    access: "ListUsers",
    handle: listUsers,
    encrypted: "reply",
  },
  "DELETE remove-user": { name: "MinioDeleteUser", access: "DeleteUser", handle: deleteUser },
  "PUT set-user-status": {
    name: "MinioSetUserStatus",
    access: "EnableUser",
    handle: setUserStatus,
  },

  "PUT update-group-members": {
    name: "MinioUpdateGroup",
    access: "AddUserToGroup",
    handle: updateGroup,
  },
  "GET group": { name: "MinioGetGroup", access: "GetGroup", handle: getGroup },
  "GET groups": { name: "MinioListGroups", access: "ListGroups", handle: listGroups },
  "PUT set-group-status": {
    name: "MinioSetGroupStatus",
    access: "EnableGroup",
    handle: setGroupStatus,
  },

  "PUT add-canned-policy": { name: "MinioAddPolicy", access: "CreatePolicy", handle: addPolicy },
  "GET info-canned-policy": { name: "MinioGetPolicy", access: "GetPolicy", handle: getPolicy },
  "GET list-canned-policies": {
    name: "MinioListPolicies",
    access: "ListUserPolicies",
    handle: listPolicies,
  },
  "DELETE remove-canned-policy": {
    name: "MinioDeletePolicy",
    access: "DeletePolicy",
    handle: deletePolicy,
  },
  "PUT set-user-or-group-policy": {
    name: "MinioSetPolicies",
    access: "AttachUserOrGroupPolicy",
    handle: setPolicies,
  },
  "POST idp/builtin/policy/attach": {
    name: "MinioAttachPolicies",
    access: ASSOCIATING,
    handle: attachPolicies,
    encrypted: "both",
  },
  "POST idp/builtin/policy/detach": {
    name: "MinioDetachPolicies",
    access: ASSOCIATING,
    handle: detachPolicies,
    encrypted: "both",
  },
  "GET idp/builtin/policy-entities": {
    name: "MinioListPolicyEntities",
    access: anyAction("ListGroups", "ListUsers", "ListUserPolicies"),
    handle: listPolicyEntities,
    encrypted: "reply",
  },

  "PUT add-service-account": {
    name: "MinioAddServiceAccount",
    access: authorizeCreation,
    handle: addServiceAccount,
    encrypted: "both",
  },
  "POST update-service-account": {
    name: "MinioUpdateServiceAccount",
    access: "UpdateServiceAccount",
    handle: updateServiceAccount,
    encrypted: "request",
    status: 204,
  },
  "DELETE delete-service-account": {
    name: "MinioDeleteServiceAccount",
    access: actionOrParent("RemoveServiceAccount"),
    handle: deleteServiceAccount,
    status: 204,
  },
  "GET info-service-account": {
    name: "MinioGetServiceAccount",
    access: actionOrParent("ListServiceAccounts"),
    handle: getServiceAccount,
    encrypted: "reply",
  },
  "GET info-access-key": {
    name: "MinioGetAccessKey",
    access: actionOrParent("ListServiceAccounts"),
    handle: getAccessKey,
    encrypted: "reply",
  },
  "GET list-service-accounts": {
    name: "MinioListServiceAccounts",
    access: authorizeListing,
    handle: listServiceAccounts,
    encrypted: "reply",
  },
  "GET list-access-keys-bulk": {
    name: "MinioListAccessKeys",
    access: authorizeListing,
    handle: listAccessKeys,
    encrypted: "reply",
  },

  "GET get-bucket-quota": { name: "GetBucketQuota", access: authorizeQuota, handle: getQuota },
  "PUT set-bucket-quota": { name: "PutBucketQuota", access: authorizeQuota, handle: setQuota },
};

/** Advice for unsupported calls, by a pattern of their path. The first match is used. */
const ALTERNATIVES: readonly (readonly [RegExp, string])[] = [
  [/^idp|^revoke-tokens/, "Use `aws iam` for OpenID Connect providers and roles (`zs3 help sts`)."],
  [/config/, "Use flags, variables or the configuration file (`zs3 help settings`)."],
  [/^(?:service|update)$/, "Use your service manager to stop, restart or update the server."],
  [/heal/, "Use `zs3 scrub` to verify and repair data, and `zs3 doctor` to check the machine."],
  [/^(?:trace|log)$/, "Use the server's request log, or the console's status page."],
  [/^kms/, "Use the server's own encryption keys (`zs3 help encryption`)."],
  [/^(?:pools|rebalance)/, "Add or remove cluster nodes instead (`zs3 help clusters`)."],
  [/^(?:export|import)-/, "Use `zs3 backup` and `zs3 import`."],
  [
    /^site-replication|^tier|job/,
    "Use bucket replication (`zs3 help replication`) or `mc mirror`.",
  ],
  [/metrics|^top|^bandwidth|^profil|speedtest/, "Use the metrics at /_zs3/metrics."],
  [/^/, "Use `zs3 status` to check the server. `zs3 help minio-admin` lists what is supported."],
];

export function unsupportedCall(path: string): S3Error {
  const advice = ALTERNATIVES.find(([pattern]) => pattern.test(path))?.[1];
  return new S3Error("NotImplemented", {
    message: `zs3 does not support this call of MinIO's admin API. ${advice}`,
  });
}
