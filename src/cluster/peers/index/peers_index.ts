/**
 * The KeyIndex of a cluster of peers, built on records that are replicated to every node. A key's
 * current version is one record, whose changes registers.ts linearizes. Noncurrent versions, delete
 * markers, uploads and parts have separate records, which follow the key's (pending_writes.ts).
 */

import { S3Error } from "../../../base/errors.ts";
import type { KeyIndex } from "../../../store/key_index.ts";
import type {
  EventQueue,
  QueuedEvent,
  Rule,
  StoredPart,
  StoredVersion,
  UploadState,
  Version,
} from "../../../store/model.ts";
import { newUploadId, UPLOAD_ID } from "../../../store/rules/multipart.ts";
import type * as api from "../../../store/object_store.ts";
import {
  bucketName,
  type ClusterRecord,
  objectName,
  partName,
  type RecordName,
  tombstone,
  uploadName,
  versionName,
} from "../records/record.ts";
import { partRange, versionRange } from "../records/record_ranges.ts";
import { NULL_VERSION, versionIdOf } from "../../../store/version_id.ts";
import type { BlockStore } from "../../blocks/block.ts";
import { type BlockBlob, renewLeases } from "../../blocks/blobs/block_blobs.ts";
import type { BodyIntakeOptions } from "../../blocks/blobs/body_intake.ts";
import { ignoreUnavailable } from "../../members/unavailable.ts";
import { KeyPlan } from "./key_plan.ts";
import { KeyRead, writeAll } from "./key_read.ts";
import type { KeyRecords } from "./record_chain.ts";
import { listHereOrOnMember, type ListingsOptions, scanHereOrOnMember } from "./listings.ts";
import {
  bucketInfo,
  currentVersion,
  decodeUploadState,
  objectParts,
  partInfo,
  partRecord,
  uploadRecord,
  versionOf,
} from "./object_record.ts";
import { type PeerBuckets, requireBucketRecord } from "./peer_buckets.ts";
import { withoutPendingWrites } from "./pending_writes.ts";

export interface PeersIndexOptions extends ListingsOptions {
  readonly blocks: Pick<BlockStore, "findOutage" | "isFull">;
  readonly intake: BodyIntakeOptions;
  /** Returns whether this node has joined and caught up. */
  isReady(): boolean;
}

interface FoundRecord {
  readonly record: ClusterRecord;
  readonly version: Version;
  /** A time at which the record's blocks were still referenced. */
  readonly heldSince: number;
}

export class PeersIndex implements KeyIndex<BlockBlob> {
  readonly #options: PeersIndexOptions;

  constructor(options: PeersIndexOptions) {
    this.#options = options;
  }

  /** Does nothing, because the node's owner closes the underlying resources. */
  async [Symbol.asyncDispose](): Promise<void> {}

  async findOutage(of: "reads" | "writes" | "buckets"): Promise<string | undefined> {
    if (of === "buckets") return undefined; // All buckets share one block store.
    if (!this.#options.isReady()) return "this node is joining its cluster";
    const { records, blocks, quorum } = this.#options;
    const own = records.findOutage(of) ?? (of === "writes" ? blocks.findOutage() : undefined);
    return own ?? await quorum.findOutage(of, blocks.isFull);
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return listHereOrOnMember("buckets", this.#options);
  }

  knownBucketCount(): number {
    return this.#options.records.stats().live.bucket;
  }

  knownPolicy(name: string): string | undefined {
    const record = this.#options.records.find(bucketName(name));
    return record === undefined || record.isDeleted ? undefined : bucketInfo(record).policy;
  }

  knownSettings(name: string): api.BucketSettings | undefined {
    const record = this.#options.records.find(bucketName(name));
    return record === undefined || record.isDeleted ? undefined : bucketInfo(record).settings;
  }

  async findBucket(name: string): Promise<api.BucketInfo | undefined> {
    this.#options.requireReady();
    return await this.#options.buckets.find(name);
  }

  async changeBucket(...[name, rule]: Parameters<PeerBuckets["change"]>): Promise<void> {
    this.#options.requireReady();
    await this.#options.buckets.change(name, rule);
  }

  async deleteBucket(name: string): Promise<void> {
    this.#options.requireReady();
    await this.#options.buckets.delete(name);
  }

  async find(target: api.VersionAddress): Promise<StoredVersion<BlockBlob> | undefined> {
    const found = await this.#findRecord(target);
    if (found === undefined) return undefined;
    const { record, version, heldSince } = found;
    if (version.kind === "marker") return version;
    return { ...version, blob: { blocks: record.blocks, inline: record.inline, heldSince } };
  }

  async findParts(target: api.VersionAddress): Promise<api.ObjectPart[] | undefined> {
    const found = await this.#findRecord(target);
    return found && objectParts(found.record);
  }

  async change<Answer>(
    target: api.VersionAddress & { readonly uploadId?: string },
    rule: Rule<BlockBlob, Answer>,
  ): Promise<Answer> {
    const { registers, buckets, quorum, intake, clock, requireReady } = this.#options;
    requireReady();
    const wanted = [...namedVersion(target), ...namedUpload(target)];
    const read = new KeyRead(this.#options, target, wanted);
    const staged: ClusterRecord[] = [];
    const { answer: { plan, home } } = await registers.change(
      objectName(target.bucket, target.key),
      [bucketName(target.bucket), ...read.names],
      async ({ current, others: [bucketRecord, ...others], confirm, renew }, ballot) => {
        const home = buckets.requireOpen(bucketRecord);
        const found = await read.finish(current, others, { bucket: home, confirm });
        const records: KeyRecords = {
          current,
          named: found.find((record) => record?.kind === "version"),
          upload: found.find((record) => record?.kind === "upload"),
          lastVersions: () => this.#lastVersions(target),
          nullVersions: () => this.#nullVersions(target),
        };
        const plan = await KeyPlan.make(
          { ...this.#options, target, ballot, records, bucket: home },
          rule,
        );
        if (plan.needsRenewal) await renew(current && withoutPendingWrites(current));
        if (plan.before.length > 0) await confirm();
        if (plan.blob !== undefined) plan.blob = await renewLeases(plan.blob, 4, intake);
        staged.push(...plan.before.filter(({ kind }) => kind === "part"));
        await writeAll(quorum, plan.before, home);
        return { record: plan.record, bucket: home, answer: { plan, home } };
      },
    );
    await writeAll(quorum, plan.after, home);
    if (plan.blob !== undefined) await renewLeases(plan.blob, 2, intake);
    for (const record of staged) {
      await quorum.write([tombstone(record, await clock.next(record.version))])
        .catch(ignoreUnavailable); // The reaper will remove it.
    }
    return plan.answer;
  }

  listEventQueues(): Promise<readonly EventQueue[]> {
    return this.#options.events.queues();
  }

  listEvents(
    queue: EventQueue,
    limit: number,
    after?: QueuedEvent,
  ): Promise<readonly QueuedEvent[]> {
    return this.#options.events.list(queue, limit, after);
  }

  removeEvents(events: readonly QueuedEvent[]): Promise<void> {
    return this.#options.events.remove(events);
  }

  list(bucket: string, query: api.ListQuery): Promise<api.ListPage> {
    return listHereOrOnMember("objects", this.#options, bucket, query);
  }

  listVersions(bucket: string, query: api.VersionQuery): Promise<api.VersionPage> {
    return listHereOrOnMember("versions", this.#options, bucket, query);
  }

  async createUpload(init: api.UploadInit): Promise<api.UploadInfo> {
    const { quorum, buckets, clock, random, timers, requireReady } = this.#options;
    requireReady();
    const bucket = buckets.requireOpen(await quorum.find(bucketName(init.bucket)));
    const initiatedMs = timers.now();
    const upload = { ...init, uploadId: newUploadId(initiatedMs, random), initiatedMs };
    await quorum.write([uploadRecord(upload, await clock.next())], bucket);
    return upload;
  }

  async findUpload(target: api.UploadAddress): Promise<UploadState | undefined> {
    const { upload, isVersioned } = await this.#findUpload(target);
    return decodeUploadState(upload, isVersioned);
  }

  removeUpload({ bucket, key, uploadId }: api.UploadAddress): Promise<boolean> {
    return this.change({ bucket, key, uploadId }, ({ upload }) => {
      const isOpen = upload?.kind === "open";
      return { change: { endsUpload: isOpen }, answer: isOpen };
    });
  }

  listUploads(bucket: string, query: api.UploadQuery): Promise<api.UploadPage> {
    return listHereOrOnMember("uploads", this.#options, bucket, query);
  }

  async putPart(
    target: api.UploadAddress,
    part: Omit<api.PartInfo, "modifiedMs">,
    blob: BlockBlob,
  ): Promise<api.PartInfo> {
    const { quorum, clock, timers, intake } = this.#options;
    const { bucket, key, uploadId } = target;
    const { upload, home } = await this.#findUpload(target);
    if (upload === undefined || upload.isDeleted) throw new S3Error("NoSuchUpload");
    const older = await quorum.find(partName(bucket, key, uploadId, part.number));
    const info = { ...part, modifiedMs: timers.now() };
    const record = partRecord(target, info, blob, await clock.next(older?.version));
    const held = await renewLeases(blob, 4, intake);
    try {
      await quorum.write([record], home);
    } catch (error) {
      // Removes the part, so that it cannot reappear if the bucket or upload is created again.
      const isGone = error instanceof S3Error &&
        (error.code === "NoSuchBucket" || error.code === "NoSuchUpload");
      if (isGone) await quorum.write([tombstone(record, await clock.next(record.version))]);
      throw error;
    }
    await renewLeases(held, 2, intake);
    return info;
  }

  async listParts(
    target: api.UploadAddress,
    after: number,
    limit: number,
  ): Promise<StoredPart<BlockBlob>[]> {
    const heldSince = this.#options.timers.elapsed();
    return (await scanHereOrOnMember(this.#options, { range: partRange(target, after), limit }))
      .filter((record) => record.sub.startsWith(`${target.uploadId}/`))
      .map((record) => {
        const { blocks, inline } = record;
        return { info: partInfo(record), blob: { blocks, inline, heldSince } };
      });
  }

  async #findRecord(target: api.VersionAddress, attempt = 1): Promise<FoundRecord | undefined> {
    const { quorum, timers, requireReady } = this.#options;
    requireReady();
    const { bucket, key, versionId } = target;
    const heldSince = timers.elapsed();
    const read = new KeyRead(this.#options, target, namedVersion(target));
    const names = [objectName(bucket, key), bucketName(bucket), ...read.names];
    const [current, bucketRecord, ...others] = await quorum.read(names);
    // A bucket that contains an object must exist.
    if (current === undefined || current.isDeleted) requireBucketRecord(bucketRecord);
    const isVersioned = bucketRecord !== undefined &&
      bucketInfo(bucketRecord).versioning !== undefined;
    const newest = currentVersion(current, isVersioned);
    if (current && newest && (versionId === undefined || versionId === versionIdOf(newest.info))) {
      return { record: current, version: newest, heldSince };
    }
    if (!isVersioned) return undefined;
    const [named] = await read.finish(current, others);
    const older = named ?? await this.#findOlder(target);
    if (older?.isDeleted === false) return { record: older, version: versionOf(older), heldSince };
    if (versionId !== NULL_VERSION || attempt === NULL_ATTEMPTS_MAX) return undefined;
    // Since the first read, a new null version may have replaced the one in the history.
    const isChanged = (await quorum.find(objectName(bucket, key)))?.version !== current?.version;
    return isChanged ? await this.#findRecord(target, attempt + 1) : undefined;
  }

  /** Searches the history for the null version or, without an id, for a current delete marker. */
  async #findOlder(target: api.VersionAddress): Promise<ClusterRecord | undefined> {
    if (target.versionId === NULL_VERSION) return (await this.#nullVersions(target))[0];
    if (target.versionId !== undefined) return undefined;
    const [last] = await this.#lastVersions(target);
    return last !== undefined && versionOf(last).kind === "marker" ? last : undefined;
  }

  /** Implements KeyRecords.lastVersions. */
  #lastVersions(target: api.KeyAddress): Promise<readonly ClusterRecord[]> {
    return scanHereOrOnMember(this.#options, { range: versionRange(target), limit: LAST_VERSIONS });
  }

  /** Implements KeyRecords.nullVersions. */
  #nullVersions(target: api.KeyAddress): Promise<readonly ClusterRecord[]> {
    const scan = { range: versionRange(target), limit: Number.MAX_SAFE_INTEGER, isNullOnly: true };
    return scanHereOrOnMember(this.#options, scan);
  }

  async #findUpload(target: api.UploadAddress) {
    this.#options.requireReady();
    const read = new KeyRead(this.#options, target, namedUpload(target));
    const names = [objectName(target.bucket, target.key), bucketName(target.bucket), ...read.names];
    const [current, bucketRecord, ...others] = await this.#options.quorum.read(names);
    const home = requireBucketRecord(bucketRecord);
    const [upload] = await read.finish(current, others);
    return { home, upload, isVersioned: bucketInfo(home).versioning !== undefined };
  }
}

/**
 * The number of history records to read to find a key's next current version. One may belong to the
 * current version, and others may be copies of the null version left by a crash.
 */
const LAST_VERSIONS = 4;
/** Ends the search for a missing null version of a key that changes all the time. */
const NULL_ATTEMPTS_MAX = 4;

/**
 * Returns the name of the requested version's history record, unless the request names no version
 * or the null version.
 */
function namedVersion({ bucket, key, versionId }: api.VersionAddress): RecordName[] {
  const isOwn = versionId !== undefined && versionId !== NULL_VERSION;
  return isOwn ? [versionName(bucket, key, versionId)] : [];
}

/** Returns the name of the requested upload, if any. A malformed id is not sent to the peers. */
function namedUpload(
  { bucket, key, uploadId }: api.KeyAddress & { readonly uploadId?: string },
): RecordName[] {
  const hasUpload = uploadId !== undefined && UPLOAD_ID.test(uploadId);
  return hasUpload ? [uploadName(bucket, key, uploadId)] : [];
}
