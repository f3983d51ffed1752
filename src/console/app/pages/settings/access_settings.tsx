/** The settings for a bucket's public access and its bucket policy. */

import { useState } from "preact/hooks";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field } from "../../parts/field.tsx";
import { findPlaceholderFault, PLACEHOLDERS } from "./placeholders.ts";
import { findPolicyFaults } from "./policy_faults.ts";
import { listPublicFolders, publicReadStatement } from "./public_folders.ts";
import { type EditorProps, Setting, useSetting } from "./setting.tsx";

type Access = "private" | "read" | "list" | "policy";

const TEXTS = {
  private: "Private: credentials are required",
  read: "Public: anyone with an object's URL",
  list: "Public: anyone can read and list objects",
} as const;

export function AccessSettings({ bucket }: { readonly bucket: string }) {
  const setting = useSetting(bucket, "policy");
  const { document } = setting;
  const access = accessOf(document, bucket);
  const folders = listPublicFolders(document, bucket).filter((prefix) => prefix !== "");
  return (
    <>
      <Setting
        title="Public access"
        hint="Allows reading without credentials, for example for website images or downloads."
        setting={setting}
        state={access === "policy"
          ? folders.length === 0 ? "Custom policy" : `Public folders: ${folders.join(", ")}`
          : access === "private"
          ? "Private"
          : <span class="badge">Public</span>}
        editor={(props) => <AccessDialog {...props} />}
      />
      <Setting
        title="Policy"
        hint="Controls access by user, prefix, IP address and more, in AWS's policy language."
        setting={setting}
        state={document === undefined ? "None" : "Set"}
        action="Edit"
        editor={(props) => <PolicyDialog {...props} />}
      />
    </>
  );
}

function AccessDialog({ setting: { bucket, document, write }, onClose }: EditorProps) {
  const access = accessOf(document, bucket);
  const [chosen, setChosen] = useState<string>(access === "policy" ? "private" : access);
  const policy = chosen === "private" ? undefined : publicPolicy(bucket, chosen === "list");
  return (
    <Dialog
      title="Public access"
      action="Save"
      onClose={onClose}
      onSubmit={() => write(policy)}
    >
      <Choice label="Who can read" value={chosen} options={TEXTS} onChange={setChosen} />
      {access === "policy" && <p class="fault">This replaces the current bucket policy.</p>}
    </Dialog>
  );
}

function PolicyDialog({ setting: { bucket, document, write }, onClose }: EditorProps) {
  const [text, setText] = useState(document === undefined ? example(bucket) : pretty(document));
  const faults = text.trim() === "" ? [] : findPolicyFaults(text, bucket);
  const placeholder = findPlaceholderFault(text);
  const submit = async () => {
    if (placeholder !== undefined) throw new Error(placeholder);
    await write(text.trim() === "" ? undefined : text);
  };
  return (
    <Dialog
      title={`Policy for ${bucket}`}
      action="Save"
      isWide
      onClose={onClose}
      onSubmit={submit}
    >
      <Field
        label="Policy"
        value={text}
        onChange={setText}
        rows={18}
        hint={placeholder === undefined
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
