/**
 * Defines the state of one key as the S3 rules in rules/changes.ts see it, and the changes that
 * they can make.
 */

import type {
  BucketInfo,
  DeleteMarker,
  ObjectInfo,
  ObjectPart,
  PartInfo,
  UploadInfo,
} from "./object_store.ts";

/** One version of a key, which is an object or a delete marker. */
export type Version =
  | { readonly kind: "object"; readonly info: ObjectInfo }
  | { readonly kind: "marker"; readonly info: DeleteMarker };

/** An object with a reference to its bytes. Each engine defines its own `Blob` type. */
export interface StoredObject<Blob> {
  readonly kind: "object";
  readonly info: ObjectInfo;
  readonly blob: Blob;
}

export type StoredVersion<Blob> = StoredObject<Blob> | Extract<Version, { kind: "marker" }>;

export interface NewObject<Blob> extends StoredObject<Blob> {
  /** The parts of a multipart object, or undefined for any other object. */
  readonly parts: readonly ObjectPart[] | undefined;
}

export interface StoredPart<Blob> {
  readonly info: PartInfo;
  readonly blob: Blob;
}

export type UploadState =
  | { readonly kind: "open"; readonly upload: UploadInfo }
  /** A completed upload, retained so that a client can retry after a lost response. */
  | { readonly kind: "completed"; readonly object: ObjectInfo };

/** The input of a rule. An index may load each field lazily. */
export interface KeyState {
  readonly bucket: BucketInfo;
  readonly newest: Version | undefined;
  /**
   * Whether the key has noncurrent versions or delete markers. It is valid only if the key has no
   * version or its current version is the null version.
   */
  readonly hasHistory: boolean;
  /** The version that the request names. */
  readonly named: Version | undefined;
  /** The upload that the request names, or undefined if it does not exist or was aborted. */
  readonly upload: UploadState | undefined;
}

/**
 * The time and version id of a change, which the index supplies because rules have no clock. It is
 * later than every existing version of the key, even if the clock goes backward.
 */
export interface Stamp {
  readonly timeMs: number;
  readonly versionId: string;
}

export interface Change<Blob> {
  /** The new current version. It replaces any existing version with the same id. */
  readonly add?: NewObject<Blob> | Extract<Version, { kind: "marker" }>;
  /** New metadata for the version with the same id. */
  readonly update?: ObjectInfo;
  /** New stored bytes for the version that `update` names, which must be noncurrent. */
  readonly content?: Pick<NewObject<Blob>, "blob" | "parts">;
  /**
   * The id of a version to delete, if it exists. If it is current, the next older one becomes
   * current.
   */
  readonly remove?: string;
  /** Whether to complete the upload, and record the added object in its `UploadState`. */
  readonly endsUpload?: boolean;
  /** The events to queue, which require one of the fields above. See `KeyIndex.listEventQueues`. */
  readonly events?: readonly NewEvent[];
}

export interface NewEvent {
  /** The ARN of the recipient. */
  readonly target: string;
  /** The serialized event, which is opaque to the index. */
  readonly text: string;
}

/** The undelivered events of one bucket for one target. */
export interface EventQueue {
  readonly bucket: string;
  readonly target: string;
  /** A lower bound on the number of queued events. */
  readonly waiting: number;
}

export interface QueuedEvent extends NewEvent {
  readonly bucket: string;
  readonly key: string;
  /** A hex string. Among the events of one key, later events compare greater. */
  readonly sequencer: string;
}

/**
 * Decides how a key changes, or throws S3Error to reject the request. The index may call a rule
 * again with newer state, and only the last call takes effect.
 */
export type Rule<Blob, Answer> = (
  state: KeyState,
  stamp: Stamp,
) => { readonly change: Change<Blob>; readonly answer: Answer };
