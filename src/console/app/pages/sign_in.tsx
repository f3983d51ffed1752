/** The sign-in screen. It verifies typed credentials with a ListBuckets request. */

import { useState } from "preact/hooks";
import { Client } from "../api/client.ts";
import { SERVER } from "../api/server.ts";
import { hasCode, messageOf } from "../api/server_error.ts";
import type { Session } from "../api/session.ts";
import { LinkButton } from "../parts/button.tsx";
import { Field, useField } from "../parts/field.tsx";
import { SignOn } from "./sign_on.tsx";

export function SignIn({ onSignIn }: { readonly onSignIn: (session: Session) => void }) {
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
        {SERVER.provider && <SignOn provider={SERVER.provider} onSignIn={onSignIn} />}
        {usesKeys
          ? keyFields
          : <LinkButton onPress={() => setUsesKeys(true)}>Use an access key</LinkButton>}
      </form>
    </main>
  );
}
