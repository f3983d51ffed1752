/** Reads the history of objects: their versions, and the copies' past as far as the user may. */

import type { Reach } from "../../../api/admin/past_endpoints.ts";
import type { Moment, MomentsEvent } from "../../../copies/restore/moments.ts";
import type { ListRequest, RestoreEvent } from "../../../copies/restore/plan/restore_contract.ts";
import { client } from "./client.ts";
import { type Entry, type Version, versionPages } from "./objects.ts";
import { readEvents } from "./restore.ts";
import { hasCode } from "./server_error.ts";

export interface HistoryQuery extends ListRequest {
  /** Receives the parts of a copy that could not be read. Without it, they are errors. */
  readonly onProblem?: (message: string) => void;
  /** Whether the administrator needs `movedTo` in a bucket without copies too. */
  readonly needsMoves?: boolean;
}

export type { Reach };

/** The states of one key, newest first. */
export type History = readonly Version[];

/** Returns what the copies offer the user at a key or a folder. */
export function findPast(bucket: string, path: string, signal?: AbortSignal): Promise<Reach> {
  const nothing = { hasCopies: false, isAdmin: false };
  return client.readAdmin<Reach>("restore/reach", signal, { bucket, path })
    .catch((error) => hasCode(error, "403") ? nothing : Promise.reject(error));
}

/** Returns the moments at which a key or a folder changed, newest first, and the first remark. */
export async function listMoments(
  bucket: string,
  path: string,
  signal: AbortSignal,
): Promise<{ moments: readonly Moment[]; problem: string | undefined }> {
  const events = (await Array.fromAsync(readEvents("restore/moments", { bucket, path }, signal)))
    .flat() as (RestoreEvent | MomentsEvent)[];
  return {
    moments: events.find((it) => it.kind === "moments")?.moments.toReversed() ?? [],
    problem: events.find((it) => it.kind === "remark")?.message,
  };
}

/** Yields the histories of the selected keys in batches, in any order. */
export async function* historyPages(
  { onProblem, needsMoves, ...request }: HistoryQuery,
): AsyncGenerator<readonly History[]> {
  const { hasCopies, isAdmin, keepMs } = await findPast(request.bucket, request.path);
  // S3's listing is cheaper, but knows no moves, and so names files that a user may not read.
  const isRefused = keepMs === undefined;
  if (isRefused || (!hasCopies && isAdmin && !needsMoves)) return yield* groupVersions(request);
  for await (const events of readEvents("restore/list", request)) {
    for (const { message } of events.filter((event) => event.kind === "remark")) {
      if (onProblem === undefined) throw new Error(message);
      onProblem(message);
    }
    yield events.map(historyOf).filter(({ length }) => length > 0);
  }
}

/** Returns the time with which a restore selects a state. */
export function timeOf({ atMs, modified }: Version): Date {
  return new Date(atMs ?? modified);
}

/** Returns when a state's content was written, which can be years before a copy first saw it. */
export function writtenOf({ writtenMs, modified }: Version): Date {
  return new Date(writtenMs ?? modified);
}

/** Returns the state at a time, unless the object did not exist then. */
export function findStateAt(history: History, at: Date): Version | undefined {
  const state = history.find(({ modified }) => modified <= at);
  return state?.isDeleted ? undefined : state;
}

/** Returns the last content of an object, which is marked if it has been deleted since. */
export function findLastState(history: History): Version | undefined {
  const state = history.find(({ isDeleted }) => !isDeleted) ?? history[0];
  return state && { ...state, isDeleted: state.isDeleted || !state.isLatest };
}

/** Says what became of an object after this content, if the object no longer exists. */
export function describeAbsence(content: Entry | undefined): "moved" | "deleted" {
  return content?.movedTo === undefined ? "deleted" : "moved";
}

/** Yields the objects of the time `at`, or without a time all that have ever existed. */
export async function* objectPagesAt(
  query: HistoryQuery,
  at: Date | undefined,
): AsyncGenerator<readonly Entry[]> {
  for await (const page of historyPages({ ...query, atMs: at?.getTime() })) {
    yield page.flatMap((history) => {
      const state = at ? findStateAt(history, at) : findLastState(history);
      if (state === undefined) return [];
      const entry = { ...state, modified: writtenOf(state) };
      // In the present, an action applies to the object, and not to one of its versions.
      const lastVersionId = state.isDeleted ? state.versionId : undefined;
      return at ? entry : { ...entry, versionId: undefined, lastVersionId };
    });
  }
}

async function* groupVersions(request: ListRequest): AsyncGenerator<History[]> {
  const { bucket, path, depth, atMs } = request;
  // Only the keys of a subfolder show whether it existed at a time.
  const delimiter = depth === "level" && atMs === undefined ? "/" : undefined;
  const always = { isLatest: true, isDeleted: false, modified: new Date(0) };
  // The versions of a key can continue on the next page.
  let open: History = [];
  for await (const { folders, versions: page } of versionPages(bucket, path, delimiter)) {
    const own = page.filter(({ key }) => depth !== "file" || key === path);
    const histories = [...Map.groupBy([...open, ...own], ({ key }) => key).values()];
    open = histories.pop() ?? [];
    yield [...folders.map((folder) => [{ ...folder, ...always }]), ...histories];
    if (own.length < page.length) break;
  }
  if (open.length > 0) yield [open];
}

function historyOf(event: RestoreEvent): History {
  if (event.kind !== "history" && event.kind !== "subfolder") return [];
  // The server names a subfolder only if it had a file at the selected time.
  const always = [{ fromMs: 0, atMs: 0, size: 0, isLatest: true }];
  return (event.kind === "history" ? event.states : always).map(({ fromMs, size, ...state }) => ({
    ...state,
    key: event.key,
    isFolder: false,
    isDeleted: size === undefined,
    sizeBytes: size ?? 0,
    modified: new Date(fromMs),
  }));
}
