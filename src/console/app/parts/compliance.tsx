/** The modes of a retention, and the question that precedes the mode that cannot be undone. */

import { Dialog } from "./dialog.tsx";
import type { QuestionProps } from "./editor_dialog.tsx";

export const RETENTION_MODES = {
  GOVERNANCE: "Governance: administrators can still delete",
  COMPLIANCE: "Compliance: no user can delete",
};

interface ComplianceProps extends QuestionProps {
  /** The sentence that says what is locked, and for how long. */
  readonly effect: string;
}

export function ComplianceDialog({ effect, onClose, onConfirm }: ComplianceProps) {
  return (
    <Dialog
      title="Use compliance mode?"
      action="Use compliance mode"
      isDanger
      onClose={onClose}
      onSubmit={() => onConfirm()}
    >
      <p class="warning">{effect}</p>
      <p>
        No user can shorten or remove that retention later, not even an administrator. Until it
        ends, the content uses disk space, and its bucket cannot be deleted.
      </p>
    </Dialog>
  );
}
