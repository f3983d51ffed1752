/**
 * Builds the request handler from the configuration. The main thread and the workers all use it.
 */

import { type Clock, systemClock, systemRandom } from "../base/async/clock.ts";
import { splitBodyMemory } from "../base/memory.ts";
import { blockBytesFor } from "../cluster/blocks/blobs/block_sizes.ts";
import type { ReplaceableKeyring } from "../api/auth/keyring.ts";
import { type Config, DEFAULT_REGION } from "./config/config.ts";
import type { Handler } from "../base/http/http_port.ts";
import type { ServiceCall } from "../api/iam/actions/action.ts";
import { openIdentityServices } from "../api/iam/identity_services.ts";
import type { Services } from "../api/s3/call.ts";
import { Expirations } from "../api/s3/expirations.ts";
import { createServer } from "../api/server.ts";
import type { ServerOptions } from "../api/server_state.ts";
import { Staging } from "../store/staging.ts";
import { ObjectStatuses } from "../jobs/replication/object_status.ts";

export interface ConfiguredServerOptions
  extends Pick<ServerOptions, "load" | "isOwn" | "admin" | "testing"> {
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
    | "replication"
    | "console"
  >;
}

export interface ConfiguredServer {
  readonly handle: Handler;
  /** The configured credentials together with those of IAM users. */
  readonly keyring: Services["keyring"];
  readonly identities: Services["identities"];
  readonly findDocuments: ServiceCall["findDocuments"];
}

export function createConfiguredServer(
  { config, configured, services, clock = systemClock, ...options }: ConfiguredServerOptions,
): ConfiguredServer {
  const { store, log } = services;
  const { region = DEFAULT_REGION } = config;
  const { findDocuments, ...identity } = openIdentityServices({
    store,
    configured,
    pairs: config.keyPairs,
    clusterSecret: config.cluster?.clusterSecret,
    openId: config.openId,
    clock,
    log,
  });
  const handle = createServer({
    ...options,
    services: {
      ...services,
      ...identity,
      clock,
      random: systemRandom,
      staging: new Staging(`${config.dataDir}/.tmp`),
      expirations: new Expirations(store, config.lifecycleDayMs),
      replicationStatuses: new ObjectStatuses(store),
      usesDefaultKeys: config.usesDefaultKeys,
      sharesConsoleOrigin: sharesConsoleOrigin(config),
      allowsKeysOverHttp: config.allowsKeysOverHttp,
      autoEncrypts: config.autoEncrypts,
      corsOrigins: config.corsOrigins,
      region,
      signedRegion: config.region,
    },
    domains: config.domains,
    hasLocalHosts: config.hasLocalHosts,
    websiteDomains: config.websiteDomains,
    requestsMax: config.requestsMax,
    ...bodyMemoryOptions(config),
    bodyIdleMsMax: config.bodyIdleMsMax,
    trustedProxies: config.trustedProxies,
    isTls: config.tls !== undefined,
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

function sharesConsoleOrigin({ openId, console }: Config): boolean {
  if (openId === undefined || console?.url === undefined) return false;
  return new URL(console.url).origin === console.serverUrl;
}
