/** The endpoints that start, list and cancel restores. */

import { accessDenied, ignoreCodes, invalidArgument } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import {
  contains,
  overlaps,
  type RestoreJob,
  type RestoreOrder,
  statusOf,
} from "../../copies/restore_job.ts";
import type { RestoreEvent, Selection } from "../../copies/restore/plan/restore_contract.ts";
import { isKey } from "../../store/names.ts";
import { isVersionId, readTime } from "../../store/version_id.ts";
import type { Authentication } from "../auth/authenticate.ts";
import { Fields } from "../protocol/json_fields.ts";
import type { Reply } from "../protocol/reply.ts";
import { isAdmin } from "../s3/access.ts";
import { type AdminRequest, readCommandBody } from "./admin_request.ts";
import type { OperatorView } from "./operator_endpoints.ts";
import { authorizePast, authorizeRestore } from "./past_access.ts";
import { DATE_MS_MAX, parsePlace, type PastRequest, streamEvents } from "./past_endpoints.ts";

/** Answers with the events of a restore. Only a preview or a download stops with its client. */
export async function run(
  view: OperatorView,
  request: PastRequest,
  signer: Authentication,
): Promise<Reply> {
  const { state: { users, memory }, info: { completed } } = request;
  users.admit(signer.caller, completed);
  const { restoreOrderBytesMax: bytesMax } = LIMITS;
  using _reservation = await memory.take(bytesMax, signer.caller, bytesMax);
  const order = parseOrder(await readCommandBody(request, signer, bytesMax));
  const access = await (order.isDownload ? authorizePast : authorizeRestore)(
    request,
    signer,
    order,
  );
  if (!access.isAdmin && (order.isDownload || order.targetId !== undefined)) {
    throw accessDenied("Only the administrator may choose a copy or download a restore.");
  }
  const owner = ownerOf(signer);
  return streamEvents<RestoreEvent>(async (emit) => ({
    kind: "done",
    report: await view.restore(order, { owner, access, emit }),
  }));
}

/** Returns the caller's restores that run, or whose result no client has received. */
export async function listJobs(
  view: OperatorView,
  request: AdminRequest,
  signer: Authentication,
): Promise<object> {
  return { jobs: await selectOwn(await view.restores.status(), request, signer) };
}

/** Stops or dismisses the caller's restores that overlap a path, or the one with the `id`. */
export async function cancel(
  view: OperatorView,
  request: AdminRequest,
  signer: Authentication,
): Promise<object> {
  const fields = await readCommandBody(request, signer);
  const place = parsePlace(fields);
  const id = fields.string("id");
  fields.refuseOthers();
  const named = (await view.restores.list())
    .filter((job) => overlaps(job, place) && job.id === (id ?? job.id));
  const own = await selectOwn(named, request, signer);
  return { jobs: (await view.restores.cancel(own.map((job) => job.id))).map(statusOf) };
}

/** Returns the directory of each bucket, so that the command can accept the path of a file. */
export async function listDirectories(view: OperatorView, request: AdminRequest): Promise<object> {
  const names = (await request.services.store.listBuckets()).map(({ name }) => name);
  return Object.fromEntries(names.map((name) => [name, view.findDirectory(name)]));
}

/** Selects all open jobs for the administrator, and a user's own in folders that it still sees. */
async function selectOwn(
  jobs: readonly RestoreJob[],
  request: AdminRequest,
  signer: Authentication,
): Promise<RestoreJob[]> {
  const selected: RestoreJob[] = [];
  for (const job of jobs.filter(({ isSeen }) => !isSeen)) {
    if (job.owner !== ownerOf(signer) && !isAdmin(signer.caller)) continue;
    const access = await authorizeRestore(request, signer, job)
      .catch(ignoreCodes("AccessDenied", "NoSuchBucket"));
    if (access?.isAdmin || (access && job.owner === ownerOf(signer))) selected.push(job);
  }
  return selected;
}

/** Distinguishes a service account from its user, because it may have fewer rights. */
export function ownerOf({ caller }: Authentication): string {
  if (caller.kind === "anonymous") return "";
  const { identity, accessKeyId } = caller;
  return identity === undefined || identity.isServiceAccount ? accessKeyId : identity.id;
}

function parseOrder(fields: Fields): RestoreOrder {
  const place = parsePlace(fields);
  const atMs = fields.integer("atMs", 0, DATE_MS_MAX);
  const order = {
    ...place,
    atMs,
    entries: parseEntries(fields.take("entries"), { ...place, atMs }),
    undeletes: parseKeys(fields.take("undeletes")),
    removes: fields.boolean("removes"),
    trustsVersions: fields.boolean("trustsVersions"),
    isDryRun: fields.boolean("isDryRun") ?? false,
    isDownload: fields.boolean("isDownload") ?? false,
    resumeAt: fields.string("resumeAt"),
  };
  fields.refuseOthers();
  const { removes, resumeAt, isDownload } = order;
  if (resumeAt !== undefined && !isDownload) throw invalidArgument("resumeAt needs isDownload.");
  if (order.undeletes && (atMs === undefined || removes || isDownload)) {
    throw invalidArgument(
      "undeletes needs atMs, and cannot be combined with removes or isDownload.",
    );
  }
  if (!removes || (atMs !== undefined && !isDownload)) return order;
  throw invalidArgument("removes needs atMs, and cannot be combined with isDownload.");
}

function parseKeys(input: unknown): ReadonlySet<string> | undefined {
  if (input === undefined) return undefined;
  if (Array.isArray(input) && input.every((key) => typeof key === "string")) return new Set(input);
  throw invalidArgument("undeletes must be a list of keys.");
}

/** An entry's time is that in its version id, or else its `atMs`, or else that of the order. */
function parseEntries(input: unknown, order: Selection): RestoreOrder["entries"] {
  if (input === undefined) return undefined;
  if (!Array.isArray(input) || input.length === 0) {
    throw invalidArgument("entries must be a list that is not empty.");
  }
  return input.map((entry) => {
    const fields = new Fields(entry, "an entry");
    const path = fields.string("path") ?? "";
    const versionId = fields.string("versionId") ?? "";
    const atMs = fields.integer("atMs", 0, DATE_MS_MAX) ?? order.atMs;
    fields.refuseOthers();
    if (!isKey(path) || !contains(order, { ...order, path })) {
      throw invalidArgument("The path of an entry must lie below the path of the restore.");
    }
    return { path, atMs: isVersionId(versionId) ? readTime(versionId) : atMs };
  });
}
