/** The call of `mc admin info`, which presents the server's status in MinIO's format. */

import { S3Error } from "../../base/errors.ts";
import { formatDuration } from "../../base/quantities.ts";
import type { StatusSummary } from "../admin/status.ts";
import type { AdminCall } from "./call.ts";
import { listWebhookArns } from "../../jobs/events/webhook_arns.ts";

const STALE_MS = 10_000; // the age from which the totals are marked as stale

export async function getServerInfo({ operator, request, services }: AdminCall): Promise<unknown> {
  if (operator === undefined) throw new S3Error("NotImplemented");
  const status = await operator.summarize();
  const { version, isReady = true, objects, olderVersions = 0, bytes = 0, olderBytes = 0 } = status;
  const error = findUsageError(status);
  const total = (name: string, value: number) => ({
    [name]: objects === undefined ? null : value,
    error,
  });
  // `mc` ignores these errors and prints null as 0. The only free text it shows is the version.
  const note = error === undefined ? "" : ` (${error})`;
  const uptimeSeconds = Math.floor(performance.now() / 1000);
  const own = { address: request.headers.get("host"), isReachable: true, version, uptimeSeconds };
  const arns = listWebhookArns(services.webhooks, services.signedRegion);
  return {
    mode: isReady ? "online" : "initializing",
    region: services.region,
    ...(arns.length > 0 && { sqsARN: arns }),
    buckets: { count: status.buckets ?? (await services.store.listBuckets()).length },
    objects: total("count", objects ?? 0),
    versions: total("count", olderVersions === 0 ? 0 : (objects ?? 0) + olderVersions),
    usage: total("size", bytes + olderBytes),
    // With this type, clients do not expect erasure sets and drives.
    backend: { backendType: "FS" },
    servers: (status.nodes ?? [own]).map((node) => ({
      endpoint: node.address,
      state: node.isReachable ? "online" : "offline",
      uptime: node.uptimeSeconds,
      version: `zs3 ${node.version ?? "of an unknown version"}${note}`,
    })),
  };
}

/** Returns why the totals cannot be trusted, or undefined if they are current. */
function findUsageError(
  { objects, indexing, countedAgeSeconds }: StatusSummary,
): string | undefined {
  if (objects === undefined) return "usage and objects are unknown, not 0";
  if (indexing !== undefined) return "usage and objects are still being counted";
  const ageMs = (countedAgeSeconds ?? 0) * 1000;
  return ageMs < STALE_MS
    ? undefined
    : `usage and objects were counted ${formatDuration(ageMs)} ago`;
}
