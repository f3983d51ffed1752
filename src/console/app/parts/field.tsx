/** Form controls with a label, a hint and a validation message. */

import { useId, useState } from "preact/hooks";

export interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
  readonly hint?: string | undefined;
  readonly fault?: string | undefined;
  readonly type?: "text" | "password" | "number" | "date" | "datetime-local";
  readonly step?: number;
  /** The values that the browser suggests while the user types. */
  readonly suggestions?: readonly string[] | undefined;
  readonly placeholder?: string;
  /** The number of rows. If it is set, the field is a textarea. */
  readonly rows?: number;
  /** The name and the purpose by which a password manager recognizes the field. */
  readonly name?: string;
  readonly autoComplete?: string;
  /** Whether the field takes the focus. A dialog focuses its first field without this. */
  readonly isFocused?: boolean;
}

/** Returns the value of a `Field` or `Choice`, and the properties that bind the control to it. */
export function useField(initial = "") {
  const [value, onChange] = useState(initial);
  return [value, { value, onChange }] as const;
}

export function Field({ label, hint, fault, rows, suggestions, ...props }: FieldProps) {
  const { onChange, type = "text", isFocused, ...rest } = props;
  const id = useId();
  const common = {
    ...rest,
    id,
    spellcheck: false,
    "aria-invalid": fault !== undefined,
    "aria-describedby": `${id}-hint`,
    onInput: (event: Event) => onChange((event.currentTarget as HTMLInputElement).value),
    ref: isFocused ? focusOnMount : null,
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {rows === undefined
        ? (
          <input
            {...common}
            type={type as "text"}
            autocapitalize="off"
            list={suggestions && `${id}-list`}
          />
        )
        : <textarea {...common} rows={rows} />}
      {suggestions && (
        <datalist id={`${id}-list`}>
          {suggestions.map((text) => <option key={text} value={text} />)}
        </datalist>
      )}
      <p id={`${id}-hint`} aria-live="polite" class={fault === undefined ? "hint" : "fault"}>
        {fault ?? hint}
      </p>
    </div>
  );
}

function focusOnMount(element: HTMLElement | null): void {
  element?.focus();
}

export interface ChoiceProps extends Pick<FieldProps, "label" | "value" | "onChange" | "hint"> {
  readonly options: Readonly<Record<string, string>>;
}

/** Renders a drop-down list. `options` maps each value to its label. */
export function Choice({ label, value, options, onChange, hint }: ChoiceProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        id={id}
        aria-describedby={hint && `${id}-hint`}
        value={value}
        onChange={(event) => onChange(event.currentTarget.value)}
      >
        {Object.entries(options).map(([name, text]) => (
          <option key={name} value={name}>{text}</option>
        ))}
      </select>
      {hint && <p id={`${id}-hint`} class="hint">{hint}</p>}
    </div>
  );
}

export interface SwitchProps {
  readonly label: string;
  readonly isOn: boolean;
  readonly onChange: (isOn: boolean) => void;
  readonly hint?: string;
}

export function Switch({ label, isOn, onChange, hint }: SwitchProps) {
  const id = useId();
  return (
    <label class="switch">
      <input
        type="checkbox"
        checked={isOn}
        aria-labelledby={`${id}-label`}
        aria-describedby={hint && `${id}-hint`}
        onChange={(event) => onChange(event.currentTarget.checked)}
      />
      <span>
        <span id={`${id}-label`}>{label}</span>
        {hint && <small id={`${id}-hint`}>{hint}</small>}
      </span>
    </label>
  );
}
