/** The endpoints that every server offers its operator: metrics, reports, the log and the scrub. */

import { S3Error } from "../../base/errors.ts";
import { isSameString } from "../../base/hashes/constant_time.ts";
import { isFromThisMachine } from "../../base/http/this_machine.ts";
import type { EndpointName } from "../../base/log.ts";
import { CONTENT_TYPE, Exposition } from "../../base/metrics/exposition.ts";
import type { Services } from "../s3/call.ts";
import { jsonReply, Reply, requireGetOrHead } from "../protocol/reply.ts";
import {
  type AdminRequest,
  answerConsolePreflight,
  COMMAND_HEADER,
  requireAdmin,
  requireLocalOrAdmin,
  requirePermission,
} from "./admin_request.ts";
import type { CacheView } from "./caches/cache_types.ts";
import type { Listener } from "./public_address.ts";
import { CACHE_STATS_PATH, type CacheStatsReport } from "./cache_stats.ts";
import type { RecentLog } from "./recent_log.ts";
import type { HistoryPoint, Status } from "./status.ts";

export interface OperatorView {
  readonly areMetricsPublic: boolean;
  /** A bearer token that grants access to the metrics. */
  readonly metricsToken: string | undefined;
  /** Omits the series of the access keys unless `namesAccessKeys` is set. */
  exposeMetrics(metrics: Exposition, namesAccessKeys?: boolean): Promise<void>;
  status(): Promise<Status>;
  findRecent(): Promise<RecentLog>;
  /** Returns the request rates of the last hour, oldest first. */
  findHistory(): Promise<readonly HistoryPoint[]>;
  findListener(): Listener;
  readonly caches: CacheView;
  /** Reports one cache or all. Throws NoSuchBucket if the named bucket is not a cache. */
  reportCaches(bucket: string | undefined): Promise<CacheStatsReport>;
  /** Starts a scrub pass. Returns false if one is already running. */
  startScrub(): boolean;
  /**
   * Reloads the configuration. Resolves to the reason if some of it is not in effect afterwards.
   */
  readonly reload?: (() => Promise<string | undefined>) | undefined;
}

export const OPERATOR_ENDPOINTS: ReadonlyMap<string, EndpointName> = new Map([
  ["/_zs3/metrics", "Metrics"],
  ["/_zs3/status", "Status"],
  ["/_zs3/history", "History"],
  [CACHE_STATS_PATH, "CacheStats"],
  ["/_zs3/log", "RecentLog"],
  ["/_zs3/scrub", "Scrub"],
]);

/**
 * Answers a request for one of OPERATOR_ENDPOINTS. Policies can grant only the reports and the log.
 */
export async function answerOperator(
  view: OperatorView,
  services: Services,
  request: AdminRequest,
): Promise<Reply> {
  const { raw, rawPath, remote, progress } = request;
  const name = progress.operation = OPERATOR_ENDPOINTS.get(rawPath);
  if (name === "Scrub") return answerConsolePreflight(request) ?? answerScrub(view, request);
  requireGetOrHead(raw);
  if (name === "Metrics") return await answerMetrics(view, request);
  if (name === "CacheStats") {
    // The report names access keys and users, so other users of this machine must not read it.
    await requirePermission(services, request, ["ServerInfo"]);
    const bucket = new URL(raw.url).searchParams.get("bucket") ?? undefined;
    return jsonReply(raw, await view.reportCaches(bucket));
  }
  if (name === "Status" || name === "History") {
    if (!isFromThisMachine(raw, remote)) await requirePermission(services, request, ["ServerInfo"]);
    const report = name === "Status" ? await view.status() : { points: await view.findHistory() };
    return jsonReply(raw, report);
  }
  // The log names objects and users, so other users of this machine must not read it. It has both
  // requests and server messages, which MinIO's policies grant separately.
  await requirePermission(services, request, ["ServerTrace", "ConsoleLog"]);
  const seen = Number(new URL(raw.url).searchParams.get("after"));
  return jsonReply(raw, (await view.findRecent()).after(Number.isSafeInteger(seen) ? seen : 0));
}

function answerScrub(view: OperatorView, request: AdminRequest): Reply {
  const { raw } = request;
  if (raw.method !== "POST") throw new S3Error("MethodNotAllowed", { headers: { allow: "POST" } });
  // A page on another site can make a browser send a POST, but cannot add a custom header.
  if (!raw.headers.has(COMMAND_HEADER)) throw new S3Error("AccessDenied");
  requireAdmin(request);
  return jsonReply(raw, { isNew: view.startScrub() });
}

async function answerMetrics(view: OperatorView, request: AdminRequest): Promise<Reply> {
  const { raw } = request;
  if (!mayScrape(view, raw)) requireLocalOrAdmin(request);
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
