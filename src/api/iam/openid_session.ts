/**
 * Determines the policies and claims of a session whose user signed in with the configured OpenID
 * Connect provider, without assuming an IAM role.
 */

import { createHash } from "node:crypto";
import { accessDenied } from "../../base/errors.ts";
import type { Claims } from "../auth/keyring.ts";
import { CANNED_POLICIES, findAttachableArn, findNamedPolicy } from "../access/named_policies.ts";
import { findIgnoringCase, normalised } from "../access/policy/facts.ts";
import type { ServiceCall } from "./actions/action.ts";
import { policyArn } from "../access/identities/identities.ts";
import type { OpenIdConfig } from "./openid_config.ts";
import { type OpenIdOrigin, proofOfOpenId } from "./session_token.ts";
import type { WebIdentity } from "./web_identity.ts";

/** The claims that can supply a user's display name, in order of preference. */
const NAME_CLAIMS = ["preferred_username", "email", "name"];

/** Throws AccessDenied if the user has no policy. */
export async function originOfUser(
  call: ServiceCall,
  config: OpenIdConfig,
  { issuer, subject, payload, claims }: WebIdentity,
): Promise<OpenIdOrigin> {
  const { grant } = config;
  const fixed = grant.kind === "policies" ? grant.names : [];
  const names = grant.kind === "claim" ? namesInClaim(claims, grant.claim) : fixed;
  const attached = await findArns(call, [...new Set(names)]);
  if (attached.length === 0) {
    const source = grant.kind === "claim" ? `the claim "${grant.claim}"` : "the configuration";
    const reason = names.length === 0 ? "is missing or empty" : "names no policy that exists";
    throw accessDenied(`The user has no policy: ${source} ${reason}.`);
  }
  const hash = createHash("sha256").update(JSON.stringify([issuer, subject])).digest("hex");
  const name = NAME_CLAIMS.map((claim) => payload[claim]).find((each) => typeof each === "string");
  return {
    kind: "openid",
    id: `AOID${hash.slice(0, 32).toUpperCase()}`,
    // No role name contains a colon, so a user cannot pose as a role.
    name: `openid:${(name || subject).slice(0, 64).toWellFormed().replace(/[\p{Cc}/]/gu, "_")}`,
    attached,
    proof: proofOfOpenId(config, await call.store.requireDataKey()),
  };
}

/** Reads a list, or names that are separated by commas. */
function namesInClaim(claims: Claims, claim: string): string[] {
  return (findIgnoringCase(claims, normalised(`jwt:${claim}`)) ?? [])
    .flatMap((value) => value.split(",")).map((name) => name.trim())
    .filter((name) => name !== "");
}

/** Returns the ARNs of the policies that exist. A canned policy is stored on its first use. */
async function findArns(call: ServiceCall, names: readonly string[]): Promise<string[]> {
  const { store, nowMs, random } = call;
  const { identities } = await store.current();
  if (names.some((name) => CANNED_POLICIES.has(name) && !findNamedPolicy(identities, name))) {
    return await store.change((identities, dataKey) =>
      names.flatMap((name) => findAttachableArn({ identities, dataKey, nowMs, random }, name) ?? [])
    );
  }
  return names.flatMap((name) => findNamedPolicy(identities, name) ?? []).map(policyArn);
}
