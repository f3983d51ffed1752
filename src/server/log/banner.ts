/** The startup banner for the operator, and the ready line that scripts wait for. */

import { resolve } from "node:path";
import { shell } from "../../base/shell.ts";
import type { Config } from "../config/config.ts";
import type { ClusterConfig } from "../config/cluster.ts";
import { describeUnservedFolders } from "../config/minio/volume_folder.ts";
import { isWellKnown } from "../../api/auth/keyring.ts";
import { joinAddress } from "../../cluster/transport/address.ts";
import { failuresSurvived } from "../../cluster/members/quorum_terms.ts";
import { count } from "../../base/quantities.ts";
import { isLoopback } from "../../base/http/this_machine.ts";
import { VERSION } from "../../base/version.ts";
import { describeUnreadAcls } from "../../base/disk/file_access.ts";
import { diskFiles } from "../../base/disk/files.ts";
import { listNonBuckets } from "../../standalone/files/tree_walk.ts";

const UNSERVED_NAMED_MAX = 10;

/** Returns the URL for clients on this machine. A wildcard address becomes the loopback address. */
export function baseUrl(config: Pick<Config, "host" | "tls">, port: number): string {
  const host = config.host === "0.0.0.0" ? "127.0.0.1" : config.host === "::" ? "::1" : config.host;
  const scheme = config.tls === undefined ? "http" : "https";
  return `${scheme}://${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * Returns the last line of the startup output on stdout, after which requests succeed. Scripts wait
 * for this line, so its format must not change.
 */
export function readyLine(url: string): string {
  return `zs3 ready ${url}`;
}

/** Returns the banner. It shows credentials only if they are the well-known defaults. */
export function bannerLines(
  config: Config,
  url: string,
  consoleUrl?: string,
  isNewDataDir = false,
): string[] {
  const isAnyAddress = config.host === "0.0.0.0" || config.host === "::";
  return [
    `zs3 ${VERSION}`,
    `  address   ${url}${isAnyAddress ? " (listening on all interfaces)" : ""}`,
    ...consoleLines(config, consoleUrl),
    `  data      ${resolve(config.dataDir)} (${DURABILITY[config.durability]})`,
    ...(isNewDataDir ? ["            created a new data directory"] : []),
    ...(config.cluster === undefined ? [] : [`  cluster   ${clusterText(config.cluster)}`]),
    ...(config.buckets.length === 0 ? [] : [`  buckets   ${bucketList(config)}`]),
    ...unservedLines(config),
    ...listNotes(config).map((text) => `  note      ${text}`),
    ...warningLines(config),
    `  try       ${tryLine(config, url)}`,
  ];
}

/** Lists the limits of this set-up that the banner and the status state without an alarm. */
export function listNotes(config: Config): string[] {
  const { buckets } = config;
  const unread = buckets.some(({ folder }) => folder !== undefined) && describeUnreadAcls();
  return [...unread ? [`ACLs are ${unread}`] : [], ...describeUnservedFolders(config)];
}

export function warningLines(config: Config): string[] {
  const texts = [...warnings(config), ...config.warnings];
  const ignored = config.withoutEffect.join(", ");
  if (ignored !== "") texts.push(`these settings have no effect: ${ignored}`);
  return texts.map((text) => `  warning   ${text}`);
}

/** Names what a single server finds in its data directory and does not serve. */
function unservedLines({ dataDir, cluster }: Config): string[] {
  if (cluster !== undefined) return [];
  const entries = listNonBuckets(diskFiles, resolve(dataDir), { includesFiles: true });
  if (entries.length === 0) return [];
  const names = entries.map(({ subject }) => JSON.stringify(subject)).sort();
  const shown = names.slice(0, UNSERVED_NAMED_MAX).join(", ");
  const more = names.length - UNSERVED_NAMED_MAX;
  return [
    `  skipped   ${shown}${more > 0 ? ` and ${more} more` : ""}`,
    "            Only folders with valid bucket names are served. To serve everything here,",
    `            use another --data-dir with --buckets=NAME:dir=${resolve(dataDir)}`,
  ];
}

function consoleLines({ console }: Config, url: string | undefined): string[] {
  if (url !== undefined) return [`  console   ${url}`];
  if (console === undefined) return [];
  return [`  console   none (port ${console.port} is in use; choose another with --console-port)`];
}

const DURABILITY = {
  strict: "every write is flushed to disk before it is acknowledged",
  relaxed: "--durability=relaxed: a power failure may lose the most recent writes",
} satisfies Record<Config["durability"], string>;

const SET_KEYS = "set ZS3_ACCESS_KEY and ZS3_SECRET_KEY";

/** The recommended minimum length of a secret key, which is MinIO's required minimum. */
const SECRET_CHARS_MIN = 8;

function warnings(config: Config): string[] {
  const { cluster, keyPairs } = config;
  if (config.localstack !== undefined) {
    const clients = isLoopback(config.host)
      ? "every user of this machine"
      : "anyone who can reach this port";
    return [
      `any credentials are accepted, or none, so ${clients} has full access`,
      ...(config.localstack.origins.includes("*")
        ? ["every origin is allowed, so any web page that you visit has full access too"]
        : []),
    ];
  }
  if (keyPairs.some(isWellKnown)) {
    // Only a node that joins no other suggests a secret, so that the operator sees just one.
    const secret = cluster?.bootstrap.length
      ? undefined
      : crypto.getRandomValues(new Uint8Array(16)).toHex();
    return [
      ...keysWarning(config, secret),
      ...(cluster ? clusterWarning(config, cluster, secret) : []),
    ];
  }
  const mayMakeBuckets = keyPairs.some(({ role }) => role === "admin" || role === "user");
  const unused = mayMakeBuckets || config.buckets.length > 0
    ? []
    : [`none of the configured credentials may create buckets: ${SET_KEYS}, or use --buckets`];
  const isWeak = keyPairs.some((pair) => pair.secretKey.length < SECRET_CHARS_MIN);
  return isWeak
    ? [...unused, `a secret key has fewer than ${SECRET_CHARS_MIN} characters and is easy to guess`]
    : unused;
}

/** Warns about the default credentials. `secret` is a random value that the operator can copy. */
function keysWarning({ host, cluster, usesDefaultKeys }: Config, secret?: string): string[] {
  const known = "the default credentials minioadmin/minioadmin are in use";
  if (!isLoopback(host)) {
    return [`${known}, and anyone who can reach this port can use them: ${SET_KEYS}`];
  }
  if (!usesDefaultKeys) return [];
  const remedy = cluster === undefined
    ? SET_KEYS
    : secret === undefined
    ? "start every node with the same --access-key and --secret-key"
    : shell`start every node with --access-key=admin --secret-key=${secret}`;
  return [`${known}, so only this machine is served. To serve other machines, ${remedy}`];
}

/** Warns about a well-known cluster secret, unless `keysWarning` already gives the remedy. */
function clusterWarning(
  { host, usesDefaultKeys }: Config,
  { isSecretKnown }: ClusterConfig,
  secret?: string,
): string[] {
  if (!isSecretKnown || (usesDefaultKeys && isLoopback(host))) return [];
  return [
    "the cluster secret is derived from the default credentials, so only nodes on this machine can join. To add other machines, start every node with " +
    (secret === undefined ? "the same --cluster-secret" : shell`--cluster-secret=${secret}`),
  ];
}

function tryLine(config: Config, url: string): string {
  const keys = config.keyPairs.some(isWellKnown)
    ? "AWS_ACCESS_KEY_ID=minioadmin AWS_SECRET_ACCESS_KEY=minioadmin "
    : "AWS_ACCESS_KEY_ID=YOUR_KEY AWS_SECRET_ACCESS_KEY=YOUR_SECRET ";
  const region = config.region === undefined ? "" : shell` --region ${config.region}`;
  return keys + shell`aws --endpoint-url ${url}` + `${region} s3 ls`;
}

/** Describes the replication settings and how the node finds its peers. */
function clusterText(cluster: ClusterConfig): string {
  const { replicas, writeQuorum, readQuorum, bootstrap, discovery, index } = cluster;
  if (index !== undefined) {
    const hosts = index.hosts.map(({ host, port }) => joinAddress(host, port)).join(" or ");
    const copies = `replicas ${replicas}, write quorum ${writeQuorum}`;
    return `${copies}; metadata and membership in PostgreSQL at ${hosts}; ${survivalText(cluster)}`;
  }
  return [
    `replicas ${replicas}, write quorum ${writeQuorum}, read quorum ${readQuorum}`,
    ...(bootstrap.length === 0 ? [] : [`bootstrap nodes ${bootstrap.join(", ")}`]),
    ...(discovery === "lan" ? ["LAN discovery enabled"] : []),
    survivalText(cluster),
  ].join("; ");
}

/** Says how many failures the settings allow, and how many nodes that takes. */
function survivalText(cluster: ClusterConfig): string {
  const metadata = cluster.index === undefined ? "peers" : "database";
  const failures = failuresSurvived(cluster, Infinity, metadata);
  if (failures === 0) return "with these settings, the failure of any node interrupts requests";
  let nodes = 1;
  while (failuresSurvived(cluster, nodes, metadata) < failures) nodes++;
  return `survives the failure of ${count(failures, "node")} out of ${nodes} or more`;
}

function bucketList(config: Config): string {
  return config.buckets.map(({ name, isPublic, folder }) => {
    const notes = [folder?.path, folder?.isReadOnly && "read-only", isPublic && "public"];
    return notes.some(Boolean) ? `${name} (${notes.filter(Boolean).join(", ")})` : name;
  }).join(", ");
}
