/** The dialog that shows a folder's public access, and adds or removes its policy statements. */

import { bucketPolicySource } from "../../api/documents.ts";
import { readPublicAccess } from "../../api/in_force.ts";
import { SERVER } from "../../api/server.ts";
import { folderAccessForm } from "../../forms/policy_forms.ts";
import { CopyText } from "../../parts/copy_text.tsx";
import { describePolicy, EditorDialog } from "../../parts/editor_dialog.tsx";
import { notify, warn } from "../../parts/notices.tsx";
import { encodePath } from "../../parts/route.ts";
import { Fault, Loading } from "../../parts/states.tsx";
import { useEditor } from "../../parts/use_editor.ts";
import { useLoad } from "../../parts/use_load.ts";
import { PublicAccess, warnIfPublic } from "../public_access.tsx";
import type { SelectionDialogProps } from "./selection.ts";

export function PublicDialog({ selection: { bucket, prefix } }: SelectionDialogProps) {
  const form = folderAccessForm(bucket, prefix);
  const toggle = (_: string, opened: string) => ({
    level: form.read(opened)["level"] === "public" ? "private" : "public",
  });
  const editor = useEditor(bucketPolicySource(bucket), form, toggle);
  const readReport = () => readPublicAccess(bucket, prefix, true);
  const { value: report, error } = useLoad(readReport, [editor.document]);
  const isRemoval = editor.values["level"] === "private";
  const tell = async () => {
    if (isRemoval) return await warnIfPublic(bucket, prefix) || notify("Public access removed");
    const [read] = (await readReport()).grants.filter(({ action }) => action === "read");
    if (read?.outcome === "allowed") notify("The folder is public");
    else warn("The policy was saved, but a Deny statement or the public access block limits it.");
  };
  return (
    <EditorDialog
      title="Public access"
      action={isRemoval ? "Remove public access" : "Make public"}
      isDanger={!isRemoval}
      editor={editor}
      describe={describePolicy}
      onSaved={tell}
    >
      <p class="key">{bucket}/{prefix}</p>
      {report
        ? <PublicAccess {...{ bucket, report }} />
        : error
        ? <Fault error={error} />
        : <Loading />}
      <p class="hint">
        {isRemoval
          ? "This removes the policy's public statements for the folder, its listing and its subfolders."
          : "In a public folder, anyone who knows an object's URL can read it, also in subfolders."}
      </p>
      {isRemoval && (
        <CopyText label="Folder URL" text={`${SERVER.url}/${bucket}/${encodePath(prefix)}`} />
      )}
    </EditorDialog>
  );
}
