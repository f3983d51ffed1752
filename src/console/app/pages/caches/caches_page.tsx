/** The screen that lists and creates build caches, and shows the requests of each access key. */

import { useState } from "preact/hooks";
import type { CacheStats } from "../../../../api/admin/cache_stats.ts";
import type { CreatedCache } from "../../../../api/admin/caches/cache_types.ts";
import { client } from "../../api/client.ts";
import { SERVER } from "../../api/server.ts";
import { Button } from "../../parts/button.tsx";
import { CopyText } from "../../parts/copy_text.tsx";
import { Dialog, DialogButton, useClose } from "../../parts/dialog.tsx";
import { Choice, Field, useField } from "../../parts/field.tsx";
import { formatBytes, formatCount } from "../../parts/format.ts";
import { usePermissions } from "../../parts/permissions.ts";
import { linkTo } from "../../parts/route.ts";
import { Empty, Warnings } from "../../parts/states.tsx";
import { Table } from "../../parts/table.tsx";
import { withPort } from "../../parts/localize.ts";
import { AccessKeys, CacheReport, formatShare } from "./cache_report.tsx";

const COLUMNS = {
  Name: "",
  "Hit rate": "number",
  Served: "number wide-only",
  Evictions: "number wide-only",
  Fill: "number",
  Size: "number",
};

const LOOPBACK = /^(?:localhost|127\.[\d.]+|\[::1\])$/;

export function CachesPage() {
  const may = usePermissions();
  const header = (reload: () => void) => (
    <>
      <h1>Caches</h1>
      {may.changeCaches && (
        <DialogButton kind="main" icon="plus" dialog={<CreateCacheDialog onCreated={reload} />}>
          Create cache
        </DialogButton>
      )}
    </>
  );
  return (
    <CacheReport header={header}>
      {({ caches, accessKeys }) => (
        <>
          {caches.length > 0
            ? <CacheTable caches={caches} />
            : (
              <Empty icon="cache" title="No caches yet">
                <p>
                  A cache shares build results between machines, for tools such as Gradle, Bazel, Nx
                  and Turborepo. When it is full, it evicts the least recently used entries.
                </p>
              </Empty>
            )}
          <AccessKeys title="All requests by access key" rows={accessKeys} />
        </>
      )}
    </CacheReport>
  );
}

function CacheTable({ caches }: { readonly caches: readonly CacheStats[] }) {
  const rows = caches.map(({ bucket, hitRate, servedBytes, evictions, fill, sizeBytes }) => ({
    Name: <a href={linkTo({ page: "cache", bucket })}>{bucket}</a>,
    "Hit rate": formatShare(hitRate, "No lookups"),
    Served: formatBytes(servedBytes),
    Evictions: formatCount(evictions),
    Fill: formatShare(fill, "Unknown"),
    Size: formatBytes(sizeBytes),
  }));
  return <Table class="cache-list" columns={COLUMNS} rows={rows} />;
}

function CreateCacheDialog({ onCreated }: { readonly onCreated: () => void }) {
  const [created, setCreated] = useState<CreatedCache>();
  const [name, nameField] = useField();
  const [size, sizeField] = useField();
  const [unused, unusedField] = useField();
  const submit = async () => {
    if (size.trim() === "") throw new Error("Enter a size, such as 50G.");
    const limits = { size: size.trim(), unused: unused.trim() || undefined };
    // Other machines cannot use a loopback address, so the server chooses one in that case.
    const { origin, hostname } = new URL(SERVER.url);
    const fields = {
      name,
      mustBeNew: true,
      ...limits,
      ...(!LOOPBACK.test(hostname) && { origin }),
    };
    setCreated(await (await client.command("caches/create", fields)).json());
    onCreated();
  };
  // The form is replaced before its submission ends, which then does not close the dialog.
  if (created !== undefined) return <CreatedDialog {...created} />;
  return (
    <Dialog title="Create cache" action="Create" onSubmit={submit}>
      <Field
        label="Name"
        {...nameField}
        placeholder="ci"
        hint="The name of the cache's bucket, and the end of its URL."
      />
      <Field
        label="Size"
        {...sizeField}
        placeholder="50G"
        hint="1G is 1 GiB, or 1.07 GB. A full cache evicts the least recently used entries."
      />
      <Field
        label="Expire unused entries after"
        {...unusedField}
        placeholder="14d"
        hint="Leave empty to keep entries until their space is needed."
      />
    </Dialog>
  );
}

/** Shows a new cache's tokens and the settings for each tool. */
function CreatedDialog({ name, url, writeToken, readToken, settings, warnings }: CreatedCache) {
  const onClose = useClose();
  const [tool, toolField] = useField(settings[0]?.tool ?? "");
  const values = {
    "URL": url,
    "Read-write token, for trusted builds": writeToken,
    "Read-only token, for pull requests": readToken,
  };
  return (
    <Dialog
      title={`The cache ${name} is ready`}
      isWide
      footer={<Button kind="main" onPress={onClose}>Done</Button>}
    >
      <p>
        Copy the tokens now, because the console shows them only once. The command{" "}
        <code>{withPort(`zs3 cache create ${name}`)}</code> prints them again.
      </p>
      <Warnings texts={warnings} />
      {Object.entries(values).map(([label, text]) => (
        <div key={label} class="labeled">
          <span>{label}</span>
          <CopyText label={label} text={text} />
        </div>
      ))}
      <Choice
        label="Settings for"
        {...toolField}
        options={Object.fromEntries(settings.map(({ tool }) => [tool, tool]))}
      />
      {settings.filter((each) => each.tool === tool).map(({ place, text }) => (
        <div key={tool} class="labeled">
          <span>Paste this {place}</span>
          <CopyText label={`${tool} settings`} text={text} rows={text.split("\n").length} />
        </div>
      ))}
    </Dialog>
  );
}
