/** A shell command with a copy button. */

import { CopyText } from "./copy_text.tsx";

/** Sizes the field in browsers without `field-sizing`. */
const ROW_CHARACTERS = 40;

export function Command({ text }: { readonly text: string }) {
  const rows = Math.ceil(text.length / ROW_CHARACTERS);
  return (
    <div class="command">
      <CopyText label="Command" text={text} rows={rows} />
    </div>
  );
}
