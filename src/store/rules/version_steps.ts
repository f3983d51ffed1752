/**
 * Plans what a change does to a key's chain of versions. Every engine keeps the current object in
 * a slot of its own, and noncurrent versions and all delete markers in a history that is sorted by
 * place. The engines execute the steps and make no versioning decisions.
 */

import type { Change, NewObject, Stamp, Version } from "../model.ts";
import type { DeleteMarker, ObjectInfo } from "../object_store.ts";
import { NULL_VERSION, placeOfNull, versionIdOf } from "../version_id.ts";

/** A key's versions, read on demand. `Entry` is the engine's record of one history entry. */
export interface VersionChain<Entry> {
  /** Whether versioning is enabled or suspended. If not, the planner reads nothing else. */
  readonly isVersioned: boolean;
  /** The id of the current version, which may be a delete marker. */
  readonly currentId: string | undefined;
  /** Whether the slot holds an object. */
  readonly hasObject: boolean;
  /** Returns the newest history entries, newest first: enough to include a noncurrent one. */
  latestEntries(): readonly Entry[];
  /** Returns the history entries with this id. A crash can leave several in a peer cluster. */
  findEntries(versionId: string): readonly Entry[];
  versionOf(entry: Entry): Version;
}

export type VersionStep<Blob, Entry> =
  /** Copies the object in the slot into the history. */
  | { readonly kind: "archive" }
  /** Releases the object in the slot, if any, because a version with its id replaces it. */
  | { readonly kind: "overwrite" }
  /** Releases the object in the slot, if any, because it is deleted. */
  | { readonly kind: "remove" }
  /** Stores a new object in the slot. */
  | { readonly kind: "put"; readonly object: NewObject<Blob> }
  /** Moves an object from the history into the slot. */
  | { readonly kind: "promote"; readonly entry: Entry }
  /** Empties the slot. `marker` is the delete marker that is current afterwards. */
  | { readonly kind: "clear"; readonly marker: DeleteMarker | undefined }
  /** Appends a delete marker to the history. */
  | { readonly kind: "addMarker"; readonly marker: DeleteMarker; readonly place: string }
  /** Deletes an entry from the history. */
  | { readonly kind: "drop"; readonly entry: Entry }
  /** Replaces the object of a history entry, which keeps its place. */
  | { readonly kind: "replace"; readonly object: NewObject<Blob>; readonly entry: Entry }
  /** Replaces the metadata of a history entry, or of the object in the slot. */
  | { readonly kind: "update"; readonly info: ObjectInfo; readonly entry: Entry | undefined };

/**
 * Returns the steps that carry out `change`. At most one step writes the slot, and the history
 * loses nothing before that step, so an engine without transactions can use it as the commit point.
 */
export function planVersionSteps<Blob, Entry>(
  chain: VersionChain<Entry>,
  { add, update, content, remove }: Change<Blob>,
  stamp: Stamp,
): VersionStep<Blob, Entry>[] {
  if (add !== undefined) return planAdd(chain, add, stamp);
  if (update !== undefined) return planUpdate(chain, update, content);
  return remove === undefined ? [] : planRemove(chain, remove);
}

function planAdd<Blob, Entry>(
  chain: VersionChain<Entry>,
  added: NonNullable<Change<Blob>["add"]>,
  stamp: Stamp,
): VersionStep<Blob, Entry>[] {
  const id = versionIdOf(added.info);
  const isArchived = chain.isVersioned && chain.hasObject && chain.currentId !== id;
  const release = { kind: isArchived ? "archive" : "overwrite" } as const;
  const drops = chain.isVersioned ? dropAll(chain, id) : [];
  if (added.kind === "object") return [release, { kind: "put", object: added }, ...drops];
  const marker = added.info;
  const place = id === NULL_VERSION ? placeOfNullMarker(chain.currentId, marker, stamp) : id;
  return [release, { kind: "clear", marker }, ...drops, { kind: "addMarker", marker, place }];
}

/** An imported marker is placed by its own time, so that later imported versions follow it. */
function placeOfNullMarker(
  currentId: string | undefined,
  { modifiedMs }: DeleteMarker,
  stamp: Stamp,
): string {
  const isImported = modifiedMs < stamp.timeMs;
  if (!isImported) return stamp.versionId;
  const last = currentId === NULL_VERSION ? undefined : currentId;
  return placeOfNull({ modified: modifiedMs, etag: null }, last);
}

function planUpdate<Blob, Entry>(
  chain: VersionChain<Entry>,
  info: ObjectInfo,
  content: Change<Blob>["content"],
): VersionStep<Blob, Entry>[] {
  const id = versionIdOf(info);
  if (!chain.isVersioned || (chain.hasObject && chain.currentId === id)) {
    if (content !== undefined) throw new TypeError("only `add` replaces the current version");
    return [{ kind: "update", info, entry: undefined }];
  }
  const [entry] = chain.findEntries(id);
  if (entry === undefined) return [];
  if (content === undefined) return [{ kind: "update", info, entry }];
  return [{ kind: "replace", object: { ...content, kind: "object", info }, entry }];
}

function planRemove<Entry>(chain: VersionChain<Entry>, id: string): VersionStep<never, Entry>[] {
  if (!chain.isVersioned) return [{ kind: "remove" }, { kind: "clear", marker: undefined }];
  if (chain.currentId !== id) return dropAll(chain, id);
  return [{ kind: "remove" }, revealPrevious(chain, id), ...dropAll(chain, id)];
}

/** Makes the newest version other than `id` current. A delete marker stays in the history. */
function revealPrevious<Entry>(chain: VersionChain<Entry>, id: string): VersionStep<never, Entry> {
  for (const entry of chain.latestEntries()) {
    const { kind, info } = chain.versionOf(entry);
    if (versionIdOf(info) === id) continue;
    return kind === "object" ? { kind: "promote", entry } : { kind: "clear", marker: info };
  }
  return { kind: "clear", marker: undefined };
}

function dropAll<Entry>(chain: VersionChain<Entry>, id: string): VersionStep<never, Entry>[] {
  return chain.findEntries(id).map((entry) => ({ kind: "drop", entry }));
}
