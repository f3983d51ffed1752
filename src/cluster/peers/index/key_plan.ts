/**
 * Applies an S3 rule to the records of a key. The resulting plan has the key's new record, whose
 * acceptance commits the change, and the writes to make before and after that.
 */

import type { Change, KeyState, Rule, Stamp } from "../../../store/model.ts";
import type { VersionAddress } from "../../../store/object_store.ts";
import { type ClusterRecord, type Timestamp as Ballot, tombstone } from "../records/record.ts";
import type { JsonObject } from "../../../base/json.ts";
import { objectName } from "../records/record.ts";
import { newStamp, NULL_VERSION } from "../../../store/version_id.ts";
import type { BlockBlob } from "../../blocks/blobs/block_blobs.ts";
import { Preempted, type Proposer } from "../consensus/contention.ts";
import { planVersionSteps, type VersionStep } from "../../../store/rules/version_steps.ts";
import { type KeyRecords, RecordChain } from "./record_chain.ts";
import { eventsOf, newEvents, withEvents } from "./record_events.ts";
import {
  bucketInfo,
  decodeUploadState,
  markedTombstone,
  noncurrentVersion,
  objectRecord,
  versionOf,
  withMetadata,
} from "./object_record.ts";
import {
  describeCompletion,
  describeUpdate,
  pendingWrites,
  removedPlaces,
  stagedName,
  type VersionUpdate,
  withoutPendingWrites,
} from "./pending_writes.ts";

interface KeyPlanOptions extends Pick<Proposer, "timers" | "random"> {
  readonly target: VersionAddress & { readonly uploadId?: string };
  readonly ballot: Ballot;
  readonly bucket: ClusterRecord;
  readonly records: KeyRecords;
}

export class KeyPlan<Answer> {
  /** The records to write first: the archived current version, or staged content. */
  readonly before: ClusterRecord[] = [];
  /** The key's new record, or undefined to leave it unchanged. */
  record: ClusterRecord | undefined;
  /** The pending writes of `record`, which follow the commit and precede the response. */
  readonly after: ClusterRecord[] = [];
  /** The content of the new object, if the change adds one. */
  blob: BlockBlob | undefined;
  readonly answer: Answer;
  readonly #options: KeyPlanOptions;
  readonly #chain: RecordChain;
  /** The places of the history records to remove. */
  readonly #removed = new Set<string>();
  /** The fields that describe the pending writes in the key's new record. */
  #pending: JsonObject = {};

  private constructor(options: KeyPlanOptions, answer: Answer, chain: RecordChain) {
    this.#options = options;
    this.answer = answer;
    this.#chain = chain;
  }

  /** Runs the rule and builds its plan. Errors of the rule propagate. */
  static async make<Answer>(
    options: KeyPlanOptions,
    rule: Rule<BlockBlob, Answer>,
  ): Promise<KeyPlan<Answer>> {
    const { target: { versionId }, records, timers, random } = options;
    const bucket = bucketInfo(options.bucket);
    const chain = await RecordChain.read(records, versionId, bucket);
    // The plan's writes get the ballot as their version, so it must exceed those that they replace.
    // A later history record would also make this plan archive a null version in the wrong place.
    const later = [...chain.latestEntries(), records.named, records.upload]
      .find((record) => record !== undefined && record.version > options.ballot);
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
        return decodeUploadState(records.upload, chain.isVersioned);
      },
    };
    const stamp = newStamp(timers.now(), random, () => chain.greatestId);
    const { change, answer } = rule(state, stamp);
    const plan = new KeyPlan(options, answer, chain);
    plan.#apply(change, stamp);
    return plan;
  }

  /**
   * Whether the key's record must get a new version, without its pending writes, before this plan
   * can archive the current version.
   */
  get needsRenewal(): boolean {
    const { records: { current } } = this.#options;
    if (current === undefined) return false;
    // The place's tombstone may have the version that the archived record would get.
    if (this.before.some(({ sub }) => removedPlaces(current).includes(sub))) return true;
    // Another change may have replaced the null version, which would be archived out of order.
    const chain = this.#chain;
    return chain.hasObject && chain.currentId === NULL_VERSION &&
      chain.latestEntries().some(({ version }) => version > current.version);
  }

  #apply(change: Change<BlockBlob>, stamp: Stamp): void {
    const { target: { bucket, key, uploadId = "" }, records: { current }, ballot } = this.#options;
    for (const step of planVersionSteps(this.#chain, change, stamp)) this.#execute(step);
    if (this.#removed.size > 0) this.#note({ removed: [...this.#removed] });
    // An upload that ends without adding an object is aborted.
    if (change.endsUpload === true) {
      this.#note(this.record ? describeCompletion(uploadId, this.record) : { aborted: uploadId });
    }
    if (this.record === undefined && Object.keys(this.#pending).length === 0) return;
    const base = this.record ?? current ?? tombstone(objectName(bucket, key), ballot);
    const data = { ...withoutPendingWrites(base).data, ...this.#pending };
    const events = [...eventsOf(current), ...newEvents(change.events ?? [], ballot)];
    this.record = withEvents({ ...base, version: ballot, data }, events);
    const addsMarker = change.add?.kind === "marker";
    for (const write of pendingWrites(this.record)) {
      if (write.kind === "update" || (write.kind === "marker" && !addsMarker)) continue;
      this.after.push(write.record);
    }
  }

  #execute(step: VersionStep<BlockBlob, ClusterRecord>): void {
    const { target: { bucket, key }, records: { current }, ballot } = this.#options;
    const { isVersioned, hasObject } = this.#chain;
    const name = objectName(bucket, key);
    switch (step.kind) {
      case "archive":
        // This copy changes nothing if the change fails, because the key's record hides it.
        if (current) this.before.push(noncurrentVersion(current, this.#chain.placeOf(current)));
        break;
      case "overwrite":
        break;
      case "remove":
        // Deletes the object's history record even if none exists yet, because a preempted write
        // may still create it.
        if (current && isVersioned && hasObject) this.#removed.add(this.#chain.placeOf(current));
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
        this.#removed.delete(step.place);
        break;
      case "drop":
        this.#removed.add(step.entry.sub);
        break;
      case "replace": {
        this.blob = step.object.blob;
        const record = objectRecord(step.object.info, step.object.parts, this.blob, ballot);
        this.#updateEntry(noncurrentVersion(record, step.entry.sub), "content");
        break;
      }
      case "update":
        if (step.entry) this.#updateEntry(withMetadata(step.entry, step.info, ballot), "metadata");
        else if (current) this.record = withMetadata(current, step.info, ballot);
        break;
    }
  }

  #updateEntry(updated: ClusterRecord, kind: VersionUpdate["kind"]): void {
    const { ballot } = this.#options;
    if (kind === "content") this.before.push({ ...updated, ...stagedName(updated, ballot) });
    this.#note(describeUpdate(updated, kind));
    this.after.push(updated);
  }

  #note(fields: JsonObject): void {
    this.#pending = { ...this.#pending, ...fields };
  }
}
