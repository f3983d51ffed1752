/** The log of one server thread. It also feeds the metrics and detects a descriptor shortage. */

import { DescriptorShortage } from "../../base/http/descriptor_shortage.ts";
import { type Log, silentLog } from "../../base/log.ts";
import { LoopRecords } from "../../base/async/run_record.ts";
import { systemClock } from "../../base/async/clock.ts";
import type { Config } from "../config/config.ts";
import { lineLog } from "./log.ts";
import { ServerMetrics } from "../metrics/server_metrics.ts";

export interface ServerLog extends Log {
  readonly loops: LoopRecords;
  readonly metrics: ServerMetrics;
  readonly shortage: DescriptorShortage;
  /** Writes lines that a worker has already formatted. */
  readonly write: (lines: string) => void;
}

export function createServerLog(config: Config, write: ServerLog["write"]): ServerLog {
  const metrics = new ServerMetrics();
  const shortage = new DescriptorShortage();
  const lines = lineLog(config.log, write, config.logLevel);
  const shown = config.minio?.isAnonymous ? anonymize(lines) : lines;
  const loops = new LoopRecords(systemClock);
  return { ...metrics.counting(shortage.watching(shown)), metrics, shortage, loops, write };
}

/** Omits requests, notices and error messages, which may name buckets, objects and clients. */
function anonymize(log: Log): Log {
  return {
    ...silentLog,
    fault(requestId, cause) {
      const type = cause instanceof Error ? cause.name : "Error";
      log.fault(requestId, `${type} (--anonymous hides the details)`);
    },
  };
}
