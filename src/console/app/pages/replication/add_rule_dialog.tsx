/** The dialog that adds a replication rule, together with its target. */

import { useState } from "preact/hooks";
import { listBuckets } from "../../api/buckets.ts";
import { readConsequences } from "../../api/in_force.ts";
import { addTarget, findShortened } from "../../api/replication.ts";
import { Dialog } from "../../parts/dialog.tsx";
import { Choice, Field, Switch } from "../../parts/field.tsx";
import { capitalize } from "../../parts/format.ts";
import { notify } from "../../parts/notices.tsx";
import { useGuard } from "../../parts/use_confirmation.tsx";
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
  keep: "",
  deletions: "",
};

const DAY_MS = 86_400_000;
const KEEP_DAYS = {
  "": "30 days, or the target's present setting",
  "7d": "7 days",
  "90d": "90 days",
  "366d": "1 year",
  "365000d": "Forever",
};
const DELETIONS = {
  "": "Keep its copy, or the target's present setting",
  false: "Keep its copy",
  true: "Delete its copy permanently",
};

export interface AddRuleDialogProps {
  /** Whether the target receives the whole server instead of one bucket. */
  readonly isWhole: boolean;
  /** Receives the id of the target if its new recovery key must be shown. */
  readonly onAdded: (newKeyId?: string) => void;
}

export function AddRuleDialog({ isWhole, onAdded }: AddRuleDialogProps) {
  const { value: buckets = [] } = useLoad(listBuckets, []);
  const [form, setForm] = useState(EMPTY);
  const [encrypts, setEncrypts] = useState(false);
  const keepMs = parseInt(form.keep) * DAY_MS || undefined;
  const copiesDeletions = form.deletions === "" ? undefined : form.deletions === "true";
  const [question, ask] = useGuard("Change what this copy holds?");
  const bind = (name: keyof typeof EMPTY) => ({
    value: form[name],
    onChange: (value: string) => setForm((old) => ({ ...old, [name]: value })),
  });
  const submit = async () => {
    const bucket = form.bucket.trim();
    if (!isWhole && bucket === "") throw new Error("Choose the bucket to copy.");
    const rule = { url: form.url.trim(), prefix: form.prefix || undefined, copiesDeletions };
    const findRuleEffects = async () =>
      (await readConsequences({ action: "addRule", bucket, ...rule })).effects;
    await ask(isWhole ? () => findShortened(rule.url, keepMs) : findRuleEffects);
    const target = {
      url: rule.url,
      accessKeyId: form.accessKeyId.trim(),
      secretKey: form.secretKey,
      region: form.region.trim() || undefined,
      bytesPerSecond: parseBandwidth(form.bandwidth),
    };
    const excluded = form.excluded.split(/[\s,]+/).filter(Boolean);
    const { fallbacks, newKeyId } = isWhole
      ? await addTarget({ ...target, keepMs, excluded, ...(encrypts && { encrypts }) })
      : await addTarget({ ...target, ...rule }, bucket);
    const notes = fallbacks.map((text) => `${capitalize(text)}.`);
    notify([isWhole ? "Added the target." : "Added the rule.", ...notes].join(" "));
    onAdded(newKeyId);
  };
  return (
    <Dialog
      title={isWhole ? "Copy the whole server" : "Add a replication rule"}
      action="Add"
      onSubmit={submit}
    >
      {isWhole && (
        <p>
          Present and future buckets are copied, with their versions and settings, and so are the
          users. For a restore, keep the target's credentials {encrypts
            ? "and the recovery key somewhere else."
            : "and the administrator's credentials somewhere else, and also the master key if any object is encrypted."}
        </p>
      )}
      {!isWhole && (
        <Field
          label="Source bucket"
          {...bind("bucket")}
          suggestions={buckets.map(({ name }) => name)}
        />
      )}
      <Field
        label="Target URL"
        {...bind("url")}
        placeholder={`https://s3.example.com/${isWhole ? "my-backup" : "photos-copy"}`}
        hint={"The URL includes the name of the target bucket, which must exist. " +
          "Adding a URL again replaces its credentials, and keeps the settings that you leave empty."}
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
            hint="Separate the names with commas. Caches are excluded by default."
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
        <Field label="Limit in MB/s" {...bind("bandwidth")} placeholder="None, or unchanged" />
      </div>
      {isWhole
        ? <Choice label="Keep earlier states for" {...bind("keep")} options={KEEP_DAYS} />
        : (
          <Choice
            label="When an object is deleted"
            {...bind("deletions")}
            options={DELETIONS}
            hint="This target keeps no earlier states, so an overwrite replaces the copy too. To keep them, copy the whole server instead."
          />
        )}
      {isWhole && (
        <Switch
          label="Encrypt the copy"
          hint="The provider then reads no name and no content. This needs an empty bucket or prefix, and shows a recovery key that you must keep."
          isOn={encrypts}
          onChange={setEncrypts}
        />
      )}
      {question}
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
