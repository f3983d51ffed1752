/** The dialogs in which users change their password, and administrators set another's. */

import { findPasswordFault, PASSWORD_CHARS_MIN } from "../../../api/access/member_users.ts";
import { client } from "../api/client.ts";
import { keyOf, type Session } from "../api/session.ts";
import { changePassword, setPassword } from "../api/sign_in.ts";
import { Dialog } from "../parts/dialog.tsx";
import { Field, useField } from "../parts/field.tsx";
import { notify, warn } from "../parts/notices.tsx";

const EFFECT = "This replaces the old password or secret key. Devices that signed in with it are " +
  "signed out, and their shared links end. Apps that use it need the new one. The user's other " +
  "access keys keep working, but their sessions and links can end too.";

export function ChangePasswordDialog(
  { onSignIn }: { readonly onSignIn: (session: Session) => void },
) {
  const user = keyOf(client.session);
  const [current, currentField] = useField();
  const password = useNewPassword();
  const submit = async () => {
    const change = await changePassword(current.trim(), password.require(user));
    if (change === undefined) return;
    onSignIn(change.session);
    notify("Password changed");
    if (change.warning) warn(change.warning);
  };
  return (
    <Dialog title="Change password" action="Change" isDisabled={current === ""} onSubmit={submit}>
      <Field
        label="Current password or secret key"
        type="password"
        name="current-password"
        autoComplete="current-password"
        {...currentField}
      />
      <UserName name={user} />
      {password.fields}
      <p class="hint">{EFFECT}</p>
    </Dialog>
  );
}

export function SetPasswordDialog(
  { user, guard, onSet }: { user: string; guard: () => Promise<void>; onSet: () => void },
) {
  const password = useNewPassword();
  const submit = async () => {
    const chosen = password.require(user);
    await guard();
    const { accessKey, isActive, warning } = await setPassword(user, chosen);
    const done = `Set the password for the user name ${accessKey}`;
    if (isActive) notify(done);
    else warn(`${done}, but that access key is inactive. Activate it to let the user sign in.`);
    if (warning) warn(warning);
    onSet();
  };
  return (
    <Dialog title={`Set the password of ${user}`} action="Set" onSubmit={submit}>
      {password.fields}
      <UserName name={user} />
      <p class="hint">{EFFECT}</p>
    </Dialog>
  );
}

/** Returns the fields for a new password. `require` returns it, or throws if it is unusable. */
export function useNewPassword(label = "New password", advice = "") {
  const [password, passwordField] = useField();
  const [repeated, repeatedField] = useField();
  const common = { type: "password", autoComplete: "new-password" } as const;
  const hint = `At least ${PASSWORD_CHARS_MIN} characters. ${advice}`;
  return {
    isEmpty: password === "" && repeated === "",
    require(user: string): string {
      const fault = findPasswordFault(password, user);
      if (fault !== undefined) throw new Error(fault);
      if (password !== repeated) throw new Error("The two passwords differ.");
      return password;
    },
    fields: (
      <>
        <Field label={label} name="new-password" hint={hint} {...common} {...passwordField} />
        <Field label="Repeat the password" name="repeated" {...common} {...repeatedField} />
      </>
    ),
  };
}

/** Tells a password manager whose password the form sets. */
function UserName({ name }: { readonly name: string }) {
  return <input type="text" name="username" autoComplete="username" value={name} readOnly hidden />;
}
