/** Checks the configured mirrors, and gives the replication job the standalone engine for them. */

import { resolveAbsolute } from "../../base/disk/system_paths.ts";
import type { Log } from "../../base/log.ts";
import { StartError } from "../../base/start_error.ts";
import { overlaps, wasServed } from "../../jobs/replication/mirror/mirror_identity.ts";
import type { ReplicationOptions } from "../../jobs/replication/replication.ts";
import { isMemoryTight } from "../../base/memory.ts";
import { findLocalPath, NO_MIRRORS } from "../../store/rules/replication_targets.ts";
import { directoryInWorker } from "../workers/mirror_worker.ts";
import type { Mirroring } from "../../jobs/replication/mirror/mirror_site.ts";
import { directorySettings } from "./directory_settings.ts";
import type { Config } from "../config/config.ts";
import { locateDisks } from "../../base/disk/disk.ts";
import { glance, requireAnswers } from "../../base/disk/lookups.ts";

/** Runs `mirrorSettings` without blocking on a disk that hangs. */
export async function locateMirrors(
  config: Config,
  log: Log,
  usesWorkers: boolean,
): Promise<ReturnType<typeof mirrorSettings>> {
  const mirrors = config.replicate.flatMap((target) => findLocalPath(target) ?? []);
  const folders = config.buckets.flatMap(({ folder }) =>
    folder ? resolveAbsolute(folder.path) : []
  );
  const paths = mirrors.length > 0 ? [...mirrors, ...folders] : [];
  using _disks = await locateDisks(paths, config.dataDir);
  return await glance(() => mirrorSettings(config, log, usesWorkers));
}

/** Throws StartError if a configured directory cannot be a mirror of this server. */
export function mirrorSettings(
  config: Config,
  log: Log,
  usesWorkers = false,
): Pick<ReplicationOptions, "declared" | "mirroring"> {
  const { replicate, cluster, diskAlertPercent } = config;
  if (cluster !== undefined) {
    if (replicate.some(findLocalPath)) throw new StartError(`--replicate: ${NO_MIRRORS}`);
    return { declared: replicate };
  }
  // No client waits for a mirror, so it hashes inline if memory is tight.
  const settings = directorySettings(config, log, !isMemoryTight());
  const former = replicate.filter((target) => isFormerMirror(findLocalPath(target), settings));
  requireAnswers();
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

/** Returns whether the server runs on the mirror. Throws StartError for any other overlap. */
function isFormerMirror(path: string | undefined, { dataDir, folders }: Mirroring): boolean {
  if (path === undefined || ![dataDir, ...folders].some((own) => overlaps(own, path))) return false;
  if (wasServed(path)) return true;
  throw new StartError(
    `the mirror ${path} overlaps the data directory or a bucket: change --replicate`,
  );
}
