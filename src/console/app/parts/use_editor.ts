/**
 * The hook through which every editor changes a document. It reads the document when the editor
 * opens, applies only what the user has changed, and writes nothing if the document has changed.
 */

import { useRef, useState } from "preact/hooks";
import { keepDraft, takeDraft } from "../api/session.ts";
import { client } from "../api/client.ts";
import { applyInput, findChanges, type Form, isSame, type Values } from "../forms/form.ts";
import { type Shown, useShownAs } from "./use_shown.ts";
import { useWindowEvent } from "./use_window_event.ts";

/** The place where the server stores a document. */
export interface Source<Document> {
  /** The name under which a draft outlasts the session. */
  readonly id: string;
  read(): Promise<Document>;
  /** `approval` is the server's digest of the consequences that the user has accepted. */
  write(document: Document, approval?: string): Promise<void>;
}

export interface Editor<Document> extends Pick<Shown<Document>, "error" | "outdated"> {
  /** The server's document, or undefined until it has been loaded. */
  readonly document: Document | undefined;
  /** The document's values, with the user's input. */
  readonly values: Values;
  readonly change: (input: Values) => void;
  /** Returns the properties that bind a `Field` or a `Choice` to a field of the form. */
  readonly bind: (name: string) => { value: string; onChange: (value: string) => void };
  /** Returns the document that `save` would write. Throws if the input is invalid. */
  readonly preview: (changes?: Values) => Document;
  /** Saves the input, and further changes. Throws if the document has changed since it was read. */
  readonly save: (changes?: Values, approval?: string) => Promise<void>;
}

interface Draft<Document> {
  readonly input: Values;
  readonly document: Document | undefined;
}

/**
 * Returns the input with which an editor starts, such as a template. `opened` is the document that
 * the editor read first. A toggle must depend on it, so that another client's change cannot reverse
 * the action of the button that the user is about to press again.
 */
export type Suggest<Document> = (document: Document, opened: Document) => Values;

export function useEditor<Document>(
  given: Source<Document>,
  form: Form<Document>,
  suggest: Suggest<Document> = () => ({}),
): Editor<Document> {
  const [source] = useState(given);
  const [draftId] = useState(() => JSON.stringify([source.id, form.id]));
  const [draft] = useState(() => takeDraft<Draft<Document>>(client.session, draftId));
  const [input, setInput] = useState(draft?.input ?? {});
  // A draft continues from the document that it was based on, so that a change is noticed.
  const shown = useShownAs(draft?.document, () => source.read());
  const { state: document, error, outdated } = shown;
  const stored = document === undefined ? {} : form.read(document);
  const opened = useRef<Document | undefined>(undefined);
  const suggested = document === undefined ? {} : suggest(document, opened.current ??= document);
  const values = { ...stored, ...suggested, ...input };
  // A value that the user has changed back is no input, and so cannot undo another client's change.
  const change = (next: Values) =>
    setInput((old) => {
      const start = { ...stored, ...suggested };
      return findChanges(start, { ...start, ...old, ...next });
    });
  const edit = (document: Document, changes?: Values) =>
    applyInput(form, document, { ...suggested, ...input, ...changes });
  useWindowEvent("pagehide", () => {
    if (Object.keys(input).length > 0) keepDraft(client.session, draftId, { input, document });
  });
  return {
    document,
    error,
    outdated,
    values,
    change,
    bind: (name) => ({ value: values[name] ?? "", onChange: (value) => change({ [name]: value }) }),
    preview: (changes) => edit(document as Document, changes),
    async save(changes, approval) {
      const current = await shown.confirm();
      const edited = edit(current, changes);
      if (isSame(edited, current)) return;
      await source.write(edited, approval);
      // The user may have removed their own permission to read the document.
      await shown.refresh().catch(() => {});
      setInput({});
    },
  };
}
