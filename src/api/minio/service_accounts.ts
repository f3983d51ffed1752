/** The calls of `mc admin accesskey` and `mc admin user svcacct`. */

import { S3Error } from "../../base/errors.ts";
import { findQuery } from "../../base/http/incoming_request.ts";
import { isJsonObject } from "../../base/json.ts";
import { LIMITS } from "../../base/limits.ts";
import { type Draft, isKeyTaken, newId, newSecret } from "../access/identities/access_keys.ts";
import {
  attachedTo,
  type Identities,
  type ServiceAccount,
} from "../access/identities/identities.ts";
import { seal } from "../access/identities/secret_box.ts";
import { requireAction } from "../access/authorize_admin.ts";
import {
  type AdminCall,
  type AdminContext,
  invalidAdminArgument,
  listParameter,
  requireParameter,
} from "./call.ts";
import {
  callerName,
  changeIdentities,
  checkAccessKey,
  checkSecretKey,
  isConfigured,
  namesOf,
  readIdentities,
  requireActionOrSelf,
  requireUser,
} from "./identity_calls.ts";
import { badJson, type Fields, findString, parseFields } from "../protocol/json_body.ts";
import { findDefaultVersion, fromMinioClient } from "../access/named_policies.ts";
import { presentPolicy } from "./policies.ts";
import { noContent, Reply } from "../protocol/reply.ts";

/** Admits callers that may create a service account for themselves. The body names the parent. */
export function authorizeCreation(context: AdminContext): Promise<void> {
  return requireActionOrSelf(context, "CreateServiceAccount", callerName(context));
}

/** Requires `admin:NAME`, except from the parent of the account in the parameter `accessKey`. */
export function actionOrParent(name: string): (context: AdminContext) => Promise<void> {
  return async (context) => {
    const identities = await readIdentities(context);
    const account = findAccount(context, identities);
    await requireActionOrSelf(context, name, account && parentName(identities, account));
  };
}

export async function authorizeListing(context: AdminContext): Promise<void> {
  const isAll = findQuery(context.request, "all") === "true";
  if (isAll) await requireAction(context, "ListUsers");
  const [first, ...others] = requestedParents(context);
  const subject = isAll || others.length > 0 ? undefined : first;
  await requireActionOrSelf(context, "ListServiceAccounts", subject);
}

export async function add(call: AdminCall): Promise<unknown> {
  const { random } = call.services;
  const fields = parseFields(call.body);
  const given = findString(fields, "targetUser") ?? call.caller.accessKeyId;
  const target = given === call.caller.accessKeyId ? callerName(call) ?? given : given;
  const accessKey = findString(fields, "accessKey") ?? newId("AKIA", random);
  const secretKey = findString(fields, "secretKey") ?? newSecret(random);
  checkAccessKey(accessKey);
  const confirm = async () => {
    await call.confirm();
    await requireActionOrSelf(call, "CreateServiceAccount", target);
  };
  return await changeIdentities({ ...call, confirm }, (draft) => {
    const { identities, nowMs: createdMs } = draft;
    const parent = isConfigured(call, target)
      ? { kind: "key", id: target } as const
      : { kind: "user", id: requireUser(identities, target).id } as const;
    const isTaken = isKeyTaken(identities, accessKey) || isConfigured(call, accessKey) ||
      identities.users.some(({ name }) => name === accessKey);
    if (isTaken) throw new S3Error("XMinioIAMServiceAccountNotAllowed");
    const account = { id: accessKey, createdMs, isActive: true, secret: "", parent };
    applyFields(draft, account, { ...fields, secretKey });
    (identities.serviceAccounts ??= []).push(account);
    checkSize(identities, account);
    return { credentials: { ...summarize(account), secretKey } };
  });
}

export async function update(call: AdminCall): Promise<Reply> {
  // The fields are those of a new account, with names such as `newSecretKey`.
  const fields = Object.entries(parseFields(call.body))
    .map(([name, value]) => [name.replace(/^new(.)/, (_, first) => first.toLowerCase()), value]);
  await changeIdentities(call, (draft) => {
    const account = requireAccount(call, draft.identities);
    applyFields(draft, account, Object.fromEntries(fields));
    if (account.isActive) checkSize(draft.identities, account);
  });
  return noContent();
}

export async function remove(call: AdminCall): Promise<Reply> {
  await changeIdentities(call, ({ identities }) => {
    const account = requireAccount(call, identities);
    identities.serviceAccounts &&= identities.serviceAccounts.filter((each) => each !== account);
  });
  return noContent();
}

export async function get(call: AdminCall): Promise<object> {
  const identities = await readIdentities(call);
  const account = requireAccount(call, identities);
  const policy = account.policy ? presentPolicy(account.policy) : parentPolicy(identities, account);
  return { ...describe(identities, account), policy: JSON.stringify(policy, null, 1) };
}

export async function getAccessKey(call: AdminCall): Promise<unknown> {
  if (findAccount(call, await readIdentities(call)) === undefined) {
    throw new S3Error("XMinioAdminNoSuchAccessKey");
  }
  return { ...await get(call), userType: "Service Account", userProvider: "builtin" };
}

export async function list(call: AdminCall): Promise<unknown> {
  const [parent = ""] = requestedParents(call);
  const identities = await readIdentities(call);
  const accounts = accountsOf(identities, parent)
    .map((account) => ({ ...describe(identities, account), ...summarize(account) }));
  return { accounts };
}

/** Lists service accounts by parent. Sessions are not stored, so they cannot be listed. */
export async function listAccessKeys(call: AdminCall): Promise<unknown> {
  const identities = await readIdentities(call);
  const type = requireParameter(call, "listType");
  if (!["all", "svcacc-only", "users-only"].includes(type)) {
    throw invalidAdminArgument("zs3 does not store temporary credentials, so it cannot list them.");
  }
  const accounts = identities.serviceAccounts ?? [];
  const users = namesOf(identities.users);
  const keys = accounts.flatMap(({ parent }) => parent.kind === "key" ? parent.id : []);
  const names = findQuery(call.request, "all") === "true"
    ? [...users, ...keys, callerName(call) ?? ""]
    : requestedParents(call);
  const entries = names.filter((name) => users.includes(name) || isConfigured(call, name))
    .map((name) =>
      [name, type === "users-only" ? [] : accountsOf(identities, name).map(summarize)] as const
    )
    .filter(([, found]) => type !== "svcacc-only" || found.length > 0);
  return Object.fromEntries(entries.map(([name, serviceAccounts]) => [name, { serviceAccounts }]));
}

/** Applies the fields that are set, and leaves the others unchanged. */
function applyFields({ dataKey, nowMs }: Draft, account: ServiceAccount, fields: Fields): void {
  const names = ["secretKey", "status", "name", "description", "expiration"];
  const [secretKey, status, name, description, expiration] = names.map((n) =>
    findString(fields, n)
  );
  if (secretKey !== undefined) {
    checkSecretKey(secretKey);
    account.secret = seal(dataKey, secretKey, account.id);
  }
  if (status !== undefined) {
    if (!/^(?:on|off|enabled|disabled)$/.test(status)) {
      throw invalidAdminArgument("The status must be on or off.");
    }
    account.isActive = status === "on" || status === "enabled";
    account.isSuspended = undefined;
  }
  account.name = name ?? account.name;
  account.description = description ?? findString(fields, "comment") ?? account.description;
  if (expiration !== undefined) account.expiresMs = parseExpiration(expiration, nowMs);
  const { policy = null } = fields;
  if (policy === null) return;
  if (!isJsonObject(policy)) throw badJson("The field policy must be a JSON object.");
  // A policy with neither a version nor statements stands for the parent's permissions.
  const isEmpty = Object.values(policy).flat().every((value) => !value);
  account.policy = isEmpty ? undefined : fromMinioClient(JSON.stringify(policy));
}

/** Keeps one user, who needs no permission to create service accounts, from filling the store. */
function checkSize({ serviceAccounts = [] }: Identities, { parent }: ServiceAccount): void {
  if (parent.kind === "key") return;
  const own = serviceAccounts.filter((each) => each.parent.id === parent.id);
  if (JSON.stringify(own).length <= LIMITS.userServiceAccountsBytesMax) return;
  throw new S3Error("LimitExceeded", {
    message: "The user has too many service accounts, or their policies are too long.",
  });
}

/** Parses an expiry time. Clients send the Unix epoch or Go's zero time to remove the expiry. */
function parseExpiration(text: string, nowMs: number): number | undefined {
  const expiresMs = Math.floor(Date.parse(text) / 1000) * 1000;
  if (expiresMs <= 0) return undefined;
  if (expiresMs > nowMs) return expiresMs;
  throw invalidAdminArgument("The expiration must be a time in the future.");
}

/** Returns the parents that a listing names. The default is the caller's. */
function requestedParents(context: AdminContext): string[] {
  const own = callerName(context) ?? "";
  const names = [...listParameter(context, "user"), ...listParameter(context, "users")]
    .map((name) => name === "" || name === context.caller.accessKeyId ? own : name);
  return names.length > 0 ? names : [own];
}

function findAccount(context: AdminContext, { serviceAccounts }: Identities) {
  const wanted = findQuery(context.request, "accessKey") || context.caller.accessKeyId;
  return serviceAccounts?.find(({ id }) => id === wanted);
}

function requireAccount(context: AdminContext, identities: Identities): ServiceAccount {
  requireParameter(context, "accessKey");
  const account = findAccount(context, identities);
  if (account === undefined) throw new S3Error("XMinioInvalidIAMCredentials");
  return account;
}

function parentName({ users }: Identities, { parent }: ServiceAccount): string | undefined {
  return parent.kind === "key" ? parent.id : users.find(({ id }) => id === parent.id)?.name;
}

/** Merges the policies of the parent and its groups, for display. */
function parentPolicy(identities: Identities, { parent }: ServiceAccount): unknown {
  if (parent.kind === "key") return { Version: "", Statement: null };
  const holders = [
    ...identities.users.filter(({ id }) => id === parent.id),
    ...identities.groups.filter(({ members }) => members.includes(parent.id)),
  ];
  const managed = [...new Set(holders.flatMap((holder) => attachedTo(identities, holder)))]
    .flatMap((policy) => findDefaultVersion(policy) ?? []);
  const Statement = [...holders.flatMap(({ inline }) => inline), ...managed]
    .flatMap((text) => presentPolicy(text).Statement ?? []);
  return { Version: "2012-10-17", Statement };
}

function accountsOf({ users, serviceAccounts = [] }: Identities, name: string): ServiceAccount[] {
  const id = users.find((user) => user.name === name)?.id ?? name;
  return serviceAccounts.filter(({ parent }) => parent.id === id);
}

function summarize({ id, expiresMs }: ServiceAccount): object {
  // Clients show the Unix epoch as "no expiry".
  return { accessKey: id, expiration: new Date(expiresMs ?? 0) };
}

function describe(identities: Identities, account: ServiceAccount): object {
  return {
    accessKey: account.id,
    parentUser: parentName(identities, account),
    accountStatus: account.isActive ? "on" : "off",
    impliedPolicy: account.policy === undefined,
    name: account.name,
    description: account.description,
    expiration: account.expiresMs === undefined ? undefined : new Date(account.expiresMs),
  };
}
