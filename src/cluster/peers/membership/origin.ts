/** Decides from saved fingerprints whether a node starts on a copy of its data directory. */

import { hostOf } from "../../../base/http/this_machine.ts";
import { nodeOf } from "../../members/member.ts";
import type { NodeId } from "../../transport/transport.ts";
import { describeRecords } from "../records/blank_records.ts";
import type { RecordStore } from "../records/content_store.ts";
import { findSavedView } from "./saved_view.ts";

export const ORIGIN = "cluster.origin";
const NEW_FILES = "its .node_id file was created again";
const DOUBT_KINDS = ["restored", "apart"] as const;

/** Fingerprints of a node's surroundings, which reveal a copy of its data directory. */
export interface Origin {
  /** A value that differs in every copy of the files, but not in a snapshot of their disk. */
  readonly directory: string;
  /** The path of the data directory. A snapshot that is mounted elsewhere has another. */
  readonly path: string;
  /** A digest of the cluster secret. */
  readonly secret: string;
  /** The creation time of the files, or 0. It reveals a copy that has no saved fingerprints. */
  readonly createdMs: number;
}

/**
 * The reason to treat a node as a copy. The operator's confirmation ends it.
 *
 * - "restored": it has the original's address, or is part of a confirmed move. Meeting a member
 *   that is no copy also ends it.
 * - "apart": it has another address, and exchanges views only with other copies.
 */
export type Doubt = {
  readonly kind: typeof DOUBT_KINDS[number];
  /** A random id, which keeps a confirmation from applying to other copies of the node. */
  readonly id: string;
  /** The members of the cluster at the time of the copy. */
  readonly originals: readonly NodeId[];
  /** Whether the node has a new address, and relies on the confirmation of another node's move. */
  readonly isMove?: boolean;
};

/** The persisted fingerprints, with the state of the `CloneDetector`. */
export type SavedOrigin = Partial<Origin> & {
  readonly address?: string;
  readonly savedMs?: number;
  readonly doubt?: Doubt;
  readonly fellows?: Record<NodeId, string>;
  readonly movesUntilMs?: number;
  readonly usedMoveMs?: number;
};

/** The facts about a start that can reveal a copy. */
export interface Start {
  readonly origin: Origin;
  /** The fingerprints of the last run. Releases before 0.6.0 saved none. */
  readonly last: SavedOrigin | undefined;
  /** A recent time at which the node wrote a record, if it ever did. */
  readonly wroteMs: number | undefined;
  readonly hasForeignRecords: boolean;
  readonly hasMoved: boolean;
  /** Whether the node was an unconfirmed copy in its last run. */
  readonly wasCopy: boolean;
  /** Whether the last run's path holds another directory with this node's id. */
  readonly hasOriginal: boolean;
}

/** Returns the first sign that a node starts on a copy. No change of settings is such a sign. */
export function findCopySign(
  { origin, last, wroteMs = Infinity, hasForeignRecords, hasMoved, wasCopy, hasOriginal }: Start,
): { readonly kind: Doubt["kind"]; readonly reason: string } | undefined {
  const restored = (reason: string) => ({ kind: "restored", reason } as const);
  const apart = (reason: string) => ({ kind: "apart", reason } as const);
  if (hasForeignRecords) return restored(NEW_FILES);
  if (last === undefined) {
    const isNewer = origin.createdMs > wroteMs;
    return isNewer ? restored("its .node_id file is newer than its last write") : undefined;
  }
  if (last.directory !== origin.directory) return (hasMoved ? apart : restored)(NEW_FILES);
  if (!hasMoved) return undefined;
  if (wasCopy) return apart("it has a new address, and was not confirmed at its last one");
  return hasOriginal ? apart(`its original is still in ${last.path}`) : undefined;
}

/**
 * Returns whether the node needs a new id: it has no data, and is either a copy, or a lone node on
 * another host. A member keeps its id if only its address is new, because the others would wait for
 * its eviction.
 */
export function isBlankClone(records: RecordStore, directory: string, address: string): boolean {
  const last = findSavedOrigin(records);
  const view = findSavedView(records);
  if (last?.address === undefined || view === undefined) return false;
  if (view.cluster.phase === "used" || describeRecords(records) === "more") return false;
  // An exact image of a machine learns that it is one when it meets its original.
  const isCopy = last.directory !== directory || last.doubt?.kind === "apart";
  const isLone = view.stages.keys().every((member) => nodeOf(member) === nodeOf(view.as));
  return isCopy || (isLone && hostOf(last.address) !== hostOf(address));
}

export function findSavedOrigin(records: Pick<RecordStore, "getValue">): SavedOrigin | undefined {
  return records.getValue(ORIGIN) as SavedOrigin | undefined;
}

/** Returns the kind of doubt that a field of a view names, if the sender is a copy. */
export function findDoubtKind(field: unknown): Doubt["kind"] | undefined {
  return DOUBT_KINDS.find((kind) => kind === field);
}
