/** The dialog around the fields of an editor. */

import type { ComponentChildren } from "preact";
import { formatPolicy } from "../forms/policy_forms.ts";
import { Dialog, type DialogProps } from "./dialog.tsx";
import { describeDifferences } from "./differences.ts";
import { Fault, Lines } from "./states.tsx";
import type { Editor } from "./use_editor.ts";
import { useQuestion } from "./use_question.ts";

export interface QuestionProps {
  readonly onClose: () => void;
  /** Saves the document, and closes both dialogs. */
  readonly onConfirm: (approval?: string) => void;
}

export interface EditorDialogProps<Document> extends Omit<DialogProps, "onSubmit"> {
  readonly editor: Editor<Document>;
  /** Describes the server's document. It is shown if another client has changed the document. */
  readonly describe: (document: Document) => ComponentChildren;
  /** Returns the message for input that the server would refuse. */
  readonly findFault?: (edited: Document) => string | undefined;
  /** Returns the dialog that asks about the consequences of a change, if it has any. */
  readonly ask?: (edited: Document, props: QuestionProps) => ComponentChildren;
  readonly onSaved: () => unknown;
}

export function EditorDialog<Document>(props: EditorDialogProps<Document>) {
  const { editor, describe, findFault, ask, onSaved, children, ...dialog } = props;
  const { document, outdated, error } = editor;
  const [question, askUser] = useQuestion<string | undefined | false>();
  const submit = async () => {
    const fault = findFault?.(editor.preview());
    if (fault !== undefined) throw new Error(fault);
    const approval = await askUser((onConfirm) =>
      ask?.(editor.preview(), { onConfirm, onClose: () => onConfirm(false) }) ||
      void onConfirm(undefined)
    );
    if (approval === false) throw new Error("Nothing was saved.");
    await editor.save({}, approval);
    await onSaved();
  };
  // The dialog opens with its fields, so that the first one gets the focus.
  if (document === undefined && error === undefined) return <span class="unseen" aria-busy />;
  return (
    <Dialog action="Save" {...dialog} {...error !== undefined && { action: "" }} onSubmit={submit}>
      <Fault error={error} />
      {document !== undefined && children}
      {document !== undefined && outdated !== undefined && (
        <Current>
          {describe(document)}
          <Lines kind="key" texts={describeDifferences(outdated, document)} />
        </Current>
      )}
      {question}
    </Dialog>
  );
}

export function describePolicy(policy: string): ComponentChildren {
  return policy === "" ? <p>There is no policy.</p> : <pre>{formatPolicy(policy)}</pre>;
}

export function Current({ children }: { readonly children: ComponentChildren }) {
  return (
    <section class="current">
      <h3>Now on the server</h3>
      {children}
    </section>
  );
}
