/** The options and state of a server. */

import type { Keyring } from "./auth/keyring.ts";
import { BodyMemory } from "./admission/body_memory.ts";
import { HealthCheck } from "./admin/health.ts";
import type { ClusterView } from "./admin/node_endpoints.ts";
import type { OperatorView } from "./admin/operator_endpoints.ts";
import type { IncomingRequest } from "../base/http/incoming_request.ts";
import type { SharedLoad } from "./admission/shared_load.ts";
import type { ReplyMemory } from "./admission/reply_memory.ts";
import type { RequestBatches } from "./admission/request_batches.ts";
import { UnsignedForms } from "./admission/unsigned_forms.ts";
import { UserRequests } from "./admission/user_shares.ts";
import type { SqsUpstream } from "./localstack/sqs/sqs_upstream.ts";
import type { Services } from "./s3/call.ts";
import type { Recognized } from "./s3/recognize.ts";
import type { TestingApi } from "./testing/testing_api.ts";

export interface ServerOptions {
  readonly services: Services;
  /** The endpoints under `/_zs3/`. Absent in a worker, which forwards those requests. */
  readonly admin?: {
    /** The credentials of the configuration, without IAM users. */
    readonly keyring: Keyring;
    readonly operator: OperatorView;
    readonly cluster: ClusterView | undefined;
    /** Returns whether the buckets and users of the configuration exist. */
    readonly isStarted?: () => boolean;
  };
  /**
   * The maximum number of concurrent requests, by default LIMITS.requestsMax. Anonymous requests
   * may use only a share of it.
   */
  readonly requestsMax?: number;
  /** The memory budget for incoming request bodies, by default LIMITS.bodyMemoryBytesMax. */
  readonly bodyMemoryBytesMax?: number;
  /**
   * Returns the bytes of an upload that the store buffers, if it needs more than a single server.
   */
  readonly storeBufferBytes?: (length: number | undefined, partNumber: number) => number;
  /** Whether each lookup in the store is a round trip to other machines. */
  readonly isCluster?: boolean;
  /** Load counters that all threads share. Absent if only one thread serves requests. */
  readonly load?: SharedLoad;
  /** The idle timeout of a request body, by default LIMITS.bodyIdleMsMax. */
  readonly bodyIdleMsMax?: number;
  /** The addresses and networks of proxies that are trusted to report the client's address. */
  readonly trustedProxies?: readonly string[];
  /** Selects the requests that a worker handles. Any other request throws MainThreadNeeded. */
  readonly workerHandles?: (recognized: Recognized, request: IncomingRequest) => boolean;
  /** Present only with `--testing`. */
  readonly testing?: TestingApi | undefined;
  /** Returns the service that gets SQS's calls. Present only in `zs3 localstack --sqs-endpoint`. */
  readonly openSqs?: (() => Promise<SqsUpstream>) | undefined;
  /** Whether the listener uses TLS. */
  readonly isTls?: boolean;
  /** The domains for virtual-hosted-style requests, in lowercase and without a port. */
  readonly domains: readonly string[];
  /** Whether `BUCKET.localhost` also addresses a bucket, as local_hosts.ts describes. */
  readonly hasLocalHosts?: boolean | undefined;
  /** The domains under which `bucket.domain` serves a website, in lowercase and without a port. */
  readonly websiteDomains?: readonly string[];
}

export type ServerState = ServerOptions & {
  readonly memory: BodyMemory;
  readonly replies: ReplyMemory;
  readonly users: UserRequests;
  readonly batches: RequestBatches;
  readonly forms: UnsignedForms;
  readonly health: HealthCheck;
};
