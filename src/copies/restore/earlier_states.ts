/** Withholds from a member the states that ended before the member was granted their folder. */

import { markPublic } from "../../base/public_reasons.ts";
import { Unsupported } from "../../jobs/import_contract.ts";
import { readVersions } from "../replication/format/local_keys.ts";
import type { CopyReader, KeyReader, ListedState } from "../replication/past/copy_reader.ts";
import { stateIdOf } from "../replication/past/key_past.ts";
import { mapKeys, type Viewer } from "./moved_states.ts";

/** The reason for a key of which the member may not even learn the name. */
export const EARLIER_FILES = "only the administrator can restore the files that were deleted " +
  "before you got access to this folder";
const EARLIER_STATE = "only the administrator can restore this state, because it may have ended " +
  "before you got access to this folder";

/**
 * Returns a reader that does not list the withheld states. Selecting one throws Unsupported, so
 * that a restore leaves the key out, and does not take it for an absent one.
 */
export function withoutEarlier<Reader extends CopyReader>(reader: Reader, viewer: Viewer): Reader {
  return mapKeys(reader, (found) => limitKey(found, reader, viewer));
}

function limitKey(found: KeyReader, { record }: CopyReader, viewer: Viewer): KeyReader {
  const { store, bucket, access, unsent } = viewer;
  const { key } = found;
  if (access.findGrantedMs === undefined) return found;
  /** Returns the earliest time at which the state may have ended, or 0 if nothing records it. */
  const endOf = ({ untilMs, uncertainMs }: ListedState): number => {
    // A copy without a past dates a deletion by its arrival there.
    if (untilMs !== undefined) return record?.keepMs ? uncertainMs ?? untilMs : 0;
    return unsent?.hasOthers ? 0 : unsent?.pending.get(key) ?? 0;
  };
  const decide = async () => {
    const grantedMs = await access.findGrantedMs?.(key);
    if (!grantedMs) return undefined;
    // The server's own versions follow the permissions of S3.
    const versions = await readVersions(store, { bucket, key }, true);
    const ids = new Set(
      versions.values().flatMap((it) => it.kind === "object" ? [stateIdOf(it.info)] : []),
    );
    const all = await found.listStates();
    for (const it of all) {
      if (it.id !== undefined && Math.max(it.fromMs, endOf(it)) > grantedMs) ids.add(it.id);
    }
    const shown = all.filter(({ id }) => id === undefined || ids.has(id));
    const isHidden = ids.size === 0 && shown.length < all.length;
    const [latest] = all;
    const wasRemoved = isHidden && latest !== undefined && latest.id === undefined &&
      latest.fromMs <= grantedMs;
    return { grantedMs, ids, shown, isHidden, wasRemoved };
  };
  let deciding: ReturnType<typeof decide> | undefined;
  return {
    ...found,
    listStates: async () => (await (deciding ??= decide()))?.shown ?? await found.listStates(),
    async at(atMs) {
      const state = await found.at(atMs);
      const limit = state.kind === "absent" ? undefined : await (deciding ??= decide());
      if (limit === undefined) return state;
      // The latest state would return a lost file, but this one was gone before the grant.
      if (atMs === Infinity && limit.wasRemoved) return { kind: "absent" };
      // A copy also holds versions that its record does not list.
      const isShown = state.kind === "object"
        ? limit.ids.has(state.stateId ?? stateIdOf(state.info)) ||
          (state.stateId === undefined && state.info.modifiedMs > limit.grantedMs)
        : !limit.isHidden;
      if (isShown) return state;
      throw markPublic(new Unsupported(limit.ids.size === 0 ? EARLIER_FILES : EARLIER_STATE));
    },
  };
}
