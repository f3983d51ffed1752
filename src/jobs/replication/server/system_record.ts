/** Reads and writes small JSON documents in the system bucket, which all nodes share. */

import { S3Error } from "../../../base/errors.ts";
import { SYSTEM_BUCKET } from "../../../store/names.ts";
import type { ObjectStore } from "../../../store/object_store.ts";

export interface SystemRecord<Value> {
  readonly value: Value;
  readonly etag: string;
}

export async function findSystemRecord<Value>(
  store: Pick<ObjectStore, "open">,
  key: string,
): Promise<SystemRecord<Value> | undefined> {
  try {
    using object = await store.open({ bucket: SYSTEM_BUCKET, key });
    return { value: await new Response(object.body()).json(), etag: object.info.etag };
  } catch (error) {
    if (hasCode(error, "NoSuchBucket", "NoSuchKey")) return undefined;
    throw error;
  }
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
      .catch((error) => hasCode(error, "BucketAlreadyExists") || Promise.reject(error));
  }
  const bytes = new TextEncoder().encode(JSON.stringify(value));
  const headers = { "content-type": "application/json" };
  const written = await store.put({
    bucket: SYSTEM_BUCKET,
    key,
    body: ReadableStream.from([bytes]),
    sizeHint: bytes.length,
    seal: () => ({ headers, user: {}, tags: {}, acl: "private" }),
    condition: etag === undefined ? { ifAbsent: true } : { ifMatch: etag },
  });
  return { value, etag: written.etag };
}

const ATTEMPTS_MAX = 10;

/** Atomically replaces a record. `edit` may be called more than once. */
export async function changeSystemRecord<Value>(
  store: ObjectStore,
  key: string,
  edit: (old: Value | undefined) => Value,
): Promise<void> {
  for (let attempt = 1;; attempt++) {
    const old = await findSystemRecord<Value>(store, key);
    try {
      return void await writeSystemRecord(store, key, edit(old?.value), old?.etag);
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
