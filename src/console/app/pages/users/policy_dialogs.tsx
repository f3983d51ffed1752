/** The dialogs that create a managed policy, and that show, edit and attach one. */

import { useState } from "preact/hooks";
import { listEntities } from "../../api/iam.ts";
import * as policies from "../../api/policies.ts";
import { PLACEHOLDERS, requireCompleted } from "../../forms/placeholders.ts";
import { formatPolicy } from "../../forms/policy_forms.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { Fault, Loading } from "../../parts/states.tsx";
import { useConfirmation } from "../../parts/use_confirmation.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { Checklist } from "./checklist.tsx";
import { DeleteSection, DetailsDialog } from "./details_dialog.tsx";
import { findTypos, FOLDER_TEMPLATE, PolicyEditor, TEMPLATES } from "./policy_editor.tsx";

export interface CreateProps {
  readonly onCreated: (name: string) => void;
}

export function CreatePolicy({ onCreated }: CreateProps) {
  const titles = Object.keys(TEMPLATES);
  const [name, nameField] = useField();
  const [description, descriptionField] = useField();
  const [template, setTemplate] = useState(titles[0] ?? "");
  const [document, documentField] = useField(FOLDER_TEMPLATE);
  const choose = (title: string) => {
    setTemplate(title);
    documentField.onChange(TEMPLATES[title] ?? "");
  };
  const submit = async () => {
    await policies.createPolicy(name.trim(), description.trim(), requireCompleted(document));
    onCreated(name.trim());
  };
  return (
    <Dialog title="Create policy" action="Create" isWide onSubmit={submit}>
      <Field label="Name" {...nameField} />
      <Field label="Description" {...descriptionField} />
      <Choice
        label="Template"
        value={template}
        options={Object.fromEntries(titles.map((title) => [title, title]))}
        onChange={choose}
        hint={"Choosing a template replaces the document. " +
          `Replace ${PLACEHOLDERS.bucket} and ${PLACEHOLDERS.folder} in it.`}
      />
      <Field label="Document" {...documentField} rows={12} fault={findTypos(document)} />
    </Dialog>
  );
}

export function PolicyDialog({ name, arn, description, isBuiltIn }: policies.Policy) {
  const load = () => Promise.all([policies.readPolicy(arn), policies.listHolders(arn)]);
  const { value, error } = useLoad(load, []);
  const [document, holders = []] = value ?? [];
  const namesOf = (wanted: string) =>
    holders.filter(({ kind }) => kind === wanted).map(({ name }) => name);
  const remove = () => policies.deletePolicy(arn);
  const roles = namesOf("Role");
  const [question, confirm] = useConfirmation("Delete a version of the policy?", "Delete and save");
  return (
    <DetailsDialog name={name}>
      {value === undefined && error === undefined && <Loading />}
      {description && <p class="hint">{description}</p>}
      <Fault error={error} />
      {document !== undefined && (
        <>
          {isBuiltIn
            ? (
              <section>
                <p class="hint">This policy is built in and cannot be changed.</p>
                <pre>{formatPolicy(document)}</pre>
              </section>
            )
            : <PolicyEditor label="Document" source={policies.managedPolicySource(arn, confirm)} />}
          {question}
          {(["User", "Group"] as const).map((kind) => (
            <Checklist
              key={kind}
              title={`Attached ${kind.toLowerCase()}s`}
              loadOptions={() => listEntities(kind)}
              loadChecked={() => Promise.resolve(namesOf(kind))}
              onChange={(name, isOn) => policies.setAttached({ kind, name }, arn, isOn)}
            />
          ))}
          {roles.length > 0 && (
            <section>
              <h3>Attached roles</h3>
              <p>{roles.join(", ")}</p>
            </section>
          )}
          {!isBuiltIn && (
            <DeleteSection noun="policy" name={name} remove={remove}>
              The policy will be detached from all users, groups and roles, so that neither its
              Allow nor its Deny statements apply. This cannot be undone.
            </DeleteSection>
          )}
        </>
      )}
    </DetailsDialog>
  );
}
