/** The browser's half of single sign-on. The server's half is src/console/sign_on.ts. */

import type { CALLBACK_PATH } from "../../../api/iam/openid_config.ts";
import { SERVER } from "./server.ts";
import { toServerError } from "./server_error.ts";
import type { Session } from "./session.ts";
import { parseXml } from "./xml.ts";

/** The values that tie the provider's response to this tab, and the screen to return to. */
interface Attempt {
  readonly state: string;
  readonly verifier: string;
  readonly hash: string;
}

/** The provider accepted the user, but this server grants the user nothing. */
export class NoAccessError extends Error {
  /** The provider's sign-out page, which the user needs in order to try another account. */
  readonly signOutUrl: string | undefined;

  constructor(message: string, signOutUrl: string | undefined) {
    super(message);
    this.signOutUrl = signOutUrl;
  }
}

const ATTEMPT = "zs3-sign-on";

/** Leaves the console for the identity provider's sign-in page. */
export async function startSignOn(): Promise<void> {
  const { url, state, verifier } = await post("start", {});
  const attempt: Attempt = { state, verifier, hash: location.hash };
  sessionStorage.setItem(ATTEMPT, JSON.stringify(attempt));
  location.assign(url);
}

/** Returns whether the identity provider has just redirected the browser to the console. */
export function isCallback(): boolean {
  return location.pathname.endsWith("/oauth_callback" satisfies typeof CALLBACK_PATH);
}

/** Exchanges the provider's response for temporary credentials. Throws a message for the user. */
export async function finishSignOn(): Promise<Session> {
  const query = location.search;
  const attempt: Attempt | null = JSON.parse(sessionStorage.getItem(ATTEMPT) ?? "null");
  sessionStorage.removeItem(ATTEMPT);
  // This also removes the authorization code from the browser's history.
  history.replaceState(null, "", `${SERVER.basePath}/${attempt?.hash ?? ""}`);
  if (attempt === null) throw new Error("This sign-in was not started in this tab. Try again.");
  const { state, verifier } = attempt;
  const { parameters, user, signOutUrl } = await post("finish", { query, state, verifier });
  const body = new URLSearchParams({ Action: "AssumeRoleWithWebIdentity", ...parameters });
  const response = await fetch(`${SERVER.url}/`, { method: "POST", body }).catch(async (error) => {
    throw await toServerError(error);
  });
  if (!response.ok && response.status !== 403) throw await toServerError(response);
  const root = parseXml(await response.text());
  const read = (name: string) => root.getElementsByTagName(name)[0]?.textContent ?? "";
  if (!response.ok) {
    throw new NoAccessError(
      `You are signed in as ${user}, but no policy gives you access to this server. ` +
        `Ask an administrator to assign one.\n\n${read("Message")}`,
      signOutUrl,
    );
  }
  return {
    accessKeyId: read("AccessKeyId"),
    secretAccessKey: read("SecretAccessKey"),
    sessionToken: read("SessionToken"),
    signOn: { user, expiresMs: Date.parse(read("Expiration")), signOutUrl },
  };
}

async function post(step: string, fields: Readonly<Record<string, string>>) {
  const body = new URLSearchParams({ ...fields, origin: location.origin });
  const response = await fetch(`${SERVER.basePath}/openid/${step}`, { method: "POST", body })
    .catch(() => undefined);
  const result = await response?.json().catch(() => undefined);
  if (response?.ok && result !== undefined) return result;
  throw new Error(result?.message ?? "Cannot connect to the console's server. Try again.");
}
