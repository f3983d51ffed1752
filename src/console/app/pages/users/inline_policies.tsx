/** The editors for the inline policies of a user or group. */

import { useState } from "preact/hooks";
import { type Holder, readInlinePolicies, writeInlinePolicy } from "../../api/policies.ts";
import { messageOf } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { ConfirmButton } from "../../parts/dialog.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { FOLDER_TEMPLATE, PolicyEditor } from "./policy_editor.tsx";

/** The name of the inline policy that the console creates. Other clients choose their own. */
const NAME = "console";

export function InlinePolicies({ holder }: { readonly holder: Holder }) {
  const [isAdding, setAdding] = useState(false);
  const { value: stored, error, reload } = useLoad(() => readInlinePolicies(holder), []);
  if (error !== undefined) return <p class="fault">{messageOf(error)}</p>;
  if (stored === undefined) return <section aria-busy />;
  const hasOwn = stored.some(({ name }) => name === NAME);
  const draft = isAdding && !hasOwn ? [{ name: NAME, document: FOLDER_TEMPLATE }] : [];
  const write = async (name: string, document: string | undefined) => {
    await writeInlinePolicy(holder, name, document);
    if (name === NAME && document === undefined) setAdding(false);
    reload();
  };
  return (
    <>
      {[...stored, ...draft].map(({ name, document }) => (
        <PolicyEditor
          key={name}
          label={name === NAME ? "Inline policy" : `Inline policy ${name}`}
          document={document}
          onSave={(document) => write(name, document)}
        >
          {(name !== NAME || hasOwn) && (
            <ConfirmButton
              text="Delete inline policy"
              question="Delete the inline policy?"
              onConfirm={() => write(name, undefined)}
            >
              It will no longer apply to {holder.name}. This cannot be undone.
            </ConfirmButton>
          )}
        </PolicyEditor>
      ))}
      {!hasOwn && !isAdding && (
        <section>
          <Button icon="plus" onPress={() => setAdding(true)}>Add inline policy</Button>
        </section>
      )}
    </>
  );
}
