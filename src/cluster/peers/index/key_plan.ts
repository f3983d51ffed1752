/**
 * Applies an S3 rule to the records of a key. The resulting plan lists the writes to make before
 * and after the key's own record changes.
 */

import type { Change, KeyState, NewEvent, Rule, Stamp, UploadState } from "../../../store/model.ts";
import type { ObjectInfo, VersionAddress } from "../../../store/object_store.ts";
import { type ClusterRecord, type Timestamp as Ballot, tombstone } from "../records/record.ts";
import type { JsonObject } from "../../../base/json.ts";
import { nameOf, objectName, uploadName, versionName } from "../records/record.ts";
import { newStamp, NULL_VERSION } from "../../../store/version_id.ts";
import type { BlockBlob } from "../../blocks/blobs/block_blobs.ts";
import { Preempted, type Proposer } from "../consensus/contention.ts";
import { versionMs } from "../records/hybrid_clock.ts";
import type { Quorum } from "../consensus/quorum.ts";
import { planVersionSteps, type VersionStep } from "../../../store/rules/version_steps.ts";
import { type KeyRecords, RecordChain } from "./record_chain.ts";
import { eventsOf, newEvents, withEvents } from "./record_events.ts";
import {
  bucketInfo,
  completedUpload,
  completionData,
  decodeUploadState,
  findCurrentMarker,
  markedTombstone,
  markerVersion,
  noncurrentVersion,
  objectRecord,
  removedPlaces,
  updateIds,
  versionOf,
  withMetadata,
  withRemovedPlaces,
  withUpdateId,
} from "./object_record.ts";

interface KeyPlanOptions extends Proposer {
  readonly target: VersionAddress & { readonly uploadId?: string };
  readonly ballot: Ballot;
  /** Identifies a metadata update across all of its attempts. */
  readonly updateId: string;
  readonly bucket: ClusterRecord;
  readonly records: KeyRecords;
  readonly quorum: Pick<Quorum, "read">;
}

/** The recent multipart completions in a key's record, by upload id. */
type Completions = Record<string, { readonly until: string; readonly object: JsonObject }>;

export class KeyPlan<Answer> {
  /**
   * The records to write first: the archived current version, and deletions that must precede the
   * change.
   */
  readonly before: ClusterRecord[] = [];
  /** The key's new record, or undefined to leave it unchanged. */
  record: ClusterRecord | undefined;
  /** The records to write after the key's record and before the response. */
  readonly after: ClusterRecord[] = [];
  /** The content of the new object, if the change adds one. */
  blob: BlockBlob | undefined;
  /** Whether `before` changes the metadata of a noncurrent version. */
  updatesNoncurrent = false;
  readonly answer: Answer;
  readonly #options: KeyPlanOptions;
  readonly #chain: RecordChain;
  /** The noncurrent versions that `before` deletes. */
  readonly #dropped: ClusterRecord[] = [];
  #events: readonly NewEvent[] = [];

  private constructor(options: KeyPlanOptions, answer: Answer, chain: RecordChain) {
    this.#options = options;
    this.answer = answer;
    this.#chain = chain;
  }

  /**
   * Runs the rule and builds its plan. Errors of the rule propagate. `earlier` is the last plan of
   * the same change that deleted a noncurrent version, and was then preempted.
   */
  static async make<Answer>(
    options: KeyPlanOptions,
    rule: Rule<BlockBlob, Answer>,
    earlier?: KeyPlan<Answer>,
  ): Promise<KeyPlan<Answer>> {
    const { target: { versionId, uploadId }, records, timers, random } = options;
    const bucket = bucketInfo(options.bucket);
    // This read must precede the chain's. Otherwise a record could replace a tombstone in between,
    // and the rule would run on a chain that lacks a version which exists.
    const hasDeleted = earlier !== undefined && await earlier.#hasOwnTombstones();
    const chain = await RecordChain.read(records, versionId, bucket);
    // A later change has extended the history, so a null version would be archived in the wrong
    // place.
    const later = chain.latestEntries().find(({ version }) => version > options.ballot);
    if (later !== undefined) throw new Preempted(later.version);
    const state: KeyState = {
      bucket,
      newest: chain.newest,
      hasHistory: chain.latestEntries().length > 0,
      get named() {
        if (versionId === undefined) return undefined;
        if (versionId === chain.currentId) return chain.newest;
        return chain.findEntries(versionId).map(versionOf)[0];
      },
      get upload() {
        return uploadId === undefined
          ? undefined
          : uploadState(records, uploadId, chain.isVersioned);
      },
    };
    const stamp = newStamp(timers.now(), random, () => chain.greatestId);
    if (hasDeleted && !earlier.#isOvertaken(chain, records)) {
      // The rule would find nothing to delete, so its answer and its events would be lost.
      const plan = new KeyPlan(options, earlier.answer, chain);
      for (const entry of earlier.#dropped) plan.#dropBefore(entry);
      await plan.#apply({ events: earlier.#events }, stamp);
      return plan;
    }
    const { change, answer } = rule(state, stamp);
    const plan = new KeyPlan(options, answer, chain);
    await plan.#apply(change, stamp);
    return plan;
  }

  get dropsNoncurrent(): boolean {
    return this.#dropped.length > 0;
  }

  /**
   * Whether the null version is current, but a history record is newer than the key's record.
   * Another change may then have replaced the null version, which would be archived out of order.
   */
  get mayMisplaceNull(): boolean {
    const { records: { current } } = this.#options;
    const chain = this.#chain;
    return current !== undefined && chain.hasObject && chain.currentId === NULL_VERSION &&
      chain.latestEntries().some(({ version }) => version > current.version);
  }

  /**
   * Returns new tombstones for the removed version, if this plan was preempted but still chosen.
   * The preempting change may have overwritten the plan's own tombstones before it failed.
   */
  lateTombstones(lastBallot: Ballot): ClusterRecord[] {
    const { target: { bucket, key }, ballot } = this.#options;
    const places = lastBallot === ballot ? [] : removedPlaces(this.record);
    return places.map((place) => tombstone(versionName(bucket, key, place), lastBallot));
  }

  /** Returns whether no other change has overwritten the tombstones in `before`. */
  async #hasOwnTombstones(): Promise<boolean> {
    const { quorum, ballot } = this.#options;
    const found = await quorum.read(this.#dropped.map(nameOf));
    return found.every((record) => record?.version === ballot);
  }

  /** Returns whether another change has promoted or removed the version that this plan deleted. */
  #isOvertaken({ newest }: RecordChain, { current }: KeyRecords): boolean {
    const isPromoted = this.#dropped.map(versionOf).some(({ info }) =>
      info.versionId === newest?.info.versionId && info.modifiedMs === newest?.info.modifiedMs
    );
    return isPromoted || this.#dropped.some(({ sub }) => removedPlaces(current).includes(sub));
  }

  async #apply(change: Change<BlockBlob>, stamp: Stamp): Promise<void> {
    const { endsUpload, events = [] } = change;
    this.#events = events;
    for (const step of planVersionSteps(this.#chain, change, stamp)) this.#execute(step);
    const { target: { bucket, key }, records: { current }, ballot } = this.#options;
    // The previous change may not have finished its removal, and this one drops the note of it.
    for (const place of removedPlaces(current)) {
      if (current) this.before.push(tombstone(versionName(bucket, key, place), current.version));
    }
    // A change that affects only noncurrent versions also rewrites the key's record, so that
    // consensus on that record serializes it with other changes.
    if (this.before.length > 0) {
      this.record ??= current ?? tombstone(objectName(bucket, key), ballot);
    }
    if (this.record !== undefined) {
      const removed = [...this.#dropped, ...change.remove === undefined ? [] : this.after]
        .map(({ sub }) => sub);
      this.record = this.#carryCompletions(withRemovedPlaces(this.record, removed));
      this.record = withEvents(this.record, [...eventsOf(current), ...newEvents(events, ballot)]);
    }
    if (endsUpload === true && this.record !== undefined) await this.#endUpload(this.record);
  }

  #execute(step: VersionStep<BlockBlob, ClusterRecord>): void {
    const { target: { bucket, key }, records: { current }, ballot, updateId } = this.#options;
    const { isVersioned, hasObject } = this.#chain;
    const name = objectName(bucket, key);
    switch (step.kind) {
      case "archive":
        if (current) this.before.push(noncurrentVersion(current, this.#chain.placeOf(current)));
        break;
      case "overwrite": {
        // Later changes find a replaced marker only in the history, which may not have it yet.
        const marker = findCurrentMarker(current);
        if (marker !== undefined) this.before.push(marker);
        break;
      }
      case "remove":
        // Deletes the object's history record even if none exists yet, because a preempted write
        // may still create it.
        if (current && isVersioned && hasObject) this.#dropAfter(this.#chain.placeOf(current));
        break;
      case "put":
        this.blob = step.object.blob;
        this.record = objectRecord(step.object.info, step.object.parts, this.blob, ballot);
        break;
      case "promote":
        // The history record stays, because it is needed again when the version is replaced.
        this.record = { ...step.entry, ...name, version: ballot };
        break;
      case "clear":
        if (step.marker !== undefined) this.record = markedTombstone(step.marker, ballot);
        else if (isVersioned || hasObject) this.record = tombstone(name, ballot);
        break;
      case "addMarker":
        this.record = markedTombstone(step.marker, ballot, step.place);
        this.after.push(markerVersion(step.marker, step.place, ballot));
        break;
      case "drop":
        if (this.record === undefined) this.#dropBefore(step.entry);
        else this.#dropAfter(step.entry.sub);
        break;
      case "replace": {
        this.blob = step.object.blob;
        const record = objectRecord(step.object.info, step.object.parts, this.blob, ballot);
        this.before.push(noncurrentVersion(record, step.entry.sub));
        break;
      }
      case "update":
        if (step.entry !== undefined) {
          this.updatesNoncurrent = true;
          this.before.push(withUpdateId(this.#updateOnce(step.entry, step.info), updateId));
        } else if (current) this.record = this.#updateOnce(current, step.info);
        break;
    }
  }

  /**
   * Returns the record with the new metadata, unless an earlier attempt has already applied it.
   * Clients can read that attempt, so applying it again could undo their later updates.
   */
  #updateOnce(record: ClusterRecord, info: ObjectInfo): ClusterRecord {
    const { ballot, updateId } = this.#options;
    return updateIds(record).includes(updateId)
      ? { ...record, version: ballot }
      : withMetadata(record, info, ballot);
  }

  /**
   * Deletes a noncurrent version before the key's record is accepted, so that a concurrent
   * promotion of that version is preempted and finds it gone when it retries.
   */
  #dropBefore(entry: ClusterRecord): void {
    const { ballot } = this.#options;
    // A later ballot may have locked the version in the meantime.
    if (entry.version >= ballot) throw new Preempted(entry.version);
    this.#dropped.push(entry);
    this.before.push(tombstone(entry, ballot));
  }

  #dropAfter(place: string): void {
    const { target: { bucket, key }, ballot } = this.#options;
    if (this.after.some(({ sub }) => sub === place)) return;
    this.after.push(tombstone(versionName(bucket, key, place), ballot));
  }

  /**
   * Carries forward recent multipart completions whose upload records may not be updated yet,
   * because their clients may retry.
   */
  #carryCompletions(record: ClusterRecord): ClusterRecord {
    const { target: { bucket, key }, records: { current }, ballot } = this.#options;
    const carried = completionsOf(current);
    if (carried === undefined) return record;
    const done: Completions = {};
    for (const [id, entry] of Object.entries(carried)) {
      const ended = completedUpload(uploadName(bucket, key, id), entry.object, ballot);
      if (ballot.slice(0, TIME_DIGITS) < entry.until) {
        done[id] = entry;
        this.after.push(ended);
      } else {
        // The completion is about to be dropped from the key's record. Close the upload first, or
        // it could be completed twice.
        this.before.push(ended);
      }
    }
    return Object.keys(done).length === 0 ? record : { ...record, data: { ...record.data, done } };
  }

  async #endUpload(record: ClusterRecord): Promise<void> {
    const { target: { bucket, key, uploadId = "" }, ballot, clock, records } = this.#options;
    const object = completionData(record);
    const untilMs = versionMs(ballot) + COMPLETIONS_CARRIED_MS;
    const until = untilMs.toString(16).padStart(TIME_DIGITS, "0");
    const done = { ...completionsOf(record), [uploadId]: { until, object } };
    this.record = { ...record, data: { ...record.data, done } };
    const version = await clock.next(records.upload?.version);
    this.after.push(completedUpload(uploadName(bucket, key, uploadId), object, version));
  }
}

/** The number of leading hex digits of a ballot that hold its time in milliseconds. */
const TIME_DIGITS = 12;
/**
 * How long a key's record retains a multipart completion, for retries after a failure that left the
 * upload's record open.
 */
const COMPLETIONS_CARRIED_MS = 60_000;

function completionsOf(record: ClusterRecord | undefined): Completions | undefined {
  return record?.data["done"] as Completions | undefined;
}

function uploadState(
  { current, upload }: KeyRecords,
  uploadId: string,
  isVersioned: boolean,
): UploadState | undefined {
  const entry = completionsOf(current)?.[uploadId];
  if (entry !== undefined && current !== undefined) {
    const ended = completedUpload(current, entry.object, current.version);
    const state = decodeUploadState(ended, isVersioned);
    if (state !== undefined) return state;
  }
  return decodeUploadState(upload, isVersioned);
}
