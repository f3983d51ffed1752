/** The dialog for each action on a folder or on the selected entries. */

import type { ComponentType } from "preact";
import { lazy } from "../../parts/states.tsx";
import { DeleteDialog } from "./delete_dialog.tsx";
import { NewFolderDialog, SizeDialog } from "./folder_dialogs.tsx";
import { RecoverDialog, RestoreDialog } from "./history_dialogs.tsx";
import { placeOf } from "./restore_selection.ts";
import type { SelectionDialogProps } from "./selection.ts";
import { TimeDialog } from "./time_dialog.tsx";

const CopyDialog = lazy(async () => (await import("./copy_dialog.tsx")).CopyDialog);
const ShareDialog = lazy(async () => (await import("./share_dialog.tsx")).ShareDialog);

export const DIALOGS = {
  copy: (props) => <CopyDialog {...props} action="Copy" />,
  delete: DeleteDialog,
  erase: lazy(async () => (await import("./erase_dialog.tsx")).EraseDialog),
  move: (props) => <CopyDialog {...props} action="Move" />,
  newFolder: NewFolderDialog,
  public: lazy(async () => (await import("./public_dialog.tsx")).PublicDialog),
  recover: RecoverDialog,
  rename: lazy(async () => (await import("./copy_dialog.tsx")).RenameDialog),
  restore: RestoreDialog,
  share: ({ selection }) => <ShareDialog {...placeOf(selection)} />,
  size: SizeDialog,
  time: TimeDialog,
  zip: lazy(async () => (await import("./zip_dialog.tsx")).ZipDialog),
} satisfies Record<string, ComponentType<SelectionDialogProps>>;

export type Action = keyof typeof DIALOGS;
