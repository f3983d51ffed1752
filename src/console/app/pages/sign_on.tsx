/** The single sign-on part of the sign-in screen. */

import { useEffect, useState } from "preact/hooks";
import { type Session, takeEnding } from "../api/session.ts";
import { finishSignOn, isCallback, NoAccessError, startSignOn } from "../api/sign_on.ts";
import { Button } from "../parts/button.tsx";
import { Fault } from "../parts/states.tsx";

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
      <Fault error={error} />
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
      <Button
        kind="main"
        isDisabled={isFinishing}
        onPress={() => void startSignOn().catch(setError)}
      >
        {isFinishing ? "Signing in…" : `Sign in with ${provider}`}
      </Button>
    </div>
  );
}
