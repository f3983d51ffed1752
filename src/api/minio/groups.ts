/** The calls of `mc admin group`. */

import { S3Error } from "../../base/errors.ts";
import { newEntity } from "../access/identities/access_keys.ts";
import { type AdminCall, requireParameter } from "./call.ts";
import {
  changeIdentities,
  checkName,
  isEnabling,
  namesOf,
  readIdentities,
  requireGroup,
  requireUser,
} from "./identity_calls.ts";
import { membersOf } from "../access/identities/identities.ts";
import { findString, listStrings, parseFields } from "../protocol/json_body.ts";
import { policyNames } from "../access/named_policies.ts";

/** Adds members and creates the group if necessary, or removes members, or removes the group. */
export async function update(call: AdminCall): Promise<void> {
  const fields = parseFields(call.body);
  const name = findString(fields, "group") ?? "";
  const names = listStrings(fields, "members");
  const isRemoval = fields["isRemove"] === true;
  checkName(name);
  await changeIdentities(call, (draft) => {
    const { identities } = draft;
    const ids = names.map((member) => requireUser(identities, member).id);
    if (!isRemoval && !identities.groups.some((group) => group.name === name)) {
      const entity = newEntity(draft, "AGPA", name);
      identities.groups.push({ ...entity, inline: [], attached: [], members: [] });
    }
    const group = requireGroup(identities, name);
    const members = membersOf(group);
    if (isRemoval && ids.length === 0) {
      if (members.length > 0) throw new S3Error("XMinioAdminGroupNotEmpty");
      identities.groups = identities.groups.filter((other) => other !== group);
      return;
    }
    group[group.suspendedMembers === undefined ? "members" : "suspendedMembers"] = isRemoval
      ? members.filter((id) => !ids.includes(id))
      : [...new Set([...members, ...ids])];
  });
}

export async function get(call: AdminCall): Promise<unknown> {
  const identities = await readIdentities(call);
  const group = requireGroup(identities, requireParameter(call, "group"));
  const members = new Set(membersOf(group));
  return {
    name: group.name,
    status: group.suspendedMembers === undefined ? "enabled" : "disabled",
    members: namesOf(identities.users.filter(({ id }) => members.has(id))),
    policy: policyNames(identities, group.attached).join(),
    updatedAt: new Date(group.createdMs),
  };
}

export async function list(call: AdminCall): Promise<unknown> {
  return namesOf((await readIdentities(call)).groups);
}

export async function setStatus(call: AdminCall): Promise<void> {
  const isEnabled = isEnabling(call);
  await changeIdentities(call, ({ identities }) => {
    const group = requireGroup(identities, requireParameter(call, "group"));
    // A node of an earlier version adds to `members` even while the group is disabled.
    const members = [...new Set([...group.members, ...membersOf(group)])];
    group.members = isEnabled ? members : [];
    group.suspendedMembers = isEnabled ? undefined : members;
  });
}
