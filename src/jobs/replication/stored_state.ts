/** Reads and writes the JSON objects in the system bucket that hold the state of replication. */

import { S3Error } from "../../base/errors.ts";
import { ObjectDamaged } from "../../store/damaged_objects.ts";
import type { ObjectStore, Target } from "../../store/object_store.ts";
import { findSystemRecord, writeSystemRecord } from "./server/system_record.ts";

const CONFLICT_ATTEMPTS_MAX = 5;

/** Treats a damaged object as missing, because a comparison or a drill rebuilds it. */
export async function findStored<State>(
  store: Pick<ObjectStore, "open">,
  place: Target,
): Promise<State | undefined> {
  try {
    return (await findSystemRecord<State>(store, place.key))?.value;
  } catch (error) {
    const isDamaged = error instanceof SyntaxError || error instanceof ObjectDamaged;
    if (!isDamaged) throw error;
    return undefined;
  }
}

/**
 * Stores the text that `prepare` returns for the current ETag, if any, and returns the new ETag.
 * Throws PreconditionFailed if the object was written in the meantime.
 */
export async function putStored(
  store: ObjectStore,
  place: Target,
  prepare: (etag: string | undefined) => Promise<string | undefined>,
): Promise<string | undefined> {
  const current = await store.head(place)
    .catch((error) => ignore(error, "NoSuchBucket", "NoSuchKey"));
  const text = await prepare(current?.etag);
  if (text === undefined) return undefined;
  return (await writeSystemRecord(store, place.key, JSON.parse(text), current?.etag)).etag;
}

export async function deleteStored(store: ObjectStore, place: Target): Promise<void> {
  await store.delete(place).catch((error) => ignore(error, "NoSuchBucket"));
}

/** Repeats work that ends in `putStored` if another writer came first. */
export async function retryConflicts(work: () => Promise<unknown>): Promise<void> {
  for (let attempt = 1;; attempt++) {
    try {
      return void await work();
    } catch (error) {
      if (attempt === CONFLICT_ATTEMPTS_MAX) throw error;
      ignore(error, "PreconditionFailed");
    }
  }
}

function ignore(error: unknown, ...codes: readonly S3Error["code"][]): undefined {
  if (!(error instanceof S3Error && codes.includes(error.code))) throw error;
}
