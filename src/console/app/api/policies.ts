/** Manages IAM's managed and inline policies. */

import { isSame } from "../forms/form.ts";
import type { Source } from "../parts/use_editor.ts";
import { call, list, type Parameters, WITH_PARTS } from "./iam_call.ts";
import { hasCode } from "./server_error.ts";
import { childOf, childrenOf, textOf } from "./xml.ts";

const HOLDER_KINDS = ["User", "Group", "Role"] as const;

/** An entity that can have policies. */
export interface Holder {
  readonly kind: (typeof HOLDER_KINDS)[number];
  readonly name: string;
}

export interface Policy {
  readonly name: string;
  readonly arn: string;
  readonly description: string;
  readonly isBuiltIn: boolean;
  /** The number of users, groups and roles that the policy is attached to. */
  readonly attachments: number;
}

export interface InlinePolicy {
  readonly name: string;
  readonly document: string;
}

type Confirm = (warnings: readonly string[]) => Promise<boolean>;

/** IAM's limit on the versions of a managed policy. */
const VERSIONS_MAX = 5;

/** Returns the managed policies by name, with the built-in ones last. */
export async function listPolicies(): Promise<readonly Policy[]> {
  return (await list("ListPolicies", "Policies", {})).map((policy) => ({
    name: textOf(policy, "PolicyName"),
    arn: textOf(policy, "Arn"),
    description: textOf(policy, "Description"),
    isBuiltIn: textOf(policy, "Arn").startsWith("arn:aws:iam::aws:"),
    attachments: Number(textOf(policy, "AttachmentCount")),
  })).sort((a, b) => Number(a.isBuiltIn) - Number(b.isBuiltIn) || a.name.localeCompare(b.name));
}

export async function createPolicy(
  name: string,
  description: string,
  document: string,
): Promise<void> {
  const parameters = { PolicyName: name, Description: description, PolicyDocument: document };
  await call("CreatePolicy", parameters);
}

/** `confirm` asks the user before a write deletes a version. */
export function managedPolicySource(arn: string, confirm: Confirm): Source<string> {
  const write = (policy: string) => writePolicy(arn, policy, confirm);
  return { id: arn, read: () => readPolicy(arn), write };
}

/** The document is "" if the holder has no inline policy with this name. */
export function inlinePolicySource(holder: Holder, name: string): Source<string> {
  return {
    id: `${holder.kind}/${holder.name}/${name}`,
    read: () =>
      readInlinePolicy(holder, name)
        .catch((error) => hasCode(error, "NoSuchEntity") ? "" : Promise.reject(error)),
    write: (policy) => writeInlinePolicy(holder, name, policy || undefined),
  };
}

/** Returns the document of the version that is in effect. */
export async function readPolicy(arn: string): Promise<string> {
  const result = await call("GetPolicy", { PolicyArn: arn });
  const VersionId = textOf(childOf(result, "Policy"), "DefaultVersionId");
  const version = await call("GetPolicyVersion", { PolicyArn: arn, VersionId });
  return decodeURIComponent(textOf(childOf(version, "PolicyVersion"), "Document"));
}

/** Puts a new version into effect. Offers to delete the oldest unused one if there is no room. */
async function writePolicy(arn: string, document: string, confirm: Confirm): Promise<void> {
  const parameters = { PolicyArn: arn, PolicyDocument: document, SetAsDefault: "true" };
  try {
    await call("CreatePolicyVersion", parameters);
  } catch (error) {
    // The server validates the document first, so an invalid one never costs a version.
    if (!hasCode(error, "LimitExceeded")) throw error;
    const unused = await listUnusedVersions(arn);
    const oldest = unused[VERSIONS_MAX - 2];
    if (oldest === undefined) throw error;
    const warning = `A policy has at most ${VERSIONS_MAX} versions. Saving permanently deletes ` +
      `${oldest}, the oldest that is not in effect.`;
    if (!await confirm([warning])) throw new Error("Nothing was saved.");
    if (!isSame(unused, await listUnusedVersions(arn))) {
      throw new Error("The policy was changed elsewhere in the meantime, so nothing was saved.");
    }
    await call("DeletePolicyVersion", { PolicyArn: arn, VersionId: oldest });
    await call("CreatePolicyVersion", parameters);
  }
}

/** Deletes a policy. The server also detaches it, and deletes its versions. */
export async function deletePolicy(arn: string): Promise<void> {
  // The server refuses this too, but does not name the holder.
  const [bounded] = await listHolders(arn, "PermissionsBoundary");
  if (bounded !== undefined) {
    throw new Error(
      `This policy is the permissions boundary of ${bounded.name}. Remove that boundary first.`,
    );
  }
  await call("DeletePolicy", { PolicyArn: arn, ...WITH_PARTS });
}

/** Returns the entities that use a policy in the given way. */
export async function listHolders(
  arn: string,
  usage: "PermissionsPolicy" | "PermissionsBoundary" = "PermissionsPolicy",
): Promise<readonly Holder[]> {
  const parameters = { PolicyArn: arn, PolicyUsageFilter: usage };
  const result = await call("ListEntitiesForPolicy", parameters);
  return HOLDER_KINDS.flatMap((kind) =>
    childrenOf(childOf(result, `Policy${kind}s`), "member")
      .map((member) => ({ kind, name: textOf(member, `${kind}Name`) }))
  );
}

/** Returns the ARNs of the managed policies that are attached to an entity. */
export async function listAttached(holder: Holder): Promise<readonly string[]> {
  const action = `ListAttached${holder.kind}Policies`;
  const members = await list(action, "AttachedPolicies", parametersOf(holder));
  return members.map((policy) => textOf(policy, "PolicyArn"));
}

export async function setAttached(holder: Holder, arn: string, isAttached: boolean): Promise<void> {
  const action = `${isAttached ? "Attach" : "Detach"}${holder.kind}Policy`;
  await call(action, { ...parametersOf(holder), PolicyArn: arn });
}

export async function readInlinePolicies(holder: Holder): Promise<readonly InlinePolicy[]> {
  const names = await listInlineNames(holder);
  return await Promise.all(
    names.map(async (name) => ({ name, document: await readInlinePolicy(holder, name) })),
  );
}

async function readInlinePolicy(holder: Holder, name: string): Promise<string> {
  const result = await call(`Get${holder.kind}Policy`, {
    ...parametersOf(holder),
    PolicyName: name,
  });
  return decodeURIComponent(textOf(result, "PolicyDocument"));
}

/** Writes an inline policy, or deletes it if `document` is undefined. */
async function writeInlinePolicy(
  holder: Holder,
  name: string,
  document: string | undefined,
): Promise<void> {
  const parameters = { ...parametersOf(holder), PolicyName: name };
  if (document === undefined) await call(`Delete${holder.kind}Policy`, parameters);
  else await call(`Put${holder.kind}Policy`, { ...parameters, PolicyDocument: document });
}

async function listInlineNames(holder: Holder): Promise<readonly string[]> {
  const names = await list(`List${holder.kind}Policies`, "PolicyNames", parametersOf(holder));
  return names.map(({ textContent }) => textContent ?? "");
}

/** Returns the IDs of the versions that are not in effect, newest first. */
async function listUnusedVersions(arn: string): Promise<readonly string[]> {
  return (await list("ListPolicyVersions", "Versions", { PolicyArn: arn }))
    .filter((version) => textOf(version, "IsDefaultVersion") !== "true")
    .map((version) => textOf(version, "VersionId"));
}

function parametersOf({ kind, name }: Holder): Parameters {
  return { [`${kind}Name`]: name };
}
