/** The endpoints that list and read the past. `authorizePast` decides what a caller gets. */

import { Batches } from "../../base/async/batches.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import { invalidArgument, messageOf, S3Error } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { memoryFor } from "../../base/memory.ts";
import { oneLine } from "../../base/one_line.ts";
import type { MomentsEvent } from "../../copies/restore/moments.ts";
import type { PastAccess } from "../../copies/restore/past_access.ts";
import type { FolderRequest, RestoreEvent } from "../../copies/restore/plan/restore_contract.ts";
import { requireBucket } from "../../store/find_object.ts";
import { isKey, isOperatorBucketName } from "../../store/names.ts";
import type { ObjectInfo } from "../../store/object_store.ts";
import { findRule, targetsOf } from "../../store/rules/replication_targets.ts";
import type { Authentication } from "../auth/authenticate.ts";
import type { Caller } from "../auth/keyring.ts";
import { canonicalQueryText } from "../auth/uri_encoding.ts";
import type { Fields } from "../protocol/json_fields.ts";
import { Reply, type ReplyHeaders } from "../protocol/reply.ts";
import { FILE_TIME, formatFileTime } from "../s3/file_times.ts";
import { type AdminRequest, readCommandBody } from "./admin_request.ts";
import type { OperatorView } from "./operator_endpoints.ts";
import { authorizePast } from "./past_access.ts";

/** The response of `GET /_zs3/restore/reach`. */
export interface Reach {
  readonly hasCopies: boolean;
  /** The earliest time that a copy reaches. It is absent if none keeps a past. */
  readonly reachMs?: number | undefined;
  /** The longest time for which a copy keeps what is deleted at this path, or 0 if none does. */
  readonly keepMs?: number;
  /** Whether the caller sees the past of every key. */
  readonly isAdmin: boolean;
  /** The server's time, which selects the present state in a later restore. */
  readonly nowMs?: number;
}

export interface PastRequest extends AdminRequest {
  /** The limits for each user's requests and memory. */
  readonly state: {
    readonly users: { admit(caller: Caller, completed: Promise<void>): void };
    readonly memory: { take(bytes: number, caller: Caller, max: number): Promise<Disposable> };
  };
}

type Place = Pick<FolderRequest, "bucket" | "path" | "targetId">;

export const DATE_MS_MAX = 8.64e15;
/** The interval of the empty lines that keep clients and proxies from timing out. */
const KEEP_ALIVE_MS = 10_000;
const PREVIEW_TYPE = /^(?:(?:image|audio|video)\/[\w.+-]+|application\/pdf)$/;

export async function reach(request: PastRequest, signer: Authentication): Promise<Reach> {
  const { bucket = "", path = "" } = Object.fromEntries(new URL(request.raw.url).searchParams);
  const { isAdmin } = await admit(request, signer, checkPlace({ bucket, path }));
  const { settings } = await requireBucket(request.services.store, bucket);
  const hasCopies = targetsOf(settings).length > 0;
  const covering = targetsOf(settings).filter((target) => findRule(target, path) !== undefined);
  return {
    hasCopies,
    keepMs: Math.max(0, ...covering.map(({ keepMs = 0 }) => keepMs)),
    reachMs: hasCopies ? await findReachMs(request, bucket) : undefined,
    isAdmin,
    nowMs: request.services.clock.now(),
  };
}

export async function list(
  view: OperatorView,
  request: PastRequest,
  signer: Authentication,
): Promise<Reply> {
  const fields = await readCommandBody(request, signer);
  const place = parsePlace(fields);
  const depth = fields.string("depth");
  const atMs = fields.integer("atMs", 0, DATE_MS_MAX);
  fields.refuseOthers();
  if ((depth !== "file" || place.path === "") && depth !== "level" && depth !== "all") {
    throw invalidArgument("depth must be level or all, or file with a path.");
  }
  const access = await admit(request, signer, place);
  return streamEvents<RestoreEvent | MomentsEvent>(async (emit) => {
    await view.listPast({ ...place, depth, atMs }, access, emit);
    return { kind: "listed" };
  });
}

/** Answers with the moments at which a file, or a folder with its subfolders, changed. */
export async function listMoments(
  view: OperatorView,
  request: PastRequest,
  signer: Authentication,
): Promise<Reply> {
  const fields = await readCommandBody(request, signer);
  const place = parsePlace(fields);
  fields.refuseOthers();
  const access = await admit(request, signer, place);
  const { Moments } = await import("../../copies/restore/moments.ts");
  const { listDeletedEntries } = await import(
    "../../copies/replication/targets/deleted_entries.ts"
  );
  const reachMs = await findReachMs(request, place.bucket).catch(async (error) => {
    const deleted = access.isAdmin ? await listDeletedEntries(request.services.store) : [];
    if (!deleted.some(({ name }) => name === place.bucket)) throw error;
  });
  const moments = new Moments(reachMs ?? 0);
  const depth = /[^/]$/.test(place.path) ? "file" : "all";
  return streamEvents<RestoreEvent | MomentsEvent>(async (emit) => {
    let keys = 0;
    await view.listPast({ ...place, depth }, access, async (event) => {
      if (event.kind !== "history") return await emit(event);
      moments.add(event.states);
      // This throws if the client has left.
      if (++keys % LIMITS.listKeysMax === 0) await emit({ kind: "progress", bytes: 0, keys });
    });
    await emit({ kind: "moments", moments: moments.list() });
    return { kind: "listed" };
  });
}

const ADMIN_WAIT_MS = 60_000;
let adminMemory: Semaphore | undefined;

/** Reserves apart from the body memory, where no share would keep room for uploads. */
async function reserveForAdmin(bytes: number): Promise<Disposable | undefined> {
  if (bytes === 0) return undefined;
  adminMemory ??= new Semaphore(memoryFor("pastStates"));
  return await adminMemory.acquireUpTo(bytes, AbortSignal.timeout(ADMIN_WAIT_MS)).catch((cause) => {
    throw new S3Error("SlowDown", { cause });
  });
}

/** Answers with the content of a state that only a copy has. */
export async function read(
  view: OperatorView,
  request: PastRequest,
  signer: Authentication,
): Promise<Reply> {
  const { raw, info: { completed }, services: { log }, state: { memory } } = request;
  const query = Object.fromEntries(new URL(raw.url).searchParams);
  const { bucket = "", key = "", stateId = "", "response-content-type": type = "" } = query;
  if (!isOperatorBucketName(bucket) || !isKey(key)) {
    throw invalidArgument("The parameters bucket and key must name an object.");
  }
  const access = await admit(request, signer, { bucket, path: key });
  if (!await access.mayRead(key)) throw new S3Error("AccessDenied");
  const reply = Promise.withResolvers<Reply>();
  view.readPast({ bucket, key, stateId }, access, async (info, body, mtimeMs) => {
    // A state that can be previewed stays in memory until it is verified.
    const heldBytes = info.size > LIMITS.pastPreviewBytesMax ? 0 : info.size;
    using _reservation = access.isAdmin
      ? await reserveForAdmin(heldBytes)
      : await memory.take(heldBytes, signer.caller, heldBytes);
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
    const headers = { ...contentHeaders(key, info, type), [FILE_TIME]: formatFileTime(mtimeMs) };
    reply.resolve(new Reply(raw.method === "HEAD" ? null : stream, { headers }));
    await completed.finally(() => chunks.return()).catch(() => {});
  }).catch(reply.reject);
  return await reply.promise;
}

/** Counts the request against its user's limit, and authorizes it. */
async function admit(
  request: PastRequest,
  signer: Authentication,
  place: Place,
): Promise<PastAccess> {
  request.state.users.admit(signer.caller, request.info.completed);
  const access = await authorizePast(request, signer, place);
  if (place.targetId !== undefined && !access.isAdmin) throw new S3Error("AccessDenied");
  return access;
}

async function findReachMs({ services }: PastRequest, bucket: string): Promise<number | undefined> {
  const reports = await (await services.loadReplication?.())?.report(bucket) ?? [];
  const [time] = reports.flatMap(({ past }) => past?.reachesBackTo ?? []).sort();
  return time === undefined ? undefined : Date.parse(time);
}

/** Uses no header from the copy. Only a PDF can be a document, and its viewer refuses a sandbox. */
function contentHeaders(key: string, { size, modifiedMs }: ObjectInfo, type: string): ReplyHeaders {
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
export function streamEvents<Event>(
  work: (emit: (event: Event) => Promise<void>) => Promise<Event>,
): Reply {
  const { readable, writable } = new TextEncoderStream();
  const writer = writable.getWriter();
  // The events of concurrent keys share a write, which costs more than encoding one of them.
  const lines = new Batches<string, void>({
    run: (batch) => writer.write(batch.join("")).then(() => batch.map(() => {})),
    concurrency: 1,
    itemsMax: Infinity,
  });
  const emit = (event: unknown): Promise<void> => lines.add(`${JSON.stringify(event)}\n`);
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

export function parsePlace(fields: Fields): Place {
  const bucket = fields.string("bucket") ?? "";
  const path = fields.string("path") ?? "";
  return checkPlace({ bucket, path, targetId: fields.string("targetId") });
}

function checkPlace(place: Place): Place {
  if (isOperatorBucketName(place.bucket) && (place.path === "" || isKey(place.path))) return place;
  throw invalidArgument("bucket and path must name a bucket, a folder or an object.");
}
