/** The search field and its options, and the status line of a listing. */

import { useRef } from "preact/hooks";
import { Button } from "../../parts/button.tsx";
import type { FieldProps } from "../../parts/field.tsx";
import { formatCount } from "../../parts/format.ts";
import { useWindowEvent } from "../../parts/use_window_event.ts";
import type { Entries } from "./use_entries.ts";

interface SearchFieldProps extends Pick<FieldProps, "value" | "onChange"> {
  /** Called with true for Enter, and with false if the user then types on or leaves the field. */
  readonly onSubmitted: (isSubmitted: boolean) => void;
}

/** Renders the search field, which the "/" key focuses. */
export function SearchField({ value, onChange, onSubmitted }: SearchFieldProps) {
  const field = useRef<HTMLInputElement>(null);
  useWindowEvent("keydown", (event) => {
    const isTyping = (event.target as HTMLElement).matches(
      "input:not([type=checkbox]), dialog *",
    );
    if (event.key !== "/" || isTyping) return;
    event.preventDefault();
    field.current?.focus();
  });
  return (
    <input
      ref={field}
      type="search"
      aria-label="Search by name"
      placeholder="Search…"
      value={value}
      onInput={(event) => onChange(event.currentTarget.value)}
      onKeyDown={({ key, isComposing }) => onSubmitted(key === "Enter" && !isComposing)}
      onBlur={() => onSubmitted(false)}
    />
  );
}

export interface ListStatusProps {
  readonly list: Entries;
  /** The reason why the whole folder must be listed, if there is one. */
  readonly scan: "search" | "sort" | "history" | "selection" | undefined;
}

/** Shows the number of entries, and whether a search or a sort order covers only some of them. */
export function ListStatus({ list, scan }: ListStatusProps) {
  const { entries: { length }, scanned, isComplete, isScanning, setScanning } = list;
  const count = `${formatCount(length)} ${length === 1 ? "entry" : "entries"}`;
  const partial = {
    search: `Found ${count} in the first ${formatCount(scanned)} names.`,
    sort: `Only the first ${count} by name are sorted so far.`,
    history: `Found ${count} so far.`,
    selection: `The first ${count}`,
    none: `The first ${count}, in the server's order`,
  };
  return (
    <div class="count">
      <p class="hint" role="status" aria-busy={isScanning}>
        {isComplete ? count : partial[scan ?? "none"]}
      </p>
      {!isComplete && scan !== undefined && (
        <Button
          kind="quiet"
          icon={isScanning ? "pause" : "play"}
          onPress={() => setScanning(!isScanning)}
        >
          {isScanning ? "Stop" : "Continue"}
        </Button>
      )}
    </div>
  );
}
