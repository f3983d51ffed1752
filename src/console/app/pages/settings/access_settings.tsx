/** The settings for a bucket's public access and its bucket policy. */

import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { findPlaceholderFault, PLACEHOLDERS, requireCompleted } from "./placeholders.ts";
import { findPolicyFaults } from "./policy_faults.ts";
import { listPublicFolders, publicReadStatement } from "./public_folders.ts";
import type { EditorProps, SettingKind } from "./setting.tsx";

type Access = "private" | "read" | "list" | "policy";

const TEXTS = {
  private: "Private: credentials are required",
  read: "Public: anyone with an object's URL",
  list: "Public: anyone can read and list objects",
} as const;

export const ACCESS: SettingKind = {
  title: "Public access",
  hint: "Allows reading without credentials, for example for website images or downloads.",
  describe(document, bucket) {
    const access = accessOf(document, bucket);
    if (access !== "policy") {
      return access === "private" ? "Private" : <span class="badge">Public</span>;
    }
    const folders = listPublicFolders(document, bucket).filter((prefix) => prefix !== "");
    return folders.length === 0 ? "Custom policy" : `Public folders: ${folders.join(", ")}`;
  },
  Editor: AccessDialog,
};

export const POLICY: SettingKind = {
  title: "Policy",
  hint: "Controls access by user, prefix, IP address and more, in AWS's policy language.",
  describe: (document) => document === undefined ? "None" : "Set",
  action: "Edit",
  Editor: PolicyDialog,
};

function AccessDialog({ bucket, document, write }: EditorProps) {
  const access = accessOf(document, bucket);
  const [chosen, chosenField] = useField(access === "policy" ? "private" : access);
  const policy = chosen === "private" ? undefined : publicPolicy(bucket, chosen === "list");
  return (
    <Dialog title="Public access" action="Save" onSubmit={() => write(policy)}>
      <Choice label="Who can read" {...chosenField} options={TEXTS} />
      {access === "policy" && <p class="fault">This replaces the current bucket policy.</p>}
    </Dialog>
  );
}

function PolicyDialog({ bucket, document, write }: EditorProps) {
  const [text, textField] = useField(document === undefined ? example(bucket) : pretty(document));
  const faults = text.trim() === "" ? [] : findPolicyFaults(text, bucket);
  const submit = () => write(text.trim() === "" ? undefined : requireCompleted(text));
  return (
    <Dialog title={`Policy for ${bucket}`} action="Save" isWide onSubmit={submit}>
      <Field
        label="Policy"
        {...textField}
        rows={18}
        hint={findPlaceholderFault(text) === undefined
          ? "Leave empty to delete the policy."
          : `This is a template. Write a user's name in place of ${PLACEHOLDERS.user}.`}
        fault={faults.length === 0 ? undefined : faults.join("\n")}
      />
    </Dialog>
  );
}

/**
 * Builds the same statements as `--buckets=name:public` and mc, so that each tool recognizes a
 * policy that another one wrote.
 */
function publicPolicy(bucket: string, canList: boolean): string {
  const read = publicReadStatement(bucket, "");
  const Action = ["s3:GetBucketLocation", ...(canList ? ["s3:ListBucket"] : [])];
  return JSON.stringify({
    Version: "2012-10-17",
    Statement: [{ ...read, Action, Resource: [`arn:aws:s3:::${bucket}`] }, read],
  });
}

function accessOf(document: string | undefined, bucket: string): Access {
  if (document === undefined) return "private";
  const isSame = (policy: string) => pretty(policy) === pretty(document);
  if (isSame(publicPolicy(bucket, true))) return "list";
  return isSame(publicPolicy(bucket, false)) ? "read" : "policy";
}

function pretty(document: string): string {
  return JSON.stringify(JSON.parse(document), null, 2);
}

/** Returns a starting template that lets one user read and write objects. */
function example(bucket: string): string {
  return pretty(JSON.stringify({
    Version: "2012-10-17",
    Statement: [{
      Effect: "Allow",
      Principal: { AWS: `arn:aws:iam:::user/${PLACEHOLDERS.user}` },
      Action: ["s3:GetObject", "s3:PutObject"],
      Resource: `arn:aws:s3:::${bucket}/*`,
    }],
  }));
}
