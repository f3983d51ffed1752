/** The parts that the list of caches and the screen of one cache share. */

import type { ComponentChildren } from "preact";
import type { AccessKeyStats, CacheStatsReport } from "../../../../api/admin/cache_stats.ts";
import { hasCode } from "../../api/server_error.ts";
import { formatBytes, formatCount, formatMoment } from "../../parts/format.ts";
import { linkTo } from "../../parts/route.ts";
import { Empty, OutOfDate, Pending, Refused } from "../../parts/states.tsx";
import { isRefusal, useReport } from "../../parts/use_polling.ts";
import { type Cells, Table } from "../../parts/table.tsx";
import { localize } from "../../parts/localize.ts";

const COLUMNS = { "Access key": "", Requests: "number", Uploaded: "number", Downloaded: "number" };

const EVERY_MS = 5_000;

interface CacheReportProps {
  /** The cache to report. Without one, all caches are reported. */
  readonly bucket?: string;
  readonly header: (reload: () => void) => ComponentChildren;
  readonly children: (report: CacheStatsReport) => ComponentChildren;
}

/** Polls the statistics, and shows them below a line that says what they cover. */
export function CacheReport({ bucket, header, children }: CacheReportProps) {
  const loaded = useReport<CacheStatsReport>("cache-stats", EVERY_MS, bucket);
  const { value: report, error, reload } = loaded;
  if (isRefusal(error)) return <Refused />;
  if (hasCode(error, "NoSuchBucket")) {
    return (
      <Empty icon="cache" title="This cache does not exist">
        <a href={linkTo({ page: "caches" })}>Show all caches</a>
      </Empty>
    );
  }
  if (report === undefined) return <Pending error={error} onRetry={reload} />;
  const isPartial = report.nodes !== undefined && report.nodes.counted < report.nodes.total;
  return (
    <>
      <header class="page-head">{header(reload)}</header>
      <div class="status-page caches">
        <OutOfDate error={error} />
        <p class={isPartial ? "health bad" : "hint"}>
          {localize({ message: report.scope, marks: report.marks }, formatMoment)}
        </p>
        {children(report)}
      </div>
    </>
  );
}

interface AccessKeysProps {
  readonly title: string;
  readonly rows: readonly AccessKeyStats[];
}

export function AccessKeys({ title, rows }: AccessKeysProps) {
  return (
    <section class="access-keys">
      <h2>{title}</h2>
      {rows.length === 0
        ? <p class="hint">There have been no requests yet.</p>
        : <Table columns={COLUMNS} rows={rows.map(cellsOf)} />}
    </section>
  );
}

function cellsOf({ accessKey, user, ...row }: AccessKeyStats): Cells {
  const least = row.unmeasuredRequests > 0 ? "≥ " : "";
  return {
    "Access key": <>{accessKey} {user !== null && user !== accessKey && <small>{user}</small>}</>,
    Requests: formatCount(row.requests),
    Uploaded: least + formatBytes(row.receivedBytes),
    Downloaded: least + formatBytes(row.sentBytes),
  };
}

/** Formats a share from 0 to 1. Only exactly none and all are shown as 0% and 100%. */
export function formatShare(share: number | null, unknown: string): string {
  if (share === null) return unknown;
  if (share > 0 && share < 0.01) return "< 1%";
  return `${Math.min(Math.round(100 * share), share < 1 ? 99 : Infinity)}%`;
}
