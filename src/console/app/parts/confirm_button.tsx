/** A button for a destructive action, which runs only after a confirmation in a dialog. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Button, type ButtonProps } from "./button.tsx";
import { Dialog } from "./dialog.tsx";

export interface ConfirmButtonProps extends Omit<ButtonProps, "onPress" | "children"> {
  /** The visible text of the button. An icon-only button has a `label` instead. */
  readonly text?: string;
  /** The title of the dialog. */
  readonly question: string;
  /** The label of the dialog's submit button. */
  readonly action: string;
  readonly onConfirm: () => unknown;
  /** The description of the action's consequences. */
  readonly children: ComponentChildren;
}

export function ConfirmButton(props: ConfirmButtonProps) {
  const { text, question, action, onConfirm, children, ...button } = props;
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button kind={text ? "danger" : "quiet"} {...button} onPress={() => setOpen(true)}>
        {text}
      </Button>
      {isOpen && (
        <Dialog
          title={question}
          action={action}
          isDanger
          onClose={() => setOpen(false)}
          onSubmit={onConfirm}
        >
          <p>{children}</p>
        </Dialog>
      )}
    </>
  );
}
