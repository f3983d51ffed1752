/** Issues the temporary credentials that the STS operations return. */

import { ACCOUNT, type Claims, type SignedCaller } from "../auth/keyring.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Result, ServiceCall } from "./actions/action.ts";
import type { Role } from "../access/identities/identities.ts";
import type { SessionAttributes } from "./session_attributes.ts";
import { type Origin, originOf, sealSession, type Session } from "./session_token.ts";
import { newId, newSecret } from "../access/identities/access_keys.ts";

export const HOUR = 3600;

/**
 * Issues temporary credentials with the caller's own permissions. Rejects callers that use
 * temporary credentials, so that a session cannot extend itself.
 */
export async function issueOwn(
  call: ServiceCall,
  caller: SignedCaller,
  seconds: number,
  policies: readonly string[] | undefined,
): Promise<Result> {
  if (caller.identity?.issuedMs !== undefined) {
    throw accessDenied("Temporary credentials cannot be renewed. Use long-term credentials.");
  }
  await caller.identity?.findPolicies();
  return await issue(call, { origin: await originOf(caller, call), seconds, policies });
}

export interface RoleTerms {
  readonly role: Role;
  readonly sessionName: string;
  readonly attributes: SessionAttributes;
  readonly by: Origin;
  readonly policies: readonly string[] | undefined;
  readonly secondsMax: number;
  readonly defaultSeconds?: number;
  readonly claims?: Claims;
}

export async function issueForRole(call: ServiceCall, terms: RoleTerms): Promise<Result> {
  const { role, sessionName, by, policies, secondsMax, defaultSeconds = HOUR, claims } = terms;
  const { sourceIdentity, ...tagging } = terms.attributes;
  const seconds = call.input.seconds("DurationSeconds", defaultSeconds, [900, secondsMax]);
  const origin = { kind: "role", roleId: role.id, sessionName, by } as const;
  const source = sourceIdentity === undefined ? {} : { "aws:sourceidentity": [sourceIdentity] };
  const Arn = sessionArn(role.name, sessionName);
  const scope = { origin, seconds, policies, claims: { ...claims, ...source }, ...tagging };
  return {
    Credentials: await issue(call, scope),
    SourceIdentity: sourceIdentity,
    AssumedRoleUser: { AssumedRoleId: `${role.id}:${sessionName}`, Arn },
  };
}

export async function issue(
  { nowMs, random, store }: ServiceCall,
  { seconds, ...scope }: Omit<Session, "accessKeyId" | "secretKey" | "issuedMs" | "expiresMs"> & {
    readonly seconds: number;
  },
): Promise<Result> {
  const expiresMs = nowMs + seconds * 1000;
  const keys = { accessKeyId: newId("ASIA", random), secretKey: newSecret(random) };
  const session = { ...scope, issuedMs: nowMs, expiresMs, ...keys };
  const token = sealSession(session, await store.requireDataKey());
  if (token.length > LIMITS.sessionTokenCharsMax) {
    throw new S3Error("PackedPolicyTooLarge", {
      message: "The session's policies and tags are too long to be sent with each request.",
    });
  }
  return {
    AccessKeyId: session.accessKeyId,
    SecretAccessKey: session.secretKey,
    SessionToken: token,
    Expiration: new Date(expiresMs),
  };
}

export function sessionArn(role: string, sessionName: string): string {
  return `arn:aws:sts::${ACCOUNT}:assumed-role/${role}/${sessionName}`;
}
