/**
 * Validates OpenID Connect tokens:
 * https://openid.net/specs/openid-connect-core-1_0.html#IDTokenValidation
 */

import { decodeJwt, errors, type JWTPayload, jwtVerify } from "jose";
import type { Claims } from "../auth/keyring.ts";
import { S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { normalised } from "../access/policy/facts.ts";
import { type Provider, providerName } from "../access/identities/identities.ts";
import type { OpenIdConfig } from "./openid_config.ts";
import {
  type Discovery,
  fetchFromProvider,
  type ProviderDocuments,
  requireEndpoint,
} from "./provider_documents.ts";

/** The accepted signature algorithms, all of which are asymmetric. */
const ALGORITHMS = [
  ...["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
  ...["ES256", "ES384", "ES512", "EdDSA"],
];

/** The depth to which nested claims are flattened. Kubernetes needs three levels. */
const CLAIM_DEPTH_MAX = 4;

export interface WebIdentity {
  readonly issuer: string;
  readonly subject: string;
  readonly audience: string;
  readonly claims: Claims;
  readonly payload: JWTPayload;
}

export interface Verification {
  readonly token: string;
  readonly documents: ProviderDocuments;
  readonly nowMs: number;
}

/**
 * Verifies a token of a provider that is registered with IAM. Throws InvalidIdentityToken,
 * ExpiredTokenException or IDPCommunicationError.
 */
export async function verifyRegistered(
  verification: Verification,
  providers: readonly Provider[],
): Promise<WebIdentity> {
  const issuer = issuerOf(verification.token);
  const provider = providers.find(({ url }) => url === issuer);
  if (provider === undefined) {
    throw invalidToken("No OpenIDConnect provider found in your account for the token's issuer");
  }
  const { url, audiences } = provider;
  const payload = await verify(verification, url, verification.documents.ofIssuer(url));
  const { aud, azp } = payload;
  const audience = audiences.find((each) => [azp ?? aud].flat().includes(each));
  if (audience !== undefined) return identityOf(payload, audience, [providerName(provider)]);
  const hint = azp === undefined ? "" : ". The azp claim must be one of the provider's client IDs.";
  throw invalidToken(`Incorrect token audience${hint}`);
}

/**
 * Verifies a token of the configured provider, and throws like `verifyRegistered`. Its claims are
 * also available under MinIO's prefix `jwt:`.
 */
export async function verifyConfigured(
  verification: Verification,
  { discoveryUrl, clientId, usesUserInfo }: OpenIdConfig,
  accessToken: string | undefined,
): Promise<WebIdentity> {
  const { documents } = verification;
  const payload = await verify(verification, discoveryUrl, documents.at(discoveryUrl));
  // As in MinIO, either claim may name the client.
  if (![payload.aud, payload["azp"]].flat().includes(clientId)) {
    throw invalidToken("Incorrect token audience");
  }
  const more = usesUserInfo ? await readUserInfo(documents, discoveryUrl, accessToken) : payload;
  if (more.sub !== payload.sub) throw invalidToken("The access token belongs to another user");
  const prefixes = [providerName({ url: payload.iss ?? "" }), "jwt"];
  return identityOf({ ...more, ...payload }, clientId, prefixes);
}

async function verify(
  { token, documents, nowMs }: Verification,
  url: string,
  discovery: Promise<Discovery>,
): Promise<JWTPayload> {
  try {
    const { metadata: { issuer }, keys } = await discovery;
    const { payload } = await jwtVerify(token, keys, {
      issuer,
      algorithms: ALGORITHMS,
      requiredClaims: ["aud", "exp", "sub"],
      currentDate: new Date(nowMs),
      clockTolerance: LIMITS.tokenSkewSecondsMax,
    });
    return payload;
  } catch (cause) {
    const refusal = refusalOf(cause);
    if (refusal.code === "IDPCommunicationError") {
      documents.logFailure(`cannot fetch the public keys of identity provider ${url}`, cause);
    }
    throw refusal;
  }
}

async function readUserInfo(
  documents: ProviderDocuments,
  discoveryUrl: string,
  accessToken = "",
): Promise<JWTPayload> {
  if (!/^[\x21-\x7e]+$/.test(accessToken)) {
    throw invalidToken("WebIdentityAccessToken is required, because claims are read from UserInfo");
  }
  try {
    const { metadata } = await documents.at(discoveryUrl);
    const url = requireEndpoint(metadata, "userinfo_endpoint", discoveryUrl);
    const headers = { authorization: `Bearer ${accessToken}` };
    const response = await fetchFromProvider(url, { headers });
    if (response.status === 401) throw invalidToken("The provider rejected the access token");
    const claims = response.ok ? await response.json().catch(() => null) : null;
    if (claims !== null) return claims;
    throw new Error(`${url} returned status ${response.status} and no claims`);
  } catch (cause) {
    if (cause instanceof S3Error) throw cause;
    documents.logFailure(`cannot read UserInfo of identity provider ${discoveryUrl}`, cause);
    const message = "The user's claims could not be fetched from the identity provider";
    throw new S3Error("IDPCommunicationError", { message, cause });
  }
}

function identityOf(
  payload: JWTPayload,
  audience: string,
  prefixes: readonly string[],
): WebIdentity {
  // As on AWS, the authorized party takes the place of the audience, which becomes `oaud`.
  const { iss: issuer = "", sub = "", aud: oaud, azp } = payload;
  // The standard claims come last, so that no claim that differs only in case replaces them.
  const claims = prefixes.flatMap((prefix) =>
    [payload, { sub, aud: azp ?? oaud, oaud }].flatMap((each) => flattenClaims(each, `${prefix}:`))
  );
  return { issuer, subject: sub, audience, claims: Object.fromEntries(claims), payload };
}

/** Returns the token's issuer claim without verifying the token. */
function issuerOf(token: string): string | undefined {
  try {
    return decodeJwt(token).iss;
  } catch (cause) {
    throw refusalOf(cause);
  }
}

function refusalOf(cause: unknown): S3Error {
  if (cause instanceof errors.JWTExpired) {
    return new S3Error("ExpiredTokenException", { message: "The token has expired", cause });
  }
  if (cause instanceof errors.JWTClaimValidationFailed) {
    const reason = cause.reason === "missing" ? "missing" : "wrong";
    return invalidToken(`The token's ${cause.claim} is ${reason}`, cause);
  }
  // jose throws its generic error for a key set that is not JSON.
  const isTokenError = cause instanceof errors.JOSEError && cause.code !== errors.JOSEError.code &&
    !(cause instanceof errors.JWKSTimeout || cause instanceof errors.JWKSInvalid);
  if (isTokenError) return invalidToken("The token isn't valid", cause);
  const message = "The public keys of the identity provider could not be fetched";
  return new S3Error("IDPCommunicationError", { message, cause });
}

/**
 * Lists claims by condition key. The names of nested claims are joined with dots, as in
 * "realm_access.roles". Values other than strings, numbers, booleans and lists of them are omitted.
 */
function flattenClaims(claims: object, prefix: string, depth = 1): [string, string[]][] {
  return Object.entries(claims).flatMap(([name, value]): [string, string[]][] => {
    const values = [value].flat();
    const isPlain = values.every((each) => ["string", "number", "boolean"].includes(typeof each));
    if (isPlain) return [[normalised(prefix + name), values.map(String)]];
    if (value === null || Array.isArray(value) || depth === CLAIM_DEPTH_MAX) return [];
    return flattenClaims(value, `${prefix}${name}.`, depth + 1);
  });
}

function invalidToken(message: string, cause?: unknown): S3Error {
  return new S3Error("InvalidIdentityToken", { message, cause });
}
