/** The editor and the templates for the policies of users and groups. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { describeUnknownActions } from "../../../../api/access/actions/unknown_actions.ts";
import { memberPolicy } from "../../../../api/access/member_users.ts";
import { messageOf } from "../../api/server_error.ts";
import { Button } from "../../parts/button.tsx";
import { Field } from "../../parts/field.tsx";
import { PLACEHOLDERS, requireCompleted } from "../settings/placeholders.ts";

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
  /** The initial document. */
  readonly document: string;
  readonly onSave: (document: string) => Promise<void>;
  /** Further buttons, which follow the one that saves. */
  readonly children?: ComponentChildren;
}

export function PolicyEditor({ label, document, onSave, children }: PolicyEditorProps) {
  const [text, setText] = useState(() => formatPolicy(document));
  const [outcome, setOutcome] = useState<{ isSaved?: boolean; fault?: string }>({});
  const edit = (text: string) => {
    setText(text);
    setOutcome({});
  };
  const save = async () => {
    try {
      await onSave(requireCompleted(text));
      setOutcome({ isSaved: true });
    } catch (error) {
      setOutcome({ fault: messageOf(error) });
    }
  };
  return (
    <section>
      <Field label={label} value={text} onChange={edit} rows={12} fault={findActionFault(text)} />
      <div class="buttons">
        <Button onPress={save}>Save policy</Button>
        {children}
        <span class={outcome.fault ? "fault" : "hint"} role="status">
          {outcome.isSaved ? "Saved" : outcome.fault}
        </span>
      </div>
    </section>
  );
}

/** Names the misspelled actions. They do not prevent saving, because the server accepts them. */
export function findActionFault(document: string): string | undefined {
  return describeUnknownActions(document).join("\n") || undefined;
}

/** Indents a document that was stored on one line. Any other document keeps its layout. */
export function formatPolicy(document: string): string {
  return document.trim().includes("\n") ? document : JSON.stringify(JSON.parse(document), null, 2);
}

function templateOf(...statements: readonly object[]): string {
  const Statement = statements.map((statement) => ({ Effect: "Allow", ...statement }));
  return JSON.stringify({ Version: "2012-10-17", Statement }, null, 2);
}
