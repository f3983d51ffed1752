import {
  CLOSE_REASONS,
  type ConnectionCounts,
  readCount,
} from "../../base/http/connection_counts.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";

/** Adds the metrics of the node listener. `Deno.serve` does not report its connections. */
export function exposeConnections(metrics: Exposition, counts: ConnectionCounts): void {
  metrics.gauge("zs3_connections", "Number of open client connections.", readCount(counts.open));
  metrics.counter(
    "zs3_connections_accepted_total",
    "Number of client connections accepted.",
    readCount(counts.accepted),
  );
  metrics.counter(
    "zs3_connections_closed_total",
    "Number of connections that the server closed, by reason: a timeout (head, idle, reply) or the connection limit (full).",
    CLOSE_REASONS.map((reason) => [{ reason }, readCount(counts[reason])]),
  );
}
