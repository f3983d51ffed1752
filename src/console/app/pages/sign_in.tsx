/** The sign-in screen. */

import { useEffect, useState } from "preact/hooks";
import { SERVER } from "../api/server.ts";
import { hasCode } from "../api/server_error.ts";
import { type Ending, type Session, takeEnding } from "../api/session.ts";
import { signIn } from "../api/sign_in.ts";
import { finishSignOn, isCallback, NoAccessError, startSignOn } from "../api/sign_on.ts";
import { Button, LinkButton } from "../parts/button.tsx";
import { Field, Switch, useField } from "../parts/field.tsx";
import { Form, useSubmission } from "../parts/form.tsx";
import { notify } from "../parts/notices.tsx";
import { Fault } from "../parts/states.tsx";

export interface SignInProps {
  readonly onSignIn: (session: Session) => void;
}

const WRONG_CREDENTIALS = "The name or password is wrong. Capital letters matter in both.";

const ENDINGS: Readonly<Record<Ending["kind"], string>> = {
  expired: "Your session has expired. Sign in again to continue.",
  passwordChanged: "Your password has changed. Sign in with the new one.",
  signedOut: "You have signed out of zs3.",
  unrevoked: "You have signed out in this browser. A copy of the session works until it expires.",
  unconfirmed: "This device is signed out, but the server did not confirm that the session has " +
    "ended. If someone may have copied it, change your password.",
};

export function SignIn({ onSignIn }: SignInProps) {
  const [accessKeyId, accessKeyIdField] = useField();
  const [secretAccessKey, secretAccessKeyField] = useField();
  const [sessionToken, setSessionToken] = useState<string>();
  const [usesKeys, setUsesKeys] = useState(SERVER.provider === undefined);
  const [stays, setStays] = useState(false);
  const [ending] = useState(takeEnding);
  const state = useSubmission(async () => {
    // The button stays enabled, because browsers reveal an autofilled value only after a click.
    if (accessKeyId.trim() === "" || secretAccessKey.trim() === "") {
      throw new Error("Fill in both fields.");
    }
    const typed = {
      accessKeyId: accessKeyId.trim(),
      secretAccessKey: secretAccessKey.trim(),
      ...(sessionToken && { sessionToken: sessionToken.trim() }),
    };
    try {
      const session = await signIn(typed, stays);
      if (stays && session.signIn === undefined) {
        notify("Only users can stay signed in. These credentials are kept in this tab alone.");
      }
      onSignIn(session);
    } catch (error) {
      const isWrong = !sessionToken &&
        hasCode(error, "InvalidClientTokenId", "SignatureDoesNotMatch");
      throw isWrong ? new Error(WRONG_CREDENTIALS) : error;
    }
  });
  const keyFields = (
    <>
      <Field
        label="User name or access key"
        name="username"
        {...accessKeyIdField}
        autoComplete="username"
        isFocused
      />
      <Field
        label="Password or secret key"
        type="password"
        name="password"
        {...secretAccessKeyField}
        autoComplete="current-password"
        fault={state.fault}
      />
      <Switch
        label="Stay signed in"
        hint="For 30 days, on this device."
        isOn={stays}
        onChange={setStays}
      />
      {sessionToken === undefined
        ? <LinkButton onPress={() => setSessionToken("")}>Use temporary credentials</LinkButton>
        : <Field label="Session token" value={sessionToken} onChange={setSessionToken} />}
      <button
        type="submit"
        class={SERVER.provider ? "button plain" : "button main"}
        disabled={state.isBusy}
      >
        {state.isBusy ? "Signing in…" : "Sign in"}
      </button>
      {SERVER.usesDefaultKeys && (
        <p class="hint">
          This server has the default credentials: <code>minioadmin</code> in both fields.
        </p>
      )}
      <p class="hint">
        S3 endpoint: <code>{SERVER.url}</code>
      </p>
    </>
  );
  return (
    <main class="sign-in">
      <Form submission={state}>
        <h1>
          <img src={import.meta.resolve("./icon.svg")} alt="" />
          Sign in to zs3
        </h1>
        {ending && <p class="ending" role="status">{ENDINGS[ending.kind]}</p>}
        {ending?.kind === "passwordChanged" && ending.warning && <p>{ending.warning}</p>}
        {SERVER.provider && <SignOn onSignIn={onSignIn} ending={ending} />}
        {usesKeys ? keyFields : (
          <LinkButton onPress={() => setUsesKeys(true)}>
            Use a password or an access key
          </LinkButton>
        )}
      </Form>
    </main>
  );
}

/** Renders the single sign-on part of the screen. */
function SignOn({ onSignIn, ending }: SignInProps & { readonly ending: Ending | undefined }) {
  const { provider } = SERVER;
  const [isFinishing, setFinishing] = useState(isCallback);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    if (isFinishing) finishSignOn().then(onSignIn, setError).finally(() => setFinishing(false));
  }, []);
  const signOutUrl = error instanceof NoAccessError
    ? error.signOutUrl
    : ending?.kind === "unrevoked" && ending.signOutUrl;
  return (
    <div class="sign-on">
      <Fault error={error} />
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
