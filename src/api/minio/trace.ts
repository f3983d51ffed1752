/**
 * Answers `mc admin trace` with the records of the console's latest requests, as JSON lines. mc
 * applies most filters itself. See https://pkg.go.dev/github.com/minio/madmin-go/v3#TraceInfo
 */

import { sleep, systemTimers } from "../../base/async/timers.ts";
import { S3Error } from "../../base/errors.ts";
import { findQuery } from "../../base/http/incoming_request.ts";
import { LIMITS } from "../../base/limits.ts";
import type { RequestRecord } from "../../base/log.ts";
import { memoryFor } from "../../base/memory.ts";
import { oneLine } from "../../base/one_line.ts";
import type { LogFollower } from "../admin/recent_log.ts";
import { findToken, requireCredentials } from "../auth/authenticate.ts";
import { errorMessage, toS3Error } from "../protocol/error_reply.ts";
import { Reply } from "../protocol/reply.ts";
import { type AdminCall, invalidAdminArgument } from "./call.ts";

const POLL_MS = 100;
const TRACES_MAX = 8;
/** madmin's types of records. mc prints a free message only for the type `bootstrap`. */
const TYPES = { s3: 1 << 2, internal: 1 << 3, bootstrap: 1 << 12 } as const;
const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  µs: 1e-3,
  us: 1e-3,
  ms: 1,
  s: 1e3,
  m: 6e4,
  h: 36e5,
};

/** Returns a refusal as the only record, because mc discards this call's error responses. */
export async function trace(call: AdminCall): Promise<unknown> {
  const { request, operator, services: { log } } = call;
  const isWanted = findFilter(call);
  if (isWanted === undefined || operator === undefined) {
    return notice("zs3 does not support this trace. `mc admin trace` shows its requests.");
  }
  const confirm = watchAccess(call);
  const { followers } = await operator.findRecent();
  if (followers.size >= TRACES_MAX) return notice(`zs3 allows ${TRACES_MAX} traces at a time.`);
  const backlog = new Backlog(isWanted, request.headers.get("host") ?? "");
  followers.add(backlog);
  const encoder = new TextEncoder();
  const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
    async pull(controller) {
      await sleep(systemTimers, POLL_MS);
      const text = await operator.findRecent().then(confirm).then(() => backlog.take(), (error) => {
        backlog.end();
        return jsonLine(notice(errorMessage(toS3Error(error, request.id, log))));
      });
      if (!followers.has(backlog)) return; // The client has disconnected.
      // A space keeps proxies from closing the connection, and reveals a client that has gone.
      controller.enqueue(encoder.encode(text || " "));
      if (!backlog.hasEnded) return;
      followers.delete(backlog);
      controller.close();
    },
    cancel: () => void followers.delete(backlog),
  });
  return new Reply(body, {
    headers: { "content-type": "text/event-stream", "x-accel-buffering": "no" },
  });
}

/** The formatted lines that a client has not read yet. Lines beyond the limit are only counted. */
class Backlog implements LogFollower {
  hasEnded = false;
  readonly #isWanted: (record: RequestRecord) => boolean;
  readonly #host: string;
  #text = "";
  #lost = 0;

  constructor(isWanted: (record: RequestRecord) => boolean, host: string) {
    this.#isWanted = isWanted;
    this.#host = host;
  }

  readonly receive: LogFollower["receive"] = (lines, lost) => {
    this.#lost += lost;
    for (const line of lines.toSorted((a, b) => a.timeMs - b.timeMs)) {
      if ("text" in line || !this.#isWanted(line)) continue;
      if (this.#text.length > memoryFor("traces") / TRACES_MAX) this.#lost++;
      else this.#text += jsonLine(describe(line, this.#host));
    }
  };

  end(): void {
    this.hasEnded = true;
  }

  take(): string {
    const text = this.#text;
    const lost = this.#lost;
    this.#text = "";
    this.#lost = 0;
    return lost === 0 ? text : text + jsonLine(notice(`Lines lost by this trace: ${lost}`));
  }
}

/** Returns undefined if the client wants only types of records that zs3 does not have. */
function findFilter({ request }: AdminCall): ((record: RequestRecord) => boolean) | undefined {
  const isSet = (name: string) => findQuery(request, name) === "true";
  const types = { s3: isSet("s3") || isSet("all"), internal: isSet("internal") || isSet("all") };
  if (!types.s3 && !types.internal) return undefined;
  const statusMin = isSet("err") ? 400 : 0;
  const durationMsMin = parseGoDurationMs(findQuery(request, "threshold") ?? "");
  return (record) =>
    types[typeOf(record)] && record.status >= statusMin && record.durationMs >= durationMsMin;
}

function parseGoDurationMs(text: string): number {
  const parts = [...text.matchAll(/([\d.]+)([^\d.]+)|.+/gs)];
  const ms = parts.reduce((sum, [, n, unit = ""]) => sum + Number(n) * Number(UNIT_MS[unit]), 0);
  if (Number.isNaN(ms)) {
    throw invalidAdminArgument("The threshold must be a duration, such as 5ms.");
  }
  return ms;
}

/** Returns a function that rejects once the caller has lost its credentials or its permission. */
function watchAccess({ request, caller, services, confirm }: AdminCall): () => Promise<void> {
  const identify = () =>
    requireCredentials(services.keyring, caller.accessKeyId, findToken(request));
  const before = identify();
  return async () => {
    const { secretKey, role } = identify();
    if (secretKey !== before.secretKey || role !== before.role) throw new S3Error("AccessDenied");
    request.effort.left = LIMITS.policyStepsMax; // One budget for all checks would soon run out.
    await confirm();
  };
}

function typeOf({ operation }: RequestRecord): "s3" | "internal" {
  return operation?.startsWith("Minio") ? "internal" : "s3";
}

/** Escapes the text from clients, because mc prints it to a terminal unchanged. */
function describe(record: RequestRecord, nodename: string): object {
  const { timeMs, durationMs, method, bucket, key, errorCode: error, reason, requestId } = record;
  const time = new Date(timeMs);
  const path = oneLine(`/${bucket ?? ""}${key === undefined ? "" : `/${key}`}`);
  const dur = Math.round(durationMs * 1e6);
  const inputbytes = record.receivedBytes;
  const outputbytes = method === "HEAD" ? 0 : record.sentBytes;
  const user = record.userName ?? record.keyGroup ?? record.accessKeyId;
  const type = typeOf(record);
  // mc both filters by this field and prints it as `api`, so it cannot hold MinIO's name as well.
  const funcname = `${type}.${record.operation ?? "Unknown"}`;
  const custom = {
    requestId,
    user: user && oneLine(user),
    error,
    reason: reason && oneLine(reason),
  };
  const http = {
    request: { time, method, path, client: record.clientAddress },
    response: { time: new Date(timeMs + durationMs), statuscode: record.status },
    stats: { inputbytes, outputbytes, latency: dur, timetofirstbyte: dur },
  };
  return { type: TYPES[type], nodename, funcname, time, path, dur, error, custom, http };
}

/** Returns a record with a message. mc's size filters crash on a record without `http`. */
function notice(msg: string): object {
  return { type: TYPES.bootstrap, time: new Date(), msg: oneLine(msg), http: {} };
}

function jsonLine(value: object): string {
  return `${JSON.stringify(value)}\n`;
}
