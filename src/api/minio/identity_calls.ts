/** Reads and changes the identities on behalf of an admin call. */

import { S3Error } from "../../base/errors.ts";
import type { Draft } from "../access/identities/access_keys.ts";
import {
  ACCESS_KEY_RULE,
  isAccessKey,
  isName,
  isSecretKey,
  NAME_RULE,
  SECRET_KEY_RULE,
} from "../access/identities/names.ts";
import {
  type Group,
  type Identities,
  membersOf,
  type User,
} from "../access/identities/identities.ts";
import { refuseSession } from "../iam/run_action.ts";
import { evaluateAction, notAuthorized } from "../access/authorize_admin.ts";
import {
  type AdminCall,
  type AdminContext,
  invalidAdminArgument,
  requireParameter,
} from "./call.ts";

export async function readIdentities({ services }: AdminContext): Promise<Identities> {
  return (await services.identities.store.current()).identities;
}

/** Applies `change` atomically. It may run several times, and changes nothing if it throws. */
export function changeIdentities<T>(call: AdminCall, change: (draft: Draft) => T): Promise<T> {
  const { identities: { store }, clock, random } = call.services;
  refuseSession(call.caller);
  return store.change(
    (identities, dataKey) => change({ identities, dataKey, nowMs: clock.now(), random }),
    // An earlier change in the queue may have revoked the permission.
    call.confirm,
  );
}

/** Returns the name of the user or the configured access key that the caller acts for. */
export function callerName({ caller }: AdminContext): string | undefined {
  const { identity, accessKeyId } = caller;
  return identity?.kind === "role" ? undefined : identity?.name ?? accessKeyId;
}

/**
 * Requires `admin:NAME`, unless the call concerns the caller's own account and no policy denies it.
 * Only a user that signs with its name as the access key has that privilege, as in MinIO. Other IAM
 * users must not be able to create credentials without a permission.
 */
export async function requireActionOrSelf(
  context: AdminContext,
  name: string,
  subject: string | undefined,
): Promise<void> {
  const { identity, accessKeyId } = context.caller;
  const isSelf = identity?.kind === "user" && !identity.isServiceAccount &&
    identity.name === accessKeyId && subject === accessKeyId;
  const verdict = await evaluateAction(context, name);
  if (verdict === "allow") return;
  // A permissions boundary limits this privilege too, so a user that has one needs the permission.
  const isImplied = verdict === "silent" && isSelf &&
    (await identity.findPolicies()).boundary === undefined;
  if (!isImplied) throw notAuthorized(context, name);
}

export function isConfigured({ services }: AdminContext, accessKeyId: string): boolean {
  return services.identities.configured.find(accessKeyId) !== undefined;
}

export function requireUser({ users }: Identities, name: string): User {
  const user = users.find((each) => each.name === name);
  if (user === undefined) throw new S3Error("XMinioAdminNoSuchUser");
  return user;
}

export function requireGroup({ groups }: Identities, name: string): Group {
  const group = groups.find((each) => each.name === name);
  if (group === undefined) throw new S3Error("XMinioAdminNoSuchGroup");
  return group;
}

export function groupsOf({ groups }: Identities, user: User): Group[] {
  return groups.filter((group) => membersOf(group).includes(user.id));
}

export function namesOf(entities: readonly { readonly name: string }[]): string[] {
  return entities.map(({ name }) => name).sort();
}

export function checkName(name: string): void {
  if (isName(name)) return;
  throw invalidAdminArgument(`A name must ${NAME_RULE}.`);
}

export function checkAccessKey(accessKey: string): void {
  if (isAccessKey(accessKey)) return;
  const message = `The access key must ${ACCESS_KEY_RULE}.`;
  throw new S3Error("XMinioAdminInvalidAccessKey", { message });
}

export function checkSecretKey(secretKey: string): void {
  if (isSecretKey(secretKey)) return;
  const message = `The secret key must ${SECRET_KEY_RULE}.`;
  throw new S3Error("XMinioAdminInvalidSecretKey", { message });
}

/** Returns whether a status, by default the query parameter `status`, is "enabled". */
export function isEnabling(call: AdminCall, status = requireParameter(call, "status")): boolean {
  if (status === "enabled" || status === "disabled") return status === "enabled";
  throw invalidAdminArgument("The status must be enabled or disabled.");
}

export function notAllowed(message: string): S3Error {
  return new S3Error("XMinioIAMActionNotAllowed", { message });
}
