/** The dialog that adds a member, and the list of a user's folders. */

import { useState } from "preact/hooks";
import {
  addMember,
  findFoldersFault,
  type MemberFolder,
} from "../../../../api/access/member_users.ts";
import { pathOf } from "../../api/client.ts";
import { type NewAccessKey, parseNewKey } from "../../api/iam.ts";
import { call } from "../../api/iam_call.ts";
import { textOf } from "../../api/xml.ts";
import { listPairs, type Values } from "../../forms/form.ts";
import { foldersOfValues, valuesOfFolders } from "../../forms/policy_forms.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, DialogButton, useClose } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { Icon } from "../../parts/icon.tsx";
import { readFolderPermissions } from "../../parts/permissions.ts";
import { useFolderPicker } from "../folder_picker.tsx";
import { useNewPassword } from "../password_dialogs.tsx";
import { NewKey } from "./key_list.tsx";

const ACCESS = { write: "Read and write", read: "Read only" };

export function MemberDialog({ onChange }: { readonly onChange: () => void }) {
  const close = useClose();
  const [name, nameField] = useField();
  const [values, setValues] = useState<Values>({});
  const folders = foldersOfValues(values);
  const [newKey, setNewKey] = useState<NewAccessKey>();
  const password = useNewPassword("Password", "Leave it empty to get a generated secret key.");
  const submit = async () => {
    const chosen = password.isEmpty ? undefined : password.require(name.trim());
    // A refusal can leave a user behind, which the list must show too.
    const result = await addMember(call, name.trim(), folders, chosen).finally(onChange);
    setNewKey(chosen ? { id: textOf(result, "AccessKeyId"), secret: "" } : parseNewKey(result));
  };
  // The keys make the second dialog replace the first, whose submission then does not close it.
  return newKey === undefined
    ? (
      <Dialog
        key="form"
        title="Add member"
        action="Add"
        isDisabled={name.trim() === "" || folders.length === 0}
        onSubmit={submit}
      >
        <Field label="Name" name="username" autoComplete="off" {...nameField} />
        {password.fields}
        <MemberFolders values={values} onChange={(it) => setValues({ ...values, ...it })} />
      </Dialog>
    )
    : (
      <Dialog
        key="result"
        title={`Added ${name.trim()}`}
        footer={<Button kind="main" onPress={close}>Done</Button>}
      >
        <p>{name.trim()} can now sign in to this console, or use any S3 app.</p>
        {newKey.secret === ""
          ? (
            <p>
              The user name, which S3 apps call the access key, is <code>{newKey.id}</code>.
            </p>
          )
          : <NewKey {...newKey} />}
      </Dialog>
    );
}

interface MemberFoldersProps {
  /** The access to each folder, by its path. */
  readonly values: Values;
  readonly onChange: (changes: Values) => unknown;
}

export function MemberFolders({ values, onChange }: MemberFoldersProps) {
  // A change that starts during another would be based on the old list, and undo that change.
  const [isSaving, setSaving] = useState(false);
  const save = async (changes: Values) => {
    setSaving(true);
    await Promise.resolve(onChange(changes)).finally(() => setSaving(false));
  };
  const add = (folder: MemberFolder) => {
    const added = valuesOfFolders([folder]);
    const fault = findFoldersFault(foldersOfValues({ ...values, ...added }));
    if (fault !== undefined) throw new Error(fault);
    return save(added);
  };
  return (
    <section>
      <header class="section-head">
        <h3>Folders</h3>
        <DialogButton icon="plus" dialog={<AddFolderDialog onAdd={add} />}>Add folder</DialogButton>
      </header>
      <ul class="rules member-folders">
        {listPairs(values).map(([path, access]) => (
          <li key={path}>
            <Icon name="folder" />
            <span>
              {path}
              <small class="hint">{access === "write" ? ACCESS.write : ACCESS.read}</small>
            </span>
            <Button
              icon="close"
              label={`Remove ${path}`}
              isDisabled={isSaving}
              onPress={() => save({ [path]: undefined })}
            />
          </li>
        ))}
      </ul>
      <p class="hint">
        Access to a folder includes its subfolders, and the files that are deleted after you add the
        folder. With versioning, it also includes the versions of the folder's files, even those of
        files that were deleted earlier. Other policies can allow or deny more.
      </p>
    </section>
  );
}

function AddFolderDialog({ onAdd }: { readonly onAdd: (folder: MemberFolder) => unknown }) {
  const [folder, picker] = useFolderPicker();
  const [access, accessField] = useField("write");
  const submit = async () => {
    if (folder === undefined) return;
    pathOf(folder.bucket, folder.prefix); // Throws for a name that a URL cannot express.
    const { bucket } = folder;
    const isWritable = access === "write";
    if (isWritable && (await readFolderPermissions(bucket)).isReadOnly) {
      throw new Error(`The bucket ${bucket} is served read-only. Choose "${ACCESS.read}".`);
    }
    await onAdd({ ...folder, isWritable });
  };
  return (
    <Dialog title="Add folder" action="Choose" isDisabled={folder === undefined} onSubmit={submit}>
      {picker}
      <Choice
        label="Access"
        {...accessField}
        options={ACCESS}
        hint={folder && `It applies to everything in ${folder.bucket}/${folder.prefix}`}
      />
    </Dialog>
  );
}
