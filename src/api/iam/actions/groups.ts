/** Operations on groups. Members inherit the policies of their groups. */

import type { Group } from "../../access/identities/identities.ts";
import { newEntity } from "../../access/identities/access_keys.ts";
import { type ActionCall, type Actions, change, read, type Result } from "./action.ts";
import {
  conflict,
  describeEntity,
  namedResource,
  page,
  requireNamed,
  requireNew,
  underPath,
  updatedResource,
} from "./entities.ts";
import { pathOf, requireName } from "./input.ts";
import { describeUser, requireWithoutPolicies, userResource } from "./users.ts";

const groupResource = namedResource("Group");

export const GROUP_ACTIONS: Actions = {
  CreateGroup: change(groupResource, createGroup),
  GetGroup: read(groupResource, getGroup),
  ListGroups: read(groupResource, listGroups),
  ListGroupsForUser: read(userResource, listGroupsForUser),
  UpdateGroup: { ...change(groupResource, updateGroup), nextResourceOf: updatedResource("Group") },
  DeleteGroup: change(groupResource, deleteGroup),
  AddUserToGroup: change(groupResource, addUserToGroup),
  RemoveUserFromGroup: change(groupResource, removeUserFromGroup),
};

export function describeGroup(group: Group): Result {
  return describeEntity("Group", group);
}

function createGroup({ input, identities, nowMs, random }: ActionCall): Result {
  const name = requireName(input, "GroupName");
  requireNew(identities.groups, name);
  const group: Group = {
    ...newEntity({ random, nowMs }, "AGPA", name),
    path: pathOf(input),
    inline: [],
    attached: [],
    members: [],
  };
  identities.groups.push(group);
  return { Group: describeGroup(group) };
}

function getGroup({ input, identities }: ActionCall): Result {
  const group = requireNamed(identities.groups, input, "GroupName");
  const users = identities.users.filter(({ id }) => group.members.includes(id));
  return { Group: describeGroup(group), ...page(input, "Users", users.map(describeUser)) };
}

function listGroups({ input, identities }: ActionCall): Result {
  return page(input, "Groups", underPath(input, identities.groups).map(describeGroup));
}

function listGroupsForUser({ input, identities }: ActionCall): Result {
  const user = requireNamed(identities.users, input, "UserName");
  const groups = identities.groups.filter(({ members }) => members.includes(user.id));
  return page(input, "Groups", groups.map(describeGroup));
}

function updateGroup({ input, identities }: ActionCall): void {
  const group = requireNamed(identities.groups, input, "GroupName");
  if (input.has("NewGroupName")) {
    const name = requireName(input, "NewGroupName");
    requireNew(identities.groups.filter((other) => other !== group), name);
    group.name = name;
  }
  if (input.has("NewPath")) group.path = pathOf(input, "NewPath");
}

function deleteGroup({ input, identities }: ActionCall): void {
  const group = requireNamed(identities.groups, input, "GroupName");
  if (group.members.length > 0) {
    throw conflict("Cannot delete entity, must remove users from group first.");
  }
  requireWithoutPolicies(group);
  identities.groups = identities.groups.filter((other) => other !== group);
}

function addUserToGroup({ input, identities }: ActionCall): void {
  const group = requireNamed(identities.groups, input, "GroupName");
  const { id } = requireNamed(identities.users, input, "UserName");
  const members = group.suspendedMembers ?? group.members;
  if (!members.includes(id)) members.push(id);
}

function removeUserFromGroup({ input, identities }: ActionCall): void {
  const group = requireNamed(identities.groups, input, "GroupName");
  const { id: removedId } = requireNamed(identities.users, input, "UserName");
  group.members = group.members.filter((id) => id !== removedId);
  group.suspendedMembers &&= group.suspendedMembers.filter((id) => id !== removedId);
}
