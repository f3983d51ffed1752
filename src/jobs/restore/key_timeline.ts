/** Merges the versions of a key and its states in the copies into one history. */

import type { ObjectInfo } from "../../store/object_store.ts";
import { NULL_VERSION, readTime } from "../../store/version_id.ts";
import type { Versions } from "../replication/format/local_keys.ts";
import type { ListedState } from "../replication/past/copy_reader.ts";
import { stateIdOf } from "../replication/past/key_past.ts";
import type { PastState } from "./plan/restore_contract.ts";

/** Returns the states, newest first. `copies` has the states of each copy, nearest first. */
export async function mergeStates(
  versions: Versions,
  copies: readonly (readonly ListedState[])[],
): Promise<PastState[]> {
  const states: PastState[] = [];
  const ids = new Set<string>();
  for (const [versionId, { kind, info }] of versions) {
    const id = kind === "object" ? stateIdOf(info) : versionId;
    const writtenMs = versionId === NULL_VERSION ? info.modifiedMs : readTime(versionId);
    // A file that was moved in by hand is older than its arrival, which only a copy records.
    const { fromMs = writtenMs, atMs = writtenMs } = copies.flat().find((it) => it.id === id) ?? {};
    const content = kind === "object" ? contentOf(info) : undefined;
    states.push({ fromMs, atMs, versionId, isLatest: ids.size === 0, ...content });
    ids.add(id);
  }
  for (const [index, listed] of copies.entries()) {
    const nearer = new Set(copies.slice(0, index).flat().map(({ id }) => id));
    for (const { id, fromMs, atMs, describe } of listed) {
      // An object that was moved away and back has several states. Its version is the newest.
      if (id !== undefined && (nearer.has(id) || ids.delete(id))) continue;
      const content = describe && contentOf((await describe()).info);
      states.push({ fromMs, atMs, stateId: id, isLatest: false, ...content });
    }
  }
  states.sort((a, b) => Number(b.isLatest) - Number(a.isLatest) || b.fromMs - a.fromMs);
  // Each copy repeats a deletion, which a delete marker may show too.
  return states.filter(({ size, versionId }, at) => {
    if (size !== undefined || versionId !== undefined) return true;
    const marker = states.slice(0, at).findLast((it) => it.versionId ?? it.stateId);
    return states[at + 1]?.size !== undefined && (marker === undefined || "size" in marker);
  });
}

function contentOf({ size, meta }: ObjectInfo): Pick<PastState, "size" | "type"> {
  return { size, type: meta.headers["content-type"] ?? "" };
}
