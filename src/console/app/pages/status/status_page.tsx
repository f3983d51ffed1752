/** The status screen: nodes, problems, storage usage, activity and background jobs. */

import type { BucketDisk, HistoryPoint, Status } from "../../../../api/admin/status.ts";
import { readHistory, readStatus } from "../../api/operator.ts";
import { messageOf } from "../../api/server_error.ts";
import { useClient } from "../../parts/client_context.ts";
import { counted, formatBytes, formatCount } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { Failure, Loading, ServerInfoRefused } from "../../parts/states.tsx";
import { Chart } from "./chart.tsx";
import { Jobs, Scrub } from "./jobs.tsx";
import { LogTable } from "./log_table.tsx";
import { Nodes } from "./nodes.tsx";
import { formatAge, RelativeTime, withLocalTimes } from "./time.tsx";
import { isRefusal, usePolling } from "../../parts/use_polling.ts";

const EVERY_MS = 5_000;

export function StatusPage() {
  const client = useClient();
  const { value: status, error, reload } = usePolling<Status>(
    (signal) => readStatus(client, signal),
    EVERY_MS,
  );
  if (isRefusal(error)) return <ServerInfoRefused />;
  if (status === undefined) {
    return error === undefined ? <Loading /> : <Failure error={error} onRetry={reload} />;
  }
  const { problems, nodes, nodeId, version, indexing, scrub, jobs } = status;
  return (
    <>
      <header class="page-head">
        <h1>Status</h1>
        <span class="hint">zs3 {version}</span>
      </header>
      <div class="status-page">
        {nodes !== undefined && <Nodes nodes={nodes} ownId={nodeId} />}
        {error === undefined
          ? <Problems problems={problems} />
          : <p class="health bad" role="alert">This screen is out of date. {messageOf(error)}</p>}
        {indexing !== undefined && (
          <p class="hint">
            Indexing existing files: {counted(indexing.filesAdded, "file")} added,{" "}
            {counted(indexing.foldersLeft, "folder")} left. The totals are too low until then.
          </p>
        )}
        <Figures status={status} />
        {nodes !== undefined && (
          <p class="hint">The charts, scrub, jobs and requests below are those of this node.</p>
        )}
        <Charts />
        {scrub !== undefined && <Scrub scrub={scrub} onStart={reload} />}
        {jobs !== undefined && <Jobs jobs={jobs} />}
        <LogTable />
      </div>
    </>
  );
}

function Problems({ problems }: { readonly problems: readonly string[] }) {
  if (problems.length === 0) {
    return (
      <p class="health good">
        <Icon name="check" />Nothing needs attention
      </p>
    );
  }
  return (
    <ul class="health bad" aria-label="Problems">
      {problems.map((problem) => <li key={problem}>{withLocalTimes(problem)}</li>)}
    </ul>
  );
}

function Figures({ status }: { readonly status: Status }) {
  const { freeBytes, totalBytes, bucketDisks = [], certificateExpires } = status;
  return (
    <dl class="figures">
      <Totals status={status} />
      {freeBytes !== undefined && totalBytes !== undefined && (
        <Disk title="Disk" {...{ freeBytes, totalBytes }} />
      )}
      {bucketDisks.map((disk) => (
        <Disk key={disk.bucket} title={`Disk of ${disk.bucket}`} {...disk} />
      ))}
      {certificateExpires !== undefined && (
        <div>
          <dt>Certificate expiry</dt>
          <dd>
            <RelativeTime time={certificateExpires} />
          </dd>
        </div>
      )}
    </dl>
  );
}

function Totals({ status }: { readonly status: Status }) {
  const { buckets = 0, objects, bytes = 0, olderVersions = 0, olderBytes = 0 } = status;
  const { countedAgeSeconds: age, indexing, recordsBehind = 0 } = status;
  if (objects === undefined) {
    return (
      <div>
        <dt>Objects</dt>
        <dd>Unknown</dd>
        <dd class="hint">{age === null ? "not counted yet" : "not counted with PostgreSQL"}</dd>
      </div>
    );
  }
  const soFar = indexing !== undefined || recordsBehind > 0 ? " so far" : "";
  return (
    <>
      <div>
        <dt>Objects</dt>
        <dd>{formatCount(objects)}{soFar}</dd>
        <dd class="hint">in {counted(buckets, "bucket")}, counted {formatAge(age ?? 0)}</dd>
      </div>
      <div>
        <dt>Stored</dt>
        <dd>{formatBytes(bytes)}{soFar}</dd>
        <dd class="hint">
          {olderVersions === 0
            ? "no noncurrent versions"
            : `and ${formatBytes(olderBytes)} of noncurrent versions`}
        </dd>
      </div>
    </>
  );
}

function Disk(
  { title, freeBytes, totalBytes }: Omit<BucketDisk, "bucket"> & { readonly title: string },
) {
  return (
    <div>
      <dt>{title}</dt>
      <dd>{formatBytes(freeBytes)} free</dd>
      <dd>
        <meter
          aria-label={`${title}: usage`}
          value={totalBytes - freeBytes}
          max={totalBytes}
          high={0.9 * totalBytes}
        />
      </dd>
    </div>
  );
}

function Charts() {
  const client = useClient();
  const { value: rates = [] } = usePolling<HistoryPoint[]>(
    (signal) => readHistory(client, signal),
    EVERY_MS,
  );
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
