/** The endpoints that every server offers its operator: metrics, reports, the log and the scrub. */

import { invalidArgument } from "../../base/errors.ts";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { CONTENT_TYPE, Exposition } from "../../base/metrics/exposition.ts";
import type { PastAccess } from "../../copies/restore/past_access.ts";
import type {
  Emit,
  ListRequest,
  RestoreReport,
  SendState,
  StateAddress,
} from "../../copies/restore/plan/restore_contract.ts";
import type { RestoreClient, RestoreJob, RestoreOrder } from "../../copies/restore_job.ts";
import type { JobRegistry } from "../../jobs/job_registry.ts";
import type { MoveJob } from "../../jobs/move_job.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { KeyAddress } from "../../store/object_store.ts";
import { Reply } from "../protocol/reply.ts";
import type { AdminRequest } from "./admin_request.ts";
import type { CacheView } from "./caches/cache_types.ts";
import type { Listener } from "./public_address.ts";
import type { CacheStatsReport } from "./cache_stats.ts";
import type { RecentLog } from "./recent_log.ts";
import type { HistoryPoint, Status, StatusSummary } from "./status.ts";

export interface OperatorView {
  readonly areMetricsPublic: boolean;
  /** A bearer token that grants access to the metrics. */
  readonly metricsToken: string | undefined;
  /** Omits the series of the access keys unless `namesAccessKeys` is set. */
  exposeMetrics(metrics: Exposition, namesAccessKeys?: boolean): Promise<void>;
  status(): Promise<Status>;
  summarize(): Promise<StatusSummary>;
  findRecent(): Promise<RecentLog>;
  /** Returns the request rates of the last hour, oldest first. */
  findHistory(): Promise<readonly HistoryPoint[]>;
  findListener(): Listener;
  readonly caches: CacheView;
  /** Reports one cache or all. Throws NoSuchBucket if the named bucket is not a cache. */
  reportCaches(bucket: string | undefined): Promise<CacheStatsReport>;
  /** Starts a scrub pass. Returns false if one is already running. */
  startScrub(): boolean;
  /** Moves all versions from the named master key to the newest, and returns a report. */
  retireKey(name: string): Promise<object>;
  /** Accepts or replaces a file that differs from its hash. Resolves to a message for the user. */
  resolveDamage(target: KeyAddress, keep: "file" | "copy"): Promise<string>;
  /** Restores from the server's copies. Only a preview or a download stops with its client. */
  restore(order: RestoreOrder, client: RestoreClient): Promise<RestoreReport>;
  readonly restores: JobRegistry<RestoreJob>;
  readonly moves: JobRegistry<MoveJob>;
  listPast(request: ListRequest, access: PastAccess, emit: Emit): Promise<void>;
  readPast(address: StateAddress, access: PastAccess, send: SendState): Promise<void>;
  /** Returns the absolute path of a bucket's files, or undefined in a cluster. */
  findDirectory(bucket: string): string | undefined;
  /**
   * Reloads the configuration. Resolves to the reason if some of it is not in effect afterwards.
   */
  readonly reload?: (() => Promise<string | undefined>) | undefined;
}

export async function readHistory(view: OperatorView): Promise<object> {
  return { points: await view.findHistory() };
}

export function reportCaches(view: OperatorView, { raw }: AdminRequest): Promise<CacheStatsReport> {
  return view.reportCaches(new URL(raw.url).searchParams.get("bucket") ?? undefined);
}

export async function readLog(view: OperatorView, { raw }: AdminRequest): Promise<object> {
  const seen = Number(new URL(raw.url).searchParams.get("after"));
  return (await view.findRecent()).after(Number.isSafeInteger(seen) ? seen : 0);
}

export function startScrub(view: OperatorView): object {
  return { isNew: view.startScrub() };
}

export function rekey(view: OperatorView, { raw }: AdminRequest): Promise<object> {
  return view.retireKey(new URL(raw.url).searchParams.get("from") ?? "");
}

export async function repair(view: OperatorView, { raw }: AdminRequest): Promise<object> {
  const { bucket = "", key = "", keep } = Object.fromEntries(new URL(raw.url).searchParams);
  if (!isOperatorBucketName(bucket) || !isKey(key)) {
    throw invalidArgument("The parameters bucket and key must name an object.");
  }
  if (keep !== "file" && keep !== "copy") throw invalidArgument("keep must be file or copy.");
  return { message: await view.resolveDamage({ bucket, key }, keep) };
}

export async function answerMetrics(view: OperatorView, { raw }: AdminRequest): Promise<Reply> {
  const metrics = new Exposition();
  await view.exposeMetrics(metrics, hasMetricsToken(view, raw));
  return metricsReply(raw, metrics);
}

/** Returns whether the metrics are public or the request has the configured token. */
export function mayScrape(view: OperatorView, raw: Request): boolean {
  return view.areMetricsPublic || hasMetricsToken(view, raw);
}

function hasMetricsToken({ metricsToken }: OperatorView, raw: Request): boolean {
  const sent = raw.headers.get("authorization") ?? "";
  return metricsToken !== undefined && isSameString(`Bearer ${metricsToken}`, sent);
}

export function metricsReply(raw: Request, metrics: Exposition): Reply {
  const headers = { "content-type": CONTENT_TYPE, "cache-control": "no-store" };
  return new Reply(raw.method === "HEAD" ? null : metrics.text, { headers });
}
