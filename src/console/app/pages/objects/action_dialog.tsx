/** The dialog for each action on a folder or on the selected entries. */

import type { ComponentType } from "preact";
import { lazy } from "../../parts/states.tsx";
import { DeleteDialog } from "./delete_dialog.tsx";
import { EraseDialog } from "./erase_dialog.tsx";
import { NewFolderDialog, SizeDialog } from "./folder_dialogs.tsx";
import { RecoverDialog, RestoreDialog } from "./history_dialogs.tsx";
import type { SelectionDialogProps } from "./selection.ts";
import { ShareDialog } from "./share_dialog.tsx";
import { TimeDialog } from "./time_dialog.tsx";
import { ZipDialog } from "./zip_dialog.tsx";

const CopyDialog = lazy(async () => (await import("./copy_dialog.tsx")).CopyDialog);

export const DIALOGS = {
  copy: (props) => <CopyDialog {...props} action="Copy" />,
  delete: DeleteDialog,
  erase: EraseDialog,
  move: (props) => <CopyDialog {...props} action="Move" />,
  newFolder: NewFolderDialog,
  public: lazy(async () => (await import("./public_dialog.tsx")).PublicDialog),
  recover: RecoverDialog,
  rename: lazy(async () => (await import("./copy_dialog.tsx")).RenameDialog),
  restore: RestoreDialog,
  share: ({ selection }) => <ShareDialog bucket={selection.bucket} path={selection.prefix} />,
  size: SizeDialog,
  time: TimeDialog,
  zip: ZipDialog,
} satisfies Record<string, ComponentType<SelectionDialogProps>>;

export type Action = keyof typeof DIALOGS;
