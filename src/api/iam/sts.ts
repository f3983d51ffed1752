/**
 * The STS operations, which issue temporary credentials:
 * https://docs.aws.amazon.com/STS/latest/APIReference/API_Operations.html
 */

import { ACCOUNT, type Claims, type SignedCaller } from "../auth/keyring.ts";
import { accessDenied, S3Error } from "../../base/errors.ts";
import { findIgnoringCase, normalised } from "../access/policy/facts.ts";
import type { Result, ServiceCall } from "./actions/action.ts";
import { type Input, invalid } from "./actions/input.ts";
import { requirePolicy } from "./actions/policies.ts";
import {
  evaluateCaller,
  notTrusted,
  refuseDeniedSession,
  requireTrust,
  rightsOf,
} from "./authorize_action.ts";
import {
  arnOf,
  boundaryOf,
  callerArn,
  documentOf,
  documentsOf,
  type Identities,
  policiesOf,
  policyArn,
  providerArn,
  providerName,
} from "../access/identities/identities.ts";
import { HOUR, issue, issueForRole, issueOwn, sessionArn } from "./issue_credentials.ts";
import { originOf } from "./session_token.ts";
import type { OpenIdConfig } from "./openid_config.ts";
import { originOfUser } from "./openid_session.ts";
import { parseRequestAttributes, parseTokenAttributes } from "./session_attributes.ts";
import { verifyConfigured, verifyRegistered } from "./web_identity.ts";

const SESSION_SECONDS: readonly [number, number] = [900, 36 * HOUR];
const POLICY_CHARS_MAX = 2048;

type StsAction = (call: ServiceCall, caller: SignedCaller) => Promise<Result>;

export const STS_ACTIONS: Readonly<Record<string, StsAction>> = {
  GetCallerIdentity: getCallerIdentity,
  GetSessionToken: getSessionToken,
  AssumeRole: assumeRole,
};

/** The unsigned actions, which a token of an OpenID Connect provider authenticates. */
export const TOKEN_ACTIONS: ReadonlyMap<string, (call: ServiceCall) => Promise<Result>> = new Map([
  ["AssumeRoleWithWebIdentity", assumeRoleWithWebIdentity],
  ["AssumeRoleWithClientGrants", assumeRoleWithClientGrants],
]);

/** The other STS actions of AWS and MinIO. */
const UNSUPPORTED = new Set([
  ...["Certificate", "CustomToken", "LDAPIdentity", "SAML"].map((each) => `AssumeRoleWith${each}`),
  ...["AssumeRoot", "DecodeAuthorizationMessage", "GetAccessKeyInfo", "GetFederationToken"],
  ...["GetDelegatedAccessToken", "GetWebIdentityToken"],
]);

/** Throws InvalidAction if `name` is an STS action that zs3 lacks. */
export function refuseUnsupportedSts(name: string): void {
  if (!UNSUPPORTED.has(name)) return;
  throw new S3Error("InvalidAction", {
    message: `zs3 does not support ${name}. Use AssumeRole with an access key, or ` +
      "AssumeRoleWithWebIdentity with an OpenID Connect token (`zs3 help sts`).",
  });
}

async function getCallerIdentity(_call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const { identity, accessKeyId } = caller;
  await identity?.findPolicies(); // Throws if the access key was revoked.
  const id = identity?.id ?? accessKeyId;
  const [, sessionName = id] = id.split(":");
  const arn = identity?.kind === "role"
    ? sessionArn(identity.name, sessionName)
    : callerArn(caller);
  return { Arn: arn, UserId: id, Account: ACCOUNT };
}

async function getSessionToken(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  refuseMfa(call.input);
  const seconds = call.input.seconds("DurationSeconds", 12 * HOUR, SESSION_SECONDS);
  return { Credentials: await issueOwn(call, caller, seconds, undefined) };
}

async function assumeRole(call: ServiceCall, caller: SignedCaller): Promise<Result> {
  const { input, store } = call;
  refuseMfa(input);
  const roleArn = input.get("RoleArn") ?? "";
  const { identities } = await store.current();
  const policies = sessionPolicies(input, identities);
  if (isPlaceholder(roleArn, identities)) {
    input.ignore("RoleSessionName", "ExternalId");
    const seconds = input.seconds("DurationSeconds", HOUR, SESSION_SECONDS);
    const { own = [], boundary = [] } = await caller.identity?.findPolicies() ?? {};
    const right = { action: "sts:AssumeRole", claims: durationClaim(input, HOUR) };
    refuseDeniedSession(caller, [...own, ...boundary], right, call);
    const Credentials = await issueOwn(call, caller, seconds, policies);
    const name = caller.identity?.name ?? caller.accessKeyId;
    const Arn = arnOf("user", { path: "/", name });
    return { Credentials, AssumedRoleUser: { AssumedRoleId: name, Arn } };
  }
  const role = identities.roles.find((role) => arnOf("role", role) === roleArn);
  const sessionName = input.requireRoleName("RoleSessionName");
  const attributes = parseRequestAttributes(input, caller.identity);
  if (role === undefined) throw notTrusted("sts:AssumeRole", roleArn);
  const externalId = input.get("ExternalId");
  const claims = {
    "sts:externalid": externalId === undefined ? [] : [externalId],
    ...durationClaim(input, HOUR),
  };
  for (const right of rightsOf("sts:AssumeRole", { role, sessionName, attributes }, claims)) {
    const own = await evaluateCaller(caller, right, call);
    if (own === "deny") throw notTrusted(right.action, roleArn);
    requireTrust(role, caller, right, call, { isAllowedByOwn: own === "allow" });
  }
  const by = await originOf(caller, call);
  // As on AWS, a role that is assumed with temporary credentials lasts at most one hour.
  const secondsMax = caller.identity?.issuedMs === undefined ? role.sessionSecondsMax : HOUR;
  return await issueForRole(call, { role, sessionName, attributes, by, policies, secondsMax });
}

/** Answers MinIO's older name for AssumeRoleWithWebIdentity. */
async function assumeRoleWithClientGrants(call: ServiceCall): Promise<Result> {
  const { SubjectFromWebIdentityToken, ...result } = await assumeRoleWithWebIdentity(call);
  return { ...result, SubjectFromToken: SubjectFromWebIdentityToken };
}

async function assumeRoleWithWebIdentity(call: ServiceCall): Promise<Result> {
  const { input, store, nowMs, openId } = call;
  const { identities } = await store.current();
  const hasOwnPolicies = openId !== undefined && openId.grant.kind !== "role";
  if (hasOwnPolicies && isPlaceholder(input.get("RoleArn") ?? "", identities)) {
    return await issueForOpenIdUser(call, openId);
  }
  if (openId === undefined && identities.providers.length === 0 && !input.get("RoleArn")) {
    throw invalid("The server has no OpenID Connect provider (`zs3 help sts`).");
  }
  const roleArn = input.requireString("RoleArn");
  const token = requireToken(input);
  const sessionName = input.has("RoleSessionName")
    ? input.requireRoleName("RoleSessionName")
    : "web";
  const verification = { token, nowMs, documents: await call.findDocuments() };
  const { issuer, subject, audience, claims, payload } = await verifyRegistered(
    verification,
    identities.providers,
  );
  const provider = { url: issuer };
  const attributes = parseTokenAttributes(payload);
  const role = identities.roles.find((role) => arnOf("role", role) === roleArn);
  const arn = providerArn(provider);
  const action = "sts:AssumeRoleWithWebIdentity";
  if (role === undefined) throw notTrusted(action, roleArn);
  // The console cannot know the role's limit, so it leaves the duration to the server.
  const defaultSeconds = openId?.grant.kind === "role" && openId.grant.arn === roleArn
    ? Math.min(openId.sessionSeconds, role.sessionSecondsMax)
    : HOUR;
  const facts = { ...claims, ...durationClaim(input, defaultSeconds) };
  for (const right of rightsOf(action, { role, sessionName, attributes }, facts)) {
    requireTrust(role, { kind: "anonymous" }, right, call, { provider: arn });
  }
  const policies = sessionPolicies(input, identities);
  const documents = [
    policiesOf(identities, role),
    boundaryOf(identities, role) ?? [],
    policies ?? [],
  ];
  const result = await issueForRole(call, {
    role,
    sessionName,
    attributes,
    by: { kind: "provider", arn },
    policies,
    secondsMax: role.sessionSecondsMax,
    defaultSeconds,
    claims: claimsNamedIn(documents.flat(), providerName(provider), claims),
  });
  return { ...result, SubjectFromWebIdentityToken: subject, Audience: audience, Provider: arn };
}

/**
 * Issues credentials with the policies that a claim or the configuration selects, as MinIO does.
 */
async function issueForOpenIdUser(call: ServiceCall, config: OpenIdConfig): Promise<Result> {
  const { input, store, nowMs } = call;
  input.ignore("RoleSessionName");
  const token = requireToken(input);
  const { sessionSeconds } = config;
  const seconds = input.seconds("DurationSeconds", sessionSeconds, [900, sessionSeconds]);
  const verification = { token, nowMs, documents: await call.findDocuments() };
  const user = await verifyConfigured(verification, config, input.get("WebIdentityAccessToken"));
  const origin = await originOfUser(call, config, user);
  const { identities } = await store.current();
  const policies = sessionPolicies(input, identities);
  const own = documentsOf(identities, origin.attached);
  refuseDeniedSession({ kind: "anonymous" }, own, {
    action: "sts:AssumeRoleWithWebIdentity",
    claims: { ...user.claims, ...durationClaim(input, sessionSeconds) },
  }, call);
  const documents = [...own, ...policies ?? []];
  const provider = { url: user.issuer };
  const claims = {
    ...claimsNamedIn(documents, providerName(provider), user.claims),
    ...claimsNamedIn(documents, "jwt", user.claims),
    "aws:federatedprovider": [providerArn(provider)],
  };
  return {
    Credentials: await issue(call, { origin, seconds, policies, claims }),
    AssumedRoleUser: { AssumedRoleId: origin.id, Arn: sessionArn(origin.name, origin.id) },
    SubjectFromWebIdentityToken: user.subject,
    Audience: user.audience,
    Provider: providerArn(provider),
  };
}

/** Returns the token, which MinIO also accepts in the parameter `Token`. */
function requireToken(input: Input): string {
  return input.get("Token") || input.requireString("WebIdentityToken");
}

/** Returns MinIO's condition key for the duration of the requested session. */
function durationClaim(input: Input, defaultSeconds: number): Claims {
  return { "sts:durationseconds": [input.get("DurationSeconds") ?? String(defaultSeconds)] };
}

/**
 * Returns whether the ARN stands for no role of this server. MinIO ignores the ARN, so its clients
 * send none or an invented one, and expect the caller's own permissions. An ARN is not a
 * placeholder if only its account is wrong, because the caller would get more permissions than it
 * asked for.
 */
function isPlaceholder(roleArn: string, { roles }: Identities): boolean {
  const [, account, resource = ""] = /^arn:aws[\w-]*:iam::([^:]*):?(.*)/s.exec(roleArn) ?? [];
  if (account === undefined) return true;
  const name = resource.split("/").at(-1);
  return /^\d+$/.test(account) && Number(account) !== Number(ACCOUNT) &&
    !roles.some((role) => role.name === name);
}

/** zs3 has no MFA devices, so no serial number or code can be valid. */
function refuseMfa(input: Input): void {
  if (!input.get("SerialNumber") && !input.get("TokenCode")) return;
  throw accessDenied("MultiFactorAuthentication failed, because zs3 does not support MFA devices.");
}

/**
 * Selects the claims that the policies name, because a session token has to fit into a header. The
 * subject and audience are always kept. A claim that the token lacks is kept as an empty list.
 */
function claimsNamedIn(documents: readonly string[], provider: string, claims: Claims): Claims {
  const pattern = new RegExp(`${RegExp.escape(provider)}:[^\\s",}]+`, "gi");
  // Re-serializing the JSON removes optional escapes such as "\/", which the pattern would miss.
  const named = documents.flatMap((text) => JSON.stringify(JSON.parse(text)).match(pattern) ?? []);
  const names = [`${provider}:sub`, `${provider}:aud`, ...named].map(normalised);
  return Object.fromEntries(names.map((name) => [name, findIgnoringCase(claims, name) ?? []]));
}

/** Returns the session policies, or undefined if there are none and the session is unrestricted. */
function sessionPolicies(input: Input, identities: Identities): readonly string[] | undefined {
  const texts: string[] = [];
  if (input.get("Policy")) {
    // As in MinIO, white space does not count.
    const text = JSON.stringify(JSON.parse(input.requireDocument("Policy", "identity")));
    if (text.length > POLICY_CHARS_MAX) throw invalid("Policy must have at most 2048 characters.");
    texts.push(text);
  }
  for (let at = 1; input.has(`PolicyArns.member.${at}.arn`); at++) {
    const policy = requirePolicy(identities, input, `PolicyArns.member.${at}.arn`);
    texts.push(documentOf(identities, policyArn(policy)));
  }
  return texts.length === 0 ? undefined : texts;
}
