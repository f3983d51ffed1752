/** Calls the server's admin endpoints. Each function throws ServerError if access is refused. */

import type { Client } from "./client.ts";

export interface NodeStatus {
  readonly id: string;
  readonly address: string;
  readonly zone?: string;
  readonly state: string;
  readonly silentSeconds: number;
  /** The number of copies that the node lacks, or null while the node is unreachable. */
  readonly missingCopies: number | null;
  readonly rejection?: string;
  readonly freeBytes: number | null;
}

export interface JobStatus {
  readonly name: string;
  readonly lastRun: string | null;
  readonly backlog: number;
  readonly lastError: { readonly time: string; readonly message: string } | null;
}

export interface PassStatus {
  readonly bytes: number;
  readonly found: number;
}

export interface ScrubStatus {
  readonly running: (PassStatus & { readonly percent: number }) | null;
  readonly lastPass: (PassStatus & { readonly ended: string }) | null;
  readonly nextPass: string | null;
  readonly damagedCount: number;
  readonly repairedCount: number;
  /** The first of the damaged objects. */
  readonly damaged: readonly {
    readonly bucket: string;
    readonly key: string;
    readonly versionId: string | null;
    readonly found: string;
    readonly reason: string;
    readonly repairError: string | null;
  }[];
}

/** The request rates per second in the interval that ends at `timeMs`. */
export interface HistoryPoint {
  readonly timeMs: number;
  readonly requests: number;
  readonly refused: number;
  readonly failed: number;
  readonly receivedBytes: number;
  readonly sentBytes: number;
  readonly medianMs: number | null;
  readonly slowMs: number | null;
}

export interface ServerStatus {
  readonly version: string;
  readonly buckets?: number;
  readonly objects?: number;
  readonly bytes?: number;
  readonly olderVersions?: number;
  readonly olderBytes?: number;
  readonly freeBytes?: number;
  readonly totalBytes?: number;
  readonly jobs?: readonly JobStatus[];
  readonly scrub?: ScrubStatus;
  /** Present while existing files are being indexed. */
  readonly indexing?: { readonly filesAdded: number; readonly foldersLeft: number };
  /** The id of the cluster node that answers. */
  readonly nodeId?: string;
  /** The cluster's nodes. Absent on a standalone server. */
  readonly nodes?: readonly NodeStatus[];
  /** Descriptions of the problems that need the operator's attention. */
  readonly problems: readonly string[];
}

/** An access log entry or a server message. */
export type LogLine =
  | {
    readonly time: string;
    readonly operation: string;
    readonly target: string;
    readonly status: number;
    readonly durationMs: number;
    readonly user: string | null;
    readonly address: string;
    readonly error: string | null;
    readonly reason: string | null;
    readonly isConsole: boolean;
  }
  | { readonly time: string; readonly text: string; readonly isFault: boolean };

export interface RecentLog {
  /** The value to pass as `after` in the next call to `readLog`. */
  readonly count: number;
  readonly lines: readonly LogLine[];
}

export async function readStatus(client: Client, signal: AbortSignal): Promise<ServerStatus> {
  return await (await client.send({ path: "/_zs3/status", signal })).json();
}

export async function readHistory(client: Client, signal: AbortSignal): Promise<HistoryPoint[]> {
  return (await (await client.send({ path: "/_zs3/history", signal })).json()).points;
}

export async function readLog(
  client: Client,
  after: number,
  signal: AbortSignal,
): Promise<RecentLog> {
  return await (await client.send({ path: "/_zs3/log", query: { after }, signal })).json();
}

/** Starts a scrub pass. Returns false if one is already running. */
export async function startScrub(client: Client): Promise<boolean> {
  const headers = { "x-zs3-command": "1" };
  return (await (await client.send({ method: "POST", path: "/_zs3/scrub", headers })).json()).isNew;
}
