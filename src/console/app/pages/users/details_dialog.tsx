/** The parts that the dialogs for a user, a group and a policy share. */

import type { ComponentChildren } from "preact";
import { ConfirmButton, Dialog, useClose } from "../../parts/dialog.tsx";
import { notify } from "../../parts/notices.tsx";

interface DetailsProps {
  readonly name: string;
  readonly children: ComponentChildren;
}

export function DetailsDialog({ name, children }: DetailsProps) {
  return (
    <Dialog title={name} isWide>
      <div class="user-parts">{children}</div>
    </Dialog>
  );
}

interface DeleteSectionProps extends DetailsProps {
  readonly noun: string;
  readonly remove: () => Promise<void>;
}

/** Renders the button that deletes a dialog's subject. The children describe the consequences. */
export function DeleteSection({ noun, name, remove, children }: DeleteSectionProps) {
  const close = useClose();
  const confirm = () => remove().then(() => notify(`Deleted ${name}`)).then(close);
  return (
    <section>
      <ConfirmButton
        icon="trash"
        text={`Delete ${noun}`}
        question={`Delete ${name}?`}
        onConfirm={confirm}
      >
        {children}
      </ConfirmButton>
    </section>
  );
}
