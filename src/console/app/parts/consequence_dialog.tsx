/** Shows what the server says that an action will do, and acts only while that is still true. */

import { type Consequences, type PlannedAction, readConsequences } from "../api/in_force.ts";
import { Dialog, type DialogProps } from "./dialog.tsx";
import { localize } from "./localize.ts";
import { Fault, Loading, Warnings } from "./states.tsx";
import { useShown } from "./use_shown.ts";

interface ConsequenceProps extends Omit<DialogProps, "onSubmit"> {
  readonly planned: PlannedAction;
  readonly onConfirm: (shown: Consequences) => unknown;
}

export function ConsequenceDialog({ planned, onConfirm, children, ...dialog }: ConsequenceProps) {
  const { state, error, confirm } = useShown(() => readConsequences(planned), 0, withoutEffects);
  return (
    <Dialog
      {...dialog}
      isDanger
      isDisabled={state === undefined}
      onSubmit={async () => onConfirm(await confirm())}
    >
      {state === undefined && error === undefined && <Loading />}
      <Fault error={error} />
      <Warnings
        texts={state?.effects.map((message) => localize({ message, marks: state.marks }))}
      />
      {error === undefined && children}
    </Dialog>
  );
}

/** Omits the sentences, because the approval already covers the parts that must not change. */
function withoutEffects({ effects: _, marks: _marks, ...rest }: Consequences): unknown {
  return rest;
}
