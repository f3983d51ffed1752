import {
  CLOSE_REASONS,
  type ConnectionCounts,
  readCount,
} from "../../base/http/connection_counts.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";
import { exposeValues } from "./descriptions.ts";

/** Adds the metrics of the node listener. `Deno.serve` does not report its connections. */
export function exposeConnections(metrics: Exposition, counts: ConnectionCounts): void {
  const closed = CLOSE_REASONS.map((reason) => [{ reason }, readCount(counts[reason])] as const);
  exposeValues(metrics, {
    zs3_connections: readCount(counts.open),
    zs3_connections_accepted_total: readCount(counts.accepted),
    zs3_connections_closed_total: closed,
  });
}
