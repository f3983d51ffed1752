/** The settings for a bucket's quota, default encryption and website hosting. */

import { quotaOf } from "../../api/bucket_settings.ts";
import { element, leaf, textAt } from "../../api/xml.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { formatBytes } from "../../parts/format.ts";
import type { EditorProps, SettingKind } from "./setting.tsx";

const ALGORITHMS = {
  "": "Only on client request",
  AES256: "All new objects, with the server's master key",
};

const WHEN_FULL = {
  refuse: "Reject writes",
  evict: "Evict the least recently used objects",
};
const GB = 1e9;

export const QUOTA: SettingKind = {
  title: "Size limit",
  hint: "The maximum size of the bucket, including noncurrent versions.",
  describe(document) {
    const { bytes, whenFull } = quotaOf(document);
    return bytes === 0
      ? "Off"
      : formatBytes(bytes) + (whenFull === "evict" ? ", with eviction" : "");
  },
  Editor: QuotaDialog,
};

function QuotaDialog({ document, write }: EditorProps) {
  const before = quotaOf(document);
  const [size, sizeField] = useField(before.bytes === 0 ? "" : String(before.bytes / GB));
  const [whenFull, whenFullField] = useField(before.whenFull);
  const submit = async () => {
    const bytes = Math.round(Number(size) * GB);
    if (!(bytes >= 0)) throw new Error("The size must be a number.");
    const limit = leaf("StorageQuota", String(bytes));
    const keepsExpiry = whenFull === "evict" && before.unusedSeconds !== "";
    const expiry = keepsExpiry ? [leaf("UnusedSeconds", before.unusedSeconds)] : [];
    await write(element("Quota", limit, leaf("WhenFull", whenFull), ...expiry));
  };
  return (
    <Dialog title="Size limit" action="Save" onSubmit={submit}>
      <Field label="GB" {...sizeField} hint="Leave empty for no limit." />
      <Choice label="When the bucket is full" {...whenFullField} options={WHEN_FULL} />
    </Dialog>
  );
}

export const ENCRYPTION: SettingKind = {
  title: "Encryption",
  hint: "Objects are unreadable on the disk without the server's master key.",
  describe: (document) =>
    algorithmOf(document) ? `All new objects (${algorithmOf(document)})` : ALGORITHMS[""],
  Editor: EncryptionDialog,
};

function EncryptionDialog({ document, write }: EditorProps) {
  const [algorithm, algorithmField] = useField(algorithmOf(document) && "AES256");
  const byDefault = element("ApplyServerSideEncryptionByDefault", leaf("SSEAlgorithm", algorithm));
  const next = element("ServerSideEncryptionConfiguration", element("Rule", byDefault));
  return (
    <Dialog
      title="Encryption"
      action="Save"
      onSubmit={() => write(algorithm === "" ? undefined : next)}
    >
      <Choice label="Encrypt" {...algorithmField} options={ALGORITHMS} />
      <p class="hint">Existing objects are not changed.</p>
    </Dialog>
  );
}

function algorithmOf(document: string | undefined): string {
  return textAt(document, "Rule", "ApplyServerSideEncryptionByDefault", "SSEAlgorithm");
}

export const WEBSITE: SettingKind = {
  title: "Website",
  hint: "Serves the bucket as a website. Requires public access and --website-domain.",
  describe: (document) =>
    document ? textAt(document, "IndexDocument", "Suffix") || "On, with custom rules" : "Off",
  Editor: WebsiteDialog,
};

function WebsiteDialog({ document, write }: EditorProps) {
  const oldIndex = textAt(document, "IndexDocument", "Suffix");
  const [index, indexField] = useField(oldIndex || "index.html");
  const [error, errorField] = useField(textAt(document, "ErrorDocument", "Key"));
  const next = element(
    "WebsiteConfiguration",
    element("IndexDocument", leaf("Suffix", index)),
    error === "" ? undefined : element("ErrorDocument", leaf("Key", error)),
  );
  return (
    <Dialog
      title="Website"
      action="Save"
      onSubmit={() => write(index === "" ? undefined : next)}
    >
      <Field
        label="Index document"
        {...indexField}
        hint="Leave empty to disable website hosting."
      />
      <Field
        label="Error document"
        {...errorField}
        placeholder="404.html"
        hint="Served for errors, including missing pages."
      />
    </Dialog>
  );
}
