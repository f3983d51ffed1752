/** The settings screen of a bucket, with the most commonly used settings first. */

import { deleteBucket } from "../../api/buckets.ts";
import { deleteAll, versionPages } from "../../api/objects.ts";
import { Breadcrumbs } from "../../parts/breadcrumbs.tsx";
import { Dialog, DialogButton } from "../../parts/dialog.tsx";
import { Field, useField } from "../../parts/field.tsx";
import { notify } from "../../parts/notices.tsx";
import { goTo } from "../../parts/route.ts";
import { ACCESS, POLICY } from "./access_settings.tsx";
import { ENCRYPTION, QUOTA, WEBSITE } from "./content_settings.tsx";
import { CORS } from "./cors_rules.tsx";
import { EVENT_RULES } from "./event_rules.tsx";
import { LIFECYCLE } from "./lifecycle_rules.tsx";
import { ruleSetting } from "./rule_setting.tsx";
import { Setting } from "./setting.tsx";
import { LOCK, VERSIONING } from "./version_settings.tsx";

const SETTINGS = [
  ["policy", ACCESS, POLICY],
  ["versioning", VERSIONING],
  ["object-lock", LOCK],
  ["lifecycle", ruleSetting(LIFECYCLE)],
  ["quota", QUOTA],
  ["encryption", ENCRYPTION],
  ["website", WEBSITE],
  ["cors", ruleSetting(CORS)],
  ["notification", ruleSetting(EVENT_RULES)],
] as const;

export function SettingsPage({ bucket }: { readonly bucket: string }) {
  return (
    <>
      <header class="page-head">
        <Breadcrumbs bucket={bucket} prefix="" title="Settings" />
      </header>
      <div class="settings">
        {SETTINGS.map(([name, ...kinds]) => <Setting key={name} {...{ bucket, name, kinds }} />)}
        <section class="setting">
          <div>
            <h2>Delete the bucket</h2>
            <p class="hint">Also deletes all of its objects and versions.</p>
          </div>
          <div class="state" />
          <DialogButton kind="danger" dialog={<DeleteBucket bucket={bucket} />}>
            Delete
          </DialogButton>
        </section>
      </div>
    </>
  );
}

function DeleteBucket({ bucket }: { readonly bucket: string }) {
  const [name, nameField] = useField();
  const submit = async () => {
    if (name !== bucket) throw new Error(`Type ${bucket} to delete it.`);
    for await (const { versions } of versionPages(bucket, "")) await deleteAll(bucket, versions);
    await deleteBucket(bucket);
    notify(`Deleted ${bucket}`);
    goTo({ page: "buckets" });
  };
  return (
    <Dialog title={`Delete ${bucket}?`} action="Delete" isDanger onSubmit={submit}>
      <p>All objects and versions will be permanently deleted.</p>
      <Field label="Type the bucket name to confirm" {...nameField} />
    </Dialog>
  );
}
