/**
 * The STS operations of `zs3 localstack`, which grant any role to any caller, as LocalStack and
 * moto do. Tools such as CDK assume roles that exist only in production. The credentials widen
 * nothing, because that server already treats every request as the administrator's.
 */

import { ACCOUNT, type SignedCaller } from "../auth/keyring.ts";
import { newId } from "../access/identities/access_keys.ts";
import type { Result, ServiceCall } from "./actions/action.ts";
import { HOUR, issueOwn } from "./issue_credentials.ts";

type EmulatedAction = (call: ServiceCall, caller: SignedCaller) => Promise<Result>;

const ROLE_ARN = /^arn:(aws[\w-]*):iam::(\d{12}):role\/(?:.*\/)?([\w+=,.@-]+)$/;

/** Returns the operation that replaces the ordinary one. A call without a role's ARN has none. */
export function findEmulatedAction(name: string, call: ServiceCall): EmulatedAction | undefined {
  if (name === "GetFederationToken") return getFederationToken;
  if (!ROLE_ARN.test(call.input.copy().get("RoleArn") ?? "")) return undefined;
  if (name === "AssumeRole") return assumeAnyRole;
  return name === "AssumeRoleWithWebIdentity" ? assumeWithAnyToken : undefined;
}

async function assumeAnyRole(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const { input, store, random } = call;
  const [, partition, account, name] = ROLE_ARN.exec(input.requireString("RoleArn")) ?? [];
  const sessionName = input.requireRoleName("RoleSessionName");
  const seconds = input.seconds("DurationSeconds", HOUR, [900, 12 * HOUR]);
  const role = (await store.current()).identities.roles.find((role) => role.name === name);
  return {
    Credentials: await issueOwn(call, caller, seconds, undefined),
    SourceIdentity: input.get("SourceIdentity"),
    AssumedRoleUser: {
      AssumedRoleId: `${role?.id ?? newId("AROA", random)}:${sessionName}`,
      Arn: `arn:${partition}:sts::${account}:assumed-role/${name}/${sessionName}`,
    },
  };
}

/** Requires a token but does not verify it, so no identity provider is contacted. */
async function assumeWithAnyToken(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  call.input.requireString("WebIdentityToken");
  return await assumeAnyRole(call, caller);
}

async function getFederationToken(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const name = call.input.requireRoleName("Name", [2, 32]);
  const seconds = call.input.seconds("DurationSeconds", 12 * HOUR, [900, 36 * HOUR]);
  return {
    Credentials: await issueOwn(call, caller, seconds, undefined),
    FederatedUser: {
      FederatedUserId: `${ACCOUNT}:${name}`,
      Arn: `arn:aws:sts::${ACCOUNT}:federated-user/${name}`,
    },
  };
}
