/** The status screen: current problems, storage usage and live activity. */

import { useState } from "preact/hooks";
import { type NodeStatus, readStatus, type ServerStatus } from "../../api/operator.ts";
import { hasCode } from "../../api/server_error.ts";
import { useClient } from "../../parts/client_context.ts";
import { counted, formatBytes, formatCount, formatSeconds } from "../../parts/format.ts";
import { Icon } from "../../parts/icon.tsx";
import { Empty, Failure, Loading } from "../../parts/states.tsx";
import { useLoad } from "../../parts/use_load.ts";
import { Chart } from "./chart.tsx";
import { LogTable } from "./log_table.tsx";
import { usePolling, useRates } from "./use_rates.ts";

const EVERY_MS = 10_000;

export function StatusPage() {
  const client = useClient();
  const { value: first, error, reload } = useLoad((signal) => readStatus(client, signal), []);
  if (hasCode(error, "AccessDenied", "InvalidAccessKeyId")) {
    return (
      <Empty icon="lock" title="For administrators">
        <p>Sign in as an administrator to see the server's status.</p>
      </Empty>
    );
  }
  if (error !== undefined) return <Failure error={error} onRetry={reload} />;
  return first === undefined ? <Loading /> : <Status first={first} />;
}

function Status({ first }: { readonly first: ServerStatus }) {
  const client = useClient();
  const [status, setStatus] = useState(first);
  usePolling(async (signal) => setStatus(await readStatus(client, signal)), EVERY_MS);
  const { problems, nodes, version } = status;
  return (
    <>
      <header class="page-head">
        <h1>Status</h1>
        <span class="hint">zs3 {version}</span>
      </header>
      <div class="status-page">
        {problems.length === 0
          ? (
            <p class="health good">
              <Icon name="check" />Nothing needs attention
            </p>
          )
          : <ul class="health">{problems.map((problem) => <li key={problem}>{problem}</li>)}</ul>}
        <Figures status={status} />
        <Charts />
        {nodes !== undefined && <Nodes nodes={nodes} />}
        <LogTable />
      </div>
    </>
  );
}

function Figures({ status }: { readonly status: ServerStatus }) {
  const { buckets = 0, objects = 0, bytes = 0, olderVersions = 0, olderBytes = 0 } = status;
  const { freeBytes, totalBytes } = status;
  return (
    <dl class="figures">
      <div>
        <dt>Objects</dt>
        <dd>{formatCount(objects)}</dd>
        <dd class="hint">in {counted(buckets, "bucket")}</dd>
      </div>
      <div>
        <dt>Stored</dt>
        <dd>{formatBytes(bytes)}</dd>
        <dd class="hint">
          {olderVersions === 0
            ? "no noncurrent versions"
            : `and ${formatBytes(olderBytes)} of noncurrent versions`}
        </dd>
      </div>
      {freeBytes !== undefined && totalBytes !== undefined && (
        <div>
          <dt>Disk</dt>
          <dd>{formatBytes(freeBytes)} free</dd>
          <dd>
            <meter
              aria-label="Disk usage"
              value={totalBytes - freeBytes}
              max={totalBytes}
              high={0.9 * totalBytes}
            />
          </dd>
        </div>
      )}
    </dl>
  );
}

function Charts() {
  const rates = useRates();
  const times = rates.map(({ timeSeconds }) => timeSeconds);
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
        format={(value) => `${formatBytes(value)}/s`}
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

function Nodes({ nodes }: { readonly nodes: readonly NodeStatus[] }) {
  return (
    <section>
      <h2>Nodes</h2>
      <table class="list">
        <thead>
          <tr>
            <th>Address</th>
            <th>State</th>
            <th class="number">Missing copies</th>
            <th class="number">Free</th>
          </tr>
        </thead>
        <tbody>
          {nodes.map((
            { id, address, state, silentSeconds, missingCopies, freeBytes, rejection },
          ) => (
            <tr key={id}>
              <td title={id}>{address}</td>
              <td class={missingCopies === null ? "fault" : ""}>
                {rejection !== undefined
                  ? "rejects this node"
                  : missingCopies === null
                  ? `unreachable for ${formatSeconds(silentSeconds)}`
                  : state}
              </td>
              <td class="number">{missingCopies !== null && formatCount(missingCopies)}</td>
              <td class="number">{freeBytes !== null && formatBytes(freeBytes)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
