/**
 * Decides what a restore does with one version of one key. Every preset uses this pure function.
 */

import type { ObjectMeta, VersionAddress } from "../../../store/object_store.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";

export interface Policy {
  /**
   * The treatment of an existing, different object. "repair" only replaces damaged bytes. "match"
   * makes an original equal to the source's, including its ACL, as an import does. With
   * `originals`, "keep" is for surviving files, which stay if they are newer and not empty.
   * "untouched" leaves even a damaged object alone, and accepts no state from before `atMs`.
   */
  readonly existing: "replace" | "keep" | "keepNewer" | "refuse" | "repair" | "match" | "untouched";
  readonly atMs?: number | undefined;
  /**
   * The positions of the key's versions by `writeIdOf`, oldest first, if they return with their ids
   * and times. Otherwise, the restore is an ordinary new write.
   */
  readonly originals?: ReadonlyMap<string, number>;
  /** Whether the destination has a version that follows the wanted one in the source. */
  readonly isSuperseded?: boolean;
  readonly isReadOnly?: boolean | undefined;
  /** Whether an object is removed if its key is known to have been absent. */
  readonly removes?: boolean;
}

type WriteIdentity = Pick<VersionAddress, "versionId"> & { readonly modifiedMs: number };

/**
 * The state that a source offers. With `knownMs`, the state is known to have held only until that
 * time, which is 0 if the source proves nothing about the selected time.
 */
export type Wanted =
  & { readonly knownMs?: number | undefined }
  & ({ readonly kind: "absent" } | {
    readonly kind: "object" | "marker";
    readonly info: WriteIdentity;
  });

type Original = Exclude<Wanted, { kind: "absent" }>;

/** The wanted version in the destination, or else the key's current one. */
export interface Present extends WriteIdentity {
  readonly size: number;
  readonly acl?: ObjectMeta["acl"] | undefined;
  readonly isMarker?: boolean;
  readonly isNoncurrent?: boolean;
  /** Whether its record names the wanted content. */
  readonly hasContent: boolean;
  /** Whether its bytes contradict its record. */
  readonly isDamaged?: boolean | undefined;
  /** Whether the source's bytes fit its record, which they do not under another encryption. */
  readonly isRepairable?: boolean | undefined;
  readonly lacksMetadata?: boolean | undefined;
  /** Whether its file has another time or mode. */
  readonly lacksAttributes?: boolean | undefined;
  /** The place in which it survives a replacement. */
  readonly keptIn?: "versions" | "copy" | undefined;
}

/** `doubt` says how the result differs from the request. `saves` preserves the present content. */
export type Step =
  | { readonly action: "fail"; readonly reason: string }
  | { readonly action: "none" | "unchanged" | "keep"; readonly doubt?: string }
  | Change;

export interface Change {
  /** "repair" replaces only the bytes of a version, and "update" only its tags and lock. */
  readonly action: "write" | "repair" | "update" | "remove";
  readonly saves: boolean;
  /** The ACL that takes the place of the wanted one, so that revoked access stays revoked. */
  readonly acl?: ObjectMeta["acl"] | undefined;
  readonly doubt?: string;
}

const PREVIOUS = "it was damaged, and the copy has only its previous content";
const STALE = "the surviving file was empty or not newer than its copy, which has replaced it";
const STALE_READONLY = "it is empty or not newer than its copy, and is in a readonly folder: " +
  "remove it, or get the copy with zs3 restore BUCKET/KEY --from=COPY --to=DIR and put it there";
const UNPROVED = "no copy is known to have its last content";
const NEW_DIRECTORY = "restore into a new data directory";

export function planStep(wanted: Wanted, present: Present | undefined, policy: Policy): Step {
  const step = chooseStep(wanted, present, policy);
  if (!policy.isReadOnly || !("saves" in step) || step.action === "update") return step;
  if (present?.isDamaged) return { action: "fail", reason: "it is damaged in a readonly folder" };
  // The restored server would send the file to its copies.
  if (step.doubt === STALE) return { action: "fail", reason: STALE_READONLY };
  const fault = present === undefined ? "is missing from" : "differs in";
  return { action: "keep", doubt: `it ${fault} a readonly folder, which was left alone` };
}

/** Identifies a write. The null version's id alone is shared by successive writes. */
export function writeIdOf({ versionId = NULL_VERSION, modifiedMs }: WriteIdentity): string {
  return `${versionId} ${modifiedMs}`;
}

function chooseStep(wanted: Wanted, present: Present | undefined, policy: Policy): Step {
  if (wanted.kind === "absent") {
    if (present === undefined) return { action: "none" };
    if (!policy.removes) return { action: "keep" };
    if (wanted.knownMs === undefined) return { action: "remove", saves: isUnique(present) };
    return { action: "keep", doubt: "it stays, because no copy proves that it was absent then" };
  }
  if (policy.existing === "repair") {
    return present?.hasContent && present.isRepairable
      ? { action: "repair", saves: true }
      : { action: "fail", reason: "it changed during the repair" };
  }
  if (policy.existing === "untouched") {
    if (present !== undefined) return { action: "keep" };
    if (wanted.knownMs !== undefined) return { action: "fail", reason: UNPROVED };
  }
  if (present === undefined) return { action: "write", saves: false };
  if (policy.existing === "match") return planMatch(wanted.info, present, policy);
  if (policy.originals) return planOriginal(wanted, present, policy);
  return present.hasContent ? planEqual(present, policy) : planDifferent(wanted, present, policy);
}

function planMatch(wanted: WriteIdentity, present: Present, { isSuperseded }: Policy): Step {
  const isOwn = writeIdOf(wanted) === writeIdOf(present);
  if (isOwn && present.hasContent && !present.isDamaged) {
    return present.lacksMetadata ? { action: "update", saves: false } : { action: "unchanged" };
  }
  if (!present.isNoncurrent && !isSuperseded) return { action: "write", saves: true };
  const cause = isOwn
    ? "an earlier import stored it, but its content differs or its metadata does, and a " +
      "noncurrent version cannot be replaced"
    : "newer versions were imported before it, and it would hide them";
  return { action: "fail", reason: `${cause}: import into a new data directory` };
}

function planOriginal({ kind, info: wanted }: Original, present: Present, policy: Policy): Step {
  const id = writeIdOf(wanted);
  const presentId = writeIdOf(present);
  const saves = !present.hasContent || present.isDamaged === true;
  const write = { action: "write", saves } as const;
  if (id === presentId && present.hasContent) {
    if (present.isDamaged && present.isNoncurrent) {
      return { action: "fail", reason: `this noncurrent version is damaged: ${NEW_DIRECTORY}` };
    }
    if (present.isDamaged) return { ...write, acl: present.acl };
    return present.lacksMetadata ? { action: "update", saves: false } : { action: "unchanged" };
  }
  const [rank = 0, presentRank = rank] = [id, presentId].map((it) => policy.originals?.get(it));
  if (presentRank < rank) return write;
  const isNewer = present.modifiedMs > wanted.modifiedMs;
  const isUnknownFile = policy.existing === "keep" && !policy.originals?.has(presentId) &&
    !present.hasContent && !present.isMarker;
  const isEmptied = kind === "object" && present.size === 0;
  if (isUnknownFile && (!isNewer || isEmptied)) return { ...write, doubt: STALE };
  if (isNewer && !present.isMarker) {
    if (present.isDamaged && presentRank === rank) {
      return { ...write, acl: present.acl, doubt: PREVIOUS };
    }
    const effect = isUnknownFile ? ", so it will replace its copies" : "";
    return { action: "keep", doubt: `kept the destination's object, because it is newer${effect}` };
  }
  if (presentRank === rank) return write;
  return { action: "fail", reason: `it would hide the newer versions here: ${NEW_DIRECTORY}` };
}

function planEqual(present: Present, { existing, atMs = Infinity }: Policy): Step {
  const hasLaterMetadata = present.lacksMetadata && present.modifiedMs > atMs;
  const isOutdated = existing === "replace" && (hasLaterMetadata || present.lacksAttributes);
  if (!isOutdated && !present.isDamaged) return { action: "unchanged" };
  if (!isOutdated && present.isRepairable) return { action: "repair", saves: true };
  const saves = Boolean(present.isDamaged || present.lacksMetadata) && isUnique(present);
  return { action: "write", saves, acl: present.acl };
}

function planDifferent(wanted: Wanted, present: Present, policy: Policy): Step {
  const { existing, atMs = Infinity } = policy;
  if (existing === "refuse") {
    return { action: "fail", reason: "exists and differs: move it away, or use another --to" };
  }
  const write = { action: "write", saves: isUnique(present), acl: present.acl } as const;
  const { modifiedMs, isDamaged } = present;
  if (existing !== "replace") {
    return isDamaged ? { ...write, doubt: PREVIOUS } : { action: "keep" };
  }
  const isNearer = modifiedMs >= (wanted.knownMs ?? Infinity) && modifiedMs <= atMs;
  if (isDamaged || !isNearer) return write;
  const doubt = "it was left alone, because it dates from before that time and may be newer than " +
    "the kept state: use --to to see that state";
  return { action: "keep", doubt };
}

/** Returns whether a replacement would destroy the bytes. A copy does not have damaged ones. */
function isUnique({ keptIn, isDamaged = false }: Present): boolean {
  return keptIn === undefined || (keptIn === "copy" && isDamaged);
}
