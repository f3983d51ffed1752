/**
 * Stores the user's credentials. Credentials that the user typed stay in `sessionStorage`, so
 * closing the tab discards them. Those from single sign-on expire by themselves, and are shared
 * with other tabs through `localStorage`.
 */

import { SERVER } from "./server.ts";

export interface Session {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** The session token, if the credentials are temporary. */
  readonly sessionToken?: string;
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
  | { readonly kind: "signedOut"; readonly signOutUrl: string | undefined };

/** Several consoles can share an origin under different paths. */
const NAME = `zs3-session${SERVER.basePath}`;
const ENDING = "zs3-ending";

/**
 * Whether `endSession` has started a reload. Later calls are ignored, so that they do not overwrite
 * the reason that the sign-in screen will show.
 */
let isEnding = false;

export function findSession(): Session | undefined {
  const text = sessionStorage.getItem(NAME) ?? localStorage.getItem(NAME);
  return text === null ? undefined : JSON.parse(text);
}

export function saveSession(session: Session): void {
  sessionStorage.removeItem(NAME);
  (session.signOn === undefined ? sessionStorage : localStorage)
    .setItem(NAME, JSON.stringify(session));
}

/**
 * Discards the credentials and reloads the page, so that no data of the session stays in memory.
 */
export function endSession(session: Session, kind: Ending["kind"]): void {
  if (isEnding) return;
  isEnding = true;
  // Another tab may already have stored a newer session.
  for (const storage of [sessionStorage, localStorage]) {
    if (storage.getItem(NAME) === JSON.stringify(session)) storage.removeItem(NAME);
  }
  if (session.signOn !== undefined) {
    sessionStorage.setItem(ENDING, JSON.stringify({ kind, signOutUrl: session.signOn.signOutUrl }));
  }
  // After an expiry, the user returns to the same screen.
  if (kind === "signedOut") history.replaceState(null, "", `${SERVER.basePath}/`);
  location.reload();
}

/** Returns the reason why the last session ended, once. */
export function takeEnding(): Ending | undefined {
  const text = sessionStorage.getItem(ENDING);
  sessionStorage.removeItem(ENDING);
  return text === null ? undefined : JSON.parse(text);
}

/**
 * Ends a single sign-on session when it expires, or when another tab ends it. Returns a function
 * that stops watching.
 */
export function watchSession(session: Session): () => void {
  const { signOn } = session;
  if (signOn === undefined) return () => {};
  const check = () => {
    if (Date.now() >= signOn.expiresMs) endSession(session, "expired");
    else if (localStorage.getItem(NAME) === null) endSession(session, "signedOut");
  };
  // A single timeout would be late after the device has slept.
  const timer = setInterval(check, 1000);
  addEventListener("storage", check);
  return () => {
    clearInterval(timer);
    removeEventListener("storage", check);
  };
}
