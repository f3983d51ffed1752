/**
 * PutObject of a tar archive whose entries become objects. MinIO's clients call this a snowball
 * upload, after the AWS device that introduced it
 * (https://docs.aws.amazon.com/snowball/latest/developer-guide/batching-small-files.html).
 *
 * The archive itself is not stored. It is staged and fully validated before the first object is
 * written, so an invalid archive changes nothing.
 */

import { invalidRequest, S3Error } from "../../../base/errors.ts";
import { allSettled, pollIfDue, TimeSlice } from "../../../base/async/concurrency.ts";
import { causeOf, type ObjectCall, type ObjectHandler } from "../call.ts";
import { decompressorBytes } from "../../../base/archive/decompress.ts";
import { Semaphore } from "../../../base/async/semaphore.ts";
import { systemTimers } from "../../../base/async/timers.ts";
import { memoryFor, SHARE_WAIT_MS_MAX } from "../../../base/memory.ts";
import { readArchive, skipEntry } from "../../../base/archive/read_archive.ts";
import { LIMITS, MiB } from "../../../base/limits.ts";
import type { ObjectStore, PutRequest } from "../../../store/object_store.ts";
import type { StagedBody } from "../../../store/staging.ts";
import {
  type ArchivedObject,
  type ArchiveOptions,
  parseEntry,
  readArchiveOptions,
} from "./archived_object.ts";
import { authorizeWrite } from "../authorize.ts";
import { requireAvailableBucket } from "../buckets/bucket.ts";
import { DEFAULT_ALGORITHM } from "../../protocol/checksums.ts";
import { readEncryption } from "../../protocol/headers/encryption_headers.ts";
import { openIncomingBody, withDefaultChecksum } from "../incoming_body.ts";
import { BATCH_WEIGHT_MAX, weighKey } from "./key_weight.ts";
import { checksumHeaders, quote } from "./object_headers.ts";
import { writtenBy } from "./object_meta.ts";
import { Reply } from "../../protocol/reply.ts";
import { INLINE_BODY_BYTES_MAX } from "../../../store/hashed_body.ts";

const ARCHIVE_BATCH_MAX = 64; // archive entries stored per batch
const ARCHIVE_BATCH_BYTES = 1 * MiB;

type EncryptedObject = ArchivedObject & Pick<PutRequest, "encryption">;

let extractions: Semaphore | undefined;

export const putArchive: ObjectHandler = async (call) => {
  const { operation: { bucket }, request: { headers }, services } = call;
  const options = readArchiveOptions(headers);
  readEncryption(call); // Refuses invalid headers before the body is read.
  const incoming = openIncomingBody(call, LIMITS.putBytesMax, DEFAULT_ALGORITHM);
  await requireAvailableBucket(services.store, bucket);
  await using archive = await services.staging.keep(incoming.body);
  const checksum = incoming.check(archive.digest);
  using _memory = await reserveExtraction(archive);
  for await (const { body } of readObjects(archive, call, options)) await skipEntry(body);
  const common = { bucket, cause: causeOf(call) };
  await storeObjects(readObjects(archive, call, options), common, services.store);
  const checksums = checksumHeaders({ ...checksum, type: "FULL_OBJECT" });
  return new Reply(null, { headers: { ETag: quote(archive.digest.md5), ...checksums } });
};

/**
 * Waits for the memory to extract the archive, which does not depend on the archive's size. Throws
 * SlowDown if the wait is too long.
 */
async function reserveExtraction(archive: StagedBody): Promise<Disposable> {
  let bytes = ARCHIVE_BATCH_BYTES;
  for await (const first of archive.read()) {
    bytes += decompressorBytes(first);
    break;
  }
  extractions ??= new Semaphore(memoryFor("archives"));
  const late = () => new S3Error("SlowDown");
  return await extractions.acquireWithin(bytes, systemTimers, SHARE_WAIT_MS_MAX, late);
}

/**
 * Yields the archive's objects. Throws for an invalid archive or entry, and throws AccessDenied for
 * a key that the caller may not write.
 */
async function* readObjects(
  archive: StagedBody,
  call: ObjectCall,
  options: ArchiveOptions,
): AsyncGenerator<EncryptedObject> {
  const { operation: { bucket } } = call;
  const turn = new TimeSlice();
  let count = 0;
  for await (const entry of readArchive(archive.read(), LIMITS.putBytesMax)) {
    if (++count > LIMITS.archiveEntriesMax) {
      throw invalidRequest(
        `An archive must not have more than ${LIMITS.archiveEntriesMax} entries.`,
      );
    }
    if (turn.isOver) await turn.rest();
    const object = parseEntry(entry, options);
    if (object === undefined) {
      await skipEntry(entry.body);
      continue;
    }
    const headers = new Map([...call.request.headers, ...object.overrides]);
    const entryCall = { ...call, request: { ...call.request, headers } };
    await authorizeWrite(entryCall, { bucket, key: object.key }, object.meta);
    const encryption = readEncryption(entryCall);
    const meta = writtenBy(call.caller, object.meta);
    yield { ...object, meta, ...(encryption && { encryption }) };
  }
}

/**
 * Stores the objects. Small objects are written in concurrent batches so that they share fsyncs. If
 * two entries have the same name, the later one wins, as when tar extracts files.
 */
async function storeObjects(
  objects: AsyncIterable<EncryptedObject>,
  common: Pick<PutRequest, "bucket" | "cause">,
  store: ObjectStore,
): Promise<void> {
  const batch = new Map<string, PutRequest>();
  let batchBytes = 0;
  let weight = 0;
  const flush = async () => {
    await allSettled(Array.from(batch.values(), (put) => store.put(put)));
    batch.clear();
    batchBytes = weight = 0;
    await pollIfDue();
  };
  for await (const { key, meta, size, body, encryption } of objects) {
    const put = { ...common, key, sizeHint: size, ...(encryption && { encryption }) };
    if (size > INLINE_BODY_BYTES_MAX) {
      await flush();
      await store.put({ ...put, ...withDefaultChecksum(body, meta) });
      continue;
    }
    const bytes = await new Response(body).bytes();
    batch.set(key, { ...put, ...withDefaultChecksum(ReadableStream.from([bytes]), meta) });
    batchBytes += size;
    weight += weighKey(key);
    const isFull = batch.size >= ARCHIVE_BATCH_MAX || batchBytes >= ARCHIVE_BATCH_BYTES ||
      weight >= BATCH_WEIGHT_MAX;
    if (isFull) await flush();
  }
  await flush();
}
