/**
 * Withholds the earlier states of a moved file from a caller who may not read the file where it is
 * now. Moving a file out of a shared folder therefore takes its past along.
 */

import type { ObjectInfo } from "../../store/object_store.ts";
import type { Store } from "../../store/store.ts";
import { versionIdOf } from "../../store/version_id.ts";
import { readVersions, type Versions } from "../replication/format/local_keys.ts";
import type { CopyReader, KeyReader, ListedState } from "../replication/past/copy_reader.ts";
import { type FileMove, stateIdOf, withMove } from "../replication/past/key_past.ts";
import {
  followMoves,
  movesOfVersions,
  UNKNOWN_KEY,
  type VersionMove,
} from "../replication/format/moved_versions.ts";
import type { PastAccess } from "./past_access.ts";
import type { UnsentChanges } from "./sources/unsent_changes.ts";

export interface Viewer {
  readonly store: Store<unknown>;
  readonly bucket: string;
  readonly access: PastAccess;
  /** The changes that are still queued for the copy. */
  readonly unsent?: UnsentChanges | undefined;
}

/** Returns a reader for which the withheld states have never existed. */
export function withoutMoved<Reader extends CopyReader>(reader: Reader, viewer: Viewer): Reader {
  return mapKeys(reader, (found) => limitKey(found, reader, viewer));
}

/** Returns a reader that passes each key's reader through `limit`. */
export function mapKeys<Reader extends CopyReader>(
  reader: Reader,
  limit: (found: KeyReader) => KeyReader,
): Reader {
  return {
    ...reader,
    openKey: async (key) => limit(await reader.openKey(key)),
    async *listKeys(...query) {
      for await (const found of reader.listKeys(...query)) yield limit(found);
    },
  };
}

/** Returns the server's versions of a key without the withheld ones. */
export async function withoutMovedVersions(versions: Versions, viewer: Viewer): Promise<Versions> {
  const shown = new Map(versions);
  const decisions = new Map<VersionMove, Promise<boolean>>();
  for (const [id, move] of movesOfVersions(versions)) {
    const decision = decisions.getOrInsertComputed(move, () => mayFollow(move, viewer));
    if (!await decision) shown.delete(id);
  }
  return shown;
}

/** Returns whether the object is one of the server's versions that the caller may not read. */
export async function isWithheldVersion(info: ObjectInfo, viewer: Viewer): Promise<boolean> {
  const { store, bucket, access } = viewer;
  if (access.isAdmin || info.versionId === undefined) return false;
  const versions = await readVersions(store, { bucket, key: info.key }, true);
  const move = movesOfVersions(versions).get(versionIdOf(info));
  return move !== undefined && !await mayFollow(move, viewer);
}

function limitKey(found: KeyReader, reader: CopyReader, viewer: Viewer): KeyReader {
  let listing: Promise<{ all: readonly ListedState[]; shown: ListedState[] }> | undefined;
  const list = async () => {
    const all = await listWithMoves(found, reader, viewer);
    const decisions = new Map<string, Promise<boolean>>();
    const decide = (move: FileMove): Promise<boolean> =>
      decisions.getOrInsertComputed(JSON.stringify(move), () => mayFollow(move, viewer, reader));
    const shown: ListedState[] = [];
    for (const state of all) {
      if (state.move && !await decide(state.move)) continue;
      // A copy that keeps no past records no move, but the server's delete marker may.
      const isRecorded = reader.record?.keepMs || viewer.access.isAdmin;
      const info = isRecorded ? undefined : (await state.describe?.())?.info;
      if (info === undefined || !await isWithheldVersion(info, viewer)) shown.push(state);
    }
    return { all, shown };
  };
  return {
    ...found,
    listStates: async () => (await (listing ??= list())).shown,
    async at(atMs) {
      const state = await found.at(atMs);
      if (state.kind === "absent") return state;
      // A copy also holds the versions from before its past began.
      if (state.kind === "object" && await isWithheldVersion(state.info, viewer)) {
        return { kind: "absent" };
      }
      const { all, shown } = await (listing ??= list());
      const id = state.kind === "object" ? state.stateId ?? stateIdOf(state.info) : undefined;
      const isMeant = (it: ListedState): boolean => it.id !== undefined && it.id === (id ?? it.id);
      return all.some(isMeant) && !shown.some(isMeant) ? { kind: "absent" } : state;
    },
  };
}

async function mayFollow(move: FileMove, viewer: Viewer, reader?: CopyReader): Promise<boolean> {
  const { store, bucket, access } = viewer;
  const first = { ...move, bucket: move.bucket ?? bucket };
  // The administrator's restore of a whole bucket must not read another record for each move.
  if (reader && access.isAdmin && first.bucket === bucket) {
    return first.key === UNKNOWN_KEY || await access.mayFollow(first.key);
  }
  const listStates = async (key: string) =>
    reader ? listWithMoves(await reader.openKey(key), reader, viewer) : [];
  const copy = {
    bucket,
    listStates,
    unsentMoves: viewer.unsent?.moves,
    catalog: store.index.moves,
  };
  const { last } = await followMoves(reader ? { store, copy } : { store }, first);
  return last === undefined ? access.isAdmin : await access.mayFollow(last.key, last.bucket);
}

/** Adds the moves that the copy has yet to record, or that an earlier release recorded. */
async function listWithMoves(
  { key, listStates }: KeyReader,
  { record }: CopyReader,
  { store: { index }, bucket, unsent }: Viewer,
): Promise<readonly ListedState[]> {
  let states: readonly ListedState[] = (await listStates()).map((it) => {
    const move = it.move ?? unsent?.moves.get(key)?.find(({ atMs }) => atMs >= it.fromMs);
    return { ...it, move };
  });
  const [last] = states;
  const newKey = index.moves?.findNewKey({ bucket, key });
  // A copy without a past records a rename as a deletion, and retains the old key's object.
  const mayHaveLeft = last?.id !== undefined || last?.isMoved || last?.isLost || !record?.keepMs;
  if (last && newKey !== undefined && mayHaveLeft && !last.move) {
    if (last.id === undefined) states = withMove(states, { key: newKey });
    else if ((await index.find({ bucket, key }))?.kind !== "object") {
      // The copy has yet to record the absence, so the file is taken to have left just now.
      const end = states.findIndex((it) => it.move !== undefined || it.isMoved);
      const move = { key: newKey, atMs: Date.now() };
      states = states.map((it, at) => it.id && (end < 0 || at < end) ? { ...it, move } : it);
    }
  }
  for (const [at, { isMoved, move }] of states.entries()) {
    if (!isMoved || move) continue;
    states = [...states.slice(0, at), ...withMove(states.slice(at), { key: UNKNOWN_KEY })];
  }
  return states;
}
