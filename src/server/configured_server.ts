/**
 * Builds the request handler from the configuration. The main thread and the workers all use it.
 */

import { type Clock, systemClock, systemRandom } from "../base/async/clock.ts";
import { needMainThread } from "../base/main_thread_needed.ts";
import { splitBodyMemory } from "../base/memory.ts";
import { blockBytesFor } from "../cluster/blocks/blobs/block_sizes.ts";
import { OPEN_KEYRING, type ReplaceableKeyring } from "../api/auth/keyring.ts";
import { type Config, DEFAULT_REGION } from "./config/config.ts";
import { type IdentityOptions, openIdentityServices } from "../api/iam/identity_services.ts";
import { createPresigningKeyring } from "../api/localstack/presigning_keyring.ts";
import { withLocalStackRoutes } from "../api/localstack/routes.ts";
import type { Services } from "../api/s3/call.ts";
import { Expirations } from "../api/s3/expirations.ts";
import { createServer } from "../api/server.ts";
import type { ServerOptions } from "../api/server_state.ts";
import { Staging } from "../store/staging.ts";
import { ObjectStatuses } from "../copies/replication/sync/object_status.ts";
import { replacesMinio } from "./deployments/minio_volume.ts";

export interface ConfiguredServerOptions
  extends
    Pick<ServerOptions, "load" | "workerHandles" | "admin" | "testing" | "openSqs">,
    Pick<IdentityOptions, "readKeyUses"> {
  readonly config: Config;
  readonly clock?: Clock | undefined;
  /** The credentials from the configuration. */
  readonly configured: ReplaceableKeyring;
  /** The services that cannot be created from the configuration alone. */
  readonly services: Pick<
    Services,
    | "store"
    | "log"
    | "accessLogs"
    | "readEvents"
    | "listening"
    | "webhooks"
    | "sqs"
    | "loadReplication"
    | "console"
  >;
}

/** The returned keyring has the configured credentials together with those of IAM users. */
export function createConfiguredServer(
  { config, configured, services, clock = systemClock, readKeyUses, ...options }:
    ConfiguredServerOptions,
) {
  const { store, log } = services;
  const { region = DEFAULT_REGION, localstack, domains } = config;
  const { findDocuments, ...identity } = openIdentityServices({
    store,
    configured,
    pairs: config.keyPairs,
    clusterSecret: config.cluster?.clusterSecret,
    previousSecret: config.previousSecret,
    declared: config.declared,
    openId: config.openId,
    isWorker: options.workerHandles !== undefined,
    readKeyUses,
    clock,
    log,
  });
  // A worker has no connection to the SQS service, so it forwards those calls.
  const openSqs = localstack && config.sqs && (options.openSqs ?? needMainThread);
  const server = createServer({
    ...options,
    openSqs,
    services: {
      ...services,
      ...identity,
      ...(localstack && {
        keyring: localstack.verifiesPresignedUrls
          ? createPresigningKeyring(identity.keyring)
          : OPEN_KEYRING,
      }),
      clock,
      random: systemRandom,
      staging: new Staging(`${config.dataDir}/.tmp`),
      expirations: new Expirations(store, config.lifecycleDayMs),
      replicationStatuses: new ObjectStatuses(store),
      usesDefaultKeys: config.usesDefaultKeys,
      replacesMinio: replacesMinio(config),
      sharesConsoleOrigin: sharesConsoleOrigin(config),
      settings: config,
      region,
      signedRegion: config.region,
    },
    domains,
    hasLocalHosts: config.hasLocalHosts,
    websiteDomains: config.websiteDomains,
    requestsMax: config.requestsMax,
    ...bodyMemoryOptions(config),
    bodyIdleMsMax: config.bodyIdleMsMax,
    trustedProxies: config.trustedProxies,
    isCluster: config.cluster !== undefined,
    isTls: config.tls !== undefined,
  });
  const handle = localstack === undefined ? server : withLocalStackRoutes(server, {
    store,
    log,
    openSqs,
    initStatusFile: localstack.initStatusFile,
    domains: [...domains, ...config.websiteDomains],
    isWorker: options.workerHandles !== undefined,
    // A declared bucket replaces an init script, whose first request would have started S3.
    isRunning: localstack.isEager || config.buckets.length > 0,
  });
  return { handle, keyring: identity.keyring, identities: identity.identities, findDocuments };
}

/** In a cluster, an upload also fills a block, and a part of the memory is set aside for peers. */
function bodyMemoryOptions(
  { cluster, bodyMemoryBytesMax }: Config,
): Pick<ServerOptions, "bodyMemoryBytesMax" | "storeBufferBytes"> {
  if (cluster === undefined) return { bodyMemoryBytesMax };
  return {
    bodyMemoryBytesMax: splitBodyMemory(bodyMemoryBytesMax).requestBytes,
    storeBufferBytes: blockBytesFor,
  };
}

function sharesConsoleOrigin({ console }: Config): boolean {
  if (console?.url === undefined) return false;
  return new URL(console.url).origin === console.serverUrl;
}
