/** Operations on groups. Members inherit the policies of their groups. */

import { describeUser, USER } from "./users.ts";
import { type Actions, actionsAt, actionsOn, type Result } from "./action.ts";
import { type Group, membersOf, removeMember } from "../../access/identities/identities.ts";
import type { Input } from "./input.ts";
import { conflict, page, requireNew, underPath } from "./results.ts";
import {
  describeHolder,
  named,
  newHolder,
  requireWithoutPolicies,
  updateAction,
} from "./entities.ts";

const GROUP = named("Group");

export const GROUP_ACTIONS: Actions = {
  ...actionsAt(GROUP, {
    CreateGroup(call) {
      const name = call.input.requireName("GroupName");
      requireNew(call.identities.groups, name);
      const group = { ...newHolder("Group", name, call), members: [] };
      call.identities.groups.push(group);
      return { Group: describeGroup(group) };
    },
    ListGroups: ({ input, identities }) =>
      page(input, "Groups", underPath(input, identities.groups).map(describerFor(input))),
  }),
  ...actionsOn(GROUP, {
    GetGroup(group, { input, identities }) {
      const members = listMembers(group, input);
      const users = identities.users.filter(({ id }) => members.includes(id));
      return {
        Group: describerFor(input)(group),
        ...page(input, "Users", users.map(describeUser)),
      };
    },
    DeleteGroup(group, { identities }) {
      if (group.members.length > 0) {
        throw conflict("Cannot delete entity, must remove users from group first.");
      }
      requireWithoutPolicies(group);
      identities.groups = identities.groups.filter((other) => other !== group);
    },
    AddUserToGroup(group, call) {
      const { id } = USER.require(call);
      if (!membersOf(group).includes(id)) membersOf(group).push(id);
    },
    RemoveUserFromGroup: (group, call) => removeMember(group, USER.require(call).id),
  }),
  ...updateAction("Group", GROUP),
  ...actionsOn(USER, {
    ListGroupsForUser(user, { input, identities }) {
      const groups = identities.groups.filter((it) => listMembers(it, input).includes(user.id));
      return page(input, "Groups", groups.map(describerFor(input)));
    },
  }),
};

/**
 * IAM has no disabled groups, so such a group appears to have no members. With the extension
 * `WithDisabled`, which the console sends, it has its members and the element `IsDisabled`.
 */
function listMembers(group: Group, input: Input): readonly string[] {
  return input.has("WithDisabled") ? membersOf(group) : group.members;
}

function describerFor(input: Input): (group: Group) => Result {
  if (!input.has("WithDisabled")) return describeGroup;
  return (group) => ({ ...describeGroup(group), IsDisabled: group.suspendedMembers !== undefined });
}

export function describeGroup(group: Group): Result {
  return describeHolder("Group", group);
}
