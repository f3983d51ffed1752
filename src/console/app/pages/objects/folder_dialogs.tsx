/** The dialogs that create a folder and measure it. */

import { createFolder, type Entry } from "../../api/objects.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { Field, useField } from "../../parts/field.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { readFolderPermissions } from "../../parts/permissions.ts";
import { goTo } from "../../parts/route.ts";
import { Fault } from "../../parts/states.tsx";
import { useConfirmation } from "../../parts/use_confirmation.tsx";
import { describePublicity } from "./public_hint.ts";
import type { SelectionDialogProps } from "./selection.ts";
import { useTotal } from "./use_total.ts";

export function NewFolderDialog({ selection: { bucket, prefix } }: SelectionDialogProps) {
  const [name, nameField] = useField();
  const [question, confirm] = useConfirmation("Create a public folder?", "Create");
  const submit = async () => {
    const path = `${prefix}${name.replace(/^\/+|\/+$/g, "")}/`;
    if (name.trim() === "") throw new Error("A folder needs a name.");
    const [may, parent] = await Promise.all(
      [path, prefix].map((it) => readFolderPermissions(bucket, it).catch(() => undefined)),
    );
    // The screen already says so if the parent is as public.
    const isNews = may !== undefined && may.publicReads !== parent?.publicReads;
    const warning = isNews && describePublicity(`The folder ${path}`, may);
    if (warning && !await confirm([warning])) throw new Error("No folder was created.");
    await createFolder(bucket, path);
    goTo({ page: "objects", bucket, prefix: path });
  };
  return (
    <Dialog title="New folder" action="Create" onSubmit={submit}>
      <Field label="Name" {...nameField} />
      {question}
    </Dialog>
  );
}

export function SizeDialog({ selection }: SelectionDialogProps) {
  const onClose = useClose();
  // A folder's marker is an empty object, and is not counted.
  const isFile = ({ key, sizeBytes }: Entry) => sizeBytes > 0 || !key.endsWith("/");
  const { count, bytes, error, isComplete, isCounting } = useTotal(selection, isFile);
  return (
    <Dialog
      title="Total size"
      footer={<Button onPress={onClose}>{isCounting ? "Stop" : "Done"}</Button>}
    >
      <p class="key">{selection.bucket}/{selection.prefix}</p>
      <p role="status" aria-busy={isCounting}>
        {formatBytes(bytes)} in {counted(count, "object")}
        {isComplete ? "." : " so far…"}
      </p>
      <p class="hint">The total includes all subfolders, but only one version of each object.</p>
      <Fault error={error} />
    </Dialog>
  );
}
