/** The remote cache of Turborepo, as its client in crates/turborepo-api-client uses it. */

import { STATUS_CODE } from "@std/http/status";
import { invalidArgument } from "../../base/errors.ts";
import { errorMessage } from "../protocol/error_reply.ts";
import { Reply, type ReplyHeaders } from "../protocol/reply.ts";
import { authorizeRead } from "../s3/authorize.ts";
import type { OwnOperation, Protocol } from "./protocol.ts";

const DURATION = "x-artifact-duration";

export const TURBOREPO: Protocol = {
  // A dry run first posts a query for many artifacts. It falls back to HEAD when that is refused.
  keys: /(?:^|\/)v8\/artifacts(?:\/[^/]+)?$/,
  // The bucket identifies the team.
  ignoredParameters: ["teamId", "slug"],
  storedHeaders: [DURATION, "x-artifact-tag", "x-artifact-sha", "x-artifact-dirty-hash"],
  findOwnOperation(method, key) {
    if (method === "OPTIONS") return PREFLIGHT;
    if (method === "GET" && key.endsWith("/status")) return STATUS;
    return method === "POST" && key.endsWith("/events") ? EVENTS : undefined;
  },
  prepareWrite(headers) {
    // The client cannot read an entry whose duration is not an unsigned integer.
    if (/^\d{1,19}$/.test(headers.get(DURATION) ?? "0")) return;
    throw invalidArgument(`${DURATION} must be a number of milliseconds.`, DURATION);
  },
  formatError(error, status) {
    const code = status === STATUS_CODE.Forbidden ? "forbidden" : error.code;
    const fields = { code, message: errorMessage(error) };
    // The specification has the fields at the top level, but the client reads `error`.
    return json({ ...fields, error: fields });
  },
};

const STATUS = constantOperation("CacheStatus", { status: "enabled" });
/** The client's report of its hits and misses is discarded, because the server counts them. */
const EVENTS = constantOperation("CacheEvents", {});
/** With `--preflight`, the client sends its token only if this reply allows the header. */
const PREFLIGHT = constantOperation("CachePreflight", {}, {
  "access-control-allow-headers": "Authorization",
});

/** Returns an operation that answers with `value` if the caller may read the cache's entries. */
function constantOperation(name: string, value: object, headers?: ReplyHeaders): OwnOperation {
  return {
    name,
    async handler(call) {
      await authorizeRead(call, call.operation);
      return json(value, headers);
    },
  };
}

function json(value: object, headers?: ReplyHeaders): Reply {
  return new Reply(JSON.stringify(value), {
    headers: { ...headers, "content-type": "application/json" },
  });
}
