/** Lists a user's access keys. The secret key of a new access key is shown once. */

import { useState } from "preact/hooks";
import { client } from "../../api/client.ts";
import * as iam from "../../api/iam.ts";
import { endSession, keyOf } from "../../api/session.ts";
import { Button } from "../../parts/button.tsx";
import { CopyText } from "../../parts/copy_text.tsx";
import { ConfirmButton, DialogButton } from "../../parts/dialog.tsx";
import { formatDate, formatMinute } from "../../parts/format.ts";
import { Fault } from "../../parts/states.tsx";
import { useGuard } from "../../parts/use_confirmation.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { SetPasswordDialog } from "../password_dialogs.tsx";

const SUSPENSION = "Service accounts are suspended while all other access keys are inactive.";

export interface KeyListProps {
  readonly user: string;
  /** Whether the list is a screen of its own. Otherwise it is a section of a dialog. */
  readonly isScreen?: boolean;
}

export function KeyList({ user, isScreen = false }: KeyListProps) {
  const [newKey, setNewKey] = useState<iam.NewAccessKey>();
  const { value: keys, error, reload } = useLoad(() => iam.listKeys(user), [user]);
  const [question, ask] = useGuard("Service accounts can resume");
  const guard = () => ask(() => iam.findResumed(user));
  const create = () => guard().then(() => iam.createKey(user)).then(setNewKey).then(reload);
  const toggle = async (key: iam.AccessKey) => {
    if (!key.isActive && !key.isServiceAccount) await guard();
    await iam.switchKey(user, key).then(reload);
  };
  const remove = async (id: string) => {
    await iam.deleteKey(user, id);
    if (id === keyOf(client.session)) return endSession(client.session, "signedOut");
    setNewKey((shown) => shown?.id === id ? undefined : shown);
    reload();
  };
  const password = <SetPasswordDialog {...{ user, guard }} onSet={reload} />;
  const hasBothKinds = new Set(keys?.map((key) => key.isServiceAccount)).size > 1;
  const Heading = isScreen ? "h2" : "h3";
  return (
    <section aria-busy={keys === undefined && error === undefined}>
      <header class="section-head">
        <Heading>{isScreen ? user : "Access keys"}</Heading>
        <span class="buttons">
          {!isScreen && <DialogButton icon="lock" dialog={password}>Set password</DialogButton>}
          <Button icon="plus" onPress={create}>New access key</Button>
        </span>
      </header>
      {question}
      {newKey && <NewKey {...newKey} />}
      <Fault error={error} />
      {keys?.length === 0 && <p class="hint">No access keys. This user cannot sign in yet.</p>}
      {hasBothKinds && <p class="hint">{SUSPENSION}</p>}
      <ul class="rules keys">
        {keys?.map((key) => {
          const { id, created, isActive, isSuspended, expires, isExpired, lastUse, lastWrite } =
            key;
          const isInUse = id === keyOf(client.session);
          return (
            <li key={id}>
              <span>
                <code>{id}</code> <small class="hint">created {formatDate(created)}</small>{" "}
                {isInUse && <span class="badge">This session</span>}
                {!isActive && <span class="badge">{describeInactive(key)}</span>}
                <br />
                <small class="hint">
                  {key.isServiceAccount && "Service account · "}
                  {expires && !isExpired && `Expires ${formatMinute(expires)} · `}
                  Last use: {formatUse(lastUse)} · Last write: {formatUse(lastWrite)}
                </small>
              </span>
              <span class="buttons">
                {/* Users who deactivated their own session's key could not activate it again. */}
                {!isInUse && !isExpired && (
                  <Button kind="quiet" onPress={() => toggle(key)}>
                    {isActive || isSuspended ? "Deactivate" : "Activate"}
                    <span class="unseen">{` ${id}`}</span>
                  </Button>
                )}
                <ConfirmButton
                  icon="trash"
                  label={`Delete ${id}`}
                  question="Delete the access key?"
                  onConfirm={() => remove(id)}
                >
                  Applications that use <code>{id}</code> lose their access. This cannot be undone.
                  {isInUse && " You are signed in with this access key, and will be signed out."}
                </ConfirmButton>
              </span>
            </li>
          );
        })}
      </ul>
    </section>
  );
}

function describeInactive({ expires, isExpired, isSuspended }: iam.AccessKey): string {
  if (expires && isExpired) return `Expired ${formatMinute(expires)}`;
  return isSuspended ? "Suspended" : "Inactive";
}

function formatUse(date: Date | undefined): string {
  return date === undefined ? "unknown" : formatMinute(date);
}

export function NewKey({ id, secret }: iam.NewAccessKey) {
  return (
    <div class="new-key" role="status">
      <p>Save the secret key now. It will not be shown again.</p>
      <p class="hint">Access key</p>
      <CopyText label="Access key" text={id} />
      <p class="hint">Secret key</p>
      <CopyText label="Secret key" text={secret} />
    </div>
  );
}
