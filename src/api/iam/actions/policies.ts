/**
 * Operations on managed policies. A managed policy has a name and up to five versions, and applies
 * to every entity that it is attached to.
 */

import { accessDenied, S3Error } from "../../../base/errors.ts";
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
import { actionsAt, actionsOn, type Result, type Subject, type Target } from "./action.ts";
import { absent, conflict, describeTags, page, requireNew, underPath } from "./results.ts";
import type { Input } from "./input.ts";

const VERSIONS_MAX = 5;

const NEW_POLICY: Target = {
  resourceOf: ({ input }) =>
    arnOf("policy", { path: input.get("Path") ?? "/", name: input.get("PolicyName") ?? "" }),
};

export const POLICY: Subject<ManagedPolicy> = {
  resourceOf: ({ input }) => input.get("PolicyArn") ?? "*",
  require: ({ input, identities }) => requirePolicy(identities, input),
};

/** A policy that is to be modified. A built-in one causes AccessDenied. */
export const MUTABLE_POLICY: Subject<ManagedPolicy> = {
  ...POLICY,
  require(call) {
    const policy = POLICY.require(call);
    if (!BUILT_IN.includes(policy)) return policy;
    throw accessDenied("This policy is built in, and can't be changed.");
  },
};

export const POLICY_ACTIONS = {
  ...actionsAt(NEW_POLICY, {
    CreatePolicy({ input, identities, nowMs, random }) {
      const name = input.requireName("PolicyName");
      requireNew(identities.policies, name);
      const document = input.requireDocument("PolicyDocument", "identity");
      const policy: ManagedPolicy = {
        ...newEntity({ random, nowMs }, "ANPA", name),
        path: input.path(),
        tags: input.tags(),
        description: input.get("Description") ?? "",
        versions: [{ id: "v1", document, createdMs: nowMs }],
        defaultVersion: "v1",
      };
      addManagedPolicy(identities, policy);
      return { Policy: describePolicy(identities, policy) };
    },
    ListPolicies({ input, identities }) {
      const scope = input.get("Scope") ?? "All";
      const all = [
        ...(scope === "AWS" ? [] : identities.policies),
        ...(scope === "Local" ? [] : BUILT_IN),
      ];
      const usage = input.get("PolicyUsageFilter");
      const isOnlyUsed = input.get("OnlyAttached") === "true" || usage !== undefined;
      const found = underPath(input, all)
        .filter((policy) => !isOnlyUsed || countUses(identities, policy, usage) > 0);
      return page(input, "Policies", found.map((policy) => describePolicy(identities, policy)));
    },
  }),
  ...actionsOn(POLICY, {
    GetPolicy: (policy, { identities }) => ({ Policy: describePolicy(identities, policy) }),
    GetPolicyVersion: (policy, call) => ({
      PolicyVersion: describeVersion(policy, requireVersion(policy, call.input)),
    }),
    ListPolicyVersions(policy, { input }) {
      const newestFirst = policy.versions.toReversed().map((each) => describeVersion(policy, each));
      return page(input, "Versions", newestFirst);
    },
    ListEntitiesForPolicy(policy, { input, identities }) {
      const found = holdersOf(identities, policy, input.get("PolicyUsageFilter"));
      const wanted = input.get("EntityFilter");
      const list = (noun: string, holders: readonly Holder[]) =>
        underPath(input, (wanted ?? noun) === noun ? holders : [])
          .map(({ name, id }) => ({ [`${noun}Name`]: name, [`${noun}Id`]: id }));
      return {
        PolicyGroups: list("Group", found.groups),
        PolicyUsers: list("User", found.users),
        PolicyRoles: list("Role", found.roles),
        IsTruncated: false,
      };
    },
  }),
  ...actionsOn(MUTABLE_POLICY, {
    DeletePolicy(policy, { identities }) {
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
    },
    CreatePolicyVersion(policy, { input, nowMs }) {
      const document = input.requireDocument("PolicyDocument", "identity");
      if (policy.versions.length >= VERSIONS_MAX) {
        throw new S3Error("LimitExceeded", {
          message: `A managed policy can have up to ${VERSIONS_MAX} versions. Before you create ` +
            "a new version, you must delete an existing version.",
        });
      }
      const last = Number(policy.versions.at(-1)?.id.slice(1) ?? 0);
      const version = { id: `v${last + 1}`, document, createdMs: nowMs };
      policy.versions.push(version);
      if (input.get("SetAsDefault") === "true") policy.defaultVersion = version.id;
      return { PolicyVersion: describeVersion(policy, version) };
    },
    SetDefaultPolicyVersion(policy, { input }) {
      policy.defaultVersion = requireVersion(policy, input).id;
    },
    DeletePolicyVersion(policy, { input }) {
      const version = requireVersion(policy, input);
      if (version.id === policy.defaultVersion) {
        throw conflict("Cannot delete the default version of a policy.");
      }
      policy.versions = policy.versions.filter((other) => other !== version);
    },
  }),
};

/** Returns the managed policy whose ARN is in `parameter`. Throws NoSuchEntity. */
export function requirePolicy(
  identities: Identities,
  input: Input,
  parameter = "PolicyArn",
): ManagedPolicy {
  const arn = input.requireString(parameter);
  return findManagedPolicy(identities, arn) ?? absent(`Policy ${arn}`);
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

function requireVersion({ versions }: ManagedPolicy, input: Input): PolicyVersion {
  const wanted = input.requireString("VersionId");
  return versions.find(({ id }) => id === wanted) ?? absent(`The version ${wanted}`);
}
