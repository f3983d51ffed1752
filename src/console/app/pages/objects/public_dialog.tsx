/** The dialog that shows a folder's public access, and adds or removes its policy statements. */

import { bucketPolicySource } from "../../api/documents.ts";
import { isForAnyone, readPublicAccess } from "../../api/in_force.ts";
import { SERVER } from "../../api/server.ts";
import { folderAccessForm } from "../../forms/policy_forms.ts";
import { findPublicParent, findWiderPattern } from "../../forms/public_folders.ts";
import { CopyText } from "../../parts/copy_text.tsx";
import { describePolicy, EditorDialog } from "../../parts/editor_dialog.tsx";
import { Choice } from "../../parts/field.tsx";
import { notify, warn } from "../../parts/notices.tsx";
import { encodePath } from "../../parts/route.ts";
import { useEditor } from "../../parts/use_editor.ts";
import { CurrentAccess, warnIfPublic } from "../public_access.tsx";
import type { SelectionDialogProps } from "./selection.ts";

const LEVELS = { private: "Private, with all subfolders", public: "Public, with all subfolders" };

export function PublicDialog({ selection: { bucket, prefix } }: SelectionDialogProps) {
  const form = folderAccessForm(bucket, prefix);
  const toggle = (_: string, opened: string) => ({
    level: form.read(opened)["level"] === "private" ? "public" : "private",
  });
  const editor = useEditor(bucketPolicySource(bucket), form, toggle);
  const isRemoval = editor.values["level"] === "private";
  const wider = isRemoval && findWiderPattern(editor.document ?? "", bucket, prefix);
  const parent = findPublicParent(editor.document ?? "", bucket, prefix);
  const addition = parent === undefined ? "Make public" : "Make public on its own";
  const tell = async () => {
    if (isRemoval) return await warnIfPublic(bucket, prefix) || notify("Public access removed");
    const { grants } = await readPublicAccess(bucket, prefix, false);
    const [read, exception] = grants.filter(({ action }) => action === "read");
    if (read && isForAnyone(read) && !exception) notify("The folder is public");
    else warn("The policy was saved, but a Deny statement or the public access block limits it.");
  };
  return (
    <EditorDialog
      title="Public access"
      action={isRemoval ? "Remove public access" : addition}
      isDanger={!isRemoval}
      editor={editor}
      describe={describePolicy}
      onSaved={tell}
    >
      <p class="key">{bucket}/{prefix}</p>
      <CurrentAccess {...{ bucket, prefix, parent }} policy={editor.document} />
      {form.read(editor.document ?? "")["level"] === "custom" && (
        <Choice label="Make this folder" {...editor.bind("level")} options={LEVELS} />
      )}
      <p class="hint">
        {isRemoval
          ? "This removes the policy's public statements for the folder, its listing and its subfolders."
          : "In a public folder, anyone who knows an object's URL can read it, also in subfolders."}
      </p>
      {wider && <p class="warning">This also removes {wider}, which matches other names too.</p>}
      {isRemoval && (
        <CopyText label="Folder URL" text={`${SERVER.url}/${bucket}/${encodePath(prefix)}`} />
      )}
    </EditorDialog>
  );
}
