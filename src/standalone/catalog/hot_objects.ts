/**
 * An LRU cache of committed object rows and of the bodies of small objects. The caller must check
 * that the file still matches the row.
 */

import { LRUCache } from "lru-cache";
import { KiB, MiB } from "../../base/limits.ts";
import { scaleToBudget } from "../../base/memory.ts";
import type { BucketRow, ObjectRow } from "../../store/rows/catalog_rows.ts";
import { objectId } from "../../store/names.ts";
import { objectInfo } from "../../store/rows/object_row.ts";
import type { ObjectInfo } from "../../store/object_store.ts";

export const HOT_BYTES_MAX = 8 * MiB; // per thread: the cache of recently used objects
export const HOT_ROW_BYTES = 2 * KiB; // the approximate memory of a cached row and its metadata

export interface HotObject {
  /** The result of `objectId`, which is retained so that it is built and hashed only once. */
  readonly id: string;
  readonly row: ObjectRow;
  /** The key's revision when the row was read (see `ChangedKeys.revisionOf`). */
  readonly revision: number;
  readonly info: ObjectInfo;
  /** The file's absolute path, if the file was found at the key's plain path. */
  path: string | undefined;
  /** The cache's count of bytes read from files, at the time when this body was last read. */
  readAtBytes: number;
  /** Whether a read found different bytes in the file, which the reconciler must now examine. */
  isSuspect: boolean;
  bytes: Uint8Array<ArrayBuffer> | undefined;
}

export class HotObjects {
  /**
   * `max` is not set, because lru-cache would preallocate all entries, which takes 0.5 MB per
   * thread.
   */
  readonly #objects = new LRUCache<string, HotObject>({
    maxSize: scaleToBudget(HOT_BYTES_MAX),
    sizeCalculation: ({ bytes }) => HOT_ROW_BYTES + (bytes?.length ?? 0),
  });
  /** The space that all objects read from files so far would have needed in the cache. */
  #readBytes = 0;

  find(bucket: string, key: string): HotObject | undefined {
    return this.#objects.get(objectId(bucket, key));
  }

  /** Caches a row, which must be committed. */
  add(row: ObjectRow, versioning: BucketRow["versioning"], revision: number): HotObject {
    const info = objectInfo(row, versioning);
    const hot = {
      id: objectId(row.bucket, row.key),
      row,
      revision,
      info,
      path: undefined,
      readAtBytes: -Infinity,
      isSuspect: false,
      bytes: undefined,
    };
    this.#objects.set(hot.id, hot);
    return hot;
  }

  /** Returns whether `hot` is still the cached entry for its object. */
  has(hot: HotObject): boolean {
    return this.#objects.peek(hot.id) === hot;
  }

  /**
   * Caches the object's body if the previous read was so recent that a body cached then would still
   * be there, unless the entry has been invalidated. A client that downloads more objects than fit
   * therefore leaves no bodies behind, which would only evict rows.
   */
  cacheBytes(hot: HotObject, bytes: Uint8Array<ArrayBuffer>): void {
    this.#readBytes += HOT_ROW_BYTES + bytes.length;
    const isRecent = this.#readBytes - hot.readAtBytes <= this.#objects.maxSize;
    hot.readAtBytes = this.#readBytes;
    if (!isRecent || !this.has(hot)) return;
    // The entry stays the same object, because concurrent reads would otherwise have to restart.
    this.#objects.delete(hot.id);
    hot.bytes = bytes;
    this.#objects.set(hot.id, hot);
  }

  forget(bucket: string, key: string): void {
    this.#objects.delete(objectId(bucket, key));
  }

  clear(): void {
    this.#objects.clear();
  }
}
