/** The status screen: nodes, problems, storage usage, activity and background jobs. */

import type { BucketDisk, HistoryPoint, Status } from "../../../../api/admin/status.ts";
import { Figure } from "../../parts/figure.tsx";
import { counted, formatBytes, formatCount } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { OutOfDate, Pending, Refused } from "../../parts/states.tsx";
import { isRefusal, useReport } from "../../parts/use_polling.ts";
import { Chart } from "./chart.tsx";
import { Jobs, Scrub } from "./jobs.tsx";
import { Nodes } from "./nodes.tsx";
import { Problems } from "./problem_card.tsx";
import { formatAge, RelativeTime } from "./time.tsx";

const EVERY_MS = 5_000;

export function StatusPage() {
  const { value: status, error, reload } = useReport<Status>("status", EVERY_MS);
  if (isRefusal(error)) return <Refused />;
  if (status === undefined) return <Pending error={error} onRetry={reload} />;
  const { nodes, nodeId, version, indexing, scrub, jobs, problemDetails: problems } = status;
  return (
    <>
      <header class="page-head">
        <h1>Status</h1>
        <span class="hint">zs3 {version}</span>
      </header>
      <div class="status-page">
        {nodes !== undefined && <Nodes nodes={nodes} ownId={nodeId} />}
        {error === undefined && problems.every(({ isExpected }) => isExpected) && (
          <p class="health good">
            <Icon name="check" />Nothing needs attention
          </p>
        )}
        <OutOfDate error={error} />
        <Problems problems={error === undefined ? problems : []} onChange={reload} />
        {indexing !== undefined && (
          <p class="hint">
            Indexing existing files: {counted(indexing.filesAdded, "file")} added,{" "}
            {counted(indexing.foldersLeft, "folder")} left. The totals are too low until then.
          </p>
        )}
        <Figures status={status} />
        {nodes !== undefined && (
          <p class="hint">The charts, scrub and jobs below are those of this node.</p>
        )}
        <Charts />
        {scrub !== undefined && <Scrub scrub={scrub} onStart={reload} />}
        {jobs !== undefined && <Jobs jobs={jobs} />}
      </div>
    </>
  );
}

function Figures({ status }: { readonly status: Status }) {
  const { freeBytes, totalBytes, bucketDisks = [], certificateExpires } = status;
  return (
    <dl class="figures">
      <Totals status={status} />
      {freeBytes !== undefined && totalBytes !== undefined && (
        <DiskSpace title="Disk" {...{ freeBytes, totalBytes }} />
      )}
      {bucketDisks.map((disk) => (
        <DiskSpace key={disk.bucket} title={`Disk of ${disk.bucket}`} {...disk} />
      ))}
      {certificateExpires !== undefined && (
        <Figure name="Certificate expiry" value={<RelativeTime time={certificateExpires} />} />
      )}
    </dl>
  );
}

function Totals({ status }: { readonly status: Status }) {
  const { buckets = 0, objects, bytes = 0, olderVersions = 0, olderBytes = 0 } = status;
  const { countedAgeSeconds: age, indexing, recordsBehind = 0 } = status;
  if (objects === undefined) {
    const hint = age === null ? "not counted yet" : "not counted with PostgreSQL";
    return <Figure name="Objects" value="Unknown" hint={hint} />;
  }
  const soFar = indexing !== undefined || recordsBehind > 0 ? " so far" : "";
  const scope = `in ${counted(buckets, "bucket")}, counted ${formatAge(age ?? 0)}`;
  const older = olderVersions === 0 ? "no" : `and ${formatBytes(olderBytes)} of`;
  return (
    <>
      <Figure name="Objects" value={formatCount(objects) + soFar} hint={scope} />
      <Figure
        name="Stored"
        value={formatBytes(bytes) + soFar}
        hint={`${older} noncurrent versions`}
      />
    </>
  );
}

function DiskSpace(
  { title, freeBytes, totalBytes }: Omit<BucketDisk, "bucket"> & { readonly title: string },
) {
  return (
    <Figure name={title} value={`${formatBytes(freeBytes)} free`}>
      <dd>
        <meter
          aria-label={`${title}: usage`}
          value={totalBytes - freeBytes}
          max={totalBytes}
          high={0.9 * totalBytes}
        />
      </dd>
    </Figure>
  );
}

function Charts() {
  const rates = useReport<{ points: HistoryPoint[] }>("history", EVERY_MS).value?.points ?? [];
  const times = rates.map(({ timeMs }) => timeMs / 1000);
  const perSecond = (value: number) => `${short(value)}/s`;
  const milliseconds = (value: number) => `${short(value)} ms`;
  return (
    <div class="charts">
      <Chart
        title="Requests"
        times={times}
        format={perSecond}
        topMin={5}
        lines={[
          { name: "all", color: "--accent", values: rates.map((each) => each.requests) },
          { name: "4xx", color: "--warn", values: rates.map((each) => each.refused) },
          { name: "5xx", color: "--danger", values: rates.map((each) => each.failed) },
        ]}
      />
      <Chart
        title="Latency"
        times={times}
        format={milliseconds}
        topMin={10}
        lines={[
          { name: "p50", color: "--accent", values: rates.map((each) => each.medianMs) },
          { name: "p99", color: "--warn", values: rates.map((each) => each.slowMs) },
        ]}
      />
      <Chart
        title="Traffic"
        times={times}
        format={(value) => `${formatBytes(Math.round(value))}/s`}
        topMin={10_000}
        lines={[
          { name: "in", color: "--good", values: rates.map((each) => each.receivedBytes) },
          { name: "out", color: "--accent", values: rates.map((each) => each.sentBytes) },
        ]}
      />
    </div>
  );
}

/** Formats a number with one decimal place if it is below 10, and as an integer otherwise. */
function short(value: number): string {
  return value > 0 && value < 10 ? value.toFixed(1) : formatCount(Math.round(value));
}
