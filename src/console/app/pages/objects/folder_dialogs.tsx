/** The dialogs that create a folder, measure it, and make it public. */

import { useState } from "preact/hooks";
import { readSetting, writeSetting } from "../../api/bucket_settings.ts";
import { createFolder } from "../../api/objects.ts";
import { SERVER } from "../../api/server.ts";
import { messageOf } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { useClient } from "../../parts/client_context.ts";
import { CopyText } from "../../parts/copy_text.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { Field } from "../../parts/field.tsx";
import { counted, formatBytes } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { goTo } from "../../parts/route.ts";
import { Loading } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { listPublicFolders, withPublicFolder } from "../settings/public_folders.ts";
import { objectPages, type SelectionDialogProps } from "./selection.ts";

export function NewFolderDialog({ selection: { bucket, prefix }, onClose }: SelectionDialogProps) {
  const client = useClient();
  const [name, setName] = useState("");
  const submit = async () => {
    const path = `${prefix}${name.replace(/^\/+|\/+$/g, "")}/`;
    if (name.trim() === "") throw new Error("A folder needs a name.");
    await createFolder(client, bucket, path);
    goTo({ page: "objects", bucket, prefix: path });
  };
  return (
    <Dialog title="New folder" action="Create" onClose={onClose} onSubmit={submit}>
      <Field label="Name" value={name} onChange={setName} />
    </Dialog>
  );
}

export function SizeDialog({ selection, onClose }: SelectionDialogProps) {
  const client = useClient();
  const [{ count, bytes }, setTotal] = useState({ count: 0, bytes: 0 });
  const { value: isComplete, error } = useLoad(async (signal) => {
    for await (const page of objectPages(client, selection)) {
      signal.throwIfAborted();
      const pageBytes = page.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      const pageCount = page.filter(({ key }) => !key.endsWith("/")).length;
      setTotal(({ count, bytes }) => ({ count: count + pageCount, bytes: bytes + pageBytes }));
    }
    return true;
  }, []);
  const isCounting = !isComplete && error === undefined;
  return (
    <Dialog
      title="Total size"
      onClose={onClose}
      footer={<Button onPress={onClose}>{isCounting ? "Stop" : "Done"}</Button>}
    >
      <p class="key">{selection.bucket}/{selection.prefix}</p>
      <p role="status" aria-busy={isCounting}>
        {formatBytes(bytes)} in {counted(count, "object")}
        {isComplete ? "." : " so far…"}
      </p>
      <p class="hint">The total includes all subfolders, but only one version of each object.</p>
      {error !== undefined && <p class="fault" role="alert">{messageOf(error)}</p>}
    </Dialog>
  );
}

export function PublicDialog({ selection: { bucket, prefix }, onClose }: SelectionDialogProps) {
  const client = useClient();
  const readPolicy = () => readSetting(client, bucket, "policy");
  const { value: folders, error } = useLoad(
    async () => listPublicFolders(await readPolicy(), bucket),
    [],
  );
  const parent = folders?.find((folder) => folder !== prefix && prefix.startsWith(folder));
  const isPublic = folders?.includes(prefix) ?? false;
  const submit = async () => {
    // The policy is read again, because it may have changed while the dialog was open.
    const policy = withPublicFolder(await readPolicy(), bucket, prefix, !isPublic);
    await writeSetting(client, bucket, "policy", policy);
    notify(isPublic ? "Public access removed" : "The folder is public");
  };
  const canChange = folders !== undefined && (isPublic || parent === undefined);
  const path = prefix.split("/").map(encodeURIComponent).join("/");
  return (
    <Dialog
      title="Public access"
      {...canChange && { action: isPublic ? "Remove public access" : "Make public" }}
      isDanger={!isPublic}
      onClose={onClose}
      onSubmit={submit}
    >
      <p class="key">{bucket}/{prefix}</p>
      {error !== undefined
        ? <p class="fault" role="alert">{messageOf(error)}</p>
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
      {isPublic && <CopyText label="Folder URL" text={`${SERVER.url}/${bucket}/${path}`} />}
    </Dialog>
  );
}
