/** The parts that the dialogs for a user, a group and a policy share. */

import type { ComponentChildren } from "preact";
import { ConfirmButton } from "../../parts/confirm_button.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { notify } from "../../parts/notices.tsx";

export interface DetailsProps {
  readonly name: string;
  readonly onClose: () => void;
}

export function DetailsDialog(
  { name, onClose, children }: DetailsProps & { readonly children: ComponentChildren },
) {
  return (
    <Dialog title={name} isWide onClose={onClose}>
      <div class="user-parts">{children}</div>
    </Dialog>
  );
}

interface DeleteSectionProps extends DetailsProps {
  readonly noun: string;
  readonly remove: () => Promise<void>;
  /** The description of the consequences. */
  readonly children: string;
}

/** Renders the button that deletes the subject of a dialog, and then closes the dialog. */
export function DeleteSection({ noun, name, remove, onClose, children }: DeleteSectionProps) {
  const confirm = async () => {
    await remove();
    notify(`Deleted ${name}`);
    onClose();
  };
  return (
    <section>
      <ConfirmButton
        icon="trash"
        text={`Delete ${noun}`}
        question={`Delete ${name}?`}
        action="Delete"
        onConfirm={confirm}
      >
        {children}
      </ConfirmButton>
    </section>
  );
}
