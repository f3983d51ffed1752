/** The dialog that edits an object's metadata or its tags, as a list of names and values. */

import { useState } from "preact/hooks";
import { metadataSource, tagsSource, WARNING } from "../../api/documents.ts";
import type { Pairs } from "../../api/object_details.ts";
import { findChanges, isSame, listPairs, type Values } from "../../forms/form.ts";
import { METADATA_FORM, TAGS_FORM } from "../../forms/object_forms.ts";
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

/** `normalize` returns a typed name as the server stores it. */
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
  // The rows are kept as typed, because a name can be empty or repeated in the meantime.
  const [typed, setTyped] = useState<Pairs>();
  const stored = listPairs(editor.values);
  const valuesOf = (pairs: Pairs): Values =>
    Object.fromEntries(pairs.flatMap(([name, it]) => name.trim() ? [[normalize(name), it]] : []));
  const theirs = stored.filter(([name]) => !typed?.some(([it]) => normalize(it) === name));
  const rows: Pairs = typed || theirs.length > 0 ? [...typed ?? [], ...theirs] : [["", ""]];
  const change = (next: Pairs) => {
    editor.change(findChanges(valuesOf(rows), valuesOf(next)));
    setTyped(next);
  };
  const describe = (document: Values) => <PairList pairs={listPairs(form.read(document))} />;
  const warning = title === "Metadata" && editor.document?.[WARNING];
  const [question, guard] = useVersionGuard(bucket);
  const save = async () => {
    if (title === "Metadata" && !isSame(editor.preview(), editor.document)) {
      await guard([objectKey]);
    }
    await editor.save();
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
