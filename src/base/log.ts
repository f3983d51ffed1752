/** Defines the server's logging interface, which server/log/log.ts implements. */

import type { LoopRecords } from "./async/run_record.ts";

/** The endpoints outside the S3 API, including those that only cluster nodes serve. */
export type EndpointName =
  | typeof POLLED[number]
  | "Scrub"
  | "Rekey"
  | "Repair"
  | "Testing"
  | "ListFolders"
  | "Permissions"
  | "PublicAccess"
  | "Consequences"
  | "Replication"
  | "ChangeCache"
  | "Restore"
  | "Move"
  | "Address"
  | "DownloadZip"
  | "Share"
  | "Ping"
  | "Peers"
  | "Providers"
  | "ConfirmCluster"
  | "AddUsers"
  | "RemoveNode"
  | "SafeToStop";

/** The endpoints that load balancers, Prometheus and the console poll every few seconds. */
const POLLED = ["Health", "Metrics", "Status", "RecentLog", "History", "CacheStats"] as const;
export const POLLED_ENDPOINTS: readonly (string | undefined)[] = POLLED;

/** The log record of one request. It omits query and header values, which may be secret. */
export interface RequestRecord {
  readonly requestId: string;
  /** The arrival time, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  readonly method: string;
  /**
   * The name of the S3 operation (implemented or not) or admin endpoint, from a fixed set. This
   * field, `bucket` and `key` are undefined if the request failed before they were determined.
   */
  readonly operation: string | undefined;
  readonly bucket: string | undefined;
  readonly key: string | undefined;
  /** The caller's access key, or undefined if the caller is anonymous or failed to authenticate. */
  readonly accessKeyId: string | undefined;
  /** The IAM user or role behind the access key. */
  readonly userName?: string | undefined;
  /** The name under which the statistics count the request, if it is not the access key. */
  readonly keyGroup?: "(temporary)" | "(administrator)" | undefined;
  /** The unverified access key named by a request that failed authentication. */
  readonly claimedKeyId?: string;
  /** The remote IP address of the connection, which may belong to a proxy. */
  readonly clientAddress: string;
  /** Whether the request's headers name the console as its origin. A client can forge them. */
  readonly isConsole?: boolean;
  readonly status: number;
  /** The S3 error code, if the response is an error. */
  readonly errorCode: string | undefined;
  /**
   * Details that the error code omits: the unsupported header, parameter or subresource for a 501
   * or 405, the cause of a 403, or the keys that DeleteObjects refused.
   */
  readonly reason?: string | undefined;
  /** The message of an error that is the server's own fault. Only the status shows it. */
  readonly failure?: string;
  /** The keys that DeleteObjects deleted. */
  readonly deletedKeys?: readonly string[] | undefined;
  /** The declared length of the request body, if it has one. */
  readonly receivedBytes: number | undefined;
  /** The length of the response body, or undefined for a stream of unknown length. */
  readonly sentBytes: number | undefined;
  /** Whether the response is a range after the first byte, as in a parallel download. */
  readonly isLaterRange?: boolean;
  /** Whether a cache refused the request for its credentials, its size or its form. */
  readonly isCacheRefusal?: boolean;
  /** The time until the response headers were ready. It excludes sending the body. */
  readonly durationMs: number;
}

export interface Log {
  /** The outcomes of the background loops, if this log belongs to a server. */
  readonly loops?: LoopRecords | undefined;
  request(record: RequestRecord): void;
  /** Reports that a request has succeeded, which was logged before its outcome was known. */
  lateSuccess?(record: RequestRecord): void;
  /**
   * Logs one line about a completed operator action, such as a reload. It must contain no secrets.
   */
  notice(text: string): void;
  /** Logs one line about an internal error that is hidden from clients, such as a disk failure. */
  fault(requestId: string, cause: unknown): void;
}

export const silentLog: Log = { request: () => {}, notice: () => {}, fault: () => {} };
