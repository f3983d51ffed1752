import { afterExcludingPauses, systemTimers } from "../../base/async/timers.ts";
import type { HttpPort } from "../../base/http/http_port.ts";
import type { RequestGate } from "../../api/admission/request_gate.ts";

/**
 * Waits for the requests in flight, including those of `others`, and returns whether all finished.
 * The timeout `drainMsMax` counts only the time during which this process runs.
 *
 * The port is closed afterwards, because shutting down Deno's HTTP server aborts the request bodies
 * that are still being received (2.9.6).
 */
export async function drain(
  server: Pick<HttpPort, "shutdown">,
  gate: RequestGate,
  drainMsMax: number,
  others?: { stop(): Promise<void> },
): Promise<boolean> {
  const late = Promise.withResolvers<false>();
  const cancel = afterExcludingPauses(systemTimers, drainMsMax, () => late.resolve(false));
  const ended = Promise.all([gate.close().then(() => server.shutdown()), others?.stop()])
    .then(() => true);
  return await Promise.race([ended, late.promise]).finally(cancel);
}
