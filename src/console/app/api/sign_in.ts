/** Signs in and out, and sets passwords. The server's half is src/api/iam/sign_in_actions.ts. */

import { Client, client, pathOf } from "./client.ts";
import { call } from "./iam_call.ts";
import { SERVER } from "./server.ts";
import { endSession, keyOf, type Session } from "./session.ts";
import { childOf, textOf } from "./xml.ts";

export interface PasswordChange {
  /** The access key that has the password. */
  readonly accessKey: string;
  /** Whether that access key is active. Setting a password does not activate it. */
  readonly isActive: boolean;
  /** A warning that names the user's other active access keys, if there are any. */
  readonly warning: string | undefined;
}

/** Verifies typed credentials, and exchanges them for temporary ones if the server offers that. */
export async function signIn(typed: Session, stays: boolean): Promise<Session> {
  const signer = new Client(typed);
  if (typed.sessionToken !== undefined) {
    await call("GetCallerIdentity", { Version: "2011-06-15" }, signer);
    return typed;
  }
  const Device = deviceOf(typed.accessKeyId);
  const result = await call("SignIn", { Stay: String(stays), Device }, signer);
  const maySetPassword = textOf(result, "MaySetPassword") === "true";
  const credentials = childOf(result, "Credentials");
  if (credentials === undefined) return { ...typed, maySetPassword };
  localStorage.setItem(deviceNameOf(typed.accessKeyId), textOf(result, "Device"));
  const expiresMs = Date.parse(textOf(credentials, "Expiration"));
  return {
    ...parseCredentials(credentials),
    maySetPassword,
    signIn: { user: typed.accessKeyId, expiresMs, stays },
  };
}

/** The time after which a device signs out without the server's confirmation. */
const SIGN_OUT_MS_MAX = 10_000;

/** Removes the session from the browser. The server can revoke only one that `signIn` began. */
export async function signOut(): Promise<void> {
  const { session } = client;
  if (session.signIn === undefined) return endSession(session, "signedOut");
  const kind = await Promise.race([
    call("SignOut", {}).then(() => "signedOut" as const, () => "unconfirmed" as const),
    new Promise<"unconfirmed">((resolve) => setTimeout(resolve, SIGN_OUT_MS_MAX, "unconfirmed")),
  ]);
  endSession(session, kind);
}

/**
 * Changes the user's own password, which ends all sessions, and returns a new session. If only that
 * sign-in fails, it returns undefined and opens the sign-in screen, which reports the change.
 */
export async function changePassword(
  current: string,
  Password: string,
): Promise<PasswordChange & { readonly session: Session } | undefined> {
  const { session } = client;
  const accessKeyId = keyOf(session);
  const signer = new Client({ accessKeyId, secretAccessKey: current });
  const result = await call("SetPassword", { Password, Device: deviceOf(accessKeyId) }, signer);
  const change = parseChange(result);
  const typed = { accessKeyId, secretAccessKey: Password };
  return await signIn(typed, session.signIn?.stays ?? false).then(
    (renewed) => ({ ...change, session: renewed }),
    () => void endSession(session, "passwordChanged", change.warning),
  );
}

export async function setPassword(UserName: string, Password: string): Promise<PasswordChange> {
  return parseChange(await call("SetPassword", { UserName, Password }));
}

/** Returns a link to an object, which keeps working after the user has signed out. */
export async function shareObject(bucket: string, key: string, seconds: number): Promise<string> {
  const request = { path: pathOf(bucket, key) };
  if (client.session.signIn === undefined) return await client.link(request, seconds);
  const scope = { Path: `${bucket}/${key}`, DurationSeconds: String(seconds) };
  const credentials = childOf(await call("GetLinkCredentials", scope), "Credentials");
  return await new Client(parseCredentials(credentials)).link(request, seconds);
}

/** Returns the token of an earlier sign-in, or "". It accompanies every use of a password. */
function deviceOf(accessKeyId: string): string {
  return localStorage.getItem(deviceNameOf(accessKeyId)) ?? "";
}

function deviceNameOf(accessKeyId: string): string {
  return `zs3-device${SERVER.basePath}/${accessKeyId}`;
}

function parseChange(result: Element): PasswordChange {
  const others = childOf(result, "OtherAccessKeys")?.children ?? [];
  const otherKeys = Array.from(others, ({ textContent }) => textContent ?? "");
  const isActive = textOf(result, "Status") !== "Inactive";
  const warning = otherKeys.length === 0
    ? undefined
    : `These access keys remain: ${otherKeys.join(", ")}. Whoever has one keeps access until an ` +
      "administrator deactivates or deletes it.";
  return { accessKey: textOf(result, "AccessKeyId"), isActive, warning };
}

function parseCredentials(credentials: Element | undefined): Session {
  return {
    accessKeyId: textOf(credentials, "AccessKeyId"),
    secretAccessKey: textOf(credentials, "SecretAccessKey"),
    sessionToken: textOf(credentials, "SessionToken"),
  };
}
