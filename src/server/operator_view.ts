/** Gives the admin endpoints access to the parts of a server: its status, metrics and jobs. */

import type { OperatorView } from "../api/admin/operator_endpoints.ts";
import { findSpace } from "../base/disk/disk_usage.ts";
import { resolveAbsolute } from "../base/disk/system_paths.ts";
import { readStatus, readSummary, type RunningParts } from "./server_status.ts";
import { createCacheView } from "./caches.ts";
import { exposeValues } from "./metrics/descriptions.ts";
import { exposeConnections } from "./metrics/server_metrics.ts";
import { exposeDisk, exposeReplication } from "./metrics/store_metrics.ts";
import type { OpenDeployment } from "./open_deployment.ts";
import { findExpiryMs, readValidities } from "./ports/certificate_expiry.ts";
import type { Reloads } from "./reload.ts";

/** `running` is called only during a request, when the server listens. */
export function createOperatorView(
  opened: OpenDeployment,
  running: () => RunningParts,
  reloads: Reloads | undefined,
): OperatorView {
  const { config, log, deployment: { store, cluster }, keys, jobs, restores } = opened;
  const loadCopies = async () => ({
    ...jobs,
    config,
    store,
    replication: await jobs.replication.load(),
  });
  return {
    areMetricsPublic: config.metrics === "public",
    metricsToken: config.metricsToken,
    status: () => readStatus(opened, running()),
    summarize: () => readSummary(opened, running()),
    startScrub: jobs.integrity.startScrub,
    retireKey: keys.retire,
    resolveDamage: jobs.integrity.resolveDamage,
    restores,
    moves: opened.moves,
    async restore(order, client) {
      const { restoreOrder } = await import("./recovery/restore_order.ts");
      return await restoreOrder({ ...await loadCopies(), restores, log }, order, client);
    },
    async listPast(request, access, emit) {
      const { listPast } = await import("./recovery/browse_past.ts");
      await listPast(await loadCopies(), request, access, emit);
    },
    async readPast(address, access, send) {
      const { readPast } = await import("./recovery/browse_past.ts");
      await readPast(await loadCopies(), address, access, send);
    },
    findDirectory: (bucket) =>
      store.index.tree &&
      resolveAbsolute(
        store.index.tree.findServedFolder(bucket)?.path ?? `${config.dataDir}/${bucket}`,
      ),
    reload: reloads?.request,
    findListener() {
      const { http, tls } = running().main;
      const { serverUrl, host } = config;
      return { serverUrl, host, port: http.addr.port, certificate: tls?.cert };
    },
    caches: createCacheView(config, jobs.quotas),
    findRecent: () => running().activity.findRecent(),
    findHistory: () => running().activity.findHistory(),
    async reportCaches(bucket) {
      cluster?.requireReady();
      return await running().statistics.report(bucket);
    },
    exposeMetrics: (metrics, namesAccessKeys = false) =>
      exposeMetrics(opened, running(), metrics, namesAccessKeys),
  };
}

async function exposeMetrics(
  { config, log, deployment, jobs, load }: OpenDeployment,
  { main, gate, activity, statistics, keyUses, monitoring }: RunningParts,
  metrics: Parameters<OperatorView["exposeMetrics"]>[0],
  namesAccessKeys: boolean,
): Promise<void> {
  log.metrics.expose(metrics, gate.inFlight, await activity.count());
  if (config.http.listener === "node") exposeConnections(metrics, load.connections);
  const expiryMs = findExpiryMs(readValidities(main.tls?.cert));
  exposeValues(metrics, { zs3_certificate_expiry_time_seconds: expiryMs && expiryMs / 1000 });
  exposeDisk(metrics, findSpace(config.dataDir));
  jobs.exposeMetrics(metrics);
  await statistics.expose(metrics, namesAccessKeys);
  if (namesAccessKeys) keyUses.expose(metrics);
  exposeReplication(metrics, (await jobs.replication.status()).replication ?? []);
  await deployment.exposeMetrics(metrics);
  await monitoring.exposeMetrics(metrics);
}
