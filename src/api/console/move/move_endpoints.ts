/** The endpoints that preview, start, list and stop the jobs that move or copy a selection. */

import { LIMITS } from "../../../base/limits.ts";
import { StartError } from "../../../base/start_error.ts";
import type { JobControl } from "../../../jobs/job_registry.ts";
import type { MoveJob } from "../../../jobs/move_job.ts";
import { endOf, type JobEnd } from "../../../jobs/user_job.ts";
import { Store } from "../../../store/store.ts";
import { readCommandBody } from "../../admin/admin_request.ts";
import type { OperatorView } from "../../admin/operator_endpoints.ts";
import { type PastRequest, streamEvents } from "../../admin/past_endpoints.ts";
import { ownerOf } from "../../admin/restore_endpoint.ts";
import type { Authentication } from "../../auth/authenticate.ts";
import { errorMessage, toS3Error } from "../../protocol/error_reply.ts";
import type { Reply } from "../../protocol/reply.ts";
import { hasPolicies, isAdmin } from "../../s3/access.ts";
import { requireAvailableBucket } from "../../s3/buckets/bucket.ts";
import type { Move } from "./assess_file.ts";
import { MoveAccess } from "./move_access.ts";
import { type MoveEvent, type MoveOrder, newKeyOf, parseMoveOrder } from "./move_order.ts";
import { describePublicNames, surveyPublicity } from "./public_move.ts";
import { runMove } from "./run_move.ts";
import { surveyMove } from "./survey_move.ts";

type Emit = (event: MoveEvent) => Promise<void>;

const PROGRESS_EVERY_MS = 200;
const STALE = "Nothing was done, because the files have changed since the preview.";

/** Answers with one event per line. Only a preview stops with its client. */
export async function run(
  view: OperatorView,
  request: PastRequest,
  signer: Authentication,
): Promise<Reply> {
  const { state: { users, memory }, info: { completed }, raw, requestId, services } = request;
  const { caller } = signer;
  users.admit(caller, completed);
  const bytesMax = LIMITS.moveOrderBytesMax;
  const bytes = Math.min(Number(raw.headers.get("content-length")) || bytesMax, bytesMax);
  using _reservation = await memory.take(bytes, caller, bytesMax);
  const order = parseMoveOrder(await readCommandBody(request, signer, bytesMax));
  const access = new MoveAccess(request, caller);
  const rethrow = (error: unknown): never => {
    if (error instanceof StartError || error instanceof ClientGone) throw error;
    throw new Error(errorMessage(toS3Error(error, requestId, services.log)));
  };
  return streamEvents<MoveEvent>((emit) => {
    if (order.approval === undefined) return preview(order, access, emit).catch(rethrow);
    const path = order.from + (order.names.length === 1 ? order.names[0] : "");
    const { action, bucket, toBucket } = order;
    const destination = `${toBucket}/${newKeyOf(order, path)}`;
    const fields = { action, bucket, path, destination, isOfUser: !isAdmin(caller) };
    let started: MoveEvent = { kind: "progress", files: 0 };
    return view.moves.run<MoveEvent>({
      describe(start) {
        started = { kind: "started", id: start.id };
        return { ...start, ...fields, owner: ownerOf(signer) };
      },
      work(control) {
        emit(started).catch(() => {});
        return work(order, access, control, emit).catch(rethrow);
      },
      endOf: endOfMove,
      ping: () => emit(started),
    });
  });
}

/** Returns the caller's jobs that run, or whose result no client has received. */
export async function listJobs(
  view: OperatorView,
  _request: PastRequest,
  signer: Authentication,
): Promise<{ jobs: MoveJob[] }> {
  return { jobs: selectOwn(await view.moves.status(true), signer) };
}

/** Stops the caller's job with the `id`, or dismisses it if it has ended. */
export async function cancel(
  view: OperatorView,
  request: PastRequest,
  signer: Authentication,
): Promise<{ jobs: MoveJob[] }> {
  const fields = await readCommandBody(request, signer);
  const id = fields.string("id");
  fields.refuseOthers();
  const own = selectOwn(await view.moves.list(), signer).filter((job) => job.id === id);
  return { jobs: await view.moves.cancel(own.map((job) => job.id)) };
}

class ClientGone extends Error {}

async function preview(order: MoveOrder, access: MoveAccess, emit: Emit): Promise<MoveEvent> {
  const send = throttle(emit);
  const onProgress = (files: number): Promise<void> =>
    send({ kind: "progress", files }).catch(() => Promise.reject(new ClientGone()));
  const { preview } = await surveyMove(await openMove(order, access), onProgress);
  return { kind: "preview", preview };
}

/** Makes the preview again, and carries it out if it is the approved one. */
async function work(
  order: MoveOrder,
  access: MoveAccess,
  { signal, update }: JobControl<MoveJob>,
  emit: Emit,
): Promise<MoveEvent> {
  const send = throttle(emit);
  // The job never waits for its client.
  const report = (event: MoveEvent): void => void send(event).catch(() => {});
  const move = await openMove(order, access);
  const { preview, plan } = await surveyMove(move, (files) => {
    report({ kind: "progress", files });
    return signal.aborted ? Promise.reject(signal.reason) : Promise.resolve();
  });
  if (preview.approval !== order.approval) return { kind: "preview", preview };
  const plannedFiles = plan.pending.size;
  update({ plannedFiles, remarks: await describePublicNames(move, move.source) });
  emit({ kind: "progress", files: 0, plannedFiles }).catch(() => {});
  const result = await runMove(move, plan, {
    signal,
    onArrival(files) {
      update({ changedFiles: files });
      report({ kind: "progress", files, plannedFiles });
    },
  });
  update({ remarks: result.remarks });
  return { kind: "done", report: result };
}

async function openMove(order: MoveOrder, access: MoveAccess): Promise<Move> {
  const { store } = access.services;
  const source = await requireAvailableBucket(store, order.bucket);
  const target = await requireAvailableBucket(store, order.toBucket);
  const publicity = await surveyPublicity({ order, access }, { source, target });
  const tree = store instanceof Store ? store.index.tree : undefined;
  return { order, access, source, target, publicity, tree };
}

function endOfMove(last: MoveEvent): JobEnd {
  return last.kind === "done" ? endOf(last.report.account) : { state: "failed", fault: STALE };
}

/** Drops an event if the previous one is recent, or has not been delivered yet. */
function throttle(emit: Emit): Emit {
  let nextMs = performance.now() + PROGRESS_EVERY_MS;
  return async (event) => {
    if (performance.now() < nextMs) return;
    nextMs = Infinity;
    await emit(event);
    nextMs = performance.now() + PROGRESS_EVERY_MS;
  };
}

/** Selects all open jobs for the administrator, and a user's own. */
function selectOwn(jobs: readonly MoveJob[], signer: Authentication): MoveJob[] {
  const seesAll = isAdmin(signer.caller) && !hasPolicies(signer.caller);
  return jobs.filter(({ isSeen, owner }) => !isSeen && (seesAll || owner === ownerOf(signer)));
}
