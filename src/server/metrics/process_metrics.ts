/** The version, start time and memory metrics of the process. */

import { VERSION } from "../../base/version.ts";
import type { Exposition } from "../../base/metrics/exposition.ts";

export function exposeProcess(metrics: Exposition, startedMs: number): void {
  const { rss, heapUsed, external } = Deno.memoryUsage();
  metrics.gauge("zs3_info", "Always 1. The version label gives the running version of zs3.", [[{
    version: VERSION,
  }, 1]]);
  metrics.gauge(
    "process_start_time_seconds",
    "Start time of the process in seconds since the Unix epoch.",
    startedMs / 1000,
  );
  metrics.gauge(
    "process_resident_memory_bytes",
    "Resident memory size of the process in bytes.",
    rss,
  );
  metrics.gauge(
    "zs3_heap_bytes",
    "Bytes in use on the JavaScript heap of the main thread.",
    heapUsed,
  );
  metrics.gauge(
    "zs3_buffer_bytes",
    "Bytes of buffers that the main thread holds outside the JavaScript heap.",
    external,
  );
}

export function exposeCertificate(metrics: Exposition, expiryMs: number | undefined): void {
  metrics.gauge(
    "zs3_certificate_expiry_time_seconds",
    "Unix time at which the first certificate of the TLS chain in use expires. Absent without TLS.",
    expiryMs && expiryMs / 1000,
  );
}

export function exposeProblems(metrics: Exposition, count: number | undefined): void {
  metrics.gauge(
    "zs3_problems",
    "Number of problems that zs3 status reports. Absent if the status cannot be determined.",
    count,
  );
}
