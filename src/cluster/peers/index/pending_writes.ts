/**
 * A change commits when consensus accepts its key's record. That record describes the change's
 * writes to other records, which follow the commit. They are idempotent, so any node can complete
 * them (key_read.ts), and the next change does so before it drops their description.
 *
 * The fields are `removed` (places in the history), `done` (completed uploads), `aborted` (an
 * upload id) and `updated` (a `VersionUpdate`). A current delete marker implies its history record.
 */

import type { JsonObject } from "../../../base/json.ts";
import {
  type ClusterRecord,
  type RecordName,
  type Timestamp,
  tombstone,
  uploadName,
  versionName,
} from "../records/record.ts";
import { completedUpload, completionData, findCurrentMarker, objectHash } from "./object_record.ts";

export type PendingWrite =
  | {
    readonly kind: "removal" | "marker" | "upload";
    readonly name: RecordName;
    readonly record: ClusterRecord;
  }
  | { readonly kind: "update"; readonly name: RecordName; readonly update: VersionUpdate };

/** The change of a noncurrent version. `version` is the ballot under which it was decided. */
export type VersionUpdate =
  & { readonly place: string; readonly version: Timestamp }
  & (
    /** New metadata, which is valid only for the content that has this hash. */
    | { readonly kind: "metadata"; readonly hash: string; readonly fields: JsonObject }
    /** New content, which is in the record that `stagedName` names. */
    | { readonly kind: "content" }
  );

type Completions = Record<string, { readonly object: JsonObject }>;

/** Returns the writes that a key's record describes, whether or not they have been made. */
export function pendingWrites(key: ClusterRecord | undefined): PendingWrite[] {
  if (key === undefined) return [];
  const { data, version } = key;
  const history = (place: string) => versionName(key.bucket, key.key, place);
  const upload = (id: string) => uploadName(key.bucket, key.key, id);
  const writes: PendingWrite[] = [];
  const add = (kind: "removal" | "marker" | "upload", record: ClusterRecord | undefined) => {
    if (record !== undefined) writes.push({ kind, name: record, record });
  };
  for (const place of removedPlaces(key)) add("removal", tombstone(history(place), version));
  add("marker", findCurrentMarker(key));
  for (const [id, { object }] of Object.entries((data["done"] ?? {}) as Completions)) {
    add("upload", completedUpload(upload(id), object, version));
  }
  const { aborted } = data;
  if (typeof aborted === "string") add("upload", tombstone(upload(aborted), version));
  const update = data["updated"] as VersionUpdate | undefined;
  if (update !== undefined) writes.push({ kind: "update", name: history(update.place), update });
  return writes;
}

/** Returns whether the write would change what clients see, given the record that it replaces. */
export function isOutstanding(write: PendingWrite, found: ClusterRecord | undefined): boolean {
  const isLive = found?.isDeleted === false;
  switch (write.kind) {
    case "removal":
    case "upload":
      return isLive;
    case "marker":
      return !isLive && (found?.version ?? "") < write.record.version;
    case "update": {
      const { update } = write;
      if (!isLive || found.version >= update.version) return false;
      return update.kind === "content" || update.hash === objectHash(found);
    }
  }
}

/**
 * Returns the name of the record that holds a version's new content until the change is complete.
 * As a part without an upload, it is invisible, keeps its blocks referenced, and is eventually
 * swept.
 */
export function stagedName({ bucket, key }: RecordName, ballot: Timestamp): RecordName {
  return { kind: "part", bucket, key, sub: `${ballot}/00001` };
}

/** Returns the places of the history records that the key's last change has removed. */
export function removedPlaces(key: ClusterRecord | undefined): readonly string[] {
  return key?.data["removed"] as readonly string[] | undefined ?? [];
}

export function withoutPendingWrites(key: ClusterRecord): ClusterRecord {
  const { removed: _, done: __, aborted: ___, updated: ____, ...data } = key.data;
  return { ...key, data };
}

/** Returns the field that describes an update. `updated` is the version's new history record. */
export function describeUpdate(updated: ClusterRecord, kind: VersionUpdate["kind"]): JsonObject {
  const { sub: place, version, data: { meta = null, time = null } } = updated;
  const metadata = kind === "metadata" && { hash: objectHash(updated), fields: { meta, time } };
  return { updated: { kind, place, version, ...metadata } };
}

/** Returns the field that describes a completion. `object` is the key's new record. */
export function describeCompletion(uploadId: string, object: ClusterRecord): JsonObject {
  return { done: { [uploadId]: { object: completionData(object) } } };
}
