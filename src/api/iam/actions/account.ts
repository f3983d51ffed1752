/** Operations that describe the whole account. */

import { attachedTo, type Holder, type Identities } from "../../access/identities/identities.ts";
import { type ActionCall, actionsAt, type Result } from "./action.ts";
import { describeGroup } from "./groups.ts";
import { describeAttached } from "./entity_policies.ts";
import { describePolicy, describeVersion } from "./policies.ts";
import { describeRole } from "./roles.ts";
import { describeUser } from "./users.ts";
import type { Noun } from "./entities.ts";

export const ACCOUNT_ACTIONS = actionsAt({ resourceOf: () => "*" }, {
  GetAccountAuthorizationDetails: getAccountAuthorizationDetails,
  GetAccountSummary: ({ identities }) => ({
    SummaryMap: {
      Users: identities.users.length,
      Groups: identities.groups.length,
      Roles: identities.roles.length,
      Policies: identities.policies.length,
      Providers: identities.providers.length,
    },
  }),
});

function getAccountAuthorizationDetails({ input, identities }: ActionCall): Result {
  const filter = input.list("Filter");
  const ifWanted = <T>(kind: string, items: readonly T[]) =>
    filter.length === 0 || filter.includes(kind) ? items : [];
  const { users, groups, roles, policies } = identities;
  return {
    UserDetailList: ifWanted("User", users).map((user) => ({
      ...describeUser(user),
      ...describePolicies(identities, "User", user),
      GroupList: groups.filter(({ members }) => members.includes(user.id)).map(({ name }) => name),
    })),
    GroupDetailList: ifWanted("Group", groups).map((group) => ({
      ...describeGroup(group),
      ...describePolicies(identities, "Group", group),
    })),
    RoleDetailList: ifWanted("Role", roles).map((role) => ({
      ...describeRole(role),
      ...describePolicies(identities, "Role", role),
      InstanceProfileList: [],
    })),
    Policies: ifWanted("LocalManagedPolicy", policies).map((policy) => ({
      ...describePolicy(identities, policy),
      PolicyVersionList: policy.versions.map((version) => describeVersion(policy, version)),
    })),
    IsTruncated: false,
  };
}

function describePolicies(identities: Identities, noun: Noun, holder: Holder): Result {
  const own = holder.inline.map(({ name, document }) => ({
    PolicyName: name,
    PolicyDocument: document,
  }));
  const AttachedManagedPolicies = attachedTo(identities, holder).map(describeAttached);
  return { [`${noun}PolicyList`]: own, AttachedManagedPolicies };
}
