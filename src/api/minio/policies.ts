/** The calls of `mc admin policy`. */

import { S3Error } from "../../base/errors.ts";
import { findQuery } from "../../base/http/incoming_request.ts";
import type { Draft } from "../access/identities/access_keys.ts";
import {
  findManagedPolicy,
  type Holder,
  type Identities,
  policyArn,
  type PolicyText,
} from "../access/identities/identities.ts";
import { type AdminCall, invalidAdminArgument, listParameter, requireParameter } from "./call.ts";
import {
  changeIdentities,
  checkName,
  groupsOf,
  namesOf,
  readIdentities,
  requireGroup,
  requireUser,
} from "./identity_calls.ts";
import { findString, listStrings, parseFields } from "../protocol/json_body.ts";
import {
  CANNED_POLICIES,
  findAttachableArn,
  findDefaultVersion,
  findNamedPolicy,
  fromMinioClient,
  policyNames,
  putPolicy,
} from "../access/named_policies.ts";

/** Creates or replaces a policy. */
export async function add(call: AdminCall): Promise<void> {
  const name = requireParameter(call, "name");
  checkName(name);
  if (name.includes(",")) throw invalidAdminArgument("A policy's name must not contain a comma.");
  const text = fromMinioClient(JSON.stringify(parseFields(call.body)));
  await changeIdentities(call, (draft) => putPolicy(draft, name, text));
}

export async function get(call: AdminCall): Promise<unknown> {
  const described = describePolicy(await readIdentities(call), requireParameter(call, "name"));
  return findQuery(call.request, "v") === "2" ? described : described.Policy;
}

export async function list(call: AdminCall): Promise<unknown> {
  const identities = await readIdentities(call);
  const names = [...CANNED_POLICIES.keys(), ...namesOf(identities.policies)];
  return Object.fromEntries(names.map((name) => [name, describePolicy(identities, name).Policy]));
}

/** Removes a policy. As in MinIO, a missing policy is not an error. */
export async function remove(call: AdminCall): Promise<void> {
  const name = requireParameter(call, "name");
  await changeIdentities(call, ({ identities }) => {
    const { users, groups, roles, policies } = identities;
    const policy = policies.find((each) => each.name === name);
    if (policy === undefined) {
      if (!CANNED_POLICIES.has(name) && findNamedPolicy(identities, name) === undefined) return;
      throw invalidAdminArgument(`The policy ${name} is built in and cannot be removed.`);
    }
    const arn = policyArn(policy);
    const isUsed = [...users, ...groups, ...roles]
      .some(({ attached, boundary }) => attached.includes(arn) || boundary === arn);
    if (isUsed) throw new S3Error("XMinioIAMPolicyInUse");
    identities.policies = policies.filter((other) => other !== policy);
  });
}

export async function attach(call: AdminCall): Promise<unknown> {
  const policiesAttached = await changeAttached(call, (attached, arns) => attached.union(arns));
  return { policiesAttached, updatedAt: new Date(call.services.clock.now()) };
}

export async function detach(call: AdminCall): Promise<unknown> {
  const policiesDetached = await changeAttached(call, (all, arns) => all.difference(arns));
  return { policiesDetached, updatedAt: new Date(call.services.clock.now()) };
}

/** Replaces all attached policies. This is the call of the older `mc admin policy set`. */
export async function set(call: AdminCall): Promise<void> {
  const name = requireParameter(call, "userOrGroup");
  const names = (findQuery(call.request, "policyName") ?? "").split(",")
    .map((each) => each.trim()).filter((each) => each !== "");
  const requireHolder = findQuery(call.request, "isGroup") === "true" ? requireGroup : requireUser;
  await changeIdentities(call, (draft) => {
    requireHolder(draft.identities, name).attached = [...requireArns(draft, names)];
  });
}

/** Lists the policies of the given users and groups, and the holders of the given policies. */
export async function listUses(call: AdminCall): Promise<unknown> {
  const identities = await readIdentities(call);
  const { users, groups } = identities;
  const select = <T extends Holder>(all: readonly T[], parameter: string) =>
    listParameter(call, parameter).sort().flatMap((name) => all.find((e) => e.name === name) ?? []);
  const mappingsOf = (some: readonly Holder[]) =>
    some.filter(({ attached }) => attached.length > 0)
      .map(({ name, attached }) => ({ group: name, policies: policyNames(identities, attached) }));
  const userMappings = select(users, "user").map((user) => ({
    user: user.name,
    policies: policyNames(identities, user.attached),
    memberOfMappings: mappingsOf(groupsOf(identities, user)),
  })).filter(({ policies, memberOfMappings }) => policies.length + memberOfMappings.length > 0);

  const wanted = listParameter(call, "policy");
  const isAll = ["user", "group", "policy"].every((name) => !findQuery(call.request, name));
  const used = new Set([...users, ...groups].flatMap(({ attached }) => attached));
  const policyMappings = [...used].flatMap((arn) => findManagedPolicy(identities, arn) ?? [])
    .filter(({ name }) => isAll || wanted.includes(name)).sort((a, b) => a.name < b.name ? -1 : 1)
    .map((policy) => {
      const has = ({ attached }: Holder) => attached.includes(policyArn(policy));
      const holders = (all: readonly Holder[]) => all.some(has) ? namesOf(all.filter(has)) : null;
      return { policy: policy.name, users: holders(users), groups: holders(groups) };
    });
  const timestamp = new Date(call.services.clock.now());
  const groupMappings = mappingsOf(select(groups, "group"));
  return { timestamp, userMappings, groupMappings, policyMappings };
}

/** Returns a policy as it was given, except that a single statement becomes a list. */
export function presentPolicy({ source, document }: PolicyText) {
  const policy = JSON.parse(source ?? document);
  return "Statement" in policy ? { ...policy, Statement: [policy.Statement].flat() } : policy;
}

/** Applies an attachment or detachment, and returns the names of the policies that it affected. */
function changeAttached(
  call: AdminCall,
  combine: (attached: Set<string>, arns: Set<string>) => Set<string>,
): Promise<string[]> {
  const fields = parseFields(call.body);
  const names = listStrings(fields, "policies");
  const user = findString(fields, "user");
  const group = findString(fields, "group");
  if (names.length === 0 || (user === undefined) === (group === undefined)) {
    throw invalidAdminArgument("Name at least one policy, and either a user or a group.");
  }
  return changeIdentities(call, (draft) => {
    const holder = user === undefined
      ? requireGroup(draft.identities, group ?? "")
      : requireUser(draft.identities, user);
    const before = new Set(holder.attached);
    const after = combine(before, requireArns(draft, names));
    const changed = after.symmetricDifference(before);
    if (changed.size === 0) throw new S3Error("XMinioAdminPolicyChangeAlreadyApplied");
    holder.attached = [...after];
    return policyNames(draft.identities, [...changed]);
  });
}

function requireArns(draft: Draft, names: readonly string[]): Set<string> {
  return new Set(names.map((name) => findAttachableArn(draft, name) ?? noSuchPolicy()));
}

function describePolicy(identities: Identities, name: string) {
  const policy = findNamedPolicy(identities, name);
  const version = policy && findDefaultVersion(policy);
  const document = version?.document ?? CANNED_POLICIES.get(name) ?? noSuchPolicy();
  return {
    PolicyName: name,
    Policy: presentPolicy(version ?? { document }),
    CreateDate: policy && new Date(policy.createdMs),
    UpdateDate: version && new Date(version.createdMs),
  };
}

function noSuchPolicy(): never {
  throw new S3Error("XMinioAdminNoSuchPolicy");
}
