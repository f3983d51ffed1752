/**
 * Plans the extension `WithParts` of DeleteUser, DeleteGroup and DeletePolicy. IAM deletes only an
 * entity that has no parts left, and a client that removes them one by one can be refused halfway.
 */

import { membersOf, policyArn } from "../../access/identities/identities.ts";
import type { ActionCall } from "./action.ts";
import { Input, invalid } from "./input.ts";
import { requirePolicy } from "./policies.ts";
import { conflict, requireNamed } from "./results.ts";

/** An IAM operation with its parameters. */
export interface Step {
  readonly name: string;
  readonly input: Input;
}

type Call = Pick<ActionCall, "input" | "identities" | "caller">;

const PLANS = new Map([
  ["DeleteUser", planUser],
  ["DeleteGroup", planGroup],
  ["DeletePolicy", planPolicy],
]);

/**
 * Returns the operations that must precede the operation `name`. Throws NoSuchEntity and
 * ValidationError.
 */
export function planRemovals(name: string, call: Call): Step[] {
  const plan = PLANS.get(name);
  if (plan === undefined) return [];
  const value = call.input.get("WithParts") ?? "false";
  if (value === "" || value === "true") return plan(call);
  if (value === "false") return [];
  throw invalid("WithParts must be true, false or empty.");
}

function planUser({ input, identities, caller }: Call): Step[] {
  const user = requireNamed(identities.users, input, "UserName");
  const { id, name: UserName } = user;
  if (caller.identity?.kind === "user" && caller.identity.id === id) {
    throw conflict(`You are signed in as ${UserName}. Sign in as another administrator first.`);
  }
  return [
    ...user.keys.map((key) => stepOf("DeleteAccessKey", { UserName, AccessKeyId: key.id })),
    ...user.attached.map((PolicyArn) => stepOf("DetachUserPolicy", { UserName, PolicyArn })),
    ...user.inline.map(({ name }) => stepOf("DeleteUserPolicy", { UserName, PolicyName: name })),
    ...identities.groups.filter((group) => membersOf(group).includes(id))
      .map(({ name }) => stepOf("RemoveUserFromGroup", { UserName, GroupName: name })),
  ];
}

function planGroup({ input, identities }: Call): Step[] {
  const group = requireNamed(identities.groups, input, "GroupName");
  const GroupName = group.name;
  const members = new Set(membersOf(group));
  return [
    ...identities.users.filter(({ id }) => members.has(id))
      .map(({ name }) => stepOf("RemoveUserFromGroup", { GroupName, UserName: name })),
    ...group.attached.map((PolicyArn) => stepOf("DetachGroupPolicy", { GroupName, PolicyArn })),
    ...group.inline.map(({ name }) => stepOf("DeleteGroupPolicy", { GroupName, PolicyName: name })),
  ];
}

/** Never removes a permissions boundary, because that would widen its holder's permissions. */
function planPolicy({ input, identities }: Call): Step[] {
  const policy = requirePolicy(identities, input);
  const PolicyArn = policyArn(policy);
  const holders = { User: identities.users, Group: identities.groups, Role: identities.roles };
  return [
    ...policy.versions.filter(({ id }) => id !== policy.defaultVersion)
      .map(({ id }) => stepOf("DeletePolicyVersion", { PolicyArn, VersionId: id })),
    ...Object.entries(holders).flatMap(([noun, all]) =>
      all.filter(({ attached }) => attached.includes(PolicyArn))
        .map(({ name }) => stepOf(`Detach${noun}Policy`, { PolicyArn, [`${noun}Name`]: name }))
    ),
  ];
}

function stepOf(name: string, parameters: Readonly<Record<string, string>>): Step {
  return { name, input: new Input(Object.entries(parameters)) };
}
