/** Merges the versions of a key and its states in the copies into one history. */

import type { ObjectInfo } from "../../store/object_store.ts";
import { NULL_VERSION, readTime } from "../../store/version_id.ts";
import type { Versions } from "../replication/format/local_keys.ts";
import type { ListedState } from "../replication/past/copy_reader.ts";
import { type FileMove, stateIdOf } from "../replication/past/key_past.ts";
import { movesOfVersions } from "../replication/format/moved_versions.ts";
import type { PastAccess } from "./past_access.ts";
import type { PastState } from "./plan/restore_contract.ts";

/**
 * Returns the states, newest first. `copies` has the states of each copy, nearest first, and
 * `unsentMs` is the time of a change that they have yet to record.
 */
export async function mergeStates(
  versions: Versions,
  copies: readonly (readonly ListedState[])[],
  { mayFollow }: Pick<PastAccess, "mayFollow">,
  unsentMs = Date.now(),
): Promise<PastState[]> {
  const contentOf = async ({ size, meta, modifiedMs }: ObjectInfo) => ({
    size: await mayFollow(meta.linkTarget) ? size : 0,
    writtenMs: modifiedMs,
    type: meta.headers["content-type"] ?? "",
  });
  const moveOf = (info: ObjectInfo | undefined, move: FileMove | undefined) => {
    if (info === undefined || move === undefined) return undefined;
    const { bucket = info.bucket, key } = move;
    return { movedTo: bucket === info.bucket ? key : `${bucket}/${key}` };
  };
  const moves = movesOfVersions(versions);
  const states: PastState[] = [];
  const ids = new Set<string>();
  const newest = copies.flatMap((listed) => listed.slice(0, 1));
  for (const [versionId, { kind, info }] of versions) {
    const id = kind === "object" ? stateIdOf(info) : versionId;
    const isLatest = states.length === 0;
    const writtenMs = versionId === NULL_VERSION ? info.modifiedMs : readTime(versionId);
    // A file that was moved in by hand is older than its arrival, which only a copy records.
    const recorded = (isLatest ? newest : copies.flat()).find((it) => it.id === id);
    const isUnsent = isLatest && kind === "object" && recorded === undefined &&
      newest.some(({ fromMs }) => fromMs > writtenMs);
    const arrivedMs = isUnsent ? unsentMs : writtenMs;
    const { fromMs = arrivedMs, atMs = arrivedMs } = recorded ?? {};
    const content = kind === "object" ? await contentOf(info) : undefined;
    const moved = kind === "object" && moveOf(info, moves.get(versionId));
    states.push({ fromMs, atMs, versionId, isLatest, ...content, ...moved });
    // In a copy that has not seen the return of an object, its state is an earlier one.
    const nearest = copies.find((listed) => listed.some((it) => it.id === id));
    if (!isLatest || nearest?.[0]?.id === id) ids.add(id);
  }
  for (const [index, listed] of copies.entries()) {
    const nearer = new Set(copies.slice(0, index).flat().map(({ id }) => id));
    for (const { id, fromMs, untilMs, atMs, describe, move } of listed) {
      // An object that was moved away and back has several states. Its version is the newest.
      if (id !== undefined && (nearer.has(id) || ids.delete(id))) continue;
      const info = (await describe?.())?.info;
      const content = info && await contentOf(info);
      const moved = moveOf(info, move);
      states.push({ fromMs, untilMs, atMs, stateId: id, isLatest: false, ...content, ...moved });
    }
  }
  states.sort((a, b) => Number(b.isLatest) - Number(a.isLatest) || b.fromMs - a.fromMs);
  const ended = states.map((it, at) => ({ ...it, untilMs: it.untilMs ?? states[at - 1]?.fromMs }));
  // Each copy repeats a deletion, which a delete marker may show too.
  return ended.filter(({ size, versionId }, at) => {
    if (size !== undefined || versionId !== undefined) return true;
    const marker = states.slice(0, at).findLast((it) => it.versionId ?? it.stateId);
    return states[at + 1]?.size !== undefined && (marker === undefined || "size" in marker);
  });
}
