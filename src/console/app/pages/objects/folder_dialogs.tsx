/** The dialogs that create a folder, measure it, and make it public. */

import { readSetting, writeSetting } from "../../api/bucket_settings.ts";
import { createFolder, type Entry } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { Button } from "../../parts/button.tsx";
import { CopyText } from "../../parts/copy_text.tsx";
import { Dialog, useClose } from "../../parts/dialog.tsx";
import { Field, useField } from "../../parts/field.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { encodePath, goTo } from "../../parts/route.ts";
import { Fault, Loading } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { listPublicFolders, withPublicFolder } from "../settings/public_folders.ts";
import type { SelectionDialogProps } from "./selection.ts";
import { useTotal } from "./use_total.ts";

export function NewFolderDialog({ selection: { bucket, prefix } }: SelectionDialogProps) {
  const [name, nameField] = useField();
  const submit = async () => {
    const path = `${prefix}${name.replace(/^\/+|\/+$/g, "")}/`;
    if (name.trim() === "") throw new Error("A folder needs a name.");
    await createFolder(bucket, path);
    goTo({ page: "objects", bucket, prefix: path });
  };
  return (
    <Dialog title="New folder" action="Create" onSubmit={submit}>
      <Field label="Name" {...nameField} />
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

export function PublicDialog({ selection: { bucket, prefix } }: SelectionDialogProps) {
  const readPolicy = () => readSetting(bucket, "policy");
  const { value: folders, error } = useLoad(
    async () => listPublicFolders(await readPolicy(), bucket),
    [],
  );
  const parent = folders?.find((folder) => folder !== prefix && prefix.startsWith(folder));
  const isPublic = folders?.includes(prefix) ?? false;
  const submit = async () => {
    // The policy is read again, because it may have changed while the dialog was open.
    const policy = withPublicFolder(await readPolicy(), bucket, prefix, !isPublic);
    await writeSetting(bucket, "policy", policy);
    notify(isPublic ? "Public access removed" : "The folder is public");
  };
  const canChange = folders !== undefined && (isPublic || parent === undefined);
  const url = `${SERVER.url}/${bucket}/${encodePath(prefix)}`;
  return (
    <Dialog
      title="Public access"
      {...canChange && { action: isPublic ? "Remove public access" : "Make public" }}
      isDanger={!isPublic}
      onSubmit={submit}
    >
      <p class="key">{bucket}/{prefix}</p>
      {error !== undefined
        ? <Fault error={error} />
        : folders === undefined
        ? <Loading />
        : parent !== undefined
        ? <p>This folder is public because {bucket}/{parent} is public.</p>
        : (
          <p>
            Anyone who knows an object's URL {isPublic ? "can" : "will be able to"}{" "}
            read the objects in this folder and its subfolders. This does not allow listing or
            changing them.
          </p>
        )}
      {isPublic && <CopyText label="Folder URL" text={url} />}
    </Dialog>
  );
}
