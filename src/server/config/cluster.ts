/** Parses the cluster settings and validates their combinations. */

import { isWellKnown, type KeyPair } from "../../api/auth/keyring.ts";
import type { PostgresAddress } from "../../cluster/postgres/index/address.ts";
import { FLAG_NAMES, type FlagName, flagOf } from "./flags/flags.ts";
import type { Settings } from "./settings.ts";
import { UsageError } from "./usage_error.ts";

export interface ClusterConfig {
  /** The shared metadata database, or undefined if the nodes replicate the metadata themselves. */
  readonly index: PostgresAddress | undefined;
  /** The node's failure domain, or "" if it has none. */
  readonly zone: string;
  /** The directories for blocks, or undefined if the node keeps the disks that it has. */
  readonly blockDirs: readonly string[] | undefined;
  /**
   * The nodes to join, as `host:port` or `[v6]:port`. If the list is empty, the node joins only
   * discovered or previously known nodes.
   */
  readonly bootstrap: readonly string[];
  readonly gossipIntervalMs: number;
  /**
   * The cluster secret, which must never be printed. If it is undefined, the administrator's
   * credentials exist and the secret is derived from them.
   */
  readonly clusterSecret: string | undefined;
  /**
   * Whether the secret is derived from the default credentials, which confines the cluster to this
   * machine.
   */
  readonly isSecretKnown: boolean;
  /**
   * The PEM file of a CA that is trusted for HTTPS between nodes, in addition to the system's CAs.
   */
  readonly tlsCaFile: string | undefined;
  /**
   * The address at which other nodes reach this one, as `host:port` or `[v6]:port`. It is detected
   * if undefined.
   */
  readonly advertise: string | undefined;
  readonly replicas: number;
  /** The number of replicas that must acknowledge a write, at most `replicas`. */
  readonly writeQuorum: number;
  /**
   * The number of replicas that must answer a read, at most `replicas`. The two quorums add up to
   * more than `replicas`, so that every read overlaps every write.
   */
  readonly readQuorum: number;
  readonly discovery: "lan" | "off";
  /** The retention time of an unreferenced block. */
  readonly gcGraceMs: number;
  /** The time after which an unreachable node is evicted and its data is replicated elsewhere. */
  readonly goneAfterMs: number;
}

/** Returns undefined for a standalone server. Throws UsageError for invalid settings. */
export function parseCluster(
  settings: Settings,
  keyPairs: readonly KeyPair[],
): ClusterConfig | undefined {
  if (settings.value("distributed") !== true) {
    rejectClusterFlags(settings);
    return undefined;
  }
  const clusterSecret = settings.value("cluster-secret");
  if (clusterSecret === undefined && !keyPairs.some((pair) => pair.role === "admin")) {
    throw new UsageError(
      "--distributed needs --cluster-secret or administrator credentials to derive it from",
    );
  }
  const root = keyPairs.find((pair) => pair.role === "admin");
  const isSecretKnown = clusterSecret === undefined && root !== undefined && isWellKnown(root);
  const index = settings.value("index");
  if (index !== undefined) rejectIndexConflicts(settings);
  return {
    index,
    zone: settings.value("zone") ?? "",
    blockDirs: settings.value("block-dirs")?.split(","),
    bootstrap: settings.value("bootstrap") ?? [],
    gossipIntervalMs: settings.value("gossip-interval-ms"),
    clusterSecret,
    isSecretKnown,
    tlsCaFile: settings.value("tls-ca"),
    advertise: settings.value("advertise"),
    ...parseQuorums(settings),
    discovery: isSecretKnown ? "off" : settings.value("discovery"),
    gcGraceMs: settings.value("gc-grace"),
    goneAfterMs: settings.value("gone-after"),
  };
}

/**
 * Rejects cluster settings without --distributed, which the operator most likely forgot. An invalid
 * value is reported first.
 */
function rejectClusterFlags(settings: Settings): void {
  for (const name of FLAG_NAMES.filter((name) => flagOf(name).group === "Cluster")) {
    const origin = settings.findOrigin(name);
    if (origin === undefined || settings.value(name) === false) continue;
    throw new UsageError(`${origin} needs --distributed`);
  }
}

/**
 * Rejects the settings that do not apply. With --index the database holds the membership and the
 * metadata.
 */
function rejectIndexConflicts(settings: Settings): void {
  const names: FlagName[] = ["bootstrap", "read-quorum"];
  const origin = names.map((name) => settings.findOrigin(name)).find((found) =>
    found !== undefined
  );
  if (origin === undefined) return;
  throw new UsageError(`${origin} cannot be used with --index`);
}

/**
 * Parses the quorums. By default a write needs a majority of the replicas, and a read needs just
 * enough replicas to overlap every write.
 */
function parseQuorums(
  settings: Settings,
): Pick<ClusterConfig, "replicas" | "writeQuorum" | "readQuorum"> {
  const replicas = settings.value("replicas");
  const writeQuorum = settings.value("write-quorum") ?? Math.floor(replicas / 2) + 1;
  rejectExcessQuorum(settings, "write-quorum", writeQuorum, replicas);
  const readQuorum = settings.value("read-quorum") ?? replicas - writeQuorum + 1;
  rejectExcessQuorum(settings, "read-quorum", readQuorum, replicas);
  if (writeQuorum + readQuorum > replicas) return { replicas, writeQuorum, readQuorum };
  throw new UsageError(
    `--write-quorum ${writeQuorum} plus --read-quorum ${readQuorum} must exceed --replicas ` +
      `${replicas}, or a read could miss a write`,
  );
}

function rejectExcessQuorum(
  settings: Settings,
  name: FlagName,
  quorum: number,
  replicas: number,
): void {
  if (quorum <= replicas) return;
  const origin = settings.findOrigin(name) ?? `--${name}`;
  throw new UsageError(`${origin} ${quorum} must not be more than --replicas ${replicas}`);
}
