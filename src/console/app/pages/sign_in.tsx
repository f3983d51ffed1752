/** The sign-in screen. It verifies typed credentials with a ListBuckets request. */

import { useEffect, useState } from "preact/hooks";
import { Client } from "../api/client.ts";
import { SERVER } from "../api/server.ts";
import { hasCode, messageOf } from "../api/server_error.ts";
import { type Session, takeEnding } from "../api/session.ts";
import { finishSignOn, isCallback, NoAccessError, startSignOn } from "../api/sign_on.ts";
import { Button, LinkButton } from "../parts/button.tsx";
import { Field, useField } from "../parts/field.tsx";
import { Fault } from "../parts/states.tsx";

interface SignInProps {
  readonly onSignIn: (session: Session) => void;
}

export function SignIn({ onSignIn }: SignInProps) {
  const [accessKeyId, accessKeyIdField] = useField();
  const [secretAccessKey, secretAccessKeyField] = useField();
  const [sessionToken, setSessionToken] = useState<string>();
  const [state, setState] = useState<{ isBusy: boolean; fault?: string }>({ isBusy: false });
  const [usesKeys, setUsesKeys] = useState(SERVER.provider === undefined);
  const submit = async (event: Event) => {
    event.preventDefault();
    setState({ isBusy: true });
    const session = {
      accessKeyId: accessKeyId.trim(),
      secretAccessKey: secretAccessKey.trim(),
      ...(sessionToken && { sessionToken: sessionToken.trim() }),
    };
    try {
      await new Client(session).read({ path: "/" });
    } catch (error) {
      // AccessDenied means that the credentials are valid but may not list buckets.
      if (!hasCode(error, "AccessDenied")) {
        setState({ isBusy: false, fault: messageOf(error) });
        return;
      }
    }
    onSignIn(session);
  };
  const keyFields = (
    <>
      <Field label="Access key" {...accessKeyIdField} autoComplete="username" isFocused />
      <Field
        label="Secret key"
        type="password"
        {...secretAccessKeyField}
        autoComplete="current-password"
        fault={state.fault}
      />
      {sessionToken === undefined
        ? <LinkButton onPress={() => setSessionToken("")}>Use temporary credentials</LinkButton>
        : <Field label="Session token" value={sessionToken} onChange={setSessionToken} />}
      <button
        type="submit"
        class={SERVER.provider ? "button plain" : "button main"}
        disabled={state.isBusy || accessKeyId === "" || secretAccessKey === ""}
      >
        {state.isBusy ? "Signing in…" : "Sign in"}
      </button>
      <p class="hint">
        Use your S3 credentials. The default is <code>minioadmin</code>{" "}
        for both keys. They are stored only in this tab.
      </p>
      <p class="hint">
        S3 endpoint: <code>{SERVER.url}</code>
      </p>
    </>
  );
  return (
    <main class="sign-in">
      <form onSubmit={submit}>
        <h1>
          <img src={import.meta.resolve("./icon.svg")} alt="" />
          Sign in to zs3
        </h1>
        {SERVER.provider && <SignOn onSignIn={onSignIn} />}
        {usesKeys
          ? keyFields
          : <LinkButton onPress={() => setUsesKeys(true)}>Use an access key</LinkButton>}
      </form>
    </main>
  );
}

/** Renders the single sign-on part of the screen. */
function SignOn({ onSignIn }: SignInProps) {
  const { provider } = SERVER;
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
