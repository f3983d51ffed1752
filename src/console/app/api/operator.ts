/** Calls the server's admin endpoints. Each function throws ServerError if access is refused. */

import type { LogPage } from "../../../api/admin/recent_log.ts";
import type { HistoryPoint, Status } from "../../../api/admin/status.ts";
import type { Client } from "./client.ts";

export async function readStatus(client: Client, signal: AbortSignal): Promise<Status> {
  return await (await client.send({ path: "/_zs3/status", signal })).json();
}

export async function readHistory(client: Client, signal: AbortSignal): Promise<HistoryPoint[]> {
  return (await (await client.send({ path: "/_zs3/history", signal })).json()).points;
}

export async function readLog(
  client: Client,
  after: number,
  signal: AbortSignal,
): Promise<LogPage> {
  return await (await client.send({ path: "/_zs3/log", query: { after }, signal })).json();
}

/** Starts a scrub pass. Returns false if one is already running. */
export async function startScrub(client: Client): Promise<boolean> {
  const headers = { "x-zs3-command": "1" };
  return (await (await client.send({ method: "POST", path: "/_zs3/scrub", headers })).json()).isNew;
}
