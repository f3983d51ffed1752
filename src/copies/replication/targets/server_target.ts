/**
 * Defines the server-wide target of `zs3 replication add --all`. It gives every bucket that it
 * covers an ordinary target, so that the queue, the reports and the eviction guard apply unchanged.
 */

import { hash } from "node:crypto";
import { bandwidthOf } from "../../../base/bandwidth.ts";
import { parentOf } from "../../../base/disk/paths.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { BucketInfo, ObjectStore } from "../../../store/object_store.ts";
import { parseQuota } from "../../../store/quota.ts";
import {
  findLocalPath,
  keepSettingsOf,
  type ReplicationTarget,
  targetsOf,
  type TargetSummary,
} from "../../../store/rules/replication_targets.ts";
import { findRebuildable, findSystemRecord } from "../../../jobs/system_record.ts";

/** The bucket name that stands for the whole server in the setting `replicate`. */
export const ALL_BUCKETS = "*";
/** The key of the list of server-wide targets in the system bucket. */
export const SERVER_TARGETS_KEY = "server_targets.json";

/** The key of the list of former encrypted targets, whose credentials are only a recovery key. */
export const FORMER_TARGETS_KEY = "former_targets.json";

/** The buckets for which a server-wide target departs from its default. */
export interface BucketChoice {
  readonly excluded: readonly string[];
  /** The caches that are copied, although caches are excluded by default. */
  readonly included: readonly string[];
}

export interface ServerTarget
  extends
    BucketChoice,
    TargetSummary,
    Pick<ReplicationTarget, "sealed" | "capabilities" | "addedMs"> {
  readonly copiesDeletions: boolean;
  /** Whether the copy is encrypted. Its recovery key is stored with the credentials. */
  readonly isEncrypted?: true;
}

export async function listServerTargets(
  store: Pick<ObjectStore, "open">,
): Promise<readonly ServerTarget[]> {
  return (await findSystemRecord<ServerTarget[]>(store, SERVER_TARGETS_KEY))?.value ?? [];
}

/** Returns the encrypted targets that were removed or have got another key, newest first. */
export async function listFormerTargets(
  store: Pick<ObjectStore, "open" | "head">,
): Promise<readonly ServerTarget[]> {
  return (await findRebuildable<ServerTarget[]>(store, FORMER_TARGETS_KEY))?.value ?? [];
}

export function covers({ excluded, included }: BucketChoice, bucket: BucketInfo): boolean {
  const { name, settings: { quota } = {} } = bucket;
  if (name === SYSTEM_BUCKET || excluded.includes(name)) return false;
  return quota === undefined || parseQuota(quota).whenFull !== "evict" || included.includes(name);
}

/** Returns the id of the target that has this normalized URL. */
export function targetIdOf(normalizedUrl: string): string {
  return hash("sha256", normalizedUrl).slice(0, 12);
}

/** Returns the address to which a server-wide target copies the objects of one bucket. */
export function bucketUrlOf({ url }: Pick<ServerTarget, "url">, bucket: string): string {
  return findLocalPath({ url }) ?? `${url}/${bucket}`;
}

/** Returns the address of the server-wide target or mirror that a target belongs to. */
export function serverUrlOf({ url }: Pick<ReplicationTarget, "url">): string {
  return findLocalPath({ url }) ?? parentOf(url);
}

/** Returns the server-wide targets that cover the bucket, but have not reached its settings yet. */
export function listUnapplied(
  servers: readonly ServerTarget[],
  bucket: BucketInfo,
): ServerTarget[] {
  const targets = targetsOf(bucket.settings);
  return servers.filter((server) =>
    covers(server, bucket) && !targets.some((target) => isDerivedFrom(server, target))
  );
}

/** Returns whether `withServerTargets` would leave the bucket's targets unchanged. */
export function isApplied(servers: readonly ServerTarget[], bucket: BucketInfo): boolean {
  const derived = targetsOf(bucket.settings).filter((target) => target.serverTargetId);
  const covering = servers.filter((server) => covers(server, bucket));
  return derived.length === covering.length &&
    covering.every((server) =>
      derived.some((target) =>
        isDerivedFrom(server, target) && target.sealed === server.sealed &&
        target.keepMs === server.keepMs
      )
    );
}

/**
 * Returns the bucket's own targets, and one target for each of `servers` that covers the bucket.
 * The latter replaces an own target with the same address, and keeps its progress if it exists.
 */
export function withServerTargets(
  servers: readonly ServerTarget[],
  bucket: BucketInfo,
  nowMs: number,
): ReplicationTarget[] {
  const old = targetsOf(bucket.settings);
  const derived = servers.filter((server) => covers(server, bucket)).map((server) => {
    const kept = old.find((target) => isDerivedFrom(server, target));
    const addedMs = Math.max(nowMs, ...old.map(({ changedMs }) => changedMs + 1));
    const { sealed, keepMs } = server;
    return { ...kept ?? deriveTarget(server, bucket.name, addedMs), sealed, keepMs };
  });
  const own = old.filter(({ id, serverTargetId }) =>
    serverTargetId === undefined && !derived.some((target) => target.id === id)
  );
  return [...own, ...derived];
}

export function deriveTarget(
  server: ServerTarget,
  bucket: string,
  addedMs: number,
): ReplicationTarget {
  const { region, sealed, capabilities, copiesDeletions } = server;
  const url = bucketUrlOf(server, bucket);
  const id = targetIdOf(url);
  return {
    id,
    url,
    region,
    ...bandwidthOf(server),
    sealed,
    isDeclared: false,
    addedMs,
    changedMs: addedMs,
    rules: [{ id: `${id}-all`, priority: 0, prefix: "", copiesDeletions, isEnabled: true }],
    ...(capabilities && { capabilities }),
    ...keepSettingsOf(server),
    serverTargetId: server.id,
    serverAddedMs: server.addedMs,
  };
}

function isDerivedFrom(server: ServerTarget, target: ReplicationTarget): boolean {
  return target.serverTargetId === server.id && target.serverAddedMs === server.addedMs;
}
