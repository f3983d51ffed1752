/** The dialog that adds a replication rule, together with its target. */

import { useState } from "preact/hooks";
import { listBuckets } from "../../api/buckets.ts";
import { addRule, addServerTarget } from "../../api/replication.ts";
import { useClient } from "../../parts/client_context.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Field, Switch } from "../../parts/field.tsx";
import { notify } from "../../parts/notices.tsx";
import { useLoad } from "../../parts/use_load.ts";

const EMPTY = {
  bucket: "",
  url: "",
  accessKeyId: "",
  secretKey: "",
  prefix: "",
  excluded: "",
  region: "",
  bandwidth: "",
};

export interface AddRuleDialogProps {
  /** Whether the target receives the whole server instead of one bucket. */
  readonly isWhole: boolean;
  readonly onClose: () => void;
  readonly onAdded: () => void;
}

export function AddRuleDialog({ isWhole, onClose, onAdded }: AddRuleDialogProps) {
  const client = useClient();
  const { value: buckets = [] } = useLoad((signal) => listBuckets(client, signal), []);
  const [form, setForm] = useState(EMPTY);
  const [copiesDeletions, setCopiesDeletions] = useState(false);
  const bind = (name: keyof typeof EMPTY) => ({
    value: form[name],
    onChange: (value: string) => setForm((old) => ({ ...old, [name]: value })),
  });
  const submit = async () => {
    if (!isWhole && form.bucket.trim() === "") throw new Error("Choose the bucket to copy.");
    const target = {
      url: form.url.trim(),
      accessKeyId: form.accessKeyId.trim(),
      secretKey: form.secretKey,
      region: form.region.trim() || undefined,
      bytesPerSecond: parseBandwidth(form.bandwidth),
      copiesDeletions,
    };
    const excluded = form.excluded.split(/[\s,]+/).filter(Boolean);
    const fallbacks = isWhole
      ? await addServerTarget(client, { ...target, excluded })
      : await addRule(client, form.bucket.trim(), { ...target, prefix: form.prefix || undefined });
    const notes = fallbacks.map((text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`);
    notify([isWhole ? "Added the target." : "Added the rule.", ...notes].join(" "));
    onAdded();
  };
  return (
    <Dialog
      title={isWhole ? "Copy the whole server" : "Add a replication rule"}
      action="Add"
      onClose={onClose}
      onSubmit={submit}
    >
      {isWhole && (
        <p>
          Every present and future bucket is copied, with its versions and settings, and so are the
          users. For a restore, keep the target's credentials and the administrator's credentials
          somewhere else, and also the master key if any object is encrypted.
        </p>
      )}
      {!isWhole && (
        <Field
          label="Source bucket"
          {...bind("bucket")}
          suggestions={buckets.map(({ name }) => name)}
          isFocused
        />
      )}
      <Field
        label="Target URL"
        {...bind("url")}
        isFocused={isWhole}
        placeholder={`https://s3.example.com/${isWhole ? "my-backup" : "photos-copy"}`}
        hint={"The URL includes the name of the target bucket, which must exist. " +
          "Adding a URL again replaces its credentials, region and limit."}
      />
      <Field label="Target access key" {...bind("accessKeyId")} autoComplete="off" />
      <Field
        label="Target secret key"
        {...bind("secretKey")}
        type="password"
        autoComplete="new-password"
        hint="It is stored encrypted, and is never shown."
      />
      {isWhole
        ? (
          <Field
            label="Excluded buckets"
            {...bind("excluded")}
            hint="Separate the names with commas. Caches are excluded in any case."
          />
        )
        : (
          <Field
            label="Key prefix"
            {...bind("prefix")}
            hint="If it is empty, a new target receives all objects, and an existing one keeps its prefixes."
          />
        )}
      <div class="field-pair">
        <Field label="Region" {...bind("region")} placeholder="Automatic" />
        <Field label="Limit in MB/s" {...bind("bandwidth")} placeholder="Unlimited" />
      </div>
      <Switch
        label="Copy deletions"
        hint="Deleting an object here then also deletes its copy."
        isOn={copiesDeletions}
        onChange={setCopiesDeletions}
      />
    </Dialog>
  );
}

/** Converts megabytes per second to bytes per second. An empty string means no limit. */
function parseBandwidth(text: string): number | undefined {
  if (text.trim() === "") return undefined;
  const bytes = Math.round(Number(text) * 1e6);
  if (Number.isSafeInteger(bytes) && bytes > 0) return bytes;
  throw new Error("The limit must be a positive number, such as 0.5 or 10.");
}
