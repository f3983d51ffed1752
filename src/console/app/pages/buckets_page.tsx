/** The list of the buckets that the user can see, with their object counts and sizes. */

import { useState } from "preact/hooks";
import type { TargetReport } from "../../../copies/replication/sync/target_report.ts";
import {
  type Bucket,
  type BucketTotal,
  countObjects,
  createBucket,
  findNameError,
  listBuckets,
  readTotals,
  requireValidName,
} from "../api/buckets.ts";
import { listTargets } from "../api/replication.ts";
import { hasCode, messageOf } from "../api/server_error.ts";
import { SettingsLink } from "../parts/button.tsx";
import { Dialog, DialogButton } from "../parts/dialog.tsx";
import { Field, Switch, useField } from "../parts/field.tsx";
import { formatCount, formatDate, formatDateTime } from "../parts/format.ts";
import { Icon } from "../parts/icon.tsx";
import { usePermissions } from "../parts/permissions.ts";
import { goTo, linkTo } from "../parts/route.ts";
import { Empty, Loading, Pending } from "../parts/states.tsx";
import { Table } from "../parts/table.tsx";
import { useLoad } from "../parts/use_load.ts";
import { BucketBadges, type BucketFacts, BucketSize, readFacts } from "./bucket_facts.tsx";
import { findFolders, FolderList } from "./folder_list.tsx";
import { formatAge } from "./status/time.tsx";

const COLUMNS = {
  Name: "",
  Objects: "number",
  Size: "number size",
  Created: "wide-only",
  Settings: "unseen",
};

/** The number of buckets above which a search field is shown. */
const SEARCH_THRESHOLD = 8;
/** The maximum number of buckets whose settings are read, or that are counted by listing. */
const COUNTED_MAX = 50;
/** The age from which the totals are marked as stale. */
const STALE_SECONDS = 5;

export function BucketsPage() {
  const may = usePermissions();
  const [search, setSearch] = useState("");
  const { value: buckets, error, reload } = useLoad(listBuckets, []);
  const names = buckets?.map(({ name }) => name).join() ?? "";
  const totals = useLoad((signal) => findTotals(buckets ?? [], signal), [names]).value;
  const named = useLoad(findFolders, []).value;
  const shown = (buckets ?? []).filter(({ name }) => name.includes(search.trim().toLowerCase()));
  const facts = useFacts(may.settings ? shown.slice(0, COUNTED_MAX) : []);
  const replication = useLoad(
    async (signal) => may.reports ? await listTargets(signal) : undefined,
    [],
  );
  const targets = replication.value?.targets ?? [];
  if (error !== undefined) return <Pending error={error} onRetry={reload} />;
  if (buckets === undefined || (buckets.length === 0 && named === undefined)) return <Loading />;
  const folders = (named ?? []).filter(({ bucket, prefix }) =>
    prefix !== "" || !buckets.some(({ name }) => name === bucket)
  );
  const isEmpty = buckets.length + folders.length === 0;

  const ageSeconds = Math.max(0, ...Array.from(totals?.values() ?? [], (one) => one.ageSeconds));
  const create = may.createBucket && (
    <DialogButton kind="main" icon="plus" dialog={<CreateBucket />}>Create bucket</DialogButton>
  );
  return (
    <>
      <header class="page-head">
        <h1>Buckets</h1>
        {buckets.length > SEARCH_THRESHOLD && (
          <input
            type="search"
            aria-label="Find a bucket"
            placeholder="Find a bucket"
            value={search}
            onInput={(event) => setSearch(event.currentTarget.value)}
          />
        )}
        {!isEmpty && create}
      </header>
      {isEmpty && !may.createBucket && (
        <Empty icon="lock" title="Nothing is shared with you yet">
          <p>Ask the administrator for access to a folder.</p>
        </Empty>
      )}
      {isEmpty && may.createBucket && (
        <Empty icon="bucket" title="No buckets yet">
          <p>A bucket holds your files. Create one, then drop files into it.</p>
          {create}
        </Empty>
      )}
      {buckets.length > 0 && <BucketTable buckets={shown} {...{ totals, facts, targets }} />}
      {may.settings && shown.length > 0 && (
        <p class="toolbar hint">
          Objects can also be public through their own ACLs, which a bucket's settings check.
          {shown.length > COUNTED_MAX &&
            ` Public access, versioning and quotas are shown only for the first ${COUNTED_MAX} buckets. Search for a bucket to see its own.`}
        </p>
      )}
      {!isEmpty && replication.error !== undefined && !hasCode(replication.error, "403") && (
        <p class="toolbar hint">
          The state of replication is unknown. {messageOf(replication.error)}
        </p>
      )}
      {ageSeconds >= STALE_SECONDS && (
        <p class="toolbar hint">The objects were counted {formatAge(ageSeconds)}.</p>
      )}
      {folders.length > 0 && <FolderList folders={folders} />}
    </>
  );
}

interface BucketTableProps {
  readonly buckets: readonly Bucket[];
  readonly totals: ReadonlyMap<string, BucketTotal> | undefined;
  readonly facts: ReadonlyMap<string, BucketFacts>;
  readonly targets: readonly TargetReport[];
}

/**
 * Loads the facts of one bucket after the other, so that the next screen need not wait for them.
 */
function useFacts(buckets: readonly Bucket[]): ReadonlyMap<string, BucketFacts> {
  const [facts, setFacts] = useState<ReadonlyMap<string, BucketFacts>>(new Map());
  useLoad(async (signal) => {
    for (const { name } of buckets.filter(({ name }) => !facts.has(name))) {
      if (signal.aborted) return;
      const found = await readFacts(name);
      setFacts((known) => new Map(known).set(name, found));
    }
  }, [buckets.map(({ name }) => name).join()]);
  return facts;
}

function BucketTable({ buckets, totals, facts, targets }: BucketTableProps) {
  const may = usePermissions();
  const unknown = totals && <span class="hint">Unknown</span>;
  return (
    <Table columns={COLUMNS}>
      {buckets.map(({ name, created }) => {
        const total = totals?.get(name);
        const least = total?.isLowerBound ? "> " : "";
        return (
          <tr key={name}>
            <td class="name">
              <a href={linkTo({ page: "objects", bucket: name, prefix: "" })}>
                <Icon name="bucket" />
                {name}
              </a>
              <BucketBadges
                facts={facts.get(name)}
                targets={targets.filter(({ bucket }) => bucket === name)}
              />
            </td>
            <td class="number">{total ? least + formatCount(total.objects) : unknown}</td>
            <td class="number">
              {total ? <BucketSize total={total} facts={facts.get(name)} /> : unknown}
            </td>
            <td class="wide-only" title={formatDateTime(created)}>{formatDate(created)}</td>
            <td class="actions">
              {may.settings && <SettingsLink bucket={name} label={`Settings for ${name}`} />}
            </td>
          </tr>
        );
      })}
    </Table>
  );
}

/** Returns the server's totals. A bucket without them is counted from its first list page. */
async function findTotals(
  buckets: readonly Bucket[],
  signal: AbortSignal,
): Promise<ReadonlyMap<string, BucketTotal>> {
  const totals = new Map(await readTotals(signal).catch(() => []));
  const missing = buckets.filter(({ name }) => !totals.has(name)).slice(0, COUNTED_MAX);
  await Promise.allSettled(
    missing.map(async ({ name }) => totals.set(name, await countObjects(name, signal))),
  );
  return totals;
}

function CreateBucket() {
  const [name, nameField] = useField();
  const [hasLock, setLock] = useState(false);
  const submit = async () => {
    requireValidName(name);
    await createBucket(name, hasLock);
    goTo({ page: "objects", bucket: name, prefix: "" });
  };
  return (
    <Dialog title="Create bucket" action="Create" onSubmit={submit}>
      <Field
        label="Name"
        {...nameField}
        placeholder="photos"
        hint="Use lowercase letters, digits and hyphens. The name cannot be changed later."
        fault={name.length < 3 ? undefined : findNameError(name)}
      />
      <Switch
        label="Object lock"
        isOn={hasLock}
        onChange={setLock}
        hint="Protects versions from deletion for a retention period. Useful for backups."
      />
    </Dialog>
  );
}
