/** The dialog that edits an object's metadata or its tags, as a list of names and values. */

import { useState } from "preact/hooks";
import { metadataSource, tagsSource, WARNING } from "../../api/documents.ts";
import type { Pairs } from "../../api/object_details.ts";
import { findChanges, isSame, listPairs, type Values } from "../../forms/form.ts";
import { METADATA_FORM, TAGS_FORM } from "../../forms/object_forms.ts";
import { findRepeatedName, mergeRows, valuesOfRows } from "../../forms/pair_rows.ts";
import { Button, LinkButton } from "../../parts/button.tsx";
import { EditorDialog } from "../../parts/editor_dialog.tsx";
import { PairList } from "../../parts/figure.tsx";
import { useVersionGuard } from "../../parts/use_confirmation.tsx";
import { useEditor } from "../../parts/use_editor.ts";

export interface PairsDialogProps {
  readonly title: keyof typeof KINDS;
  readonly bucket: string;
  readonly objectKey: string;
  readonly onSaved: () => void;
  readonly onClose: () => void;
}

const KINDS = {
  Metadata: {
    open: metadataSource,
    form: METADATA_FORM,
    normalize: (name: string) => name.trim().toLowerCase(),
  },
  Tags: { open: tagsSource, form: TAGS_FORM, normalize: (name: string) => name },
};

export function PairsDialog({ title, bucket, objectKey, onSaved, onClose }: PairsDialogProps) {
  const { open, form, normalize } = KINDS[title];
  const editor = useEditor(open(bucket, objectKey), form);
  const stored = editor.document === undefined ? {} : form.read(editor.document);
  // `base` has the server's values at the time of typing, which a conflict can replace.
  const [typed, setTyped] = useState<{ rows: Pairs; base: Values }>();
  const initial = listPairs(editor.values);
  const rows: Pairs = typed
    ? mergeRows(typed.rows, typed.base, stored, normalize)
    : initial.length > 0
    ? initial
    : [["", ""]];
  const inputOf = (next: Pairs) => findChanges(editor.values, valuesOfRows(next, normalize));
  const change = (next: Pairs) => {
    editor.change(inputOf(next));
    setTyped({ rows: next, base: stored });
  };
  const describe = (document: Values) => <PairList pairs={listPairs(form.read(document))} />;
  const warning = title === "Metadata" && editor.document?.[WARNING];
  const [question, guard] = useVersionGuard(bucket);
  const save = async () => {
    const repeated = findRepeatedName(rows, normalize);
    if (repeated !== undefined) {
      throw new Error(`Two rows have the name ${repeated}. Rename or remove one of them.`);
    }
    change(rows);
    const changes = inputOf(rows);
    if (title === "Metadata" && !isSame(editor.preview(changes), editor.document)) {
      await guard([objectKey]);
    }
    await editor.save(changes);
  };
  return (
    <EditorDialog {...{ title, describe, onSaved, onClose }} editor={{ ...editor, save }}>
      {question}
      <PairRows pairs={rows} onChange={change} />
      {warning && <p class="warning">{warning}</p>}
    </EditorDialog>
  );
}

interface PairRowsProps {
  readonly pairs: Pairs;
  readonly onChange: (pairs: Pairs) => void;
}

function PairRows({ pairs, onChange }: PairRowsProps) {
  const change = (at: number, next: Pairs[number]) => onChange(pairs.with(at, next));
  const remove = (at: number) => onChange(pairs.toSpliced(at, 1));
  return (
    <div class="pairs">
      {pairs.map(([name, value], at) => (
        <div key={at}>
          <input
            aria-label={`Name ${at + 1}`}
            placeholder="name"
            value={name}
            onInput={(event) => change(at, [event.currentTarget.value, value])}
          />
          <input
            aria-label={`Value ${at + 1}`}
            placeholder="value"
            value={value}
            onInput={(event) => change(at, [name, event.currentTarget.value])}
          />
          <Button icon="close" label={`Remove ${name || at + 1}`} onPress={() => remove(at)} />
        </div>
      ))}
      <LinkButton onPress={() => onChange([...pairs, ["", ""]])}>Add another</LinkButton>
    </div>
  );
}
