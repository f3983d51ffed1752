/**
 * Operations on roles. A role is a set of permissions that callers assume temporarily through STS.
 */

import {
  parsePolicy,
  principalNames,
  refuseAmbiguousPrincipals,
} from "../../access/policy/policy.ts";
import { idsOf, type Role } from "../../access/identities/identities.ts";
import { type ActionCall, type Actions, actionsAt, actionsOn, type Result } from "./action.ts";
import {
  boundaryActions,
  describeHolder,
  findBoundary,
  named,
  newHolder,
  requireWithoutPolicies,
} from "./entities.ts";
import { invalid } from "./input.ts";
import { page, requireNew, underPath } from "./results.ts";
import { emptyList } from "./users.ts";

const ROLE_SECONDS: readonly [number, number] = [3600, 43_200];

export const ROLE = named("Role");

export const ROLE_ACTIONS: Actions = {
  ...actionsAt(ROLE, {
    CreateRole(call) {
      const { input, identities } = call;
      const name = input.requireRoleName("RoleName");
      requireNew(identities.roles, name);
      const role: Role = {
        ...newHolder("Role", name, call),
        tags: input.tags(),
        description: input.get("Description") ?? "",
        ...requireTrust(call, "AssumeRolePolicyDocument"),
        sessionSecondsMax: input.seconds("MaxSessionDuration", ROLE_SECONDS[0], ROLE_SECONDS),
        boundary: findBoundary(call),
      };
      identities.roles.push(role);
      return { Role: describeRole(role) };
    },
    ListRoles: ({ input, identities }) =>
      page(input, "Roles", underPath(input, identities.roles).map(describeRole)),
    ListInstanceProfilesForRole: emptyList("InstanceProfiles"),
  }),
  ...actionsOn(ROLE, {
    GetRole: (role) => ({ Role: describeRole(role) }),
    UpdateRole(role, { input }) {
      role.description = input.get("Description") ?? role.description;
      const { sessionSecondsMax } = role;
      role.sessionSecondsMax = input.seconds("MaxSessionDuration", sessionSecondsMax, ROLE_SECONDS);
      return {}; // The AWS SDK for Go requires the empty element UpdateRoleResult.
    },
    UpdateRoleDescription(role, { input }) {
      const description = input.get("Description");
      if (description === undefined) throw invalid("The parameter Description is missing.");
      role.description = description;
      return { Role: describeRole(role) };
    },
    UpdateAssumeRolePolicy(role, call) {
      Object.assign(role, requireTrust(call, "PolicyDocument"));
    },
    DeleteRole(role, { identities }) {
      requireWithoutPolicies(role);
      identities.roles = identities.roles.filter((other) => other !== role);
    },
  }),
  ...boundaryActions("Role", ROLE),
};

export function describeRole(role: Role): Result {
  return describeHolder("Role", role, {
    AssumeRolePolicyDocument: role.trust,
    Description: role.description || undefined,
    MaxSessionDuration: role.sessionSecondsMax,
  });
}

function requireTrust(
  { input, identities, isConfigured }: ActionCall,
  parameter: string,
): Pick<Role, "trust" | "trustedIds"> {
  const trust = input.requireDocument(parameter, "trust");
  const parsed = parsePolicy(trust, { kind: "trust" });
  const trustedIds = idsOf(identities, principalNames(parsed), isConfigured);
  refuseAmbiguousPrincipals(trustedIds, parsed, "MalformedPolicyDocument");
  return { trust, trustedIds };
}
