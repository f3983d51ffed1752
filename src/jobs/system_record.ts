/** Reads and writes small JSON documents in the system bucket, which all nodes share. */

import { dirname } from "node:path";
import { systemTimers, waitAtMost } from "../base/async/timers.ts";
import { catalogPath } from "../base/disk/data_dir.ts";
import { diskFiles } from "../base/disk/files.ts";
import { ignoreCodes, S3Error } from "../base/errors.ts";
import { ObjectDamaged } from "../store/damaged_objects.ts";
import { SYSTEM_BUCKET } from "../store/names.ts";
import type { ObjectStore } from "../store/object_store.ts";
import type { Store } from "../store/store.ts";

export interface SystemRecord<Value> {
  readonly value: Value;
  readonly etag: string;
  /** Whether release 0.5.0 or later wrote the record last. */
  readonly isStamped: boolean;
}

/** Earlier releases preserve the JSON fields that they do not know, but not the user metadata. */
const STAMP = "zs3-stamp";

export async function findSystemRecord<Value>(
  store: Pick<ObjectStore, "open">,
  key: string,
): Promise<SystemRecord<Value> | undefined> {
  try {
    using object = await store.open({ bucket: SYSTEM_BUCKET, key });
    const { etag, meta } = object.info;
    return { value: await new Response(object.body()).json(), etag, isStamped: STAMP in meta.user };
  } catch (error) {
    if (hasCode(error, "NoSuchBucket", "NoSuchKey")) return undefined;
    throw error;
  }
}

/** Treats a damaged record as empty, for the records that a comparison or a drill rebuilds. */
export async function findRebuildable<Value>(
  store: Pick<ObjectStore, "open" | "head">,
  key: string,
): Promise<SystemRecord<Value | undefined> | undefined> {
  try {
    return await findSystemRecord<Value>(store, key);
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof ObjectDamaged)) throw error;
    const { etag } = await store.head({ bucket: SYSTEM_BUCKET, key });
    return { value: undefined, etag, isStamped: true };
  }
}

export async function deleteSystemRecord(store: ObjectStore, key: string): Promise<void> {
  await store.delete({ bucket: SYSTEM_BUCKET, key }).catch(ignoreCodes("NoSuchBucket"));
}

/**
 * Replaces the record that has `etag`, or creates one if that is undefined. Throws
 * PreconditionFailed or NoSuchKey if another writer came first.
 */
export async function writeSystemRecord<Value>(
  store: ObjectStore,
  key: string,
  value: Value,
  etag: string | undefined,
): Promise<SystemRecord<Value>> {
  if (etag === undefined && await store.findBucket(SYSTEM_BUCKET) === undefined) {
    await store.createBucket(SYSTEM_BUCKET, { owner: undefined, acl: "private" })
      .catch(ignoreCodes("BucketAlreadyExists"));
  }
  const bytes = new TextEncoder().encode(JSON.stringify(value));
  const headers = { "content-type": "application/json" };
  const written = await store.put({
    bucket: SYSTEM_BUCKET,
    key,
    body: ReadableStream.from([bytes]),
    sizeHint: bytes.length,
    finalize: () => ({ headers, user: { [STAMP]: "1" }, tags: {}, acl: "private" }),
    condition: etag === undefined ? { ifAbsent: true } : { ifMatch: etag },
  });
  return { value, etag: written.etag, isStamped: true };
}

/** The longest wait for the journal, which may have entries for a disk that hangs. */
const FLUSH_MS_MAX = 1_000;

/**
 * Makes a single server's record survive a power failure even with relaxed durability, under which
 * its loss would look like a rollback. Never rejects.
 */
export async function syncSystemRecord(
  { index: { tree } }: Store<unknown>,
  dataDir: string,
  key: string,
): Promise<void> {
  if (tree === undefined) return;
  await waitAtMost(systemTimers, FLUSH_MS_MAX, tree.flush().catch(() => {}));
  const path = `${dataDir}/${SYSTEM_BUCKET}/${key}`;
  const paths = [path, dirname(path), `${catalogPath(dataDir)}-wal`];
  await Promise.allSettled(paths.map(async (each) => await diskFiles.sync(each)));
}

const ATTEMPTS_MAX = 10;

/** Atomically replaces a record. `edit` may be called more than once. */
export async function changeSystemRecord<Value>(
  store: ObjectStore,
  key: string,
  edit: (old: Value | undefined, isStamped: boolean) => Value,
  find: typeof findRebuildable<Value> = findSystemRecord,
): Promise<void> {
  for (let attempt = 1;; attempt++) {
    const old = await find(store, key);
    try {
      const value = edit(old?.value, old?.isStamped ?? true);
      await writeSystemRecord(store, key, value, old?.etag);
      return;
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !hasCode(error, "PreconditionFailed", "NoSuchKey")) {
        throw error;
      }
    }
  }
}

function hasCode(error: unknown, ...codes: readonly S3Error["code"][]): boolean {
  return error instanceof S3Error && codes.includes(error.code);
}
