/** The steps that read and change an open mirror. They run where its `MirrorDirectory` does. */

import { isDeepStrictEqual } from "node:util";
import { isUnreadable } from "../../../base/disk/files.ts";
import { FolderSyncs } from "../../../base/disk/folder_syncs.ts";
import { ignoreCodes, S3Error } from "../../../base/errors.ts";
import { addToKeyFile, readKeyFile } from "../../../store/encryption/key_file.ts";
import type { MasterKey } from "../../../store/encryption/master_keys.ts";
import { findObject } from "../../../store/find_object.ts";
import type { Change, Version } from "../../../store/model.ts";
import { compareUtf8, isOperatorBucketName, SYSTEM_BUCKET } from "../../../store/names.ts";
import type * as api from "../../../store/object_store.ts";
import type { Store } from "../../../store/store.ts";
import type { Finding } from "../../../jobs/finding.ts";
import type { BucketId } from "../../remote/marker.ts";
import { chunksOf } from "../../remote/source_bytes.ts";
import { readBack } from "../../restore/read_back.ts";
import { listVersionedKeys, readVersions, type Versions } from "../format/local_keys.ts";
import type { PastStorage } from "../past/past_storage.ts";
import type { KeyRange } from "../targets/destination.ts";
import {
  changeSystemRecord,
  findRebuildable,
  findSystemRecord,
} from "../../../jobs/system_record.ts";
import { addressOf, withoutBlob } from "./compare_versions.ts";
import { findCompleteMs, setCompleteMs } from "./complete_times.ts";
import { listIncomplete, setIncomplete } from "./incomplete_buckets.ts";
import { findMirrorPast, MirrorPast, type OpenMirror, recordDeletion } from "./mirror_past.ts";
import { applyChange, areIntact, readMd5, removeKey } from "./stored_versions.ts";

export class MirrorContents {
  readonly #open: OpenMirror;
  readonly #store: Store<unknown>;
  readonly #path: string;

  constructor(open: OpenMirror, path: string) {
    this.#open = { ...open, folderSyncs: new FolderSyncs(open.files) };
    this.#store = open.store;
    this.#path = path;
  }

  findWriteOutage(): Promise<string | undefined> {
    return this.#store.findOutage("writes");
  }

  listBuckets(): Promise<readonly api.BucketInfo[]> {
    return this.#store.listBuckets();
  }

  /** Omits the directories that zs3 has not copied, which the store also takes for buckets. */
  async listCopiedBuckets(): Promise<api.BucketInfo[]> {
    const incomplete = listIncomplete(this.#path);
    return (await this.listBuckets()).filter(({ name }) =>
      isOperatorBucketName(name) &&
      (incomplete.includes(name) || findCompleteMs(this.#path, name) !== undefined)
    );
  }

  findBucket(name: string): Promise<api.BucketInfo | undefined> {
    return this.#store.findBucket(name);
  }

  /** Creates or updates the bucket. `old` is its present state in the mirror. */
  async writeBucket(wanted: api.BucketInfo, old: api.BucketInfo | undefined): Promise<void> {
    const { index } = this.#store;
    const { name } = wanted;
    if (old === undefined || old.isMissing) {
      if (name !== SYSTEM_BUCKET) await this.setIncomplete(name, true);
      await this.setCompleteMs(name, undefined);
    }
    if (!isDeepStrictEqual(old, wanted)) {
      await index.changeBucket(name, () => ({ ...wanted, isMissing: false }));
    }
    // A recent listing would hide the loss from the comparison, but a lookup records it.
    for await (const key of (old?.isMissing && index.listStaleKeys?.(name, "")) || []) {
      await index.find({ bucket: name, key });
    }
  }

  /** Returns false if the bucket is not empty. With `deletedMs`, its past retains its settings. */
  async deleteBucket(bucket: api.BucketInfo, deletedMs: number | undefined): Promise<boolean> {
    const { isMissing: _, ...info } = bucket;
    if (deletedMs !== undefined) {
      await recordDeletion(this.#open.files, this.#path, { info, deletedMs });
    }
    const deleting = this.#store.deleteBucket(info.name);
    return await deleting.then(() => true, ignoreCodes("BucketNotEmpty")) ?? false;
  }

  setIncomplete(bucket: string, isIncomplete: boolean): Promise<void> {
    return setIncomplete(this.#open.files, this.#path, bucket, isIncomplete);
  }

  setCompleteMs(bucket: string, timeMs: number | undefined): Promise<void> {
    return setCompleteMs(this.#open.files, this.#path, bucket, timeMs);
  }

  async readVersions(address: api.KeyAddress, isVersioned: boolean): Promise<Versions> {
    const versions = await readVersions(this.#store, address, isVersioned);
    return new Map(versions.entries().map(([id, version]) => [id, withoutBlob(version)]));
  }

  async listVersions(bucket: string, range: KeyRange): Promise<Map<string, Versions>> {
    const listing = new Map<string, Versions>();
    for await (const { key, versions } of listVersionedKeys(this.#store, bucket, range)) {
      if (compareUtf8(key, range.last) > 0) break;
      if (range.keys.has(key)) listing.set(key, versions);
    }
    return listing;
  }

  async listKeys(
    bucket: string,
    query: Pick<KeyRange, "prefix" | "after">,
    limit: number,
  ): Promise<string[]> {
    const keys: string[] = [];
    for await (const { key } of listVersionedKeys(this.#store, bucket, query)) {
      if (keys.push(key) === limit) break;
    }
    return keys;
  }

  /** Returns whether every version has a file that is not known to be damaged. */
  async hasFiles(versions: readonly Version[]): Promise<boolean> {
    try {
      for (const it of versions) {
        if (it.kind === "object" && await this.#store.isDamaged(addressOf(it))) return false;
      }
      return true;
    } catch (error) {
      if (error instanceof S3Error || isUnreadable(error)) return false;
      throw error;
    }
  }

  areIntact(versions: readonly Version[]): Promise<boolean> {
    return areIntact(this.#store, versions);
  }

  readMd5(info: api.ObjectInfo): Promise<string> {
    return readMd5(this.#store, info);
  }

  /** Reads all versions of a key with the steps of a restore. */
  async readBack(bucket: BucketId, key: string): Promise<Finding | undefined> {
    const copied = await new MirrorPast(this.#open, this.#path, bucket).findKey(key);
    return await readBack(await copied.listRestorable(Infinity));
  }

  /** See `Store.restore`. */
  addObject(
    info: api.ObjectInfo,
    parts: readonly api.ObjectPart[] | undefined,
    body: api.Body | Uint8Array,
    expectedHash: string | undefined,
  ): Promise<void> {
    return this.#store.restore(info, parts, chunksOf(body), expectedHash);
  }

  addMarker(info: api.DeleteMarker): Promise<void> {
    return this.#store.restoreMarker(info);
  }

  /** Adds an object as a hard link to the file of `from`, if that has the MD5. */
  async addLink(info: api.ObjectInfo, from: api.KeyAddress, md5: string): Promise<boolean> {
    const { index } = this.#store;
    const blob = await index.tree?.link(from, md5);
    if (blob === undefined) return false;
    const add = { kind: "object", info, parts: undefined, blob } as const;
    await index.change(info, () => ({ change: { add }, answer: undefined }));
    return true;
  }

  applyChange(address: api.VersionAddress, change: Change<unknown>): Promise<void> {
    return applyChange(this.#store, address, change);
  }

  openPast(bucket: BucketId, pace?: PastStorage["pace"]): Promise<PastStorage> {
    return Promise.resolve(new MirrorPast(this.#open, this.#path, bucket, pace));
  }

  findPastAt(name: string, atMs: number): ReturnType<typeof findMirrorPast> {
    return findMirrorPast(this.#store, this.#path, name, atMs);
  }

  addMasterKeys(keys: readonly MasterKey[]): Promise<void> {
    return addToKeyFile(this.#path, keys, this.#open.files);
  }

  readMasterKeys(): Promise<MasterKey[]> {
    return Promise.try(() => readKeyFile(this.#path, this.#open.files));
  }

  /** Reads an object of the system bucket, and returns its ETag unless it is missing or damaged. */
  async findIntactEtag(key: string): Promise<string | undefined> {
    const info = await findObject(this.#store, { bucket: SYSTEM_BUCKET, key });
    return info && await this.areIntact([{ kind: "object", info }]) ? info.etag : undefined;
  }

  /** Returns whether a record of the system bucket is intact. A missing one counts as empty. */
  async hasRecord(key: string, value: unknown): Promise<boolean> {
    return !await this.#isDamaged(key) &&
      isDeepStrictEqual(value, (await findSystemRecord(this.#store, key))?.value ?? []);
  }

  async writeRecord(key: string, value: unknown): Promise<void> {
    if (await this.hasRecord(key, value)) return;
    if (await this.#isDamaged(key)) await removeKey(this.#store, { bucket: SYSTEM_BUCKET, key });
    await changeSystemRecord(this.#store, key, () => value);
  }

  async #isDamaged(key: string): Promise<boolean> {
    const info = await findObject(this.#store, { bucket: SYSTEM_BUCKET, key });
    if (info === undefined) return false;
    // The store adopts a file that was overwritten by hand, so its hash matches.
    return info.etag !== await this.findIntactEtag(key) ||
      (await findRebuildable(this.#store, key))?.value === undefined;
  }
}
