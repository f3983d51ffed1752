/**
 * The endpoints under `/_zs3/restore`. A restore stops when its client disconnects, and repeating
 * the request resumes it, so the server keeps no job state.
 */

import { invalidArgument, messageOf } from "../../base/errors.ts";
import { oneLine } from "../../base/one_line.ts";
import type {
  Emit,
  FolderRequest,
  RestoreEvent,
} from "../../jobs/restore/plan/restore_contract.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { canonicalQueryText } from "../auth/uri_encoding.ts";
import type { Fields } from "../protocol/json_fields.ts";
import { Reply, type ReplyHeaders } from "../protocol/reply.ts";
import { type AdminRequest, readCommandBody } from "./admin_request.ts";
import type { OperatorView } from "./operator_endpoints.ts";

/** The interval of the empty lines that keep clients and proxies from timing out. */
const KEEP_ALIVE_MS = 10_000;
const DATE_MS_MAX = 8.64e15;
const PREVIEW_TYPE = /^(?:(?:image|audio|video)\/[\w.+-]+|application\/pdf)$/;

export async function run(view: OperatorView, request: AdminRequest): Promise<Reply> {
  const parsed = parseRequest(await readCommandBody(request));
  return streamEvents(async (emit) => ({ kind: "done", report: await view.restore(parsed, emit) }));
}

export async function list(view: OperatorView, request: AdminRequest): Promise<Reply> {
  const fields = await readCommandBody(request);
  const [place, depth] = [parsePlace(fields), fields.string("depth")];
  const atMs = fields.integer("atMs", 0, DATE_MS_MAX);
  fields.refuseOthers();
  if ((depth !== "file" || place.path === "") && depth !== "level" && depth !== "all") {
    throw invalidArgument("depth must be level or all, or file with a path.");
  }
  return streamEvents(async (emit) => {
    await view.listPast({ ...place, depth, atMs }, emit);
    return { kind: "listed" };
  });
}

/** Answers with the content of a state that only a copy has. */
export function read(
  view: OperatorView,
  { raw, info: { completed }, services: { log } }: AdminRequest,
): Promise<Reply> {
  const query = Object.fromEntries(new URL(raw.url).searchParams);
  const { bucket = "", key = "", stateId = "", "response-content-type": type = "" } = query;
  if (!isOperatorBucketName(bucket) || !isKey(key)) {
    throw invalidArgument("The parameters bucket and key must name an object.");
  }
  const reply = Promise.withResolvers<Reply>();
  view.readPast({ bucket, key, stateId }, async (info, body) => {
    const chunks = (async function* () {
      yield* body as AsyncIterable<Uint8Array<ArrayBuffer>>;
    })();
    // Until the first chunk has arrived, a failure can still become an error response.
    const first = await chunks.next();
    const stream = ReadableStream.from((async function* () {
      if (!first.done) yield first.value;
      try {
        yield* chunks;
      } catch (error) {
        // The body ends before its Content-Length, which tells the client that it is incomplete.
        log.notice(oneLine(`a download of ${bucket}/${key} was cut short: ${messageOf(error)}`));
      }
    })());
    const headers = contentHeaders(info, type);
    reply.resolve(new Reply(raw.method === "HEAD" ? null : stream, { headers }));
    await completed.finally(() => chunks.return()).catch(() => {});
  }).catch(reply.reject);
  return reply.promise;
}

/** Returns the directory of each bucket, so that the command can accept the path of a file. */
export async function listDirectories(view: OperatorView, request: AdminRequest): Promise<object> {
  const names = (await request.services.store.listBuckets()).map(({ name }) => name);
  return Object.fromEntries(names.map((name) => [name, view.findDirectory(name)]));
}

/** Uses no header from the copy. Only a PDF can be a document, and its viewer refuses a sandbox. */
function contentHeaders({ key, size, modifiedMs }: ObjectInfo, type: string): ReplyHeaders {
  const name = canonicalQueryText(encodeURIComponent(key.replace(/^.*\/(?=.)/, "")));
  return {
    "content-type": PREVIEW_TYPE.test(type) ? type : "application/octet-stream",
    "content-length": String(size),
    "last-modified": new Date(modifiedMs).toUTCString(),
    "cache-control": "no-store",
    "x-content-type-options": "nosniff",
    ...(type !== "application/pdf" && {
      "content-disposition": `attachment; filename*=UTF-8''${name}`,
      "content-security-policy": "sandbox allow-downloads",
    }),
  };
}

/** Answers with one event per line. `work` returns the last event. */
function streamEvents(work: (emit: Emit) => Promise<RestoreEvent>): Reply {
  const { readable, writable } = new TextEncoderStream();
  const writer = writable.getWriter();
  const emit: Emit = (event) => writer.write(`${JSON.stringify(event)}\n`);
  // A write fails only if the client has disconnected.
  const ignore = (): void => {};
  const timer = setInterval(() => writer.write("\n").catch(ignore), KEEP_ALIVE_MS);
  work(emit).finally(() => clearInterval(timer)).then(
    emit,
    (error) => emit({ kind: "error", message: messageOf(error) }),
  ).then(() => writer.close()).catch(ignore);
  const headers = { "content-type": "application/x-ndjson", "cache-control": "no-store" };
  return new Reply(readable, { headers });
}

function parseRequest(fields: Fields): FolderRequest {
  const request = {
    ...parsePlace(fields),
    atMs: fields.integer("atMs", 0, DATE_MS_MAX),
    removes: fields.boolean("removes"),
    isDryRun: fields.boolean("isDryRun") ?? false,
    isDownload: fields.boolean("isDownload") ?? false,
    resumeAt: fields.string("resumeAt"),
  };
  fields.refuseOthers();
  const { atMs, removes, resumeAt, isDownload } = request;
  if (resumeAt !== undefined && !isDownload) throw invalidArgument("resumeAt needs isDownload.");
  if (!removes || (atMs !== undefined && !isDownload)) return request;
  throw invalidArgument("removes needs atMs, and cannot be combined with isDownload.");
}

function parsePlace(fields: Fields): Pick<FolderRequest, "bucket" | "path" | "targetId"> {
  const [bucket = "", path = ""] = [fields.string("bucket"), fields.string("path")];
  const place = { bucket, path, targetId: fields.string("targetId") };
  if (isOperatorBucketName(bucket) && (path === "" || isKey(path))) return place;
  throw invalidArgument("bucket and path must name a bucket, a folder or an object.");
}
