/** Adds MinIO's identities to zs3's, so that clients keep their credentials and permissions. */

import { type Draft, newEntity } from "../../../api/access/identities/access_keys.ts";
import {
  type AccessKey,
  type Group,
  removeUser,
  type User,
} from "../../../api/access/identities/identities.ts";
import { seal } from "../../../api/access/identities/secret_box.ts";
import { findAttachableArn, putPolicy } from "../../../api/access/named_policies.ts";
import type { MinioHolder, MinioKey, MinioUsers } from "./users.ts";

/**
 * Overwrites the entries that have the same names as MinIO's. With `deletes`, also removes the
 * users, groups and service accounts that MinIO does not have.
 */
export function mergeUsers(found: MinioUsers, draft: Draft, deletes: boolean): void {
  const { identities } = draft;
  const isIn = (all: readonly MinioHolder[], name: string) =>
    found.skipped.has(name) || all.some((one) => one.name === name);
  for (const user of identities.users) {
    // Earlier releases imported each of the administrator's service accounts as a user.
    const isReplaced = found.accounts.some(({ id }) => id === user.name && id === user.keys[0]?.id);
    if (isReplaced || (deletes && !isIn(found.users, user.name))) removeUser(identities, user);
  }
  if (deletes) identities.groups = identities.groups.filter(({ name }) => isIn(found.groups, name));

  for (const [name, text] of found.policies) putPolicy(draft, name, text);
  const holderOf = ({ policies }: MinioHolder) => ({
    inline: [],
    attached: policies.flatMap((name) => findAttachableArn(draft, name) ?? []),
  });
  for (const user of found.users) {
    const key = toAccessKey(draft, user.key);
    const keys = [key.isActive ? key : { ...key, isSuspended: true as const }];
    upsert<User>(identities.users, newEntity(draft, "AIDA", user.name), {
      ...holderOf(user),
      keys,
    });
  }
  for (const group of found.groups) {
    const ids = identities.users.filter(({ name }) => group.members.includes(name))
      .map(({ id }) => id);
    upsert<Group>(identities.groups, newEntity(draft, "AGPA", group.name), {
      ...holderOf(group),
      members: group.isDisabled ? [] : ids,
      suspendedMembers: group.isDisabled ? ids : undefined,
    });
  }
  mergeAccounts(found, draft, deletes);
}

/** Replaces the service accounts of the imported users, so that revoked ones stop working. */
function mergeAccounts(found: MinioUsers, draft: Draft, deletes: boolean): void {
  const { identities } = draft;
  const userIds = new Map(
    identities.users.filter(({ name }) => found.users.some((user) => user.name === name))
      .map(({ name, id }) => [name, id]),
  );
  const parentIds = new Set(userIds.values());
  const imported = found.accounts.map(({ parent, ...account }) => {
    const id = userIds.get(parent);
    return {
      ...account,
      ...toAccessKey(draft, account),
      parent: id === undefined
        ? { kind: "key", id: parent } as const
        : { kind: "user", id } as const,
    };
  });
  const others = (identities.serviceAccounts ?? []).filter(({ id, parent }) => {
    if (imported.some((account) => account.id === id)) return false;
    return parent.kind === "user" ? !parentIds.has(parent.id) : !deletes || found.skipped.has(id);
  });
  identities.serviceAccounts = [...others, ...imported];
}

function toAccessKey({ dataKey, nowMs }: Draft, { id, secret, isActive }: MinioKey): AccessKey {
  return { id, isActive, createdMs: nowMs, secret: seal(dataKey, secret, id) };
}

/** Updates the entry that has the entity's name, or adds the entity. */
function upsert<T extends User | Group>(
  all: T[],
  entity: ReturnType<typeof newEntity>,
  fields: Omit<T, keyof typeof entity>,
): void {
  const existing = all.find(({ name }) => name === entity.name);
  if (existing === undefined) all.push({ ...entity, ...fields } as T);
  else Object.assign(existing, fields);
}
