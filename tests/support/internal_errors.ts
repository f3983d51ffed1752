/**
 * Fails a test if one of its servers has answered 500 or has logged an exception, unless the test
 * has declared that with `expectFaults`. A client that retries would otherwise hide the error.
 *
 * The runner preloads this file. It watches the log of every server in the test's own process, and
 * `ChildOutput` passes it the log of every child process. In the test's own process, a lookup on
 * an extra disk also throws unless it runs within `look`.
 */

import { findDisk } from "../../src/base/disk/disk.ts";
import { directLookups } from "../../src/base/disk/remote_calls.ts";
import type { Log } from "../../src/base/log.ts";
import { lineLog } from "../../src/server/log/log.ts";
import { ServerMetrics } from "../../src/server/metrics/server_metrics.ts";

/** The lines of a response with status 500, in the text and JSON formats. */
const STATUS_500 =
  /^\d{4}-\S+Z \S+ (?:(?:"(?:[^"\\]|\\.)*"|\S+) ){3}500 |^\{"time":.*,"status":500,/;
/** A fault with an error's name or a stack trace. Other faults are warnings for the operator. */
const EXCEPTION = /^(?:\d{4}-\S+Z \S+ fault: |\{"time":.*,"fault":")(?:\[?\w*Error\b|.* \| at )/;
const REPORTED_LINES_MAX = 10;

/** The response to a read of an object that the test has damaged. */
export const DAMAGED_READ = /\b(?:GetObject|CopyObject|UploadPartCopy)\b.*InternalError/;
/** A shortage of file descriptors. Deno's APIs capitalize the phrase, and Node's do not. */
export const NO_DESCRIPTORS = /too many open files/i;

let seen: string[] = [];
let expected: RegExp[] = [];

/**
 * Declares that the running test injects a fault whose log lines match one of `patterns`. The line
 * of a response contains `500 InternalError`.
 */
export function expectFaults(...patterns: readonly RegExp[]): void {
  expected.push(...patterns);
}

/** Records a line of a server's log if it reports an exception or a response with status 500. */
export function watchLogLine(line: string): void {
  if (STATUS_500.test(line) || EXCEPTION.test(line)) seen.push(line);
}

/** Wraps the log of a server in this process, so that its internal errors are recorded. */
export function watchLog(log: Log): Log {
  const lines = lineLog("text", watchLogLine);
  return {
    ...log,
    request(record) {
      if (record.status === 500) lines.request(record);
      log.request(record);
    },
    fault(requestId, cause) {
      lines.fault(requestId, cause);
      log.fault(requestId, cause);
    },
  };
}

/** Throws if an undeclared error was recorded since the last call, and starts a new record. */
export function assertNoInternalErrors(): void {
  const unexpected = seen.filter((line) => !expected.some((pattern) => pattern.test(line)));
  seen = [];
  expected = [];
  if (unexpected.length === 0) return;
  throw new Error(
    `a server logged ${unexpected.length} internal errors; if the test injects them, declare ` +
      `them with expectFaults:\n${unexpected.slice(0, REPORTED_LINES_MAX).join("\n")}`,
  );
}

// Every log that `createServerLog` returns passes through this method, whatever its settings.
const { counting } = ServerMetrics.prototype;
ServerMetrics.prototype.counting = function (log) {
  return watchLog(counting.call(this, log));
};

directLookups.onCall = (name, [path]) => {
  // On a busy machine, any disk counts as an extra one until its device is known.
  if (findDisk(String(path))?.device === undefined) return;
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 30;
  const error = new TypeError(`${name} of ${path} needs look, because it is on an extra disk`);
  Error.stackTraceLimit = stackTraceLimit;
  // These may block, because outside the tests a command has its own process and a mirror its
  // thread.
  if (/\/src\/(cli|copies\/replication\/mirror)\//.test(String(error.stack))) return;
  seen.push(String(error.stack)); // Callers such as `Files.stat` take an error for a missing file.
  throw error;
};

// Scripts and benchmarks that share the helpers have no test hooks.
Deno.test.afterEach?.(assertNoInternalErrors);
Deno.test.afterAll?.(assertNoInternalErrors);
