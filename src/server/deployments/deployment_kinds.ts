/** The only code that chooses one of the three deployments. */

import type { DeploymentKind } from "./deployment.ts";
import type { Config } from "../config/config.ts";
import { STANDALONE } from "./standalone.ts";
import { hasOnlyBlocks, isPeerDataDir } from "./data_dir.ts";

/** Returns the kind that the configuration asks for. */
export async function findDeploymentKind(config: Config): Promise<DeploymentKind> {
  return config.cluster === undefined ? STANDALONE : await findClusterKind(config);
}

/** Returns the kind that created a data directory, for commands that need no cluster flags. */
export async function findKindOfDataDir(dataDir: string): Promise<DeploymentKind> {
  if (await hasOnlyBlocks(dataDir)) return await loadPostgres();
  return await isPeerDataDir(dataDir) ? await loadPeers() : STANDALONE;
}

/** Returns the configured kind of cluster, or peers if the configuration names no cluster. */
export function findClusterKind({ cluster }: Config): Promise<DeploymentKind> {
  return cluster?.index === undefined ? loadPeers() : loadPostgres();
}

// Without the cluster modules, a server starts in two thirds of the time and uses 7 MB less.
async function loadPeers(): Promise<DeploymentKind> {
  return (await import("./peers.ts")).PEERS;
}

async function loadPostgres(): Promise<DeploymentKind> {
  return (await import("./postgres.ts")).POSTGRES;
}
