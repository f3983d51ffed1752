/**
 * Operations on managed policies. A managed policy has a name and up to five versions, and applies
 * to every entity that it is attached to.
 */

import { S3Error } from "../../../base/errors.ts";
import {
  addManagedPolicy,
  arnOf,
  BUILT_IN,
  findManagedPolicy,
  type Holder,
  type Identities,
  type ManagedPolicy,
  policyArn,
  type PolicyVersion,
} from "../../access/identities/identities.ts";
import { newEntity } from "../../access/identities/access_keys.ts";
import {
  type ActionCall,
  type Actions,
  change,
  read,
  type ResourceOf,
  type Result,
} from "./action.ts";
import { absent, conflict, describeTags, page, requireNew, underPath } from "./entities.ts";
import {
  type Input,
  pathOf,
  requireDocument,
  requireName,
  requireString,
  tagsOf,
} from "./input.ts";

const VERSIONS_MAX = 5;

const policyResource: ResourceOf = ({ input }) => input.get("PolicyArn") ?? "*";

const newResource: ResourceOf = ({ input }) =>
  arnOf("policy", { path: input.get("Path") ?? "/", name: input.get("PolicyName") ?? "" });

export const POLICY_ACTIONS: Actions = {
  CreatePolicy: change(newResource, createPolicy),
  GetPolicy: read(policyResource, getPolicy),
  ListPolicies: read(newResource, listPolicies),
  DeletePolicy: change(policyResource, deletePolicy),
  CreatePolicyVersion: change(policyResource, createPolicyVersion),
  GetPolicyVersion: read(policyResource, getPolicyVersion),
  ListPolicyVersions: read(policyResource, listPolicyVersions),
  SetDefaultPolicyVersion: change(policyResource, setDefaultPolicyVersion),
  DeletePolicyVersion: change(policyResource, deletePolicyVersion),
  ListEntitiesForPolicy: read(policyResource, listEntitiesForPolicy),
};

/** Returns the managed policy whose ARN is in `parameter`. Throws NoSuchEntity. */
export function requirePolicy(
  identities: Identities,
  input: Input,
  parameter = "PolicyArn",
): ManagedPolicy {
  const arn = requireString(input, parameter);
  return findManagedPolicy(identities, arn) ?? absent(`Policy ${arn}`);
}

/** Returns the policy in `PolicyArn` for modification. Throws AccessDenied if it is built in. */
export function requireMutablePolicy(identities: Identities, input: Input): ManagedPolicy {
  const policy = requirePolicy(identities, input);
  if (!BUILT_IN.includes(policy)) return policy;
  throw new S3Error("AccessDenied", { message: "This policy is built in, and can't be changed." });
}

/** Finds the entities that use a policy. `usage` is a `PolicyUsageFilter`; undefined is any use. */
function holdersOf({ users, groups, roles }: Identities, policy: ManagedPolicy, usage?: string) {
  const arn = policyArn(policy);
  const uses = ({ attached, boundary }: Holder) =>
    (usage !== "PermissionsBoundary" && attached.includes(arn)) ||
    (usage !== "PermissionsPolicy" && boundary === arn);
  return { users: users.filter(uses), groups: groups.filter(uses), roles: roles.filter(uses) };
}

function countUses(identities: Identities, policy: ManagedPolicy, usage?: string): number {
  return Object.values(holdersOf(identities, policy, usage)).flat().length;
}

export function describePolicy(identities: Identities, policy: ManagedPolicy): Result {
  const { id, name, path, createdMs, versions, defaultVersion, description, tags } = policy;
  return {
    PolicyName: name,
    PolicyId: id,
    Arn: policyArn(policy),
    Path: path,
    DefaultVersionId: defaultVersion,
    AttachmentCount: countUses(identities, policy, "PermissionsPolicy"),
    PermissionsBoundaryUsageCount: countUses(identities, policy, "PermissionsBoundary"),
    IsAttachable: true,
    Description: description || undefined,
    CreateDate: new Date(createdMs),
    UpdateDate: new Date(versions.at(-1)?.createdMs ?? createdMs),
    Tags: describeTags(tags),
  };
}

function createPolicy({ input, identities, nowMs, random }: ActionCall): Result {
  const name = requireName(input, "PolicyName");
  requireNew(identities.policies, name);
  const document = requireDocument(input, "PolicyDocument", "identity");
  const policy: ManagedPolicy = {
    ...newEntity({ random, nowMs }, "ANPA", name),
    path: pathOf(input),
    tags: tagsOf(input),
    description: input.get("Description") ?? "",
    versions: [{ id: "v1", document, createdMs: nowMs }],
    defaultVersion: "v1",
  };
  addManagedPolicy(identities, policy);
  return { Policy: describePolicy(identities, policy) };
}

function getPolicy({ input, identities }: ActionCall): Result {
  return { Policy: describePolicy(identities, requirePolicy(identities, input)) };
}

function listPolicies({ input, identities }: ActionCall): Result {
  const scope = input.get("Scope") ?? "All";
  const prefix = pathOf(input, "PathPrefix");
  const isOnlyAttached = input.get("OnlyAttached") === "true";
  const usage = input.get("PolicyUsageFilter");
  const found = [
    ...(scope === "AWS" ? [] : identities.policies),
    ...(scope === "Local" ? [] : BUILT_IN),
  ].filter((policy) => {
    if (!policy.path.startsWith(prefix)) return false;
    return (!isOnlyAttached && usage === undefined) || countUses(identities, policy, usage) > 0;
  });
  return page(input, "Policies", found.map((policy) => describePolicy(identities, policy)));
}

function deletePolicy({ input, identities }: ActionCall): void {
  const policy = requireMutablePolicy(identities, input);
  if (countUses(identities, policy) > 0) {
    throw conflict("Cannot delete a policy attached to entities.");
  }
  if (policy.versions.length > 1) {
    throw conflict(
      "This policy has more than one version. Before you delete a policy, you must " +
        "delete the policy's versions. The default version is deleted with the policy.",
    );
  }
  identities.policies = identities.policies.filter((other) => other !== policy);
}

export function describeVersion(
  { defaultVersion }: ManagedPolicy,
  { id, document, createdMs }: PolicyVersion,
): Result {
  return {
    Document: document,
    VersionId: id,
    IsDefaultVersion: id === defaultVersion,
    CreateDate: new Date(createdMs),
  };
}

function createPolicyVersion({ input, identities, nowMs }: ActionCall): Result {
  const policy = requireMutablePolicy(identities, input);
  const document = requireDocument(input, "PolicyDocument", "identity");
  if (policy.versions.length >= VERSIONS_MAX) {
    throw new S3Error("LimitExceeded", {
      message: `A managed policy can have up to ${VERSIONS_MAX} versions. Before you create a ` +
        "new version, you must delete an existing version.",
    });
  }
  const last = Number(policy.versions.at(-1)?.id.slice(1) ?? 0);
  const version = { id: `v${last + 1}`, document, createdMs: nowMs };
  policy.versions.push(version);
  if (input.get("SetAsDefault") === "true") policy.defaultVersion = version.id;
  return { PolicyVersion: describeVersion(policy, version) };
}

function getPolicyVersion({ input, identities }: ActionCall): Result {
  const policy = requirePolicy(identities, input);
  return { PolicyVersion: describeVersion(policy, requireVersion(policy, input)) };
}

function requireVersion({ versions }: ManagedPolicy, input: Input): PolicyVersion {
  const wanted = requireString(input, "VersionId");
  return versions.find(({ id }) => id === wanted) ?? absent(`The version ${wanted}`);
}

function listPolicyVersions({ input, identities }: ActionCall): Result {
  const policy = requirePolicy(identities, input);
  const newestFirst = policy.versions.toReversed().map((each) => describeVersion(policy, each));
  return page(input, "Versions", newestFirst);
}

function setDefaultPolicyVersion({ input, identities }: ActionCall): void {
  const policy = requireMutablePolicy(identities, input);
  policy.defaultVersion = requireVersion(policy, input).id;
}

function deletePolicyVersion({ input, identities }: ActionCall): void {
  const policy = requireMutablePolicy(identities, input);
  const version = requireVersion(policy, input);
  if (version.id === policy.defaultVersion) {
    throw conflict("Cannot delete the default version of a policy.");
  }
  policy.versions = policy.versions.filter((other) => other !== version);
}

function listEntitiesForPolicy({ input, identities }: ActionCall): Result {
  const policy = requirePolicy(identities, input);
  const { users, groups, roles } = holdersOf(identities, policy, input.get("PolicyUsageFilter"));
  const wanted = input.get("EntityFilter");
  const list = (noun: string, holders: readonly Holder[]) =>
    underPath(input, (wanted ?? noun) === noun ? holders : [])
      .map(({ name, id }) => ({ [`${noun}Name`]: name, [`${noun}Id`]: id }));
  return {
    PolicyGroups: list("Group", groups),
    PolicyUsers: list("User", users),
    PolicyRoles: list("Role", roles),
    IsTruncated: false,
  };
}
