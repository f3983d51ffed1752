/** The dialogs that rename, move and copy objects and folders. */

import { pathOf } from "../../api/client.ts";
import { Field, useField } from "../../parts/field.tsx";
import { formatCount } from "../../parts/format.ts";
import { useFolderPermissions } from "../../parts/permissions.ts";
import { useFolderPicker } from "../folder_picker.tsx";
import { MoveDialog } from "./move_dialog.tsx";
import type { SelectionDialogProps } from "./selection.ts";

export function RenameDialog(props: SelectionDialogProps) {
  const { selection: { bucket, entries: [entry] } } = props;
  const from = entry?.key ?? "";
  const [, parent = "", oldName = "", end = ""] = /^(.*?)([^/]*)(\/?)$/s.exec(from) ?? [];
  const [name, nameField] = useField(oldName);
  const to = parent + name + end;
  const check = () => {
    if (name.trim() === "") throw new Error("Enter a name.");
    if (name.includes("/")) throw new Error("A name cannot contain a slash. Use Move instead.");
    pathOf(bucket, to); // Throws for a name that a URL cannot express.
  };
  const order = { action: "move", bucket, from, names: [""], toBucket: bucket, to } as const;
  return (
    <MoveDialog {...props} {...{ order, check }} title="Rename" action="Rename" verb="renamed">
      <Field label="New name" {...nameField} />
    </MoveDialog>
  );
}

export function CopyDialog(props: SelectionDialogProps & { readonly action: "Move" | "Copy" }) {
  const { selection, action } = props;
  const { bucket, prefix: from, entries } = selection;
  const [target, picker] = useFolderPicker({ bucket, prefix: from });
  const { bucket: toBucket, prefix: to } = target ?? selection;
  const isOpen = useFolderPermissions(toBucket, to).write && target !== undefined;
  const names = entries.map(({ key }) => key.slice(from.length));
  const isMove = action === "Move";
  return (
    <MoveDialog
      {...props}
      title={entries.length === 1 ? action : `${action} ${formatCount(entries.length)} entries`}
      verb={isMove ? "moved" : "copied"}
      order={{ action: isMove ? "move" : "copy", bucket, from, names, toBucket, to }}
      check={() => pathOf(toBucket, to)}
      isDisabled={!isOpen}
    >
      {entries.length === 1 && <p class="key">{entries[0]?.key}</p>}
      {picker}
      <p class="hint" role="status">
        {isOpen ? `${action} to ${toBucket}/${to}` : "Open a folder that you may write to."}
      </p>
      {toBucket !== bucket && (
        <p class="hint">
          In another bucket, the files get the group of their new folder, and lose their ACLs. Only
          a served folder keeps their dates.
        </p>
      )}
    </MoveDialog>
  );
}
