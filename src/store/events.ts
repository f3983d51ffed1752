/**
 * Derives events from changes and matches them against a bucket's notification rules. See
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-how-to-event-types-and-destinations.html
 */

import { unlessThrown } from "../base/errors.ts";
import { minioMetadata } from "./minio_metadata.ts";
import type { Change, KeyState, Rule, Stamp, Version } from "./model.ts";
import type { Cause, KeyAddress, ObjectInfo, ObjectMeta } from "./object_store.ts";
import type { KeyChange } from "./quota.ts";
import { versionIdOf } from "./version_id.ts";

export const EVENT_NAMES = [
  "ObjectCreated:Put",
  "ObjectCreated:Post",
  "ObjectCreated:Copy",
  "ObjectCreated:CompleteMultipartUpload",
  "ObjectRemoved:Delete",
  "ObjectRemoved:DeleteMarkerCreated",
  "ObjectTagging:Put",
  "ObjectTagging:Delete",
  "ObjectAcl:Put",
  "LifecycleExpiration:Delete",
  "LifecycleExpiration:DeleteMarkerCreated",
  // MinIO extensions, which `mc event add` subscribes to by default.
  "ObjectAccessed:Get",
  "ObjectAccessed:Head",
] as const;
/** MinIO's bucket events, which only live listeners receive. The `*` is part of the name. */
export const BUCKET_EVENT_NAMES = ["BucketCreated:*", "BucketRemoved:*"] as const;
export type EventName = typeof EVENT_NAMES[number] | typeof BUCKET_EVENT_NAMES[number];

/** The events that MinIO reports under another name. */
export const MINIO_EVENT_NAMES: Readonly<Partial<Record<EventName, string>>> = {
  "ObjectTagging:Put": "ObjectCreated:PutTagging",
  "ObjectTagging:Delete": "ObjectCreated:DeleteTagging",
  "LifecycleExpiration:Delete": "ObjectRemoved:Delete",
  "LifecycleExpiration:DeleteMarkerCreated": "ObjectRemoved:DeleteMarkerCreated",
};

export interface ObjectEvent extends KeyAddress {
  readonly name: EventName;
  readonly timeMs: number;
  readonly versionId: string | undefined;
  /** The object's size. Removal events have no size or ETag. */
  readonly size?: number;
  readonly etag?: string;
  readonly bucketOwner: string | undefined;
  readonly cause: Cause;
}

export interface EventFilter {
  /** The event names to match, each either exact or a wildcard such as "ObjectCreated:*". */
  readonly events: readonly string[];
  readonly prefix: string;
  readonly suffix: string;
  /** Whether the subscriber was written for MinIO, so that events also match by MinIO's names. */
  readonly isMinio?: true;
}

/** A notification rule of a bucket, which sends the matching events to a target. */
export interface Notification extends EventFilter {
  readonly id: string;
  /** The ARN of a webhook that the operator has configured, or of an SQS queue. */
  readonly target: string;
}

/** An event as it is stored in the delivery queue. */
export interface SentEvent {
  readonly event: ObjectEvent;
  /** The id of the notification rule that matched. */
  readonly notificationId: string;
  /** The object's metadata, which is stored only for the rules that have `isMinio`. */
  readonly metadata?: Readonly<Record<string, string>>;
}

export function matchesEvent(
  { events, prefix, suffix, isMinio }: EventFilter,
  { name, key }: Pick<ObjectEvent, "name" | "key">,
): boolean {
  const includes = (name: string) =>
    events.includes(name) || events.includes(`${name.slice(0, name.indexOf(":"))}:*`);
  const isSubscribed = includes(name) ||
    (isMinio === true && includes(MINIO_EVENT_NAMES[name] ?? name));
  return isSubscribed && key.startsWith(prefix) && key.endsWith(suffix);
}

/**
 * Returns the rules that an event matches. A filter matches as it is written, and also
 * form-decoded, because S3 spells `year=2026/` as `year%3D2026/`. A target that has a rule in each
 * spelling gets the event once.
 */
export function selectNotifications(
  notifications: readonly Notification[],
  event: Pick<ObjectEvent, "name" | "key">,
): Notification[] {
  const selected = notifications.filter((notification) => matchesEvent(notification, event));
  for (const notification of notifications) {
    const { prefix, suffix, target, isMinio } = notification;
    // MinIO does not decode filters.
    if (isMinio || !/[%+]/.test(prefix + suffix)) continue;
    if (selected.some((other) => other.target === target)) continue;
    const decoded = { ...notification, prefix: decodeFilter(prefix), suffix: decodeFilter(suffix) };
    if (matchesEvent(decoded, event)) selected.push(notification);
  }
  return selected;
}

/** Form-decodes a prefix or suffix, and preserves the escapes that are not valid. */
function decodeFilter(text: string): string {
  return text.replaceAll("+", " ").replace(
    /(?:%[0-9a-f]{2})+/gi,
    (escapes) => unlessThrown(URIError, () => decodeURIComponent(escapes)) ?? escapes,
  );
}

/** Serializes an event for the delivery queue of the rule that it matched. */
export function formatSentEvent(
  event: ObjectEvent,
  { id: notificationId, isMinio }: Notification,
  meta: ObjectMeta | undefined,
): string {
  const metadata = isMinio && meta && minioMetadata(meta);
  return JSON.stringify(
    { event, notificationId, ...(metadata && { metadata }) } satisfies SentEvent,
  );
}

/** Parses the notification rules in a bucket's settings. */
export function parseNotifications(text: string | undefined): readonly Notification[] {
  return text === undefined ? [] : JSON.parse(text);
}

/** The side effects of a change, which are collected while its rule runs. */
export interface ChangeEffects {
  /** Whether a live listener needs `event` even if no notification rule matches. */
  readonly isListening: boolean;
  event?: ObjectEvent | undefined;
  /** The change in size. It is set only if the bucket has a quota. */
  resized?: KeyChange | undefined;
}

/**
 * Wraps a rule so that its change also queues the events that the bucket's notification rules
 * match. `name` is the event for a created or updated object, and undefined suppresses that event.
 * Removal events are named automatically.
 */
export function withEvents<Blob, Answer>(
  rule: Rule<Blob, Answer>,
  name: EventName | undefined,
  cause: Cause,
  effects: ChangeEffects,
): Rule<Blob, Answer> {
  return (state, stamp) => {
    const decision = rule(state, stamp);
    const { settings } = state.bucket;
    if (settings?.quota !== undefined) effects.resized = findResize(state, stamp, decision.change);
    const text = settings?.notification;
    if (text === undefined && !effects.isListening) return decision;
    const event = findEvent(state, stamp, decision.change, name, cause);
    effects.event = event;
    if (event === undefined) return decision;
    const events = selectNotifications(parseNotifications(text), event)
      .map((notification) => {
        const text = formatSentEvent(event, notification, changedObject(decision.change)?.meta);
        return { target: notification.target, text };
      });
    if (events.length === 0) return decision;
    return { ...decision, change: { ...decision.change, events } };
  };
}

/**
 * Returns the version that the change removes or replaces, if it is the current or the named one.
 */
function findRemoved<Blob>(
  { named, newest }: KeyState,
  { add, remove }: Change<Blob>,
): Version | undefined {
  const id = add === undefined ? remove : versionIdOf(add.info);
  if (id === undefined) return undefined;
  return [named, newest].find((version) =>
    version !== undefined && versionIdOf(version.info) === id
  );
}

function findResize<Blob>(
  state: KeyState,
  { timeMs }: Stamp,
  change: Change<Blob>,
): KeyChange | undefined {
  const removed = findRemoved(state, change);
  const key = (change.add ?? removed)?.info.key;
  return key === undefined ? undefined : {
    key,
    ...(change.add?.kind === "object" && { addedBytes: change.add.info.size }),
    freedBytes: removed?.kind === "object" ? removed.info.size : 0,
    isVersioned: state.bucket.versioning !== undefined,
    timeMs: Math.max(timeMs, change.add?.info.modifiedMs ?? timeMs),
  };
}

function changedObject<Blob>({ add, update }: Change<Blob>): ObjectInfo | undefined {
  return add?.kind === "object" ? add.info : update;
}

function findEvent<Blob>(
  state: KeyState,
  { timeMs }: Stamp,
  change: Change<Blob>,
  name: EventName | undefined,
  cause: Cause,
): ObjectEvent | undefined {
  const removal = cause.by === "lifecycle" ? "LifecycleExpiration" : "ObjectRemoved";
  const common = { timeMs, bucketOwner: state.bucket.owner, cause };
  const { add } = change;
  const changed = changedObject(change);
  if (changed !== undefined) {
    const { bucket, key, versionId, size, etag } = changed;
    return name && { ...common, name, bucket, key, versionId, size, etag };
  }
  if (add !== undefined) {
    const { bucket, key, versionId } = add.info;
    return { ...common, name: `${removal}:DeleteMarkerCreated`, bucket, key, versionId };
  }
  const removed = findRemoved(state, change);
  if (removed === undefined) return undefined;
  const { bucket, key, versionId } = removed.info;
  return { ...common, name: `${removal}:Delete`, bucket, key, versionId };
}
