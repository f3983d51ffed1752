/** A list of checkboxes for memberships or attachments. Each change is saved immediately. */

import { useId, useRef, useState } from "preact/hooks";
import { Field, Switch, useField } from "../../parts/field.tsx";
import { formatCount } from "../../parts/format.ts";
import { Fault } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";

interface Option {
  readonly name: string;
  /** The value that identifies the option. Defaults to its name. */
  readonly id?: string;
  readonly description?: string;
}

export interface ChecklistProps {
  readonly title: string;
  readonly loadOptions: () => Promise<readonly Option[]>;
  /** Returns the IDs of the options that are checked. */
  readonly loadChecked: () => Promise<readonly string[]>;
  readonly onChange: (id: string, isOn: boolean) => Promise<void>;
}

/**
 * The maximum number of unchecked options that are shown. Each checkbox is a tab stop, so a longer
 * list would make the rest of the dialog slow to reach by keyboard. A filter finds the others.
 */
const UNCHECKED_SHOWN_MAX = 10;

export function Checklist({ title, loadOptions, loadChecked, onChange }: ChecklistProps) {
  const titleId = useId();
  const { value, error } = useLoad(() => Promise.all([loadOptions(), loadChecked()]), []);
  const { changes, change, isSaving, fault = error } = useChanges(onChange);
  const [filter, filterField] = useField();
  const [options = [], checked = []] = value ?? [];
  const matches = options
    .filter(({ name }) => name.toLowerCase().includes(filter.trim().toLowerCase()))
    .map(({ name, id = name, description = "" }) => ({ name, id, description }));
  // The order depends on the loaded state only, so that a row does not move when it is toggled.
  const shown = [
    ...matches.filter(({ id }) => checked.includes(id)),
    ...matches.filter(({ id }) => !checked.includes(id))
      .filter(({ id }, at) => at < UNCHECKED_SHOWN_MAX || changes.has(id)),
  ];
  const hidden = matches.length - shown.length;
  const isLoading = value === undefined && error === undefined;
  return (
    <section role="group" aria-labelledby={titleId} aria-busy={isLoading || isSaving}>
      <h3 id={titleId}>{title}</h3>
      {options.length > UNCHECKED_SHOWN_MAX && <Field label="Filter by name" {...filterField} />}
      <div class="checklist">
        {shown.map(({ name, id, description }) => (
          <Switch
            key={id}
            label={name}
            {...(description !== "" && { hint: description })}
            isOn={changes.get(id) ?? checked.includes(id)}
            onChange={(isOn) => change(id, isOn)}
          />
        ))}
      </div>
      {value && matches.length === 0 && <p class="hint">There are none to choose from.</p>}
      {hidden > 0 && <p class="hint">Use the filter to find {formatCount(hidden)} more.</p>}
      <Fault error={fault} />
    </section>
  );
}

/** Shows each change immediately, and reverts it if the server refuses it. */
function useChanges(save: ChecklistProps["onChange"]) {
  const [changes, setChanges] = useState<ReadonlyMap<string, boolean>>(new Map());
  const [fault, setFault] = useState<unknown>();
  const saving = useRef(new Set<string>()).current;
  const show = (id: string, isOn: boolean) => setChanges((old) => new Map(old).set(id, isOn));
  const change = async (id: string, isOn: boolean) => {
    // Two concurrent changes of one option could reach the server in either order.
    if (saving.has(id)) return show(id, !isOn);
    saving.add(id);
    show(id, isOn);
    setFault(undefined);
    try {
      await save(id, isOn);
      show(id, isOn);
    } catch (error) {
      show(id, !isOn);
      setFault(error);
    } finally {
      saving.delete(id);
    }
  };
  return { changes, change, isSaving: saving.size > 0, fault };
}
