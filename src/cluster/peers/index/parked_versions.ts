/**
 * Merges the versions that a node wrote apart from its cluster. A current version exists only in
 * its key's record, so if the two sides' records met, the loser's version would be gone. Instead:
 *
 * 1. Before it rejoins, the node parks its current version: it moves the version into the key's
 *    history, and gives up its own record of the key.
 * 2. As a member, it proposes an ordinary change of the key, which makes the parked version current
 *    if no version is later. If the cluster has deleted the bucket, the node creates it again.
 *
 * A parked version has a patch, which holds the key's undelivered events. A patch leaves the
 * record's version unchanged, so every deletion by the cluster still wins. Both steps can be
 * repeated after a crash.
 */

import { eachLimited } from "../../../base/async/concurrency.ts";
import { sleep } from "../../../base/async/timers.ts";
import type { JsonObject } from "../../../base/json.ts";
import { createBucket } from "../../../store/rules/changes.ts";
import { placeOfNull } from "../../../store/version_id.ts";
import type { Returning } from "../consensus/range_sync.ts";
import type { Facts } from "../consensus/registers.ts";
import { type Change, RECORD_SCAN_BATCH } from "../records/content_store.ts";
import {
  bucketName,
  type ClusterRecord,
  objectName,
  originOf,
  type RecordName,
  stampOf,
  type Timestamp,
} from "../records/record.ts";
import { versionRange } from "../records/record_ranges.ts";
import {
  bucketInfo,
  currentVersion,
  markedTombstone,
  noncurrentVersion,
  tombstone,
  versionOf,
} from "./object_record.ts";
import type { PeerBuckets, PeerBucketsOptions } from "./peer_buckets.ts";
import { eventsOf, withEvents } from "./record_events.ts";

/** The node value that is nonzero while versions are parked. Each batch of them raises it. */
const PARKED = "cluster.parked";
const MERGE_CONCURRENCY = 16;

export interface ParkedVersionsOptions
  extends Pick<PeerBucketsOptions, "records" | "quorum" | "registers" | "clock" | "timers"> {
  readonly buckets: Pick<PeerBuckets, "change">;
}

type IsUnshared = Returning["isUnshared"];

export class ParkedVersions {
  readonly #options: ParkedVersionsOptions;

  constructor(options: ParkedVersionsOptions) {
    this.#options = options;
  }

  /** Parks the unshared current versions. The bucket records must already be reconciled. */
  async park(isUnshared: IsUnshared): Promise<void> {
    const { records } = this.#options;
    for await (const changes of this.#feed()) {
      const parked: ClusterRecord[] = [];
      const purged: ClusterRecord[] = [];
      for (const { name } of changes) {
        const record = records.find(name);
        if (record === undefined || !isUnshared(record.version)) continue;
        // The version may still be current in the cluster, which will archive it under this name.
        if (record.kind === "version" && record.isDeleted) purged.push(record);
        const entry = record.kind === "object" ? this.#findEntry(record, isUnshared) : undefined;
        if (entry === undefined) continue;
        const value = record.data["events"] ?? [];
        parked.push({ ...entry, patches: { parked: { version: record.version, value } } });
        purged.push(record);
      }
      if (parked.length > 0) await records.setValue(PARKED, this.#batches + 1);
      await records.apply(parked);
      await records.purge(purged.map((name) => ({ name, stamp: stampOf(name) })));
    }
  }

  /** Merges the parked versions into their keys. Throws ServiceUnavailable. */
  async merge(): Promise<void> {
    const { records } = this.#options;
    const batches = this.#batches;
    if (batches === 0) return;
    for await (const changes of this.#feed()) {
      const parked = changes.filter(({ name }) => isParked(records.find(name)));
      await eachLimited(parked, MERGE_CONCURRENCY, ({ name }) => this.#mergeOne(name));
    }
    if (this.#batches === batches) await records.setValue(PARKED, 0);
  }

  get #batches(): number {
    return Number(this.#options.records.getValue(PARKED) ?? 0);
  }

  /** Yields the latest change of every record, in batches. */
  async *#feed(): AsyncGenerator<readonly Change[]> {
    const { records, timers } = this.#options;
    for (let after: number | undefined = 0; after !== undefined;) {
      const changes: readonly Change[] = records.changesAfter(after, RECORD_SCAN_BATCH);
      yield changes;
      after = changes.length < RECORD_SCAN_BATCH ? undefined : changes.at(-1)?.seq;
      await sleep(timers, 0); // Yields to requests.
    }
  }

  /**
   * Returns the history record to park for a key, if its newest object was uploaded apart. An
   * object that the node only changed or hid stays as the cluster has it.
   */
  #findEntry(current: ClusterRecord, isUnshared: IsUnshared): ClusterRecord | undefined {
    const { records } = this.#options;
    if (current.isDeleted) {
      const history = records.scanHeads(versionRange(current), Number.MAX_SAFE_INTEGER);
      const object = history.find((entry) => versionOf(entry).kind === "object");
      return object && isUnshared(originOf(object))
        ? records.find(history[0] ?? object)
        : undefined;
    }
    const bucket = records.find(bucketName(current.bucket));
    const isReplaceable = current.data["id"] === undefined && bucket?.isDeleted === false &&
      bucketInfo(bucket).versioning === undefined;
    if (isReplaceable || !isUnshared(originOf(current))) return undefined;
    return noncurrentVersion(current, placeOf(current));
  }

  async #mergeOne(name: RecordName): Promise<void> {
    const { registers, quorum, clock } = this.#options;
    await this.#exposeVersions(name.bucket);
    const key = objectName(name.bucket, name.key);
    const { answer: entry } = await registers.change(key, [], async (facts, ballot) => {
      // A read after the prepare phase finds every deletion that precedes this change.
      const answer = await quorum.find(name);
      if (!isParked(answer)) return { answer: undefined };
      return { record: await this.#planKey(facts, answer, ballot), answer };
    });
    if (entry === undefined) return;
    const parked = { version: await clock.next(entry.patches["parked"]?.version), value: null };
    await quorum.write([{ ...entry, patches: { ...entry.patches, parked } }]);
  }

  /**
   * Suspends versioning if only this node had enabled it, so that its version ids stay valid. A
   * deleted bucket returns as a private one, without its former settings.
   */
  async #exposeVersions(name: string): Promise<void> {
    const { records, buckets } = this.#options;
    const record = records.find(bucketName(name));
    if (record?.isDeleted === false && bucketInfo(record).versioning !== undefined) return;
    await buckets.change(name, (found, nowMs) => {
      const bucket = found ??
        createBucket(name, { owner: undefined, acl: "private" })(found, nowMs);
      return { ...bucket, versioning: bucket.versioning ?? "Suspended" };
    });
  }

  /** Returns the key's record with a parked version merged in, and archives what that replaces. */
  async #planKey(
    { current, confirm }: Facts,
    entry: ClusterRecord,
    ballot: Timestamp,
  ): Promise<ClusterRecord> {
    const { records, quorum } = this.#options;
    const name = objectName(entry.bucket, entry.key);
    let record = current ?? tombstone(name, ballot);
    // After the purge of a key's tombstone, only the history shows its delete marker.
    const isLatest = currentVersion(record, true) === undefined
      ? records.scanHeads(versionRange(name), 1)[0]?.sub === entry.sub
      : placeOf(record) < entry.sub;
    if (isLatest) {
      await confirm();
      if (!record.isDeleted) await quorum.write([noncurrentVersion(record, placeOf(record))]);
      const { kind, info } = versionOf(entry);
      const next = kind === "marker" ? markedTombstone(info, ballot) : { ...entry, ...name };
      const { done } = record.data;
      record = {
        ...next,
        patches: {},
        data: { ...next.data, ...(done !== undefined && { done }) },
      };
    }
    const waiting = eventsOf(current);
    const parked = eventsOf({ data: { events: entry.patches["parked"]?.value ?? [] } })
      .filter(({ sequencer }) => !waiting.some((event) => event.sequencer === sequencer));
    return withEvents(record, isLatest ? [...waiting, ...parked] : [...parked, ...waiting]);
  }
}

function isParked(record: ClusterRecord | undefined): record is ClusterRecord {
  return record?.kind === "version" && !record.isDeleted &&
    Array.isArray(record.patches["parked"]?.value);
}

/** Returns the place in the history of the object or delete marker in a key's record. */
function placeOf({ isDeleted, data }: ClusterRecord): string {
  const { id, time, etag = "" } = isDeleted ? data["marker"] as JsonObject : data;
  if (typeof id === "string") return id;
  return placeOfNull({ modified: Number(time), etag: String(etag) }, undefined);
}
