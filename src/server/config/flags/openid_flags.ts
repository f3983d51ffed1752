/** The flags of single sign-on with an OpenID Connect provider. */

import { CALLBACK_PATH } from "../../../api/iam/openid_config.ts";
import { ValueError } from "../usage_error.ts";
import type { Flag } from "./flag.ts";
import { list, parseDurationMs, splitList } from "./values.ts";

const parseNames = list((text) => splitList(text).map((name) => name.trim()));

export const OPENID_FLAGS = {
  "openid-url": {
    help:
      "Issuer or discovery URL of an OpenID Connect provider. Together with --openid-client-id it enables single sign-on.",
    placeholder: "URL",
    parse: parseHttpUrl,
    aliases: ["MINIO_IDENTITY_OPENID_CONFIG_URL"],
  },
  "openid-client-id": {
    help: "Client ID under which zs3 is registered with the provider.",
    placeholder: "ID",
    aliases: ["MINIO_IDENTITY_OPENID_CLIENT_ID"],
  },
  "openid-client-secret": {
    help: "Client secret. A public client has none.",
    placeholder: "SECRET",
    aliases: ["MINIO_IDENTITY_OPENID_CLIENT_SECRET"],
    isSecret: true,
  },
  "openid-name": {
    help: "Name of the provider on the console's sign-in button.",
    placeholder: "NAME",
    aliases: ["MINIO_IDENTITY_OPENID_DISPLAY_NAME"],
  },
  "openid-scopes": {
    help:
      "Scopes to request. The default is openid, profile, email and the claim's name, if the provider advertises them.",
    placeholder: "SCOPE,…",
    parse: parseNames,
    aliases: ["MINIO_IDENTITY_OPENID_SCOPES"],
  },
  "openid-claim": {
    help: "Claim that names a user's policies. The default is policy.",
    placeholder: "NAME",
    aliases: ["MINIO_IDENTITY_OPENID_CLAIM_NAME"],
  },
  "openid-policies": {
    help: "Policies that every user of the provider gets, instead of those in a claim.",
    placeholder: "NAME,…",
    parse: parseNames,
    aliases: ["MINIO_IDENTITY_OPENID_ROLE_POLICY"],
  },
  "openid-role": {
    help: "IAM role that users of the console assume, instead of getting the policies in a claim.",
    placeholder: "ARN",
    parse: parseRoleArn,
  },
  "openid-userinfo": {
    help: "Also read claims from the provider's UserInfo endpoint.",
    aliases: ["MINIO_IDENTITY_OPENID_CLAIM_USERINFO"],
  },
  "openid-redirect-uri": {
    help: `Redirect URI. The default is the console's URL followed by ${CALLBACK_PATH}.`,
    placeholder: "URL",
    parse: parseRedirectUri,
    aliases: ["MINIO_IDENTITY_OPENID_REDIRECT_URI"],
  },
  "openid-session": {
    help: "Duration of a single sign-on session, from 15m to 7d.",
    placeholder: "DURATION",
    parse: parseSessionMs,
    fallback: "12h",
  },
} satisfies Record<string, Flag>;

function parseHttpUrl(text: string): string {
  const url = URL.parse(text);
  const isHttp = url !== null && /^https?:$/.test(url.protocol);
  if (isHttp && url.username + url.password + url.hash === "") return url.href;
  throw new ValueError("must be an http or https URL without a user name or fragment");
}

function parseRedirectUri(text: string): string {
  const href = parseHttpUrl(text);
  if (href.endsWith(CALLBACK_PATH) && !href.includes("?")) return href;
  throw new ValueError(`must be the console's URL followed by ${CALLBACK_PATH}`);
}

function parseRoleArn(text: string): string {
  if (/^arn:aws:iam::0{12}:role\/\S+$/.test(text)) return text;
  throw new ValueError("must be an ARN such as arn:aws:iam::000000000000:role/staff");
}

/** The bounds are the shortest session of STS and the longest lifetime of a presigned URL. */
function parseSessionMs(text: string): number {
  const ms = parseDurationMs(text);
  if (ms >= parseDurationMs("15m") && ms <= parseDurationMs("7d")) return ms;
  throw new ValueError("must be a duration from 15m to 7d");
}
