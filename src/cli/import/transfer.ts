/**
 * Selects the source and the destination for `zs3 import`, and for `zs3 backup` of a PostgreSQL
 * cluster.
 */

import { refuseOverlap } from "../../base/disk/data_dir.ts";
import { realPath } from "../../base/disk/system_paths.ts";
import type { ImportDestination, ImportSource } from "../../jobs/import_contract.ts";
import {
  describeImport,
  type ImportRun,
  type ImportTotals,
} from "../../copies/import/import_report.ts";
import { importStore } from "../../copies/restore/import_store.ts";
import { enterUnfinished, storeSource } from "../../copies/import/store_source.ts";
import {
  findImportSource,
  findMinioFormat,
  isPeerDataDir,
  prepareDataDir,
} from "../../server/deployments/data_dir.ts";
import type { Config } from "../../server/config/config.ts";
import type { DeploymentKind } from "../../server/deployments/deployment.ts";
import { findDeploymentKind } from "../../server/deployments/deployment_kinds.ts";
import { STANDALONE } from "../../server/deployments/standalone.ts";
import { requireCompleteSource } from "../../server/deployments/unfinished_imports.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { createKeyCheck } from "../../store/encryption/key_file.ts";
import { closeToOthers } from "../../server/recovery/destination.ts";
import { importServer } from "./server_import.ts";
import { importInto, runImport } from "./import_run.ts";
import type { Transfer } from "../print.ts";
import { withOutageRetries } from "../../copies/remote/outage_retries.ts";

/** Copies the whole store into a standalone data directory. Returns the exit code. */
export async function exportStore(kind: DeploymentKind, transfer: Transfer): Promise<number> {
  const { config, log } = transfer;
  await using source = await kind.openOffline(config, log);
  await requireCompleteSource("the cluster", config, source.imports);
  const backup = { ...config, dataDir: config.backupTo ?? "" };
  return await runImport(transfer, describeImport, async (run, begin) => {
    // A running cluster always has work in progress, which must not fail its backup.
    await enterUnfinished(source.store, run.account, "notVerified");
    const target = await STANDALONE.openOffline(backup, log);
    await begin(target, backup.dataDir);
    closeToOthers(backup.dataDir, log);
    return await copy(storeSource(source.store), target, backup, { ...run, isBackup: true });
  });
}

/**
 * Imports the standalone, cluster node or MinIO data directories that `--from` names. Returns the
 * exit code.
 */
export async function importData(transfer: Transfer): Promise<number> {
  const { config, log } = transfer;
  if (config.remote !== undefined) {
    const { target } = config.remote;
    const { importRemote } = await import("./import_remote.ts");
    return await importInto(
      transfer,
      (open, run) => importRemote(withOutageRetries(target, run.print), open, run),
    );
  }
  const kind = await findDeploymentKind(config);
  const target = kind.isOfflineLocal ? await prepareDataDir(config.dataDir) : undefined;
  const paths = (config.importFrom ?? "").split(",");
  if ((await Promise.all(paths.map(findMinioFormat))).some(Boolean)) {
    // A failed drive may be empty or gone, so the directories need not all be MinIO's.
    const drives = await Promise.all(paths.map((path) => realPath(path).catch(() => path)));
    for (const drive of drives) refuseOverlap(drive, target);
    const { importMinio } = await import("./minio/minio_import.ts");
    return await importMinio(drives, transfer);
  }
  const sources = await Promise.all(paths.map((from) => findImportSource(from, target)));
  for (const source of sources) await requireCompleteSource(source, config);
  const [dataDir = ""] = sources;
  if (target === undefined && await isPeerDataDir(dataDir)) {
    const { openNodesSource } = await import("./nodes_source.ts");
    await using nodes = await openNodesSource(sources, config, log);
    return await importInto(transfer, async (open, run) => {
      await enterUnfinished(nodes.store, run.account, "leftOut");
      return await copy(storeSource(nodes.store), await open(), config, run);
    });
  }
  if (target !== undefined && (sources.length > 1 || await isPeerDataDir(dataDir))) {
    const { importNodes } = await import("./nodes_source.ts");
    return await importNodes(sources, transfer);
  }
  return await importServer(dataDir, transfer);
}

/** Copies between stores. The key file of `dataDir` supplements the configured master keys. */
function copy(
  source: ImportSource,
  destination: ImportDestination,
  { dataDir, encryptionKeys }: Config,
  run: ImportRun,
): Promise<ImportTotals> {
  const checkKey = createKeyCheck(dataDir, encryptionKeys, diskFiles);
  return importStore(source, destination, { ...run, rereads: true, checkKey });
}
