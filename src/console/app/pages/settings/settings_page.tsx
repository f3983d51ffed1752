/** The settings screen of a bucket, with the most commonly used settings first. */

import { useState } from "preact/hooks";
import { deleteBucket } from "../../api/buckets.ts";
import type { Consequences } from "../../api/in_force.ts";
import { deleteAll, versionPages } from "../../api/objects.ts";
import { Breadcrumbs } from "../../parts/breadcrumbs.tsx";
import { ConsequenceDialog } from "../../parts/consequence_dialog.tsx";
import { DialogButton } from "../../parts/dialog.tsx";
import { Field, useField } from "../../parts/field.tsx";
import { notify } from "../../parts/notices.tsx";
import { goTo } from "../../parts/route.ts";
import { ACCESS, BLOCK, POLICY } from "./access_settings.tsx";
import { ENCRYPTION, QUOTA, WEBSITE } from "./content_settings.tsx";
import { CORS } from "./cors_rules.tsx";
import { EVENTS } from "./event_rules.tsx";
import { LIFECYCLE } from "./lifecycle_rules.tsx";
import { Setting } from "./setting.tsx";
import { LOCK, VERSIONING } from "./version_settings.tsx";

const SETTINGS = [ACCESS, POLICY, BLOCK, VERSIONING, LOCK, LIFECYCLE]
  .concat(QUOTA, ENCRYPTION, WEBSITE, CORS, EVENTS);

export function SettingsPage({ bucket }: { readonly bucket: string }) {
  const [revision, setRevision] = useState(0);
  const onSaved = () => {
    notify("Saved");
    setRevision((old) => old + 1);
  };
  return (
    <>
      <header class="page-head">
        <Breadcrumbs bucket={bucket} prefix="" title="Settings" />
      </header>
      <div class="settings">
        {SETTINGS.map((kind) => (
          <Setting key={kind.title} {...{ bucket, kind, revision, onSaved }} />
        ))}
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
  const remove = async ({ newestMs = 0 }: Consequences) => {
    if (name !== bucket) throw new Error(`Type ${bucket} to delete it.`);
    for await (const { versions } of versionPages(bucket, "")) {
      // A version that arrives during the deletion was not counted, so it stays, with the bucket.
      await deleteAll(bucket, versions.filter(({ modified }) => Number(modified) <= newestMs));
    }
    await deleteBucket(bucket);
    notify(`Deleted ${bucket}`);
    goTo({ page: "buckets" });
  };
  return (
    <ConsequenceDialog
      title={`Delete ${bucket}?`}
      action="Delete"
      planned={{ action: "deleteBucket", bucket }}
      onConfirm={remove}
    >
      <Field label="Type the bucket name to confirm" {...nameField} />
    </ConsequenceDialog>
  );
}
