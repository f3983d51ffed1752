/** Manages IAM users, groups and access keys. */

import { ALL_KEYS } from "../../../api/access/member_users.ts";
import { call, list, WITH_PARTS } from "./iam_call.ts";
import type { Holder } from "./policies.ts";
import { childOf, textOf } from "./xml.ts";

/** A user or a group. */
export interface Entity {
  readonly name: string;
  readonly created: Date;
  /** Whether all access keys of this user are inactive, or `mc admin` has disabled this group. */
  readonly isDisabled: boolean;
  /** The ARN of a user's permissions boundary, or "". */
  readonly boundary: string;
}

export interface AccessKey {
  readonly id: string;
  readonly created: Date;
  readonly isActive: boolean;
  readonly isServiceAccount: boolean;
  /** Whether this is a service account that resumes when its user has an active access key. */
  readonly isSuspended: boolean;
  /** The end of a service account that has one, and whether the server has reached it. */
  readonly expires: Date | undefined;
  readonly isExpired: boolean;
  /** The times of the last request and of the last stored object, if they are known. */
  readonly lastUse: Date | undefined;
  readonly lastWrite: Date | undefined;
}

/** A newly created access key. The server returns the secret key only once. */
export interface NewAccessKey {
  readonly id: string;
  readonly secret: string;
}

/** The parameter with which the server reports what is disabled, and the members of such groups. */
const WITH_DISABLED = { WithDisabled: "" };

export async function listEntities(kind: "User" | "Group"): Promise<readonly Entity[]> {
  return (await list(`List${kind}s`, `${kind}s`, WITH_DISABLED)).map((entity) => ({
    name: textOf(entity, `${kind}Name`),
    created: new Date(textOf(entity, "CreateDate")),
    isDisabled: textOf(entity, "IsDisabled") === "true",
    boundary: textOf(childOf(entity, "PermissionsBoundary"), "PermissionsBoundaryArn"),
  })).sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** Reads the list of users, so that the dialog needs no further permission. */
export async function findBoundary(user: string): Promise<string | undefined> {
  return (await listEntities("User")).find(({ name }) => name === user)?.boundary;
}

export async function isGroupDisabled(group: string): Promise<boolean> {
  return (await listEntities("Group")).some(({ name, isDisabled }) => name === group && isDisabled);
}

export async function createEntity({ kind, name }: Holder): Promise<void> {
  await call(`Create${kind}`, { [`${kind}Name`]: name });
}

/** Deletes a user or a group with its access keys, policies and memberships. */
export async function deleteEntity({ kind, name }: Holder): Promise<void> {
  await call(`Delete${kind}`, { [`${kind}Name`]: name, ...WITH_PARTS });
}

export async function listGroupsOf(user: string): Promise<readonly string[]> {
  const groups = await list("ListGroupsForUser", "Groups", { UserName: user, ...WITH_DISABLED });
  return groups.map((group) => textOf(group, "GroupName"));
}

export async function listMembers(group: string): Promise<readonly string[]> {
  const users = await list("GetGroup", "Users", { GroupName: group, ...WITH_DISABLED });
  return users.map((user) => textOf(user, "UserName"));
}

export async function setMember(group: string, user: string, isMember: boolean): Promise<void> {
  const action = isMember ? "AddUserToGroup" : "RemoveUserFromGroup";
  await call(action, { GroupName: group, UserName: user });
}

/** Returns the name of the signed-in IAM user, or undefined for configured credentials. */
export async function findOwnUser(): Promise<string | undefined> {
  // This STS operation needs no permission, and the server accepts it at IAM's endpoint.
  const identity = await call("GetCallerIdentity", { Version: "2011-06-15" });
  const arn = textOf(identity, "Arn");
  // Configured credentials use their access key as both the ID and the name.
  if (arn.endsWith(`/${textOf(identity, "UserId")}`)) return undefined;
  return arn.split("/").at(-1)?.replaceAll("%2F", "/");
}

export async function listKeys(user: string): Promise<readonly AccessKey[]> {
  const members = await list("ListAccessKeys", "AccessKeyMetadata", {
    UserName: user,
    ...ALL_KEYS,
  });
  return members.map((key) => ({
    id: textOf(key, "AccessKeyId"),
    created: new Date(textOf(key, "CreateDate")),
    isActive: textOf(key, "Status") === "Active",
    isServiceAccount: textOf(key, "IsServiceAccount") === "true",
    isSuspended: textOf(key, "IsSuspended") === "true",
    expires: findDate(textOf(key, "Expiration")),
    isExpired: textOf(key, "IsExpired") === "true",
    lastUse: findDate(textOf(key, "LastUsedDate")),
    lastWrite: findDate(textOf(key, "LastWriteDate")),
  }));
}

/** Returns a warning if a new or activated access key of the user resumes its service accounts. */
export async function findResumed(user: string): Promise<readonly string[]> {
  const ids = (await listKeys(user)).filter((key) => key.isSuspended).map(({ id }) => id);
  return ids.length === 0 ? [] : [
    `These service accounts work again once ${user} has an active access key: ${ids.join(", ")}.`,
  ];
}

function findDate(text: string): Date | undefined {
  return text === "" ? undefined : new Date(text);
}

export async function createKey(user: string): Promise<NewAccessKey> {
  return parseNewKey(await call("CreateAccessKey", { UserName: user }));
}

/** Parses the result of CreateAccessKey. */
export function parseNewKey(result: Element): NewAccessKey {
  const key = childOf(result, "AccessKey");
  return { id: textOf(key, "AccessKeyId"), secret: textOf(key, "SecretAccessKey") };
}

export async function switchKey(user: string, key: AccessKey): Promise<void> {
  const { id, isActive, isSuspended } = key;
  const Status = isActive || isSuspended ? "Inactive" : "Active";
  await call("UpdateAccessKey", { UserName: user, AccessKeyId: id, Status, ...ALL_KEYS });
}

export async function deleteKey(user: string, id: string): Promise<void> {
  await call("DeleteAccessKey", { UserName: user, AccessKeyId: id, ...ALL_KEYS });
}
