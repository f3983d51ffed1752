/**
 * `POST /_zs3/restore`. The response has one `RestoreEvent` per line. The restore stops when its
 * client disconnects, and repeating the request resumes it, so the server keeps no job state.
 */

import { messageOf } from "../../base/errors.ts";
import type { Emit, FolderRequest } from "../../jobs/restore/restore_contract.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import { invalidArgument } from "../protocol/invalid_argument.ts";
import type { Fields } from "../protocol/json_fields.ts";
import { Reply } from "../protocol/reply.ts";
import { type AdminRequest, readCommandBody } from "./admin_request.ts";
import type { OperatorView } from "./operator_endpoints.ts";

/** The interval of the empty lines that keep clients and proxies from timing out. */
const KEEP_ALIVE_MS = 10_000;
const DATE_MS_MAX = 8.64e15;

export async function answerRestore(view: OperatorView, request: AdminRequest): Promise<Reply> {
  const parsed = parseRequest(await readCommandBody(request));
  const { readable, writable } = new TextEncoderStream();
  const writer = writable.getWriter();
  const emit: Emit = (event) => writer.write(`${JSON.stringify(event)}\n`);
  // A write fails only if the client has disconnected.
  const ignore = (): void => {};
  const timer = setInterval(() => writer.write("\n").catch(ignore), KEEP_ALIVE_MS);
  view.restore(parsed, emit).finally(() => clearInterval(timer)).then(
    (report) => emit({ kind: "done", report }),
    (error) => emit({ kind: "error", message: messageOf(error) }),
  ).then(() => writer.close()).catch(ignore);
  const headers = { "content-type": "application/x-ndjson", "cache-control": "no-store" };
  return new Reply(readable, { headers });
}

function parseRequest(fields: Fields): FolderRequest {
  const request = {
    bucket: fields.string("bucket") ?? "",
    path: fields.string("path") ?? "",
    atMs: fields.integer("atMs", 0, DATE_MS_MAX),
    targetId: fields.string("targetId"),
    isDryRun: fields.boolean("isDryRun") ?? false,
    isDownload: fields.boolean("isDownload") ?? false,
    resumeAt: fields.string("resumeAt"),
  };
  fields.refuseOthers();
  const { bucket, path, resumeAt, isDownload } = request;
  if (resumeAt !== undefined && !isDownload) throw invalidArgument("resumeAt needs isDownload.");
  if (isOperatorBucketName(bucket) && (path === "" || isKey(path))) return request;
  throw invalidArgument("bucket and path must name a bucket, a folder or an object.");
}
