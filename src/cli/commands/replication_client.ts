/** Calls the replication endpoints of a running server. */

import type { ReplicationOverview } from "../../copies/replication/reports.ts";
import type { KeptPast } from "../../copies/replication/setup/removed_past.ts";
import type { Config } from "../../server/config/config.ts";
import { callAdminEndpoint } from "./admin_client.ts";

export interface Overview extends ReplicationOverview {
  /** The past that removed targets have left at the URL that the request names. */
  readonly removedPast?: KeptPast | undefined;
}

/**
 * One batch of `verify` may read a very large object, and `erase` visits every file of the folder
 * in every copy.
 */
export const SLOW_TIMEOUT_MS = 6 * 3_600_000;
const SLOW_PATHS = ["/verify", "/prune", "/accept-losses", "/erase"];

/** Fills in the fields that the report of one bucket lacks. */
export async function readOverview(config: Config, url?: string): Promise<Overview> {
  type Response = Pick<Overview, "targets"> & Partial<Overview>;
  const response = await call<Response>(config, "GET", "", { id: url });
  const problems = response.targets.flatMap(({ problems }) => problems);
  return { serverTargets: [], bucketsWithoutTarget: [], problems, problemDetails: [], ...response };
}

/** Calls an endpoint for the bucket that the command names, if it names one. */
export async function call<Response>(
  config: Config,
  method: "GET" | "POST",
  path: string,
  parameters: Readonly<Record<string, string | undefined>>,
  body?: object,
  timeoutMs: number | undefined = SLOW_PATHS.includes(path) ? SLOW_TIMEOUT_MS : undefined,
): Promise<Response> {
  const all = config.wholeServer && method === "POST" ? "true" : undefined;
  const query = Object.entries({ bucket: config.operands[1], all, ...parameters })
    .flatMap(([name, value]) => value === undefined ? [] : `${name}=${encodeURIComponent(value)}`);
  const target = `/_zs3/replication${path}?${query.join("&")}`;
  return await callAdminEndpoint<Response>(config, method, target, JSON.stringify(body), timeoutMs);
}
