/**
 * Writes inline objects to unversioned buckets without reading the key first. Concurrent PUTs are
 * batched into one statement, so they share one commit.
 */

import { Batches } from "../../../base/async/batches.ts";
import { S3Error } from "../../../base/errors.ts";
import type { BlockBlob } from "../../blocks/blobs/block_blobs.ts";
import type { Change, KeyState, NewEvent, Rule, Stamp } from "../../../store/model.ts";
import { isReplicationQueue } from "../../../store/rules/replication_queue.ts";
import type { BucketInfo } from "../../../store/object_store.ts";
import type { ObjectRow } from "../../../store/rows/catalog_rows.ts";
import { objectRow } from "../../../store/rows/object_row.ts";
import { allOrNone } from "./database.ts";
import type { ChangeTarget } from "./key_facts.ts";
import type { CachedBucket, PostgresBuckets, PostgresBucketsOptions } from "./postgres_buckets.ts";
import { binaryArray, encodeKey, newNumber, numberArray } from "./rows.ts";
import { bindQuery } from "./statement.ts";

export const DATABASE_BATCH_MAX = 64;
export const DATABASE_BATCH_CONCURRENCY = 2;

/**
 * Upserts a batch in key order, to avoid deadlocks. It does not replace an object that has blocks,
 * because their references would have to be released too.
 */
const UPSERT = `INSERT INTO objects(bucket, key, revision, modified, size, etag, meta, inline)
    SELECT bucket, key, revision, modified, size, etag, meta, inline
    FROM unnest($1::bigint[], $2::bigint[], $3::bytea[], $4::bigint[], $5::bigint[], $6::bigint[], $7::text[], $8::text[], $9::bytea[])
      AS new(bucket, judged_by, key, revision, modified, size, etag, meta, inline)
    WHERE judged_by = (SELECT buckets.revision FROM buckets WHERE id = bucket) AND NOT EXISTS(SELECT 1 FROM gate FOR KEY SHARE)
    ORDER BY bucket, key
    ON CONFLICT (bucket, key) DO UPDATE SET (revision, modified, size, etag, part_count, meta, parts, inline) =
      (excluded.revision, excluded.modified, excluded.size, excluded.etag, NULL, excluded.meta, NULL, excluded.inline)
      WHERE objects.body IS NULL`;
const PUT = allOrNone(UPSERT, 9);
const PUT_AND_QUEUE = allOrNone(
  UPSERT,
  13,
  `INSERT INTO events(bucket, key, target, text)
    SELECT * FROM unnest($10::text[], $11::bytea[], $12::text[], $13::text[])`,
);

export interface PlainPutsOptions extends Omit<PostgresBucketsOptions, "notifyPeers"> {
  readonly buckets: PostgresBuckets;
}

interface PlainPut {
  readonly bucket: CachedBucket;
  readonly row: ObjectRow;
  readonly inline: Uint8Array | null;
  readonly events: readonly NewEvent[];
}

export class PlainPuts {
  readonly #options: PlainPutsOptions;
  readonly #batches = new Batches<PlainPut, void>({
    run: (puts) => this.#write(puts),
    concurrency: DATABASE_BATCH_CONCURRENCY,
    itemsMax: DATABASE_BATCH_MAX,
  });

  constructor(options: PlainPutsOptions) {
    this.#options = options;
  }

  /**
   * Tries to apply the rule without reading the key. Returns undefined if nothing was written and
   * the caller must take the general path. Throws ServiceUnavailable.
   */
  async change<Answer>(
    { bucket: name, uploadId }: ChangeTarget,
    rule: Rule<BlockBlob, Answer>,
  ): Promise<{ readonly answer: Answer } | undefined> {
    const { buckets, timers } = this.#options;
    const bucket = buckets.known(name);
    if (bucket === undefined || bucket.info.versioning !== undefined || uploadId !== undefined) {
      return undefined;
    }
    try {
      const key = new UnreadKey(bucket.info, timers.now());
      const decision = rule(key, key);
      const put = plainPut(bucket, decision.change);
      if (put === undefined) return undefined;
      await this.#batches.add(put);
      return decision;
    } catch (error) {
      if (error instanceof S3Error && error.code === "ServiceUnavailable") throw error;
      // The rule needed the key's state, or refused because of settings that may be stale, or the
      // batch failed because of one of its PUTs.
      return undefined;
    }
  }

  /**
   * Writes a batch. Of several PUTs to one key the last wins, as if it had overwritten the others.
   */
  async #write(puts: readonly PlainPut[]): Promise<void[]> {
    const places = new Map(puts.map((put) => [`${put.bucket.id}/${put.row.key}`, put]));
    const last = [...places.values()];
    const events = last.flatMap(({ bucket, row, events }) =>
      events.map((event) => ({ ...event, bucket: bucket.info.name, key: row.key }))
    );
    const queued = events.length === 0 ? [] : [
      binaryArray(events.map(({ bucket }) => bucket)),
      binaryArray(events.map(({ key }) => encodeKey(key))),
      binaryArray(events.map(({ target }) => target)),
      binaryArray(events.map(({ text }) => text)),
    ];
    await this.#options.database.write(bindQuery(
      events.length === 0 ? PUT : PUT_AND_QUEUE,
      numberArray(last.map(({ bucket }) => bucket.id)),
      numberArray(last.map(({ bucket }) => bucket.revision)),
      binaryArray(last.map(({ row }) => encodeKey(row.key))),
      numberArray(last.map(() => newNumber(this.#options.random))),
      numberArray(last.map(({ row }) => row.modified)),
      numberArray(last.map(({ row }) => row.size)),
      binaryArray(last.map(({ row }) => row.etag)),
      binaryArray(last.map(({ row }) => row.meta)),
      binaryArray(last.map(({ inline }) => inline)),
      ...queued,
      last.length,
    ));
    return puts.map(() => {});
  }
}

/** The state of a key that was not read. It throws when a rule accesses the key's versions. */
class UnreadKey implements KeyState, Stamp {
  readonly upload = undefined;

  constructor(readonly bucket: BucketInfo, readonly timeMs: number) {}

  get newest(): never {
    throw UNREAD;
  }

  get hasHistory(): boolean {
    throw UNREAD;
  }

  get named(): never {
    throw UNREAD;
  }

  get versionId(): never {
    throw UNREAD;
  }
}

const UNREAD = new Error("the key hasn't been read");

/**
 * Returns the row to write, or undefined unless the change is a single row without blocks. A batch
 * merges the PUTs of one key, which suits replication but would lose event notifications.
 */
function plainPut(
  bucket: CachedBucket,
  { add, events = [] }: Change<BlockBlob>,
): PlainPut | undefined {
  const isPlain = add?.kind === "object" && add.parts === undefined &&
    add.blob.blocks.length === 0 && events.every(isReplicationQueue);
  if (!isPlain) return undefined;
  const row = objectRow(add.info, 0);
  if (row.version !== null || row.part_count !== null) return undefined;
  return { bucket, row, inline: add.blob.inline ?? null, events };
}
