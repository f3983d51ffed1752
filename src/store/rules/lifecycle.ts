/**
 * Evaluates lifecycle rules, as pure functions. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/intro-lifecycle-rules.html
 *
 * Nodes of earlier releases evaluate the same stored rules and ignore fields that they do not know.
 * A new field must therefore only add removals, and never restrict them.
 */

import { isLocked } from "./object_lock.ts";
import { infoOf } from "../all_versions.ts";
import type {
  DeleteMarker,
  ListedVersionEntry,
  ObjectInfo,
  Tags,
  UploadInfo,
} from "../object_store.ts";

export interface LifecycleRule {
  readonly id: string;
  readonly isEnabled: boolean;
  readonly filter: LifecycleFilter;
  readonly expiration?: Expiration;
  /**
   * The expiration of versions that have been noncurrent for `days`, except the newest `keep`. With
   * zero days, which is a MinIO extension, only their number counts.
   */
  readonly noncurrent?: { readonly days: number; readonly keep?: number };
  /** The age in days at which incomplete multipart uploads are aborted. */
  readonly uploadDays?: number;
  /** The age in days at which a current delete marker expires with all versions (MinIO). */
  readonly markerDays?: number;
}

export type Expiration =
  /** With `isAllVersions` (MinIO), all versions are removed when the current object expires. */
  | { readonly kind: "days"; readonly days: number; readonly isAllVersions?: true }
  | { readonly kind: "date"; readonly dateMs: number }
  /** Removes only delete markers that have no noncurrent versions left. */
  | { readonly kind: "markers" };

export interface LifecycleFilter {
  readonly prefix?: string;
  readonly tags?: Tags;
  /** The exclusive lower bound on the size in bytes. `sizeUnder` is exclusive too. */
  readonly sizeOver?: number;
  readonly sizeUnder?: number;
}

/** The time at which rules are evaluated. */
export interface LifecycleTime {
  readonly nowMs: number;
  /** The length of a lifecycle day, which can be shortened to test rules. */
  readonly dayMs: number;
  /** Returns the time from which something with this date ages. The default is the date itself. */
  readonly ageFrom?: AgeFrom;
  /** Whether the clock is in doubt, so that no rule with a date applies. */
  readonly isHeld?: boolean;
}

type AgeFrom = (dateMs: number) => number;

const AS_DATED: AgeFrom = (dateMs) => dateMs;

export type Removal =
  & { readonly rule: string; readonly version: ListedVersionEntry }
  & (
    /** "newest" deletes without a version id, and "version" is permanent. */
    | { readonly what: "newest" | "version" }
    /** Permanently deletes the current version and the `noncurrent` ones, listed newest first. */
    | { readonly what: "all"; readonly noncurrent: readonly ListedVersionEntry[] }
  );

/** Returns when and by which rule a current version expires, or undefined if it never does. */
export function findExpiration(
  info: ObjectInfo,
  rules: readonly LifecycleRule[],
  dayMs: number,
  ageFrom: AgeFrom = AS_DATED,
): { readonly atMs: number; readonly rule: string } | undefined {
  let first: { readonly atMs: number; readonly rule: string } | undefined;
  for (const { id, isEnabled, filter, expiration } of rules) {
    if (!isEnabled || expiration === undefined || expiration.kind === "markers") continue;
    if (!matchesObject(filter, info)) continue;
    const atMs = expiration.kind === "date"
      ? expiration.dateMs
      : endOfDays(startOfAge(info, ageFrom), expiration.days, dayMs);
    if (first === undefined || atMs < first.atMs) first = { atMs, rule: id };
  }
  return first;
}

/**
 * Returns the removals that are due for one key. `versions` lists all its versions, newest first.
 */
export function findRemovals(
  versions: readonly ListedVersionEntry[],
  rules: readonly LifecycleRule[],
  { nowMs, dayMs, ageFrom = AS_DATED, isHeld }: LifecycleTime,
): Removal[] {
  const [newest] = versions;
  if (newest === undefined) return [];
  const removals: Removal[] = [];
  const isProtected = (version: ListedVersionEntry) =>
    version.kind === "object" && version.object.meta.lock !== undefined &&
    isLocked(version.object.meta.lock, nowMs);
  // A restored delete marker has only its original date, which the versions below it correct.
  const currentSinceMs = versions.reduce(
    (sinceMs, it) => Math.max(sinceMs, ageFrom(arrivalOf(it))),
    ageFrom(infoOf(newest).modifiedMs),
  );
  const purge = rules.find((rule) =>
    removesAllVersions(rule, newest, currentSinceMs, { nowMs, dayMs })
  );
  if (purge !== undefined && !versions.some(isProtected)) {
    return [{ rule: purge.id, what: "all", version: newest, noncurrent: versions.slice(1) }];
  }
  if (newest.kind === "object") {
    const expiration = findExpiration(newest.object, rules, dayMs, ageFrom);
    if (expiration !== undefined && expiration.atMs <= nowMs && !isHeld) {
      removals.push({ rule: expiration.rule, what: "newest", version: newest });
    }
  } else if (versions.length === 1) {
    const rule = rules.find((rule) =>
      removesMarker(rule, newest.marker, { nowMs, dayMs, ageFrom })
    );
    if (rule !== undefined) removals.push({ rule: rule.id, what: "version", version: newest });
  }
  const oldestObject = versions.findLastIndex(({ kind }) => kind === "object");
  for (const [index, version] of versions.entries()) {
    const successor = versions[index - 1];
    if (successor === undefined) continue;
    // The marker of a move withholds the objects below it, so it expires only after they are gone.
    if (version.kind === "marker" && version.marker.movedTo && index < oldestObject) continue;
    // Without days, only the number of versions counts, so a wrong clock delays nothing.
    const isOld = (days: number): boolean => {
      const from = days === 0 ? AS_DATED : ageFrom;
      const replacedMs = Math.max(startOfAge(infoOf(successor), from), from(arrivalOf(version)));
      return endOfDays(replacedMs, days, dayMs) <= nowMs;
    };
    const rule = rules.find(({ isEnabled, filter, noncurrent }) =>
      isEnabled && noncurrent !== undefined && matches(filter, version) && !isProtected(version) &&
      index > (noncurrent.keep ?? 0) && isOld(noncurrent.days)
    );
    if (rule !== undefined) removals.push({ rule: rule.id, what: "version", version });
  }
  return removals;
}

/**
 * Returns the prefixes under which the rules can remove versions. None of them starts with another,
 * so every key is under at most one.
 */
export function listRulePrefixes(rules: readonly LifecycleRule[]): string[] {
  const sorted = rules
    .filter((rule) =>
      rule.isEnabled && (rule.expiration ?? rule.noncurrent ?? rule.markerDays) !== undefined
    )
    .map(({ filter }) => filter.prefix ?? "").sort();
  const prefixes: string[] = [];
  for (const prefix of sorted) {
    const last = prefixes.at(-1);
    if (last === undefined || !prefix.startsWith(last)) prefixes.push(prefix);
  }
  return prefixes;
}

/** Returns the id of a rule under which an incomplete upload is due to be aborted. */
export function findUploadRule(
  upload: UploadInfo,
  rules: readonly LifecycleRule[],
  { nowMs, dayMs, ageFrom = AS_DATED }: LifecycleTime,
): string | undefined {
  const initiatedMs = ageFrom(upload.initiatedMs);
  return rules.find(({ isEnabled, filter, uploadDays }) =>
    isEnabled && uploadDays !== undefined && upload.key.startsWith(filter.prefix ?? "") &&
    endOfDays(initiatedMs, uploadDays, dayMs) <= nowMs
  )?.id;
}

/** Returns when a version came to its key. A moved or restored one keeps its earlier date. */
function startOfAge(info: Pick<ObjectInfo, "modifiedMs" | "arrivedMs">, ageFrom: AgeFrom): number {
  return Math.max(ageFrom(info.modifiedMs), ageFrom(info.arrivedMs ?? -Infinity));
}

function arrivalOf(version: ListedVersionEntry): number {
  return version.kind === "object" ? version.object.arrivedMs ?? -Infinity : -Infinity;
}

/** Adds `days` and rounds up to the next midnight UTC, as S3 does. Zero days end immediately. */
function endOfDays(fromMs: number, days: number, dayMs: number): number {
  return days === 0 ? fromMs : Math.ceil((fromMs + days * dayMs) / dayMs) * dayMs;
}

function removesAllVersions(
  { isEnabled, filter, expiration, markerDays }: LifecycleRule,
  current: ListedVersionEntry,
  sinceMs: number,
  { nowMs, dayMs }: LifecycleTime,
): boolean {
  const objectDays = expiration?.kind === "days" && expiration.isAllVersions
    ? expiration.days
    : undefined;
  const days = current.kind === "marker" ? markerDays : objectDays;
  return isEnabled && days !== undefined && matches(filter, current) &&
    endOfDays(sinceMs, days, dayMs) <= nowMs;
}

/**
 * Returns whether the rule removes a lone delete marker. A rule that expires objects by age also
 * removes markers of that age.
 */
function removesMarker(
  { isEnabled, filter, expiration }: LifecycleRule,
  marker: DeleteMarker,
  { nowMs, dayMs, ageFrom = AS_DATED }: LifecycleTime,
): boolean {
  if (!isEnabled || expiration === undefined || !matchesMarker(filter, marker)) return false;
  if (expiration.kind === "markers") return true;
  return expiration.kind === "days" &&
    endOfDays(ageFrom(marker.modifiedMs), expiration.days, dayMs) <= nowMs;
}

function matches(filter: LifecycleFilter, version: ListedVersionEntry): boolean {
  return version.kind === "object"
    ? matchesObject(filter, version.object)
    : matchesMarker(filter, version.marker);
}

function matchesObject(
  { prefix = "", tags = {}, sizeOver = -1, sizeUnder = Infinity }: LifecycleFilter,
  info: ObjectInfo,
): boolean {
  if (!info.key.startsWith(prefix) || info.size <= sizeOver || info.size >= sizeUnder) return false;
  return hasTags(info, tags);
}

export function hasTags({ meta }: ObjectInfo, tags: Tags): boolean {
  return Object.entries(tags).every(([name, value]) => meta.tags[name] === value);
}

/** Matches a delete marker. It has no tags or size, so filters on those never match. */
function matchesMarker(
  { prefix = "", tags, sizeOver, sizeUnder }: LifecycleFilter,
  { key }: DeleteMarker,
): boolean {
  return key.startsWith(prefix) && tags === undefined && sizeOver === undefined &&
    sizeUnder === undefined;
}

/** Parses rules that `formatLifecycle` serialized. */
export function parseStoredLifecycle(text: string): readonly LifecycleRule[] {
  return JSON.parse(text) as readonly LifecycleRule[];
}
