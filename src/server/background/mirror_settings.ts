/** Checks the configured mirrors, and gives the replication job the standalone engine for them. */

import { areNested } from "../../base/disk/paths.ts";
import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import type { Log } from "../../base/log.ts";
import { StartError } from "../../base/start_error.ts";
import { servedFile } from "../../copies/replication/mirror/mirror_identity.ts";
import type { ReplicationOptions } from "../../copies/replication/replication.ts";
import { isMemoryTight } from "../../base/memory.ts";
import { findLocalPath, NO_MIRRORS } from "../../store/rules/replication_targets.ts";
import { directoryInWorker } from "../workers/mirror_worker.ts";
import type { Mirroring } from "../../copies/replication/mirror/mirror_site.ts";
import { directorySettings } from "../deployments/mirror_directory.ts";
import type { Config } from "../config/config.ts";
import { locateDisks } from "../../base/disk/disk.ts";
import { queryRealPath, queryStat } from "../../base/disk/disk_queries.ts";

/** Throws StartError if a configured directory cannot be a mirror of this server. */
export async function locateMirrors(
  config: Config,
  log: Log,
  usesWorkers = false,
): Promise<Pick<ReplicationOptions, "declared" | "mirroring">> {
  const { replicate, cluster, diskAlertPercent } = config;
  if (cluster !== undefined) {
    if (replicate.some(findLocalPath)) throw new StartError(`--replicate: ${NO_MIRRORS}`);
    return { declared: replicate };
  }
  // No client waits for a mirror, so it hashes inline if memory is tight.
  const settings = directorySettings(config, log, !isMemoryTight());
  const former = await findFormerMirrors(replicate, settings);
  // After a failover, the server must start with its usual configuration.
  for (const path of former.map(findLocalPath)) {
    log.notice(`this server runs on its former mirror ${path}: set a new one in --replicate`);
  }
  const declared = replicate.filter((target) => !former.includes(target));
  const workerLog = { notice: log.notice.bind(log), fault: log.fault.bind(log) };
  const inWorker: Mirroring["inWorker"] = usesWorkers
    ? (place) => directoryInWorker({ config, place, log: workerLog })
    : undefined;
  return { declared, mirroring: { ...settings, inWorker, diskAlertPercent } };
}

/** Returns the mirrors that the server runs on. Throws StartError for any other overlap. */
async function findFormerMirrors(
  targets: Config["replicate"],
  { dataDir, folders }: Mirroring,
): Promise<Config["replicate"]> {
  const mirrors = targets.flatMap((target) => findLocalPath(target) ?? []);
  if (mirrors.length === 0) return [];
  const served = folders.map((path) => resolveAbsolute(path));
  using _disks = await locateDisks([...mirrors, ...served], dataDir);
  const own = await Promise.all([dataDir, ...served].map(queryRealPath));
  const former = new Set<string | undefined>();
  for (const path of mirrors) {
    const real = await queryRealPath(path);
    if (!own.some((other) => areNested(other, real))) continue;
    if (await queryStat(servedFile(path).path) === undefined) {
      throw new StartError(
        `the mirror ${path} overlaps the data directory or a bucket: change --replicate`,
      );
    }
    former.add(path);
  }
  return targets.filter((target) => former.has(findLocalPath(target)));
}
