/** Manages IAM users, groups and access keys. */

import type { Client } from "./client.ts";
import { call, list } from "./iam_call.ts";
import { type Holder, removePolicies } from "./policies.ts";
import { childOf, textOf } from "./xml.ts";

/** A user or a group. */
export interface Entity {
  readonly name: string;
  readonly created: Date;
}

export interface AccessKey {
  readonly id: string;
  readonly created: Date;
  readonly isActive: boolean;
}

/** A newly created access key. The server returns the secret key only once. */
export interface NewAccessKey {
  readonly id: string;
  readonly secret: string;
}

export async function listEntities(
  client: Client,
  kind: "User" | "Group",
): Promise<readonly Entity[]> {
  return (await list(client, `List${kind}s`, `${kind}s`, {})).map((entity) => ({
    name: textOf(entity, `${kind}Name`),
    created: new Date(textOf(entity, "CreateDate")),
  })).sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

export async function createEntity(client: Client, { kind, name }: Holder): Promise<void> {
  await call(client, `Create${kind}`, { [`${kind}Name`]: name });
}

/** Deletes a user. IAM requires removing its access keys, policies and group memberships first. */
export async function deleteUser(client: Client, name: string): Promise<void> {
  for (const { id } of await listKeys(client, name)) await deleteKey(client, name, id);
  await removePolicies(client, { kind: "User", name });
  for (const group of await listGroupsOf(client, name)) await setMember(client, group, name, false);
  await call(client, "DeleteUser", { UserName: name });
}

/** Deletes a group. IAM requires removing its members and policies first. */
export async function deleteGroup(client: Client, name: string): Promise<void> {
  for (const user of await listMembers(client, name)) await setMember(client, name, user, false);
  await removePolicies(client, { kind: "Group", name });
  await call(client, "DeleteGroup", { GroupName: name });
}

export async function listGroupsOf(client: Client, user: string): Promise<readonly string[]> {
  const groups = await list(client, "ListGroupsForUser", "Groups", { UserName: user });
  return groups.map((group) => textOf(group, "GroupName"));
}

export async function listMembers(client: Client, group: string): Promise<readonly string[]> {
  const users = await list(client, "GetGroup", "Users", { GroupName: group });
  return users.map((user) => textOf(user, "UserName"));
}

export async function setMember(
  client: Client,
  group: string,
  user: string,
  isMember: boolean,
): Promise<void> {
  const action = isMember ? "AddUserToGroup" : "RemoveUserFromGroup";
  await call(client, action, { GroupName: group, UserName: user });
}

/** Returns the name of the signed-in IAM user, or undefined for configured credentials. */
export async function findOwnUser(client: Client): Promise<string | undefined> {
  // This STS operation needs no permission, and the server accepts it at IAM's endpoint.
  const identity = await call(client, "GetCallerIdentity", { Version: "2011-06-15" });
  const arn = textOf(identity, "Arn");
  // Configured credentials use their access key as both the ID and the name.
  if (arn.endsWith(`/${textOf(identity, "UserId")}`)) return undefined;
  return arn.split("/").at(-1)?.replaceAll("%2F", "/");
}

export async function listKeys(client: Client, user: string): Promise<readonly AccessKey[]> {
  const members = await list(client, "ListAccessKeys", "AccessKeyMetadata", { UserName: user });
  return members.map((key) => ({
    id: textOf(key, "AccessKeyId"),
    created: new Date(textOf(key, "CreateDate")),
    isActive: textOf(key, "Status") === "Active",
  }));
}

export async function createKey(client: Client, user: string): Promise<NewAccessKey> {
  const result = await call(client, "CreateAccessKey", { UserName: user });
  const key = childOf(result, "AccessKey");
  return { id: textOf(key, "AccessKeyId"), secret: textOf(key, "SecretAccessKey") };
}

export async function switchKey(
  client: Client,
  user: string,
  { id, isActive }: AccessKey,
): Promise<void> {
  const Status = isActive ? "Inactive" : "Active";
  await call(client, "UpdateAccessKey", { UserName: user, AccessKeyId: id, Status });
}

export async function deleteKey(client: Client, user: string, id: string): Promise<void> {
  await call(client, "DeleteAccessKey", { UserName: user, AccessKeyId: id });
}
