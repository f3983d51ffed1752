/**
 * Operations on roles. A role is a set of permissions that callers assume temporarily through STS.
 */

import {
  parsePolicy,
  principalNames,
  refuseAmbiguousPrincipals,
} from "../../access/policy/policy.ts";
import { idsOf, type Role } from "../../access/identities/identities.ts";
import { newEntity } from "../../access/identities/access_keys.ts";
import { type ActionCall, type Actions, change, read, type Result } from "./action.ts";
import { boundaryActions, describeBoundary, findBoundary } from "./boundaries.ts";
import {
  describeEntity,
  describeTags,
  namedResource,
  page,
  requireNamed,
  requireNew,
  underPath,
} from "./entities.ts";
import { pathOf, requireDocument, requireRoleName, secondsOf, tagsOf } from "./input.ts";
import { emptyList, requireWithoutPolicies } from "./users.ts";

const ROLE_SECONDS: readonly [number, number] = [3600, 43_200];

const roleResource = namedResource("Role");

export const ROLE_ACTIONS: Actions = {
  CreateRole: change(roleResource, createRole),
  GetRole: read(roleResource, getRole),
  ListRoles: read(roleResource, listRoles),
  UpdateRole: change(roleResource, updateRole),
  UpdateAssumeRolePolicy: change(roleResource, updateAssumeRolePolicy),
  DeleteRole: change(roleResource, deleteRole),
  ListInstanceProfilesForRole: read(roleResource, emptyList("InstanceProfiles")),
  ...boundaryActions("Role", roleResource),
};

export function describeRole(role: Role): Result {
  return {
    ...describeEntity("Role", role),
    AssumeRolePolicyDocument: role.trust,
    Description: role.description || undefined,
    MaxSessionDuration: role.sessionSecondsMax,
    PermissionsBoundary: describeBoundary(role),
    Tags: describeTags(role.tags),
  };
}

function createRole(call: ActionCall): Result {
  const { input, identities, nowMs, random } = call;
  const name = requireRoleName(input, "RoleName");
  requireNew(identities.roles, name);
  const role: Role = {
    ...newEntity({ random, nowMs }, "AROA", name),
    path: pathOf(input),
    tags: tagsOf(input),
    description: input.get("Description") ?? "",
    ...requireTrust(call, "AssumeRolePolicyDocument"),
    sessionSecondsMax: secondsOf(input, "MaxSessionDuration", ROLE_SECONDS[0], ROLE_SECONDS),
    inline: [],
    attached: [],
    boundary: findBoundary(call),
  };
  identities.roles.push(role);
  return { Role: describeRole(role) };
}

function getRole({ input, identities }: ActionCall): Result {
  return { Role: describeRole(requireNamed(identities.roles, input, "RoleName")) };
}

function listRoles({ input, identities }: ActionCall): Result {
  return page(input, "Roles", underPath(input, identities.roles).map(describeRole));
}

function updateRole({ input, identities }: ActionCall): void {
  const role = requireNamed(identities.roles, input, "RoleName");
  role.description = input.get("Description") ?? role.description;
  const { sessionSecondsMax } = role;
  role.sessionSecondsMax = secondsOf(input, "MaxSessionDuration", sessionSecondsMax, ROLE_SECONDS);
}

function updateAssumeRolePolicy(call: ActionCall): void {
  const role = requireNamed(call.identities.roles, call.input, "RoleName");
  Object.assign(role, requireTrust(call, "PolicyDocument"));
}

function requireTrust(
  { input, identities, isConfigured }: ActionCall,
  parameter: string,
): Pick<Role, "trust" | "trustedIds"> {
  const trust = requireDocument(input, parameter, "trust");
  const parsed = parsePolicy(trust, { kind: "trust" });
  const trustedIds = idsOf(identities, principalNames(parsed), isConfigured);
  refuseAmbiguousPrincipals(trustedIds, parsed, "MalformedPolicyDocument");
  return { trust, trustedIds };
}

function deleteRole({ input, identities }: ActionCall): void {
  const role = requireNamed(identities.roles, input, "RoleName");
  requireWithoutPolicies(role);
  identities.roles = identities.roles.filter((other) => other !== role);
}
