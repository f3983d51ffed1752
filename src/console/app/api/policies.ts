/** Manages IAM's managed and inline policies. */

import type { Client } from "./client.ts";
import { call, list, type Parameters } from "./iam_call.ts";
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

/** IAM's limit on the versions of a managed policy. */
const VERSIONS_MAX = 5;

/** Returns the managed policies by name, with the built-in ones last. */
export async function listPolicies(client: Client): Promise<readonly Policy[]> {
  return (await list(client, "ListPolicies", "Policies", {})).map((policy) => ({
    name: textOf(policy, "PolicyName"),
    arn: textOf(policy, "Arn"),
    description: textOf(policy, "Description"),
    isBuiltIn: textOf(policy, "Arn").startsWith("arn:aws:iam::aws:"),
    attachments: Number(textOf(policy, "AttachmentCount")),
  })).sort((a, b) => Number(a.isBuiltIn) - Number(b.isBuiltIn) || a.name.localeCompare(b.name));
}

export async function createPolicy(
  client: Client,
  name: string,
  description: string,
  document: string,
): Promise<void> {
  const parameters = { PolicyName: name, Description: description, PolicyDocument: document };
  await call(client, "CreatePolicy", parameters);
}

/** Returns the document of the version that is in effect. */
export async function readPolicy(client: Client, arn: string): Promise<string> {
  const result = await call(client, "GetPolicy", { PolicyArn: arn });
  const VersionId = textOf(childOf(result, "Policy"), "DefaultVersionId");
  const version = await call(client, "GetPolicyVersion", { PolicyArn: arn, VersionId });
  return decodeURIComponent(textOf(childOf(version, "PolicyVersion"), "Document"));
}

/** Puts a new version into effect. Deletes the oldest unused version if there is no room. */
export async function writePolicy(client: Client, arn: string, document: string): Promise<void> {
  const parameters = { PolicyArn: arn, PolicyDocument: document, SetAsDefault: "true" };
  try {
    await call(client, "CreatePolicyVersion", parameters);
  } catch (error) {
    // The server validates the document first, so an invalid one never costs a version.
    if (!hasCode(error, "LimitExceeded")) throw error;
    const oldest = (await listUnusedVersions(client, arn))[VERSIONS_MAX - 2];
    if (oldest === undefined) throw error;
    await call(client, "DeletePolicyVersion", { PolicyArn: arn, VersionId: oldest });
    await call(client, "CreatePolicyVersion", parameters);
  }
}

/** Deletes a policy. IAM requires detaching it and deleting its unused versions first. */
export async function deletePolicy(client: Client, arn: string): Promise<void> {
  // Removing a boundary would widen a user's permissions, so this check precedes every change.
  const [bounded] = await listHolders(client, arn, "PermissionsBoundary");
  if (bounded !== undefined) {
    throw new Error(
      `This policy is the permissions boundary of ${bounded.name}. Remove that boundary first.`,
    );
  }
  for (const VersionId of await listUnusedVersions(client, arn)) {
    await call(client, "DeletePolicyVersion", { PolicyArn: arn, VersionId });
  }
  for (const holder of await listHolders(client, arn)) {
    await setAttached(client, holder, arn, false);
  }
  await call(client, "DeletePolicy", { PolicyArn: arn });
}

/** Returns the entities that use a policy in the given way. */
export async function listHolders(
  client: Client,
  arn: string,
  usage: "PermissionsPolicy" | "PermissionsBoundary" = "PermissionsPolicy",
): Promise<readonly Holder[]> {
  const parameters = { PolicyArn: arn, PolicyUsageFilter: usage };
  const result = await call(client, "ListEntitiesForPolicy", parameters);
  return HOLDER_KINDS.flatMap((kind) =>
    childrenOf(childOf(result, `Policy${kind}s`), "member")
      .map((member) => ({ kind, name: textOf(member, `${kind}Name`) }))
  );
}

/** Returns the ARNs of the managed policies that are attached to an entity. */
export async function listAttached(client: Client, holder: Holder): Promise<readonly string[]> {
  const action = `ListAttached${holder.kind}Policies`;
  const members = await list(client, action, "AttachedPolicies", parametersOf(holder));
  return members.map((policy) => textOf(policy, "PolicyArn"));
}

export async function setAttached(
  client: Client,
  holder: Holder,
  arn: string,
  isAttached: boolean,
): Promise<void> {
  const action = `${isAttached ? "Attach" : "Detach"}${holder.kind}Policy`;
  await call(client, action, { ...parametersOf(holder), PolicyArn: arn });
}

export async function readInlinePolicies(
  client: Client,
  holder: Holder,
): Promise<readonly InlinePolicy[]> {
  const names = await listInlineNames(client, holder);
  return await Promise.all(names.map(async (name) => {
    const parameters = { ...parametersOf(holder), PolicyName: name };
    const result = await call(client, `Get${holder.kind}Policy`, parameters);
    return { name, document: decodeURIComponent(textOf(result, "PolicyDocument")) };
  }));
}

/** Writes an inline policy, or deletes it if `document` is undefined. */
export async function writeInlinePolicy(
  client: Client,
  holder: Holder,
  name: string,
  document: string | undefined,
): Promise<void> {
  const parameters = { ...parametersOf(holder), PolicyName: name };
  if (document === undefined) await call(client, `Delete${holder.kind}Policy`, parameters);
  else await call(client, `Put${holder.kind}Policy`, { ...parameters, PolicyDocument: document });
}

/** Detaches an entity's managed policies, and deletes its inline policies. */
export async function removePolicies(client: Client, holder: Holder): Promise<void> {
  for (const arn of await listAttached(client, holder)) {
    await setAttached(client, holder, arn, false);
  }
  for (const name of await listInlineNames(client, holder)) {
    await writeInlinePolicy(client, holder, name, undefined);
  }
}

async function listInlineNames(client: Client, holder: Holder): Promise<readonly string[]> {
  const names = await list(
    client,
    `List${holder.kind}Policies`,
    "PolicyNames",
    parametersOf(holder),
  );
  return names.map(({ textContent }) => textContent ?? "");
}

/** Returns the IDs of the versions that are not in effect, newest first. */
async function listUnusedVersions(client: Client, arn: string): Promise<readonly string[]> {
  return (await list(client, "ListPolicyVersions", "Versions", { PolicyArn: arn }))
    .filter((version) => textOf(version, "IsDefaultVersion") !== "true")
    .map((version) => textOf(version, "VersionId"));
}

function parametersOf({ kind, name }: Holder): Parameters {
  return { [`${kind}Name`]: name };
}
