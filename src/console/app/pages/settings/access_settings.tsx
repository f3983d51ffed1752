/** The settings for a bucket's public access, its policy and its public access block. */

import { bucketPolicySource } from "../../api/documents.ts";
import { readPublicAccess } from "../../api/in_force.ts";
import { BLOCK_FORM } from "../../forms/bucket_forms.ts";
import { findPlaceholderFault, PLACEHOLDERS } from "../../forms/placeholders.ts";
import { accessForm, POLICY_FORM, templateOf } from "../../forms/policy_forms.ts";
import { textIn } from "../../forms/xml_tree.ts";
import { describePolicy, EditorDialog } from "../../parts/editor_dialog.tsx";
import { Choice, Field, Switch } from "../../parts/field.tsx";
import { useEditor } from "../../parts/use_editor.ts";
import { CurrentAccess, PublicAccess, warnIfPublic } from "../public_access.tsx";
import { findPolicyFaults } from "./policy_faults.ts";
import { type EditorProps, formSetting, type SettingKind } from "./setting.tsx";

const LEVELS = {
  private: "Private: remove the public statements",
  read: "Public: anyone with an object's URL",
  list: "Public: anyone can read and list objects",
};

const BLOCKS = Object.entries({
  IgnorePublicAcls: "Ignore public ACLs",
  RestrictPublicBuckets: "Ignore a public policy",
  BlockPublicAcls: "Refuse new public ACLs",
  BlockPublicPolicy: "Refuse a new public policy",
});

export const ACCESS: SettingKind = {
  title: "Public access",
  hint: "What the policy, the ACLs and the block allow to anonymous clients and to all users.",
  load: async (bucket) => (
    <PublicAccess bucket={bucket} report={await readPublicAccess(bucket, "", true)} />
  ),
  Editor: AccessDialog,
};

export const POLICY: SettingKind = {
  title: "Policy",
  hint: "Controls access by user, prefix, IP address and more, in AWS's policy language.",
  load: async (bucket) => await bucketPolicySource(bucket).read() === "" ? "None" : "Set",
  action: "Edit",
  Editor: PolicyDialog,
};

export const BLOCK = formSetting({
  name: "publicAccessBlock",
  title: "Block",
  hint: "The public access block overrides the policy and the ACLs.",
  form: BLOCK_FORM,
  describe: (root) =>
    BLOCKS.filter(([name]) => textIn(root, name) === "true").map(([, text]) => text).join(". ") ||
    "Off",
  render: ({ document, values, change }, bucket) => ({
    title: "Public access block",
    children: (
      <>
        {BLOCKS.map(([name, label]) => (
          <Switch
            key={name}
            label={label}
            isOn={values[name] === "true"}
            onChange={(isOn) => change({ [name]: String(isOn) })}
          />
        ))}
        <CurrentAccess bucket={bucket} prefix="" policy={document} />
      </>
    ),
  }),
});

function AccessDialog({ bucket, onSaved }: EditorProps) {
  const form = accessForm(bucket);
  const editor = useEditor(bucketPolicySource(bucket), form);
  const isCustom = form.read(editor.document ?? "")["level"] === "custom";
  const finish = async () => {
    onSaved();
    if (editor.values["level"] === "private") await warnIfPublic(bucket, "");
  };
  return (
    <EditorDialog title="Public access" editor={editor} describe={describePolicy} onSaved={finish}>
      <CurrentAccess bucket={bucket} prefix="" policy={editor.document} />
      <Choice
        label="Who can read"
        {...editor.bind("level")}
        options={isCustom ? { custom: "As the policy says now", ...LEVELS } : LEVELS}
        hint="This replaces the policy's public statements, but keeps those with conditions such as an IP address. ACLs are not changed."
      />
    </EditorDialog>
  );
}

function PolicyDialog({ bucket, onSaved }: EditorProps) {
  const suggest = (policy: string) => policy === "" ? { text: example(bucket) } : {};
  const editor = useEditor(bucketPolicySource(bucket), POLICY_FORM, suggest);
  const { text = "" } = editor.values;
  return (
    <EditorDialog
      title={`Policy for ${bucket}`}
      isWide
      describe={describePolicy}
      {...{ editor, onSaved }}
    >
      <Field
        label="Policy"
        {...editor.bind("text")}
        rows={18}
        hint={findPlaceholderFault(text) === undefined
          ? "Leave empty to delete the policy."
          : `This is a template. Write a user's name in place of ${PLACEHOLDERS.user}.`}
        fault={text.trim() && findPolicyFaults(text, bucket).join("\n") || undefined}
      />
    </EditorDialog>
  );
}

/** Returns a starting template that lets one user read and write objects. */
function example(bucket: string): string {
  return templateOf({
    Principal: { AWS: `arn:aws:iam:::user/${PLACEHOLDERS.user}` },
    Action: ["s3:GetObject", "s3:PutObject"],
    Resource: `arn:aws:s3:::${bucket}/*`,
  });
}
