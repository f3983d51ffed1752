/** The editor and the templates for the policies of users and groups. */

import { useState } from "preact/hooks";
import {
  describeTypos,
  describeUnknownActions,
} from "../../../../api/access/actions/unknown_actions.ts";
import { memberPolicy } from "../../../../api/access/member_users.ts";
import { findPlaceholderFault, PLACEHOLDERS } from "../../forms/placeholders.ts";
import { formatPolicy, POLICY_FORM, templateOf } from "../../forms/policy_forms.ts";
import { ConfirmButton } from "../../parts/dialog.tsx";
import { Current, describePolicy } from "../../parts/editor_dialog.tsx";
import { Field } from "../../parts/field.tsx";
import { Form, useSubmission } from "../../parts/form.tsx";
import { Fault } from "../../parts/states.tsx";
import { type Source, useEditor } from "../../parts/use_editor.ts";

const BUCKET_ARN = `arn:aws:s3:::${PLACEHOLDERS.bucket}`;

export const FOLDER_TEMPLATE = formatPolicy(memberPolicy([
  { bucket: PLACEHOLDERS.bucket, prefix: `${PLACEHOLDERS.folder}/`, isWritable: true },
]));

const BUCKET = [BUCKET_ARN, `${BUCKET_ARN}/*`];

/** The documents of the templates, by title. */
export const TEMPLATES: Readonly<Record<string, string>> = {
  "Read and write one folder": FOLDER_TEMPLATE,
  "Read one bucket": templateOf({ Action: ["s3:ListBucket", "s3:GetObject"], Resource: BUCKET }),
  "Full access to one bucket": templateOf({ Action: "s3:*", Resource: BUCKET }),
  "Manage own access keys": templateOf({
    Action: ["iam:ListAccessKeys", "iam:CreateAccessKey", "iam:UpdateAccessKey"]
      .concat("iam:DeleteAccessKey"),
    Resource: ["arn:aws:iam::*:user/${aws:username}", "arn:aws:iam::*:user/*/${aws:username}"],
  }),
};

export interface PolicyEditorProps {
  readonly label: string;
  readonly source: Source<string>;
  /** The name of the user or group, if the policy is an inline one, which can be deleted. */
  readonly holder?: string;
  readonly onDeleted?: () => void;
}

export function PolicyEditor({ label, source, holder, onDeleted }: PolicyEditorProps) {
  const editor = useEditor(source, POLICY_FORM, (old) => old ? {} : { text: FOLDER_TEMPLATE });
  const { document, error, outdated, values: { text = "" } } = editor;
  const [isSaved, setSaved] = useState(false);
  const edit = (text: string) => {
    editor.change({ text });
    setSaved(false);
  };
  const submission = useSubmission(async () => {
    setSaved(false);
    if (text.trim() === "") throw new Error("The policy is empty.");
    await editor.save();
    setSaved(true);
  });
  const { isBusy, fault } = submission;
  if (document === undefined) return error ? <Fault error={error} /> : <section aria-busy />;
  return (
    <Form submission={submission}>
      <Field label={label} value={text} onChange={edit} rows={12} fault={findTypos(text)} />
      {outdated !== undefined && <Current>{describePolicy(document)}</Current>}
      <div class="buttons">
        <button type="submit" class="button plain" aria-busy={isBusy} disabled={isBusy}>
          Save policy
        </button>
        {holder !== undefined && document !== "" && (
          <ConfirmButton
            text="Delete inline policy"
            question="Delete the inline policy?"
            onConfirm={() => editor.save({ text: "" }).then(onDeleted)}
          >
            It will no longer apply to {holder}. This cannot be undone.
          </ConfirmButton>
        )}
        <span class={fault ? "fault" : "hint"} role="status">
          {isSaved ? "Saved" : fault}
        </span>
      </div>
    </Form>
  );
}

/** Names the typos, which prevent saving only where they would void a restriction. */
export function findTypos(document: string): string | undefined {
  // The capitals of a template's placeholder are no typo.
  const describe = findPlaceholderFault(document) ? describeUnknownActions : describeTypos;
  return describe(document).join("\n") || undefined;
}
