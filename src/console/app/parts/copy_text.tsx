/** A read-only text field with a copy button. */

import { useRef, useState } from "preact/hooks";
import { Icon } from "./icon.tsx";

const CONFIRMATION_MS = 2_000;

interface CopyTextProps {
  readonly label: string;
  readonly text: string;
  /** The number of rows. If it is set, the field is a textarea. */
  readonly rows?: number;
}

export function CopyText({ label, text, rows }: CopyTextProps) {
  const field = useRef<HTMLInputElement & HTMLTextAreaElement>(null);
  const [isCopied, setCopied] = useState(false);
  const copy = async () => {
    field.current?.select();
    // The Clipboard API needs a secure context, so fall back to `execCommand` over plain HTTP.
    if (navigator.clipboard) await navigator.clipboard.writeText(text);
    else document.execCommand("copy");
    setCopied(true);
    setTimeout(() => setCopied(false), CONFIRMATION_MS);
  };
  const onFocus = () => field.current?.select();
  const common = { ref: field, readOnly: true, value: text, "aria-label": label, onFocus };
  return (
    <div class="copy-text">
      {rows === undefined ? <input {...common} /> : <textarea {...common} rows={rows} />}
      <button type="button" class="button main" onClick={copy}>
        <Icon name={isCopied ? "check" : "copy"} />
        <span aria-live="polite">{isCopied ? "Copied" : "Copy"}</span>
      </button>
    </div>
  );
}
