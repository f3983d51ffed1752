/** The list of build caches, and the requests of each access key. */

import { useState } from "preact/hooks";
import type { CacheStats } from "../../../../api/admin/cache_stats.ts";
import type { CreatedCache } from "../../../../api/admin/caches/cache_types.ts";
import { Button } from "../../parts/button.tsx";
import { formatBytes, formatCount } from "../../parts/format.ts";
import { linkTo } from "../../parts/route.ts";
import { Empty } from "../../parts/states.tsx";
import { Table } from "../../parts/table.tsx";
import { AccessKeys, CacheReport, formatShare } from "./cache_report.tsx";
import { CreateCacheDialog, CreatedDialog } from "./create_dialogs.tsx";

const COLUMNS = {
  Name: "",
  "Hit rate": "number",
  Served: "number wide-only",
  Evictions: "number wide-only",
  Fill: "number",
  Size: "number",
};

export function CachesPage() {
  const [isCreating, setCreating] = useState(false);
  const [created, setCreated] = useState<CreatedCache>();
  return (
    <>
      <CacheReport
        header={({ caches }, reload) => (
          <>
            <h1>Caches</h1>
            <Button kind="main" icon="plus" onPress={() => setCreating(true)}>Create cache</Button>
            {isCreating && (
              <CreateCacheDialog
                existing={caches.map(({ bucket }) => bucket)}
                onClose={() => setCreating(false)}
                onCreated={(cache) => {
                  setCreated(cache);
                  reload();
                }}
              />
            )}
          </>
        )}
      >
        {({ caches, accessKeys }) => (
          <>
            {caches.length > 0
              ? <CacheTable caches={caches} />
              : (
                <Empty icon="cache" title="No caches yet">
                  <p>
                    A cache shares build results between machines, for tools such as Gradle, Bazel,
                    Nx and Turborepo. When it is full, it evicts the least recently used entries.
                  </p>
                </Empty>
              )}
            <AccessKeys title="All requests by access key" rows={accessKeys} />
          </>
        )}
      </CacheReport>
      {created && !isCreating && (
        <CreatedDialog
          cache={created}
          onClose={() => setCreated(undefined)}
        />
      )}
    </>
  );
}

function CacheTable({ caches }: { readonly caches: readonly CacheStats[] }) {
  return (
    <Table class="cache-list" columns={COLUMNS}>
      {caches.map(({ bucket, hitRate, servedBytes, evictions, fill, sizeBytes }) => (
        <tr key={bucket}>
          <td>
            <a href={linkTo({ page: "cache", bucket })}>{bucket}</a>
          </td>
          <td class="number">{hitRate === null ? "No lookups" : formatShare(hitRate)}</td>
          <td class="number wide-only">{formatBytes(servedBytes)}</td>
          <td class="number wide-only">{formatCount(evictions)}</td>
          <td class="number">{fill === null ? "Unknown" : formatShare(fill)}</td>
          <td class="number">{formatBytes(sizeBytes)}</td>
        </tr>
      ))}
    </Table>
  );
}
