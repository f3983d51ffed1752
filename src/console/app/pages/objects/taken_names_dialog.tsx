/** Asks what a move or a copy does with the objects whose new name is taken. */

import type { Conflicts, Resolution } from "../../../../api/console/move/move_order.ts";
import { Button } from "../../parts/button.tsx";
import { Dialog } from "../../parts/dialog.tsx";
import { counted } from "../../parts/format.ts";
import { Lines } from "../../parts/states.tsx";
import { describeReplacing } from "../../uploads/conflict_dialog.tsx";

interface TakenNamesProps {
  readonly conflicts: Conflicts;
  /** Receives undefined if the user closes the dialog. */
  readonly answer: (resolution: Resolution | undefined) => void;
}

export function TakenNamesDialog({ conflicts, answer }: TakenNamesProps) {
  const { count, keys, isVersioned } = conflicts;
  return (
    <Dialog
      title={`Replace ${count === 1 ? "the existing object" : counted(count, "existing object")}?`}
      onClose={() => answer(undefined)}
      footer={
        <>
          <Button onPress={() => answer("skip")}>Skip</Button>
          <Button onPress={() => answer("keepBoth")}>Keep both</Button>
          <Button kind="danger" onPress={() => answer("replace")}>Replace</Button>
        </>
      }
    >
      <Lines kind="key" texts={keys} total={count} />
      <p>Metadata, tags and ACLs are replaced too. A skipped object stays where it is.</p>
      <p class="hint">{describeReplacing(isVersioned)}</p>
    </Dialog>
  );
}
