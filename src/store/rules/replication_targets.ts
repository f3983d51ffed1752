/** Defines the replication targets and rules that are stored in a bucket's settings. */

import { LRUCache } from "lru-cache";
import type { Bandwidth } from "../../base/bandwidth.ts";
import type { BucketSettings } from "../object_store.ts";

/** The entries in each cache of settings, credentials and progress. */
export const REPLICATION_CACHED_MAX = 1000;

export interface KeepSettings {
  /**
   * The time for which replaced and deleted content is kept. It is undefined for a single bucket on
   * S3, and for targets of releases up to 0.4.0, which also record no modes or empty folders.
   */
  readonly keepMs?: number | undefined;
  /**
   * Whether removed objects and buckets expire with the past. Only targets from before 0.7.0 lack
   * it, and keep them until `zs3 replication expire`. Only the expiry and `followsRemovals` use it.
   */
  readonly expiresRemovals?: boolean | undefined;
}

/** A bucket on another S3 server, with the rules that select what is copied to it. */
export interface ReplicationTarget extends Bandwidth, KeepSettings {
  /** A hash of `url`, so that a bucket has at most one target for each URL. */
  readonly id: string;
  /** The address as `https://host/bucket[/prefix]`, without credentials, or an absolute path. */
  readonly url: string;
  readonly region?: string | undefined;
  /** The credentials, as encrypted by a `CredentialCipher`. */
  readonly sealed: string;
  /** The results of the round trip when the target was added, by the name of the capability. */
  readonly capabilities?:
    | Readonly<Partial<Record<`${"has" | "is"}${string}`, boolean>> & { lockDays?: number }>
    | undefined;
  /** Whether the target comes from the server's configuration. */
  readonly isDeclared: boolean;
  /** The rules, by descending priority. A target without rules is unused. */
  readonly rules: readonly ReplicationRule[];
  /** The time at which the target was last added. A new value discards its progress. */
  readonly addedMs: number;
  /** The time of the last change that requires a comparison of both sides. It only increases. */
  readonly changedMs: number;
  /** Whether the queue is full. It then takes only deletions, which no comparison finds. */
  readonly isOverflowed?: boolean;
  /**
   * The id of the server-wide target from which this one is derived. Such a target also receives
   * noncurrent versions, and cannot be changed through its bucket.
   */
  readonly serverTargetId?: string;
  /** The `addedMs` of that server-wide target. */
  readonly serverAddedMs?: number;
}

/** The fields that the targets of buckets, the server-wide targets and their reports all have. */
export type TargetSummary = Pick<
  ReplicationTarget,
  "id" | "url" | "region" | keyof Bandwidth | keyof KeepSettings | "isDeclared"
>;

export interface ReplicationRule {
  readonly id: string;
  /** The rank among the rules that match a key. The highest one applies. */
  readonly priority: number;
  readonly prefix: string;
  readonly copiesDeletions: boolean;
  readonly isEnabled: boolean;
  /** The ARNs from PutBucketReplication, which only GetBucketReplication uses. */
  readonly destination?: string;
  readonly role?: string;
  readonly sent?: SentRule | undefined;
}

/** The parts of a rule in PutBucketReplication that have no effect, and are only read back. */
export interface SentRule {
  /** The rule's index in the document. */
  readonly position: number;
  /** Whether the rule has S3's first format, without a filter, a priority or switches. */
  readonly isLegacy: boolean;
  readonly storageClass: string | undefined;
  /** The `Status` of ExistingObjectReplication, and of each of the SourceSelectionCriteria. */
  readonly existingObjects: string | undefined;
  readonly replicaModifications: string | undefined;
  readonly kmsObjects: string | undefined;
}

const NO_TARGETS: readonly ReplicationTarget[] = [];

/** The parsed settings, cached because every write to a replicated bucket needs them. */
const parsed = new LRUCache<string, readonly ReplicationTarget[]>({
  max: REPLICATION_CACHED_MAX,
});

/** The reason why a target is down although nothing is known to be wrong with its copy. */
export const SOURCE_MISSING = "the source bucket's directory is missing";

export function targetsOf(settings: BucketSettings | undefined): readonly ReplicationTarget[] {
  const text = settings?.replication;
  if (text === undefined) return NO_TARGETS;
  const cached = parsed.get(text);
  if (cached !== undefined) return cached;
  const targets: readonly ReplicationTarget[] = JSON.parse(text);
  parsed.set(text, targets);
  return targets;
}

/** Returns the targets that were added to this bucket, rather than to the whole server. */
export function ownTargets(targets: readonly ReplicationTarget[]): ReplicationTarget[] {
  return targets.filter(({ serverTargetId }) => serverTargetId === undefined);
}

/**
 * Returns whether the target is a mirror in a directory, rather than a bucket of an S3 server. This
 * selects an implementation. Code that all kinds share asks for one of the properties below.
 */
export function isDirectory({ url }: Pick<ReplicationTarget, "url">): boolean {
  return /^(?:[/\\]|[a-z]:[/\\])/i.test(url);
}

/** Returns the path on this machine that the target occupies, if any. */
export function findLocalPath(target: Pick<ReplicationTarget, "url">): string | undefined {
  return isDirectory(target) ? target.url : undefined;
}

/** Returns whether the target copies deletions only if the operator asks for that. */
export function hasOptionalDeletions(target: Pick<ReplicationTarget, "url">): boolean {
  return !isDirectory(target);
}

/** Returns whether the target receives all versions of a key, rather than only the current one. */
export function holdsVersions(target: Pick<ReplicationTarget, "url" | "serverTargetId">): boolean {
  return target.serverTargetId !== undefined || isDirectory(target);
}

/** Returns only the settings of the past, without those that are undefined. */
export function keepSettingsOf(
  { keepMs, expiresRemovals }: KeepSettings,
): KeepSettings & { readonly keepMs?: number } {
  return {
    ...(keepMs !== undefined && { keepMs }),
    ...(expiresRemovals !== undefined && { expiresRemovals }),
  };
}

/**
 * Returns whether a file that was removed by hand moves into the copy's past, as a deleted one
 * does. It would expire there, so a target that has promised to keep it leaves it in place.
 */
export function followsRemovals({ keepMs, expiresRemovals }: KeepSettings): boolean {
  return Boolean(keepMs && expiresRemovals);
}

export function copiesDeletions({ rules }: ReplicationTarget): boolean {
  return rules.some((rule) => rule.isEnabled && rule.copiesDeletions);
}

/**
 * Returns whether S3's and MinIO's replication APIs, which name targets by ARN, can describe it.
 */
export function hasArn(target: Pick<ReplicationTarget, "url">): boolean {
  return !isDirectory(target);
}

/** Returns the targets that those APIs can change. */
export function ruleTargets(targets: readonly ReplicationTarget[]): ReplicationTarget[] {
  return ownTargets(targets).filter(hasArn);
}

/** Returns the rule that applies to the key, or undefined if the key is not replicated. */
export function findRule(
  { rules }: Pick<ReplicationTarget, "rules">,
  key: string,
): ReplicationRule | undefined {
  return rules.find(({ isEnabled, prefix }) => isEnabled && key.startsWith(prefix));
}

export function isActive({ rules }: ReplicationTarget): boolean {
  return rules.some(({ isEnabled }) => isEnabled);
}

/** Returns the longest prefix that all replicated keys have. */
export function commonPrefix({ rules }: ReplicationTarget): string {
  const [first = "", ...others] = rules.filter((rule) => rule.isEnabled).map((rule) => rule.prefix);
  let common = "";
  for (const character of first) {
    if (!others.every((prefix) => prefix.startsWith(common + character))) break;
    common += character;
  }
  return common;
}

export const NO_MIRRORS = "a cluster cannot be mirrored to a directory: use an S3 server as its " +
  "target, or zs3 backup";
