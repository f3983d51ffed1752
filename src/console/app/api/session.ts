/**
 * Stores the user's credentials in `sessionStorage`, so that closing the tab discards them. Only
 * the temporary credentials of single sign-on and of "Stay signed in" go to `localStorage`, which
 * all tabs share. A password is never stored.
 */

import { SERVER } from "./server.ts";

export interface Session {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** The session token, if the credentials are temporary. */
  readonly sessionToken?: string;
  readonly maySetPassword?: boolean;
  /** The details of temporary credentials that the server has issued for typed ones. */
  readonly signIn?: {
    /** The access key that the user typed. */
    readonly user: string;
    readonly expiresMs: number;
    readonly stays: boolean;
  };
  /** The details of a session that began with single sign-on. */
  readonly signOn?: {
    readonly user: string;
    readonly expiresMs: number;
    /** The page that ends the user's session at the identity provider, if it has one. */
    readonly signOutUrl: string | undefined;
  };
}

/** The reason why the last session ended, which the sign-in screen shows. */
export type Ending =
  | { readonly kind: "expired" }
  /** The user signed out, but the server could not be told. */
  | { readonly kind: "unconfirmed" }
  /** The user changed the password, and the sign-in with the new one failed. */
  | { readonly kind: "passwordChanged"; readonly warning: string | undefined }
  | { readonly kind: "signedOut" }
  /** The user signed out of a single sign-on session, which the server cannot revoke. */
  | { readonly kind: "unrevoked"; readonly signOutUrl: string | undefined };

/** Several consoles can share an origin under different paths. */
const NAME = `zs3-session${SERVER.basePath}`;
const ENDING = "zs3-ending";
const DRAFT = "zs3-draft";

/**
 * The reason for which `endSession` has started a reload. Later calls are ignored, so that they do
 * not overwrite the reason that the sign-in screen will show.
 */
let ending: Ending["kind"] | undefined;

export function findSession(): Session | undefined {
  const text = sessionStorage.getItem(NAME) ?? localStorage.getItem(NAME);
  return text === null ? undefined : JSON.parse(text);
}

/** Returns the access key with which the user signed in. */
export function keyOf({ signIn, accessKeyId }: Session): string {
  return signIn?.user ?? accessKeyId;
}

function isShared({ signOn, signIn }: Session): boolean {
  return signOn !== undefined || signIn?.stays === true;
}

export function saveSession(session: Session): void {
  sessionStorage.removeItem(NAME);
  (isShared(session) ? localStorage : sessionStorage)
    .setItem(NAME, JSON.stringify(session));
}

/**
 * Discards the credentials and reloads the page, so that no data of the session stays in memory.
 */
export function endSession(session: Session, kind: Ending["kind"], warning?: string): void {
  if (ending !== undefined) return;
  ending = kind;
  for (const name of Object.keys(sessionStorage)) {
    if (name.startsWith(DRAFT)) sessionStorage.removeItem(name);
  }
  // Another tab may already have stored a newer session.
  for (const storage of [sessionStorage, localStorage]) {
    if (storage.getItem(NAME) === JSON.stringify(session)) storage.removeItem(NAME);
  }
  const { signOn, signIn } = session;
  if ((signOn ?? signIn) !== undefined || kind === "passwordChanged") {
    const shown = signOn !== undefined && kind === "signedOut"
      ? { kind: "unrevoked", signOutUrl: signOn.signOutUrl }
      : { kind, warning };
    sessionStorage.setItem(ENDING, JSON.stringify(shown));
  }
  // After an expiry, the user returns to the same screen.
  if (kind !== "expired") history.replaceState(null, "", `${SERVER.basePath}/`);
  location.reload();
}

/**
 * Retains an editor's input in this tab, if the page is closing because the session has expired.
 */
export function keepDraft(session: Session, id: string, draft: object): void {
  if (ending === "expired") sessionStorage.setItem(draftNameOf(session, id), JSON.stringify(draft));
}

/** Returns the input that the same user had in an editor when the last session expired, once. */
export function takeDraft<Draft>(session: Session, id: string): Draft | undefined {
  const text = sessionStorage.getItem(draftNameOf(session, id));
  sessionStorage.removeItem(draftNameOf(session, id));
  return text === null ? undefined : JSON.parse(text);
}

function draftNameOf(session: Session, id: string): string {
  return `${DRAFT} ${session.signOn?.user ?? keyOf(session)} ${id}`;
}

/** Returns the reason why the last session ended, once. */
export function takeEnding(): Ending | undefined {
  const text = sessionStorage.getItem(ENDING);
  sessionStorage.removeItem(ENDING);
  return text === null ? undefined : JSON.parse(text);
}

/**
 * Ends a temporary session when it expires, or when another tab ends it. Returns a function
 * that stops watching.
 */
export function watchSession(session: Session): () => void {
  const { expiresMs } = session.signOn ?? session.signIn ?? {};
  if (expiresMs === undefined) return () => {};
  const check = () => {
    if (Date.now() >= expiresMs) endSession(session, "expired");
    else if (isShared(session) && localStorage.getItem(NAME) === null) {
      endSession(session, "signedOut");
    }
  };
  // A single timeout would be late after the device has slept.
  const timer = setInterval(check, 1000);
  addEventListener("storage", check);
  return () => {
    clearInterval(timer);
    removeEventListener("storage", check);
  };
}
