/** Answers the allow-listed requests on a worker, and forwards all others to the main thread. */

import { createKeyring, type ReplaceableKeyring } from "../../api/auth/keyring.ts";
import type { Config } from "../config/config.ts";
import { createConfiguredServer } from "../configured_server.ts";
import type { Handler } from "../../base/http/http_port.ts";
import type { SharedLoad } from "../../api/admission/shared_load.ts";
import type { IncomingRequest } from "../../base/http/incoming_request.ts";
import type { Log, RequestRecord } from "../../base/log.ts";
import type { Deployment } from "../deployments/deployment.ts";
import { wantsFileTimes } from "../../api/s3/file_times.ts";
import { EXTRACT_HEADER } from "../../api/s3/objects/archived_object.ts";
import type { Recognized } from "../../api/s3/recognize.ts";
import { mayBeSqsCall } from "../../api/localstack/sqs/recognize.ts";
import { whenAbandoned } from "../../base/http/when_abandoned.ts";
import { MainThreadNeeded } from "../../base/main_thread_needed.ts";
import { Listeners } from "../../store/listeners.ts";
import type { BucketSetting, BucketSettings } from "../../store/object_store.ts";
import type { WorkerStore } from "../../store/worker_store.ts";

export interface WorkerHandlerOptions {
  readonly config: Config;
  readonly load: SharedLoad;
  readonly store: WorkerStore;
  /** The number of event subscribers. While there are any, the main thread answers everything. */
  readonly listeners: Int32Array;
  readonly log: Log;
  readonly forward: Handler;
}

export interface WorkerHandler {
  readonly handle: Handler;
  readonly keyring: ReplaceableKeyring;
}

const READS: readonly string[] = ["GetObject", "HeadObject"];
const OPERATIONS = [
  ...READS,
  "PutObject",
  "DeleteObject",
  "UploadPart",
  "ListObjects",
  "ListObjectsV2",
];

/**
 * The bucket settings that a worker can enforce. Quotas and access logs are excluded, because they
 * need the main thread's state.
 */
const SETTINGS: ReadonlySet<string> = new Set<BucketSetting>([
  "accelerate",
  "encryption",
  "fromMinio",
  "lifecycle",
  "lifecycleDocument",
  "lifecycleUpdated",
  "lock",
  "mfaDelete",
  "minioAccess",
  "notification",
  "ownership",
  "policyPrincipals",
  "publicAccess",
  "replication",
  "requestPayment",
  "transitionMinimum",
  "versioningExclusions",
  "website",
]);

/** Returns whether a worker may run the operation in a bucket with these settings. */
export function isAllowedOnWorker(operation: string, settings: BucketSettings = {}): boolean {
  for (const name in settings) if (!SETTINGS.has(name)) return false;
  // Write events are committed with the write, but read events are queued on the main thread.
  if (settings.notification?.includes("ObjectAccessed:") && READS.includes(operation)) return false;
  return OPERATIONS.includes(operation);
}

/** Returns whether a worker would probably have answered this request without forwarding it. */
export function isForWorker(
  { operation, bucket, isConsole }: RequestRecord,
  { store, sharing }: Pick<Deployment, "store" | "sharing">,
): boolean {
  if (operation === undefined || bucket === undefined || isConsole) return false;
  if (sharing === undefined || Atomics.load(sharing.listeners, 0) > 0) return false;
  if (sharing.files?.separateBuckets.includes(bucket)) return false;
  const settings = store.knownSettings(bucket);
  // Only the main thread has the master keys.
  return settings?.encryption === undefined && isAllowedOnWorker(operation, settings);
}

export function createWorkerHandler(
  { config, load, store, listeners, log, forward }: WorkerHandlerOptions,
): WorkerHandler {
  const configured = createKeyring(config.keyPairs);
  const workerHandles = ({ operation }: Recognized, request: IncomingRequest) => {
    const { headers } = request;
    if (!("bucket" in operation) || Atomics.load(listeners, 0) > 0) return false;
    // CORS and the console's address are checked on the main thread, and archives unpacked there.
    if (headers.has("origin") || headers.has("sec-fetch-site")) return false;
    if (operation.name === "PutObject" && headers.has(EXTRACT_HEADER)) return false;
    // A worker's store does not expose the folder tree, which has the dates of the files.
    if (wantsFileTimes(request)) return false;
    return store.hasCurrentBuckets() &&
      isAllowedOnWorker(operation.name, store.knownSettings(operation.bucket));
  };
  const passesSqs = config.localstack !== undefined && config.sqs !== undefined;
  const { handle } = createConfiguredServer({
    config,
    configured,
    load,
    workerHandles,
    services: {
      store,
      log,
      accessLogs: { isUsed: false, updateSource: () => {}, add: () => {} },
      readEvents: { areWanted: false, setNotifications: () => {}, notify: () => {} },
      listening: new Listeners(),
      webhooks: [],
    },
  });
  return {
    keyring: configured,
    handle: async (request, info) => {
      const { remoteAddr, completed, tlsVersion, listener, createResponse } = info;
      // A forwarded request releases its admission slot here, because the main thread admits it
      // again.
      const { promise, resolve } = Promise.withResolvers<void>();
      completed.then(resolve, resolve);
      try {
        const own = { remoteAddr, tlsVersion, listener, createResponse, completed: promise };
        return await handle(request, own);
      } catch (error) {
        if (!(error instanceof MainThreadNeeded)) throw error;
        resolve();
        if (!passesSqs || !mayBeSqsCall(request)) return await forward(request, info);
        // The main thread must learn of a disconnect, so that it cancels a long poll.
        const abandoned = whenAbandoned(request, info);
        return await forward(request, { remoteAddr, tlsVersion, listener, completed: abandoned });
      }
    },
  };
}
