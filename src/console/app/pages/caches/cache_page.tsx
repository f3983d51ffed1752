/** The screen of one cache: its figures, charts, access keys and actions. */

import type { CachePoint, CacheStats } from "../../../../api/admin/cache_stats.ts";
import type { ClearedBatch, RemovedBatch } from "../../../../api/admin/caches/cache_types.ts";
import { client } from "../../api/client.ts";
import { readConsequences } from "../../api/in_force.ts";
import { SERVER } from "../../api/server.ts";
import { Command } from "../../parts/command.tsx";
import { withPort } from "../../parts/localize.ts";
import { DialogButton } from "../../parts/dialog.tsx";
import { Figure } from "../../parts/figure.tsx";
import {
  counted,
  formatBytes,
  formatCount,
  formatPeriod,
  formatSeconds,
} from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { notify } from "../../parts/notices.tsx";
import { usePermissions } from "../../parts/permissions.ts";
import { type Task, TaskDialog } from "../../parts/progress.tsx";
import { goTo, linkTo } from "../../parts/route.ts";
import { Fault, Warnings } from "../../parts/states.tsx";
import { useShown } from "../../parts/use_shown.ts";
import { Chart } from "../status/chart.tsx";
import { AccessKeys, CacheReport, formatShare } from "./cache_report.tsx";

const PERIOD_SECONDS_MIN = 3600;

const EFFECTS = {
  Clear: "All entries are deleted, except locked ones. The tokens keep working.",
  Remove: "All entries and both access keys are deleted, and the tokens stop working. " +
    "The bucket is deleted too, unless it is a served folder or has locked entries.",
};

export function CachePage({ bucket }: { readonly bucket: string }) {
  const may = usePermissions();
  const removal = <ClearDialog verb="Remove" bucket={bucket} />;
  const header = (reload: () => void) => (
    <>
      <h1>{bucket}</h1>
      <div class="buttons">
        <a class="button plain" href={linkTo({ page: "objects", bucket, prefix: "" })}>
          <Icon name="folder" />Entries
        </a>
        {may.changeCaches && (
          <>
            <DialogButton
              icon="refresh"
              dialog={<ClearDialog verb="Clear" {...{ bucket, reload }} />}
            >
              Clear
            </DialogButton>
            <DialogButton kind="danger" icon="trash" dialog={removal}>Remove</DialogButton>
          </>
        )}
      </div>
    </>
  );
  return (
    <CacheReport {...{ bucket, header }}>
      {({ caches: [cache] }) =>
        cache && (
          <>
            <Figures cache={cache} />
            <Charts points={cache.history ?? []} />
            <AccessKeys title="Requests by access key" rows={cache.accessKeys} />
            <CurlExample bucket={bucket} />
          </>
        )}
    </CacheReport>
  );
}

function Figures({ cache }: { readonly cache: CacheStats }) {
  const { hits, misses, hitRate, usedBytes, sizeBytes, fill, unusedSeconds } = cache;
  const age = cache.evictedAgeSeconds;
  const used = `${usedBytes === null ? "still counting, limit" : `${formatBytes(usedBytes)} of`} ` +
    formatBytes(sizeBytes);
  return (
    <dl class="figures">
      <Figure name="Hit rate" value={formatShare(hitRate, "No lookups")}>
        <dd class="hint">
          {counted(hits, "hit")}, {formatCount(misses)} {misses === 1 ? "miss" : "misses"}
        </dd>
        {!!cache.refused && (
          <dd class="hint">{counted(cache.refused, "refused request")}: check the tokens</dd>
        )}
      </Figure>
      <Figure name="Served" value={formatBytes(cache.servedBytes)} />
      <Figure name="Fill" value={formatShare(fill, "Unknown")} hint={used} />
      <Figure
        name="Evictions"
        value={formatCount(cache.evictions)}
        hint={formatBytes(cache.evictedBytes)}
      >
        {unusedSeconds !== null && (
          <dd class="hint">
            {formatCount(cache.expirations)} expired after {formatPeriod(unusedSeconds)} unused
          </dd>
        )}
      </Figure>
      <Figure
        name="Age at eviction"
        value={age === null ? "No evictions" : formatSeconds(age)}
        hint={age !== null &&
          "The mean time since the last use. If builds are further apart, the cache is too small."}
      />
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

function CurlExample({ bucket }: { readonly bucket: string }) {
  const curl = `curl --fail --user "$TOKEN"`;
  const url = `${SERVER.url}/${bucket}/example.txt`;
  return (
    <section class="example">
      <h2>Try it with curl</h2>
      <p>Set TOKEN to the read-write token, which this command prints:</p>
      <Command text={withPort(`zs3 cache create ${bucket}`)} />
      <p>Then store an entry, and read it back:</p>
      <Command text={`${curl} -X PUT --data hello ${url} && ${curl} ${url}`} />
    </section>
  );
}

interface ClearProps {
  readonly bucket: string;
  readonly verb: keyof typeof EFFECTS;
  readonly reload?: () => void;
}

type Batch = ClearedBatch & Partial<RemovedBatch>;

/** Confirms clearing or removing a cache, and shows the progress. */
function ClearDialog({ bucket, verb, reload }: ClearProps) {
  const read = () => readConsequences({ action: "clearCache", bucket });
  const { state, error, confirm } = useShown(read, 0, ({ approval }) => approval);
  const submit = async ({ signal, report }: Task) => {
    await confirm();
    const batches: Batch[] = [];
    const sum = (of: "objects" | "bytes" | "locked") => batches.reduce((n, it) => n + it[of], 0);
    const total = () =>
      `Deleted ${counted(sum("objects"), "object")} (${formatBytes(sum("bytes"))}).`;
    do {
      signal.throwIfAborted();
      const fields = { name: bucket, after: batches.at(-1)?.next };
      batches.push(await (await client.command(`caches/${verb.toLowerCase()}`, fields)).json());
      report({ text: total() });
    } while (batches.at(-1)?.next !== undefined);
    const problems = [
      ...(sum("locked") > 0 ? [`Object Lock protects ${counted(sum("locked"), "object")}.`] : []),
      ...(verb === "Remove" && !batches.at(-1)?.isBucketDeleted ? ["No bucket was deleted."] : []),
    ];
    const text = [total(), ...problems, ...batches.flatMap((it) => it.warnings ?? [])].join(" ");
    if (problems.length > 0) throw new Error(text);
    notify(text);
    if (verb === "Remove") goTo({ page: "caches" });
  };
  return (
    <TaskDialog
      title={`${verb} ${bucket}?`}
      action={`${verb} cache`}
      isDanger
      isDisabled={state === undefined}
      onSubmit={(task) => submit(task).finally(reload)}
    >
      <p>{EFFECTS[verb]}</p>
      <Warnings texts={state?.effects} />
      <Fault error={error} />
    </TaskDialog>
  );
}
