/**
 * Shows problems: the title of each, what is safe, and each action with its command and its button.
 */

import { useState } from "preact/hooks";
import type { AcceptButton, Action, ProblemDetail, UndoButton } from "../../../../base/problem.ts";
import { client } from "../../api/client.ts";
import type { Consequences } from "../../api/in_force.ts";
import { folderEntry } from "../../api/objects.ts";
import { findCopies } from "../../api/restore.ts";
import { Button } from "../../parts/button.tsx";
import { Command } from "../../parts/command.tsx";
import { ConsequenceDialog } from "../../parts/consequence_dialog.tsx";
import { Closer } from "../../parts/dialog.tsx";
import { counted } from "../../parts/format.ts";
import { localize, withPort } from "../../parts/localize.ts";
import { useLoad } from "../../parts/use_load.ts";
import { RestoreDialog } from "../objects/history_dialogs.tsx";
import { summarize } from "./shown_problems.ts";

type ProblemButton = UndoButton | AcceptButton;
type Marks = ProblemDetail["marks"];
type OnPress = (button: ProblemButton) => void;

interface ProblemsProps {
  readonly problems: readonly ProblemDetail[];
  /** Called after a button has changed something. */
  readonly onChange: () => void;
}

/** Shows a card for each problem that needs attention, and a line for each that is expected. */
export function Problems({ problems, onChange }: ProblemsProps) {
  // The dialog lives here, because its own action changes or removes the card that opened it.
  const [pressed, onPress] = useState<ProblemButton>();
  const keyOf = ({ kind, subject }: ProblemDetail) => `${kind} ${subject}`;
  const cards = problems.filter(({ isExpected }) => !isExpected)
    .map((problem) => <ProblemCard key={keyOf(problem)} {...{ problem, onPress }} />);
  return (
    <>
      {cards.length > 0 && <ul class="problems" aria-label="Problems">{cards}</ul>}
      {problems.filter(({ isExpected }) => isExpected).map((problem) => (
        <p key={keyOf(problem)} class="hint">In progress: {summarize(problem)}</p>
      ))}
      {pressed && (
        <Closer.Provider value={() => onPress(undefined)}>
          <ActionDialog button={pressed} onChange={onChange} />
        </Closer.Provider>
      )}
    </>
  );
}

function ProblemCard({ problem, onPress }: { problem: ProblemDetail; onPress: OnPress }) {
  const { title, message, safety, actions, page, marks } = problem;
  return (
    <li class="problem-card">
      <h2>{title}</h2>
      <dl>
        <dt>Details</dt>
        <dd>{sentence(message, marks, ".")}</dd>
        <dt>Data</dt>
        <dd>{sentence(safety, marks, ".")}</dd>
        <dt>To do</dt>
        {actions.map((action) => (
          <Step key={action.command ?? action.label} {...{ action, marks, onPress }} />
        ))}
        <dt>Read</dt>
        <dd>
          <code>zs3 help {page}</code>
        </dd>
      </dl>
    </li>
  );
}

function Step({ action, marks, onPress }: { action: Action; marks: Marks; onPress: OnPress }) {
  const { label, command, button } = action;
  const takesPort = marks?.some(({ text }) => text === command);
  return (
    <dd class="step">
      <p>{sentence(label, marks, command === undefined ? "." : ":")}</p>
      {button !== undefined && <ActionButton {...{ button, onPress }} />}
      {command !== undefined && <Command text={takesPort ? withPort(command) : command} />}
    </dd>
  );
}

/** Shows nothing to a user who may not restore or accept. */
function ActionButton({ button, onPress }: { button: ProblemButton; onPress: OnPress }) {
  const { bucket } = button;
  const { value: copies = [] } = useLoad(() => findCopies(bucket), [bucket]);
  if (copies.length === 0) return null;
  const press = () => onPress(button);
  if (button.kind === "accept") return <Button kind="danger" onPress={press}>Accept…</Button>;
  if (button.kind !== "undo") return null;
  return (
    <Button kind="main" icon="history" onPress={press}>
      Undo {counted(button.objects, "change")}…
    </Button>
  );
}

function ActionDialog({ button, onChange }: { button: ProblemButton; onChange: () => void }) {
  const { bucket } = button;
  if (button.kind === "undo") {
    const selection = { bucket, prefix: "", at: new Date(button.atMs), entries: [folderEntry("")] };
    return <RestoreDialog {...{ selection, onChange }} />;
  }
  const { only } = button;
  const accept = ({ approval }: Consequences) => {
    const options = { query: { bucket, only }, headers: { "x-zs3-approval": approval } };
    return client.command("replication/accept", undefined, options).then(onChange);
  };
  return (
    <ConsequenceDialog
      title={`Accept these changes in ${bucket}?`}
      action="Accept"
      planned={{ action: "accept", bucket, only }}
      onConfirm={accept}
    >
      <p>The replaced and deleted files will expire from the copies after the usual time.</p>
    </ConsequenceDialog>
  );
}

function sentence(text: string, marks: Marks, end: string): string {
  return localize({ message: text.replace(/\.$/, ""), marks }) + end;
}
