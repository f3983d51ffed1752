/** The screen of one cache: its figures, charts and access keys. */

import { useState } from "preact/hooks";
import type { CachePoint, CacheStats } from "../../../../api/admin/cache_stats.ts";
import { Button } from "../../parts/button.tsx";
import { counted, formatBytes, formatCount, formatSeconds } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { linkTo } from "../../parts/route.ts";
import { Figure } from "../../parts/figure.tsx";
import { Chart } from "../status/chart.tsx";
import { AccessKeys, CacheReport, formatShare } from "./cache_report.tsx";
import { ClearDialog } from "./clear_dialog.tsx";

const PERIOD_SECONDS_MIN = 3600;

export function CachePage({ bucket }: { readonly bucket: string }) {
  const [action, setAction] = useState<"clear" | "remove">();
  return (
    <CacheReport
      bucket={bucket}
      header={(_, reload) => (
        <>
          <h1>{bucket}</h1>
          <div class="buttons">
            <a class="button plain" href={linkTo({ page: "objects", bucket, prefix: "" })}>
              <Icon name="folder" />Entries
            </a>
            <Button icon="refresh" onPress={() => setAction("clear")}>Clear</Button>
            <Button kind="danger" icon="trash" onPress={() => setAction("remove")}>Remove</Button>
          </div>
          {action && (
            <ClearDialog
              {...{ bucket, action }}
              onClose={() => {
                setAction(undefined);
                reload();
              }}
            />
          )}
        </>
      )}
    >
      {({ caches: [cache] }) =>
        cache && (
          <>
            <Figures cache={cache} />
            <Charts points={cache.history ?? []} />
            <AccessKeys title="Requests by access key" rows={cache.accessKeys} />
          </>
        )}
    </CacheReport>
  );
}

function Figures({ cache }: { readonly cache: CacheStats }) {
  const { hits, misses, hitRate, usedBytes, sizeBytes, fill, unusedSeconds } = cache;
  const age = cache.evictedAgeSeconds;
  return (
    <dl class="figures">
      <Figure name="Hit rate" value={hitRate === null ? "No lookups" : formatShare(hitRate)}>
        <dd class="hint">
          {counted(hits, "hit")}, {formatCount(misses)} {misses === 1 ? "miss" : "misses"}
        </dd>
        {!!cache.refused && (
          <dd class="hint">{counted(cache.refused, "refused request")}: check the tokens</dd>
        )}
      </Figure>
      <Figure name="Served" value={formatBytes(cache.servedBytes)} />
      <Figure name="Fill" value={fill === null ? "Unknown" : formatShare(fill)}>
        <dd class="hint">
          {usedBytes === null ? "still counting, limit" : `${formatBytes(usedBytes)} of`}{" "}
          {formatBytes(sizeBytes)}
        </dd>
      </Figure>
      <Figure name="Evictions" value={formatCount(cache.evictions)}>
        <dd class="hint">{formatBytes(cache.evictedBytes)}</dd>
        {unusedSeconds !== null && (
          <dd class="hint">
            {formatCount(cache.expirations)} expired after {formatSeconds(unusedSeconds)} unused
          </dd>
        )}
      </Figure>
      <Figure name="Age at eviction" value={age === null ? "No evictions" : formatSeconds(age)}>
        {age !== null && (
          <dd class="hint">
            The mean time since the last use. If builds are further apart, the cache is too small.
          </dd>
        )}
      </Figure>
    </dl>
  );
}

function Charts({ points }: { readonly points: readonly CachePoint[] }) {
  const times = points.map(({ timeMs }) => timeMs / 1000);
  const valuesOf = (name: keyof CachePoint) => points.map((point) => point[name]);
  return (
    <div class="charts">
      <Chart
        title="Entries per 5 minutes"
        times={times}
        format={(value) => formatCount(Math.round(value))}
        topMin={10}
        periodMin={PERIOD_SECONDS_MIN}
        lines={[
          { name: "hits", color: "--good", values: valuesOf("hits") },
          { name: "misses", color: "--warn", values: valuesOf("misses") },
          { name: "evictions", color: "--accent", values: valuesOf("evictions") },
        ]}
      />
      <Chart
        title="Bytes per 5 minutes"
        times={times}
        format={(value) => formatBytes(Math.round(value))}
        topMin={10_000}
        periodMin={PERIOD_SECONDS_MIN}
        lines={[{ name: "served", color: "--accent", values: valuesOf("servedBytes") }]}
      />
    </div>
  );
}
