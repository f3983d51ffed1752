/** The single sign-on part of the sign-in screen. */

import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../api/server_error.ts";
import { type Session, takeEnding } from "../api/session.ts";
import { finishSignOn, isCallback, NoAccessError, startSignOn } from "../api/sign_on.ts";

export interface SignOnProps {
  /** The name of the identity provider. */
  readonly provider: string;
  readonly onSignIn: (session: Session) => void;
}

export function SignOn({ provider, onSignIn }: SignOnProps) {
  const [ending] = useState(takeEnding);
  const [isFinishing, setFinishing] = useState(isCallback);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    if (isFinishing) finishSignOn().then(onSignIn, setError).finally(() => setFinishing(false));
  }, []);
  const signOutUrl = error instanceof NoAccessError
    ? error.signOutUrl
    : ending?.kind === "signedOut" && ending.signOutUrl;
  return (
    <div class="sign-on">
      {error !== undefined && <p class="fault" role="alert">{messageOf(error)}</p>}
      {error === undefined && ending !== undefined && (
        <p role="status">
          {ending.kind === "expired"
            ? "Your session has expired. Sign in again to continue."
            : "You have signed out of zs3."}
        </p>
      )}
      {signOutUrl && (
        <p>
          <a href={signOutUrl}>Sign out of {provider}</a>
        </p>
      )}
      <button
        type="button"
        class="button main"
        disabled={isFinishing}
        onClick={() => startSignOn().catch(setError)}
      >
        {isFinishing ? "Signing in…" : `Sign in with ${provider}`}
      </button>
    </div>
  );
}
