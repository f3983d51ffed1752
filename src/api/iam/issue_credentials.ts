/** Issues the temporary credentials that the STS operations return. */

import { ACCOUNT, type Claims, type SignedCaller } from "../auth/keyring.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Result, ServiceCall } from "./actions/action.ts";
import { secondsOf } from "./actions/input.ts";
import type { Role } from "../access/identities/identities.ts";
import type { SessionAttributes } from "./session_attributes.ts";
import {
  findUserKey,
  issueSession,
  type Origin,
  proofOf,
  proofOfStored,
  type Session,
} from "./session_token.ts";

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
    throw new S3Error("AccessDenied", {
      message: "Temporary credentials cannot be renewed. Use long-term credentials.",
    });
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
  const seconds = secondsOf(call.input, "DurationSeconds", defaultSeconds, [900, secondsMax]);
  const origin = { kind: "role", roleId: role.id, sessionName, by } as const;
  const source = sourceIdentity === undefined ? {} : { "aws:sourceidentity": [sourceIdentity] };
  const Arn = sessionArn(role.name, sessionName);
  return {
    Credentials: await issue(call, {
      origin,
      seconds,
      policies,
      claims: { ...claims, ...source },
      ...tagging,
    }),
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
  const terms = { ...scope, issuedMs: nowMs, expiresMs };
  const { session, token } = issueSession(terms, await store.requireDataKey(), random);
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

export async function originOf(
  { identity, accessKeyId }: SignedCaller,
  { store, configured }: ServiceCall,
): Promise<Origin> {
  if (identity?.origin !== undefined) return identity.origin as Origin;
  if (identity?.isServiceAccount) {
    // A session would outlive the restrictions and the expiry of the service account.
    throw new S3Error("AccessDenied", {
      message: "Service accounts cannot obtain temporary credentials. Use those of the user.",
    });
  }
  if (identity !== undefined) {
    const origin = { kind: "user", userId: identity.id, keyId: accessKeyId } as const;
    const key = findUserKey(store.known.identities, origin);
    if (key === undefined) throw new S3Error("InvalidAccessKeyId");
    return { ...origin, proof: proofOfStored(key) };
  }
  const proof = proofOf(
    configured.find(accessKeyId)?.secretKey ?? "",
    await store.requireDataKey(),
  );
  return { kind: "key", keyId: accessKeyId, proof };
}

export function sessionArn(role: string, sessionName: string): string {
  return `arn:aws:sts::${ACCOUNT}:assumed-role/${role}/${sessionName}`;
}
