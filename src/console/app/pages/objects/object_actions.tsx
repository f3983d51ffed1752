/** The buttons that act on a folder or on the selected entries. */

import { useRef } from "preact/hooks";
import { startDownload } from "../../api/downloads.ts";
import { Button, SettingsLink } from "../../parts/button.tsx";
import { formatCount } from "../../parts/format.ts";
import type { IconName } from "../../parts/icon.tsx";
import { Menu } from "../../parts/menu.tsx";
import { type FolderPermissions, usePermissions } from "../../parts/permissions.ts";
import { chosenFiles } from "../../uploads/dropped_files.ts";
import { addUploads } from "../../uploads/uploads.ts";
import type { Action } from "./action_dialog.tsx";
import type { Folder, Selection } from "./selection.ts";
import type { Selector } from "./use_selection.ts";

export interface FolderActionsProps extends Folder {
  readonly may: FolderPermissions;
  readonly onAction: (action: Action) => void;
  readonly onRefresh: () => void;
}

export function FolderActions(props: FolderActionsProps) {
  const { bucket, prefix, at, may, onAction, onRefresh } = props;
  const { isAdmin } = usePermissions();
  const mayPublish = may.publish && at === undefined && prefix !== "";
  return (
    <div class="buttons">
      <Button icon="refresh" label="Refresh" onPress={onRefresh} />
      <Menu
        label="More actions"
        items={[
          ["Download as ZIP", "download", () => onAction("zip")],
          ["Total size", "status", () => onAction("size")],
          at === undefined && ["Share", "link", () => onAction("share")],
          mayPublish && ["Public access", "link", () => onAction("public")],
          may.write && may.history && ["Restore…", "history", () => onAction("recover")],
          isAdmin && prefix !== "" && ["Erase the past…", "trash", () => onAction("erase")],
        ]}
      />
      {may.settings && <SettingsLink bucket={bucket} label="Bucket settings" />}
      {at === undefined
        ? may.write && (
          <>
            <Button icon="folder" onPress={() => onAction("newFolder")}>New folder</Button>
            <UploadButtons bucket={bucket} prefix={prefix} />
          </>
        )
        : may.write && (
          <Button kind="main" icon="history" onPress={() => onAction("restore")}>
            Restore this {prefix === "" ? "bucket" : "folder"}
          </Button>
        )}
    </div>
  );
}

export function UploadButtons({ bucket, prefix }: Folder) {
  const files = useRef<HTMLInputElement>(null);
  const folder = useRef<HTMLInputElement>(null);
  const choose = (event: Event) => {
    const input = event.currentTarget as HTMLInputElement;
    const found = chosenFiles(input.files ?? new FileList());
    input.value = "";
    return addUploads(bucket, prefix, found);
  };
  return (
    <span class="split">
      <Button kind="main" icon="upload" onPress={() => files.current?.click()}>Upload</Button>
      <Button
        kind="main"
        icon="folder"
        label="Upload a folder"
        onPress={() => folder.current?.click()}
      />
      <input ref={files} type="file" multiple hidden aria-label="Files" onChange={choose} />
      <input
        ref={folder}
        type="file"
        hidden
        aria-label="Folder"
        onChange={choose}
        {...{ webkitdirectory: true }}
      />
    </span>
  );
}

export interface SelectionActionsProps {
  readonly may: FolderPermissions;
  readonly selection: Selection;
  readonly extent: Selector["extent"];
  readonly onAction: (action: Action) => void;
  readonly onClear: () => void;
}

export function SelectionActions(props: SelectionActionsProps) {
  const { may, selection, extent, onAction, onClear } = props;
  const { bucket, entries, at } = selection;
  const only = entries.length === 1 ? entries[0] : undefined;
  const count = formatCount(entries.length);
  const button = (action: Action, icon: IconName, text: string, kind?: "danger") => (
    <Button
      icon={icon}
      kind={kind ?? "plain"}
      onPress={() => onAction(action)}
    >
      {text}
    </Button>
  );
  if (extent === "loading") {
    return (
      <div class="buttons selection">
        <strong aria-busy>Selecting all… {count} so far</strong>
        <Button kind="quiet" onPress={onClear}>Clear</Button>
      </div>
    );
  }
  return (
    <div class="buttons selection">
      <strong>{extent === "loaded" ? `Only the first ${count}` : count} selected</strong>
      {only?.isFolder === false
        ? <Button icon="download" onPress={() => startDownload(bucket, only)}>Download</Button>
        : button("zip", "download", "Download ZIP")}
      {at === undefined
        ? (
          <>
            {only && !only.isDeleted && button("share", "link", "Share")}
            {only && may.write && may.delete && button("rename", "edit", "Rename")}
            {may.delete && button("move", "move", "Move")}
            {button("copy", "copy", "Copy")}
            {may.write && may.history && button("recover", "history", "Restore…")}
            {may.delete && button("delete", "trash", "Delete", "danger")}
          </>
        )
        : may.write && button("restore", "history", "Restore")}
      <Button kind="quiet" onPress={onClear}>Clear</Button>
    </div>
  );
}
