/**
 * The data model of users, groups, roles, policies and identity providers. They form a single
 * document, so that every change is atomic. Operations modify a private copy, and identity_store.ts
 * persists it.
 */

import { S3Error } from "../../../base/errors.ts";
import {
  ACCOUNT,
  type FolderGrants,
  type PrincipalIds,
  type SignedCaller,
} from "../../auth/keyring.ts";
import type { WrappedKey } from "./secret_box.ts";
import { escapeUserName } from "./names.ts";

export interface Identities {
  /** The key that encrypts all secret keys in this document. It is created by the first change. */
  dataKey?: WrappedKey;
  users: User[];
  groups: Group[];
  roles: Role[];
  policies: ManagedPolicy[];
  providers: Provider[];
  /**
   * The service accounts. They are not among their users' `keys`, because a node of an earlier
   * version would then ignore their restrictions. Such a node preserves this field, and rejects the
   * access keys in it as unknown.
   */
  serviceAccounts?: ServiceAccount[];
  /** Whether `zs3 localstack` made the last change, so that the users protect nothing. */
  isEmulated?: true | undefined;
}

export interface Entity {
  /** A unique ID. Unlike names, IDs are never reused. */
  readonly id: string;
  name: string;
  /** The IAM path, such as "/" or "/division/". */
  path: string;
  readonly createdMs: number;
  tags: Readonly<Record<string, string>>;
}

/** An entity that can have policies: a user, group or role. */
export interface Holder extends Entity {
  inline: InlinePolicy[];
  /** The ARNs of the attached managed policies. */
  attached: string[];
  /** The ARN of the managed policy that limits a user or role. */
  boundary?: string | undefined;
}

export interface InlinePolicy {
  readonly name: string;
  document: string;
  /** The times of the folders in a member's policy. Releases up to 1.0.0-rc.3 record none. */
  grantedMs?: FolderGrants;
}

export interface User extends Holder {
  keys: AccessKey[];
  /** A counter whose increment ends the user's sessions in the console, and their links. */
  signInEpoch?: number;
  /** The sessions of this epoch that were signed out, each until it has surely expired. */
  signOuts?: { readonly id: string; readonly untilMs: number }[] | undefined;
}

export interface AccessKey {
  readonly id: string;
  readonly createdMs: number;
  isActive: boolean;
  /** The secret key, encrypted with `seal`. */
  secret: string;
  /** Set while the access key is inactive only because its user is disabled. */
  isSuspended?: true | undefined;
  /** Set if the access key comes from the `users` setting. */
  isDeclared?: true;
  /** Set if the secret key is a password. */
  isPassword?: true;
  /**
   * The secret keys that the latest passwords replaced, encrypted with `seal`. They grant no
   * access, and only distinguish an outdated app from a guesser.
   */
  formerSecrets?: readonly string[] | undefined;
}

/** An access key that has the permissions of its parent, optionally restricted by a policy. */
export interface ServiceAccount extends AccessKey {
  /** A user by its ID, or configured credentials by their access key. */
  readonly parent: { readonly kind: "user" | "key"; readonly id: string };
  policy?: PolicyText | undefined;
  name?: string | undefined;
  description?: string | undefined;
  expiresMs?: number | undefined;
}

export interface PolicyText {
  /** The policy that is evaluated. */
  readonly document: string;
  /** The MinIO policy from which `document` was translated, if any. */
  readonly source?: string;
}

export interface Group extends Holder {
  /** The user IDs of the members. */
  members: string[];
  /**
   * The members of a group that MinIO's admin API has disabled. `members` is empty meanwhile, so
   * that the group grants nothing on nodes of any version.
   */
  suspendedMembers?: string[] | undefined;
}

export interface Role extends Holder {
  description: string;
  /** The trust policy, which determines who may assume the role. */
  trust: string;
  /**
   * The IDs of the principals in the trust policy, so that a later principal with the same name is
   * not trusted.
   */
  trustedIds?: PrincipalIds;
  sessionSecondsMax: number;
}

export interface ManagedPolicy extends Entity {
  readonly description: string;
  versions: PolicyVersion[];
  defaultVersion: string;
}

export interface PolicyVersion extends PolicyText {
  /** The version ID, such as "v1". */
  readonly id: string;
  readonly createdMs: number;
}

/** An OpenID Connect identity provider. */
export interface Provider {
  /** The issuer URL, exactly as it appears in the `iss` claim. */
  readonly url: string;
  readonly createdMs: number;
  /** The client IDs that are accepted as a token's audience. */
  audiences: string[];
  thumbprints: string[];
  tags: Readonly<Record<string, string>>;
}

type EntityKind = "user" | "group" | "role" | "policy";

const DENY_ALL = JSON.stringify({ Statement: { Effect: "Deny", Action: "*", Resource: "*" } });

export function noIdentities(): Identities {
  return { users: [], groups: [], roles: [], policies: [], providers: [] };
}

export function arnOf(kind: EntityKind, { path, name }: Pick<Entity, "path" | "name">): string {
  return `arn:aws:iam::${ACCOUNT}:${kind}${path}${kind === "user" ? escapeUserName(name) : name}`;
}

/** Returns the ARN of the user or the configured access key that a caller acts for. */
export function callerArn({ identity, accessKeyId }: SignedCaller): string {
  if (identity?.kind === "user") return arnOf("user", identity);
  return `arn:aws:iam::${ACCOUNT}:user/${identity?.name ?? accessKeyId}`;
}

/**
 * Returns whether all of a user's access keys are inactive, which disables its service accounts.
 */
export function isDisabled({ keys }: User): boolean {
  return keys.length > 0 && keys.every(({ isActive }) => !isActive);
}

/**
 * Removes some of a user's own access keys. A user without any does not count as disabled, so the
 * service accounts of a disabled user are suspended with its last access key.
 */
export function removeKeys(
  identities: Identities,
  user: User,
  isRemoved: (key: AccessKey) => boolean,
): void {
  if (isDisabled(user) && user.keys.every(isRemoved)) {
    for (const key of keysOf(identities, user).filter(({ isActive }) => isActive)) {
      key.isActive = false;
      key.isSuspended = true;
    }
  }
  user.keys = user.keys.filter((key) => !isRemoved(key));
}

/** Adds an access key of the user's own, and resumes the accounts that `removeKeys` suspended. */
export function addKey(identities: Identities, user: User, added: AccessKey): void {
  for (const key of user.keys.length === 0 ? keysOf(identities, user) : []) {
    if (key.isSuspended) {
      key.isActive = true;
      key.isSuspended = undefined;
    }
  }
  user.keys.push(added);
}

/** Removes a user together with its service accounts and group memberships. */
export function removeUser(identities: Identities, { id }: User): void {
  identities.users = identities.users.filter((user) => user.id !== id);
  identities.serviceAccounts &&= identities.serviceAccounts
    .filter(({ parent }) => parent.kind !== "user" || parent.id !== id);
  for (const group of identities.groups) removeMember(group, id);
}

/** Returns the user IDs of a group's members, whether or not the group is enabled. */
export function membersOf(group: Group): string[] {
  return group.suspendedMembers ?? group.members;
}

export function removeMember(group: Group, userId: string): void {
  group.members = group.members.filter((id) => id !== userId);
  group.suspendedMembers &&= group.suspendedMembers.filter((id) => id !== userId);
}

/** Resolves the names of users, roles and configured access keys to IDs. Omits unknown names. */
export function idsOf(
  { users, roles }: Identities,
  names: readonly string[],
  isConfigured: (accessKeyId: string) => boolean,
): PrincipalIds {
  const keys = names.flatMap((name) => name.startsWith("user/") ? [name.slice(5)] : []);
  const all = [
    ...keys.filter(isConfigured).map((id) => [`user/${id}`, id] as const),
    ...users.map(({ name, id }) => [`user/${name}`, id] as const),
    ...roles.map(({ name, id }) => [`role/${name}`, id] as const),
  ];
  return Object.fromEntries(all.filter(([name]) => names.includes(name)));
}

/** Returns the provider's URL without the scheme, which is the prefix of its condition keys. */
export function providerName({ url }: Pick<Provider, "url">): string {
  return url.replace(/^https?:\/\//, "");
}

export function providerArn(provider: Pick<Provider, "url">): string {
  return `arn:aws:iam::${ACCOUNT}:oidc-provider/${providerName(provider)}`;
}

/**
 * Returns the documents of all of a holder's policies, including those of a user's groups. As in
 * MinIO, a member of a disabled group may do nothing, so disabling a group never lifts its Deny.
 */
export function policiesOf(identities: Identities, holder: Holder): readonly string[] {
  const isSuspended = identities.groups.some((each) => each.suspendedMembers?.includes(holder.id));
  if (isSuspended) return [DENY_ALL];
  const groups = identities.groups.filter(({ members }) => members.includes(holder.id));
  return [holder, ...groups].flatMap(({ inline, attached }) => [
    ...inline.map(({ document }) => document),
    ...attached.map((arn) => documentOf(identities, arn)),
  ]);
}

/**
 * Names the policy of a holder or of its groups that has this document. A caller without a holder,
 * such as the user of an identity provider, may have any managed policy.
 */
export function findPolicyTitle(
  identities: Identities,
  holder: Holder | undefined,
  document: string,
): string | undefined {
  const groups = identities.groups.filter(({ members }) => holder && members.includes(holder.id));
  const holders = holder === undefined ? [] : [holder, ...groups];
  for (const { name, inline } of holders) {
    const policy = inline.find((each) => each.document === document);
    if (policy !== undefined) return `the inline policy ${policy.name} of ${name}`;
  }
  const arns = holder === undefined
    ? identities.policies.map(policyArn)
    : holders.flatMap(({ attached, boundary }) => attached.concat(boundary ?? []));
  const arn = arns.find((each) => documentsOf(identities, [each]).includes(document));
  return arn && `the policy ${findManagedPolicy(identities, arn)?.name}`;
}

/** Returns the documents of a permissions boundary. A deleted policy allows nothing. */
export function boundaryOf(identities: Identities, { boundary }: Holder): string[] | undefined {
  return boundary === undefined ? undefined : documentsOf(identities, [boundary]);
}

export function findManagedPolicy(
  { policies }: Identities,
  arn: string,
): ManagedPolicy | undefined {
  return [...policies, ...BUILT_IN].find((policy) => policyArn(policy) === arn);
}

/** Throws EntityAlreadyExists if the ARN is taken: `a/b` has the ARN of `b` in the path `/a/`. */
export function addManagedPolicy(identities: Identities, policy: ManagedPolicy): void {
  const arn = policyArn(policy);
  if (findManagedPolicy(identities, arn) !== undefined) {
    throw new S3Error("EntityAlreadyExists", { message: `Another policy has the ARN ${arn}.` });
  }
  identities.policies.push(policy);
}

/** Returns the managed policies that are attached to a holder. */
export function attachedTo(identities: Identities, { attached }: Holder): ManagedPolicy[] {
  return attached.flatMap((arn) => findManagedPolicy(identities, arn) ?? []);
}

/** Returns the default version of a managed policy. */
export function documentOf(identities: Identities, arn: string): string {
  const policy = findManagedPolicy(identities, arn);
  const version = policy?.versions.find(({ id }) => id === policy.defaultVersion);
  if (version === undefined) throw new Error(`the attached policy ${arn} does not exist`);
  return version.document;
}

/** Returns the documents of those managed policies that still exist. */
export function documentsOf(identities: Identities, arns: readonly string[]): string[] {
  return arns.filter((arn) => findManagedPolicy(identities, arn) !== undefined)
    .map((arn) => documentOf(identities, arn));
}

/** Finds the user, role, policy or provider that has this ARN. */
export function findByArn(
  identities: Identities,
  arn: string,
): Pick<Holder, "tags" | "boundary"> | undefined {
  // The first test avoids building an ARN for each of thousands of users.
  const plain = arn.replaceAll("%2F", "/");
  return identities.users.find((u) => plain.endsWith(u.name) && arnOf("user", u) === arn) ??
    identities.roles.find((role) => arnOf("role", role) === arn) ??
    identities.providers.find((provider) => providerArn(provider) === arn) ??
    findManagedPolicy(identities, arn);
}

export function policyArn(policy: ManagedPolicy): string {
  return BUILT_IN.includes(policy)
    ? `arn:aws:iam::aws:policy/${policy.name}`
    : arnOf("policy", policy);
}

/** The AWS managed policies that are commonly used for object storage, under their AWS names. */
export const BUILT_IN: readonly ManagedPolicy[] = [
  builtIn("AdministratorAccess", "Full access", ["*"]),
  builtIn("AmazonS3FullAccess", "Full access to buckets and objects", ["s3:*"]),
  builtIn("AmazonS3ReadOnlyAccess", "Read-only access to buckets and objects", [
    "s3:Get*",
    "s3:List*",
  ]),
  builtIn("IAMFullAccess", "Full access to IAM", ["iam:*"]),
  builtIn("IAMReadOnlyAccess", "Read-only access to IAM", ["iam:Get*", "iam:List*"]),
];

function builtIn(name: string, description: string, actions: readonly string[]): ManagedPolicy {
  const statement = { Effect: "Allow", Action: actions, Resource: "*" };
  const document = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  return {
    id: `ANPA${name.toUpperCase()}`,
    name,
    path: "/",
    createdMs: 0,
    tags: {},
    description,
    versions: [{ id: "v1", document, createdMs: 0 }],
    defaultVersion: "v1",
  };
}

/** Returns whether any stored identity can obtain credentials. */
export function hasUsers({ users, serviceAccounts = [], providers }: Identities): boolean {
  return users.length + serviceAccounts.length + providers.length > 0;
}

/** Lists every access key that acts for a user: its own, and then its service accounts. */
export function keysOf({ serviceAccounts = [] }: Identities, user: User): AccessKey[] {
  const accounts = serviceAccounts.filter(({ parent }) =>
    parent.kind === "user" && parent.id === user.id
  );
  return [...user.keys, ...accounts];
}

/** Lists the access keys of all users and service accounts. */
export function allKeys({ users, serviceAccounts = [] }: Identities): AccessKey[] {
  return [...users.flatMap(({ keys }) => keys), ...serviceAccounts];
}
