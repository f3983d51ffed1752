/** The settings for a bucket's quota, default encryption and website hosting. */

import { useState } from "preact/hooks";
import { element, leaf, textAt } from "../../api/xml.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field } from "../../parts/field.tsx";
import { formatBytes } from "../../parts/format.ts";
import { type EditorProps, Setting, useSetting } from "./setting.tsx";
import { quotaOf } from "../../api/bucket_settings.ts";

const ALGORITHMS = {
  "": "Only on client request",
  AES256: "All new objects, with the server's master key",
};

const WHEN_FULL = {
  refuse: "Reject writes",
  evict: "Evict the least recently used objects",
};
const GB = 1e9;

export function QuotaSetting({ bucket }: { readonly bucket: string }) {
  const setting = useSetting(bucket, "quota");
  const { bytes, whenFull } = quotaOf(setting.document);
  const end = whenFull === "evict" ? ", with eviction" : "";
  return (
    <Setting
      title="Size limit"
      hint="The maximum size of the bucket, including noncurrent versions."
      setting={setting}
      state={bytes === 0 ? "Off" : formatBytes(bytes) + end}
      editor={(props) => <QuotaDialog {...props} />}
    />
  );
}

function QuotaDialog({ setting, onClose }: EditorProps) {
  const before = quotaOf(setting.document);
  const [size, setSize] = useState(before.bytes === 0 ? "" : String(before.bytes / GB));
  const [whenFull, setWhenFull] = useState(before.whenFull);
  const submit = async () => {
    const bytes = Math.round(Number(size) * GB);
    if (!(bytes >= 0)) throw new Error("The size must be a number.");
    const limit = leaf("StorageQuota", String(bytes));
    const keepsExpiry = whenFull === "evict" && before.unusedSeconds !== "";
    const expiry = keepsExpiry ? [leaf("UnusedSeconds", before.unusedSeconds)] : [];
    await setting.write(element("Quota", limit, leaf("WhenFull", whenFull), ...expiry));
  };
  return (
    <Dialog title="Size limit" action="Save" onClose={onClose} onSubmit={submit}>
      <Field
        label="GB"
        value={size}
        onChange={setSize}
        hint="Leave empty for no limit."
        isFocused
      />
      <Choice
        label="When the bucket is full"
        value={whenFull}
        options={WHEN_FULL}
        onChange={setWhenFull}
      />
    </Dialog>
  );
}

export function EncryptionSetting({ bucket }: { readonly bucket: string }) {
  const setting = useSetting(bucket, "encryption");
  const algorithm = algorithmOf(setting.document);
  return (
    <Setting
      title="Encryption"
      hint="Objects are unreadable on the disk without the server's master key."
      setting={setting}
      state={algorithm === "" ? "Only on client request" : `All new objects (${algorithm})`}
      editor={(props) => <EncryptionDialog {...props} />}
    />
  );
}

function EncryptionDialog({ setting, onClose }: EditorProps) {
  const [algorithm, setAlgorithm] = useState(algorithmOf(setting.document) && "AES256");
  const byDefault = element("ApplyServerSideEncryptionByDefault", leaf("SSEAlgorithm", algorithm));
  const document = element("ServerSideEncryptionConfiguration", element("Rule", byDefault));
  return (
    <Dialog
      title="Encryption"
      action="Save"
      onClose={onClose}
      onSubmit={() => setting.write(algorithm === "" ? undefined : document)}
    >
      <Choice label="Encrypt" value={algorithm} options={ALGORITHMS} onChange={setAlgorithm} />
      <p class="hint">Existing objects are not changed.</p>
    </Dialog>
  );
}

function algorithmOf(document: string | undefined): string {
  return textAt(document, "Rule", "ApplyServerSideEncryptionByDefault", "SSEAlgorithm");
}

export function WebsiteSetting({ bucket }: { readonly bucket: string }) {
  const setting = useSetting(bucket, "website");
  const index = textAt(setting.document, "IndexDocument", "Suffix");
  return (
    <Setting
      title="Website"
      hint="Serves the bucket as a website. Requires public access and --website-domain."
      setting={setting}
      state={setting.document === undefined ? "Off" : index || "On, with custom rules"}
      editor={(props) => <WebsiteDialog {...props} />}
    />
  );
}

function WebsiteDialog({ setting, onClose }: EditorProps) {
  const oldIndex = textAt(setting.document, "IndexDocument", "Suffix");
  const [index, setIndex] = useState(oldIndex || "index.html");
  const [error, setError] = useState(textAt(setting.document, "ErrorDocument", "Key"));
  const document = element(
    "WebsiteConfiguration",
    element("IndexDocument", leaf("Suffix", index)),
    error === "" ? undefined : element("ErrorDocument", leaf("Key", error)),
  );
  return (
    <Dialog
      title="Website"
      action="Save"
      onClose={onClose}
      onSubmit={() => setting.write(index === "" ? undefined : document)}
    >
      <Field
        label="Index document"
        value={index}
        onChange={setIndex}
        hint="Leave empty to disable website hosting."
      />
      <Field
        label="Error document"
        value={error}
        onChange={setError}
        placeholder="404.html"
        hint="Served for errors, including missing pages."
      />
    </Dialog>
  );
}
