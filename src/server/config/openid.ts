/** Parses the settings of single sign-on. */

import { DISCOVERY_PATH, type Grant, type OpenIdConfig } from "../../api/iam/openid_config.ts";
import { OPENID_FLAGS } from "./flags/openid_flags.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

const NAMES = Object.keys(OPENID_FLAGS) as readonly (keyof typeof OPENID_FLAGS)[];
const DEFAULT_CLAIM = "policy";

/** Returns undefined if no provider is configured. Throws UsageError. */
export function parseOpenId(settings: Settings): OpenIdConfig | undefined {
  const url = settings.value("openid-url");
  const clientId = settings.value("openid-client-id");
  if (url === undefined || clientId === undefined) {
    const [given] = NAMES.flatMap((name) => settings.findOrigin(name) ?? []);
    if (given === undefined) return undefined;
    const missing = url === undefined
      ? "--openid-url or MINIO_IDENTITY_OPENID_CONFIG_URL"
      : "--openid-client-id or MINIO_IDENTITY_OPENID_CLIENT_ID";
    throw new UsageError(`${given} is set, so single sign-on also needs ${missing}`);
  }
  const isMinio = settings.findOrigin("openid-url")?.startsWith("MINIO_") === true;
  const isDocument = isMinio || url.includes("/.well-known/");
  return {
    discoveryUrl: isDocument ? url : url.replace(/\/$/, "") + DISCOVERY_PATH,
    clientId,
    clientSecret: settings.value("openid-client-secret"),
    name: settings.value("openid-name") ?? "SSO",
    // MinIO requests every advertised scope, and its users' policies may depend on their claims.
    scopes: settings.value("openid-scopes") ?? (isMinio ? "all" : "usual"),
    redirectUri: settings.value("openid-redirect-uri"),
    usesUserInfo: settings.value("openid-userinfo") ?? false,
    sessionSeconds: Math.floor(settings.value("openid-session") / 1000),
    grant: parseGrant(settings),
  };
}

function parseGrant(settings: Settings): Grant {
  const claim = settings.value("openid-claim") ?? DEFAULT_CLAIM;
  const names = settings.value("openid-policies");
  const arn = settings.value("openid-role");
  // As in MinIO, naming the default claim does not conflict with the other settings.
  const [first, second] = [
    settings.findOrigin("openid-role"),
    settings.findOrigin("openid-policies"),
    claim === DEFAULT_CLAIM ? undefined : settings.findOrigin("openid-claim"),
    // A role's trust policy sees only the claims of the token.
    arn && settings.value("openid-userinfo") ? settings.findOrigin("openid-userinfo") : undefined,
  ].filter((origin) => origin !== undefined);
  if (second !== undefined) throw new UsageError(`${first} cannot be combined with ${second}`);
  if (arn !== undefined) return { kind: "role", arn };
  return names === undefined ? { kind: "claim", claim } : { kind: "policies", names };
}
