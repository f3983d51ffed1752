/**
 * Applies a rule to the rows of a key. In an unversioned bucket, a change to an inline object is
 * optimistic: one query reads the key, and a second writes it only if its revision is unchanged.
 * plain_puts.ts even skips the read. Every other change is a transaction that locks the key.
 */

import type { Random } from "../../../base/async/clock.ts";
import { sleep } from "../../../base/async/timers.ts";
import { S3Error } from "../../../base/errors.ts";
import { blake3Hex } from "../../../base/hashes/blake3.ts";
import { type BlockBlob, renewLeases } from "../../blocks/blobs/block_blobs.ts";
import type { BodyIntakeOptions } from "../../blocks/blobs/body_intake.ts";
import type { Rule } from "../../../store/model.ts";
import { NULL_VERSION } from "../../../store/version_id.ts";
import { DATABASE_TRIES_MAX, type Outcome } from "./database.ts";
import { Conflict } from "./database_errors.ts";
import { bindQuery, type Query, statement } from "./statement.ts";
import { type ChangeTarget, KeyFacts, type KeyFactsOptions } from "./key_facts.ts";
import { PlainPuts, type PlainPutsOptions } from "./plain_puts.ts";
import { KeyWrites } from "./key_writes.ts";
import type { CachedBucket } from "./postgres_buckets.ts";
import { encodeKey, keyRow, METADATA_COLUMNS, newNumber, placedRow } from "./rows.ts";
import { holdUpload, uploadState } from "./upload_rows.ts";

const NEWEST = `revision, key, version, ${METADATA_COLUMNS}, body`;
const FIND = statement(
  `SELECT b.revision AS bucket_revision, o.* FROM buckets b
    LEFT JOIN LATERAL (SELECT ${NEWEST} FROM objects WHERE bucket = b.id AND key = $2) o ON true WHERE b.name = $1`,
);

/**
 * Reads the bucket's revision and takes a shared lock on the gate, which prevents changes to any
 * bucket until the transaction ends.
 */
const ENTER = statement(
  "SELECT revision FROM buckets WHERE name = $1 AND NOT EXISTS(SELECT 1 FROM gate FOR KEY SHARE)",
);
const FIND_LOCKED = statement(
  `SELECT ${NEWEST} FROM objects WHERE bucket = $1 AND key = $2 FOR UPDATE`,
);
const PLACED = `SELECT revision, key, place, is_null, ${METADATA_COLUMNS}, body FROM versions
  WHERE bucket = $1 AND key = $2`;
const FIND_NONCURRENT = statement(
  `(${PLACED} ORDER BY place DESC LIMIT 2) UNION ALL (${PLACED} AND place = $3) UNION ALL (${PLACED} AND is_null)`,
);

export interface KeyChangesOptions extends PlainPutsOptions {
  readonly intake: BodyIntakeOptions;
}

interface Attempt<Answer> {
  readonly answer: Answer;
  readonly blob: BlockBlob | undefined;
  readonly hasWrites: boolean;
}

export class KeyChanges {
  readonly #options: KeyChangesOptions;
  readonly #puts: PlainPuts;

  constructor(options: KeyChangesOptions) {
    this.#options = options;
    this.#puts = new PlainPuts(options);
  }

  /** Implements `KeyIndex.change`. */
  async run<Answer>(target: ChangeTarget, rule: Rule<BlockBlob, Answer>): Promise<Answer> {
    const put = await this.#puts.change(target, rule);
    if (put !== undefined) return put.answer;
    const run = new Run(this.#options, target, rule);
    for (let tries = 1; tries <= DATABASE_TRIES_MAX; tries++) {
      const attempt = await run.try();
      if (attempt !== undefined) {
        if (attempt.blob !== undefined) await renewLeases(attempt.blob, 2, this.#options.intake);
        // A retried delete may find its work done but not yet replicated, so the response waits for
        // the standby.
        if (!attempt.hasWrites) await this.#options.database.confirm();
        return attempt.answer;
      }
      await sleep(this.#options.timers, conflictWaitMs(tries, this.#options.random));
    }
    throw new S3Error("SlowDown");
  }
}

/**
 * Returns a linear backoff with jitter, so that one of the competing writers succeeds. The first
 * wait averages 2 ms.
 */
export function conflictWaitMs(tries: number, random: Random): number {
  const [jitter = 0] = random.bytes(1);
  return jitter * tries >> 6;
}

/** Signals that a blob's leases must be renewed before a row may reference its blocks. */
class RenewalDue extends Error {
  constructor(readonly blob: BlockBlob) {
    super("the block leases must be renewed");
  }
}

/** The state of one change across its attempts. */
class Run<Answer> {
  readonly #options: KeyChangesOptions;
  readonly #target: ChangeTarget;
  readonly #rule: Rule<BlockBlob, Answer>;
  #attempt: Attempt<Answer> | undefined;
  #heldSince = -Infinity;
  #mustLock: boolean;

  constructor(options: KeyChangesOptions, target: ChangeTarget, rule: Rule<BlockBlob, Answer>) {
    this.#options = options;
    this.#target = target;
    this.#rule = rule;
    const isVersioned = options.buckets.known(target.bucket)?.info.versioning !== undefined;
    this.#mustLock = isVersioned || target.uploadId !== undefined;
  }

  /** Makes one attempt. Returns undefined if the change must be retried. */
  async try(): Promise<Attempt<Answer> | undefined> {
    this.#attempt = undefined;
    try {
      const isDone = this.#mustLock
        ? await this.#changeLocked()
        : await this.#changeOptimistically();
      return isDone ? this.#attempt : undefined;
    } catch (error) {
      if (error instanceof RenewalDue) await this.#renew(error.blob);
      else if (!(error instanceof Conflict)) throw error;
      return undefined;
    }
  }

  async #changeOptimistically(): Promise<boolean> {
    const { database, buckets } = this.#options;
    const { bucket: name, key } = this.#target;
    const [row] = await database.find(bindQuery(FIND, name, encodeKey(key)));
    if (row === undefined) throw new S3Error("NoSuchBucket");
    const bucket = await buckets.current(name, Number(row["bucket_revision"]));
    if (bucket.info.versioning !== undefined) {
      this.#mustLock = true;
      return false;
    }
    const newest = row["revision"] === null ? undefined : keyRow(name, row);
    const [write, ...more] = this.#decide({ bucket, newest, older: [], upload: undefined }, false);
    if (more.length > 0) {
      this.#mustLock = true;
      return false;
    }
    return write === undefined || await database.write(write);
  }

  async #changeLocked(): Promise<boolean> {
    const { database, buckets } = this.#options;
    const { bucket: name, key, versionId = NULL_VERSION, uploadId } = this.#target;
    const bucket = await buckets.current(name);
    const place = [bucket.id, encodeKey(key)];
    const revision = await database.transact([
      database.lock(lockOf(bucket, key)),
      bindQuery(ENTER, name),
      bindQuery(FIND_LOCKED, ...place),
      bindQuery(FIND_NONCURRENT, ...place, versionId),
      ...holdUpload(bucket.id, { key, uploadId }),
    ], ([, entered, newest, older, ...uploads]) => {
      const revision = entered?.rows[0]?.["revision"];
      if (revision !== bucket.revision) return { writes: [], answer: revision };
      const [row] = rowsOf(newest);
      const writes = this.#decide({
        bucket,
        newest: row && keyRow(name, row),
        older: rowsOf(older).map((row) => placedRow(name, row)),
        upload: uploadState(bucket.info, uploads.flatMap(rowsOf)),
      }, true);
      return { writes, answer: revision };
    });
    if (revision === bucket.revision) return true;
    if (revision === undefined) throw new S3Error("NoSuchBucket");
    await buckets.current(name, Number(revision));
    return false;
  }

  #decide(
    found: Pick<KeyFactsOptions, "bucket" | "newest" | "older" | "upload">,
    isLocked: boolean,
  ): readonly Query[] {
    const { timers, random } = this.#options;
    const facts = new KeyFacts({ ...found, target: this.#target, timeMs: timers.now(), random });
    const { change, answer } = this.#rule(facts, facts);
    const blob = change.add?.kind === "object" ? this.#requireHeld(change.add.blob) : undefined;
    const writes = new KeyWrites(facts, newNumber(random), isLocked);
    writes.apply(change);
    this.#attempt = { answer, blob, hasWrites: writes.orders.length > 0 };
    return writes.orders;
  }

  #requireHeld(blob: BlockBlob): BlockBlob {
    const { timers, intake: { leaseMs } } = this.#options;
    const heldSince = Math.max(blob.heldSince, this.#heldSince);
    const isDue = blob.blocks.length > 0 && timers.elapsed() - heldSince >= leaseMs / 4;
    if (isDue) throw new RenewalDue(blob);
    return { ...blob, heldSince };
  }

  async #renew(blob: BlockBlob): Promise<void> {
    const { heldSince } = await renewLeases(blob, 4, this.#options.intake);
    this.#heldSince = heldSince;
  }
}

function rowsOf(outcome: Outcome | undefined): Outcome["rows"] {
  return outcome?.rows ?? [];
}

/**
 * Returns the key's advisory lock id, which is below 2^52 so that it fits a number. A collision
 * only serializes two keys.
 */
function lockOf({ id }: CachedBucket, key: string): number {
  return parseInt(blake3Hex(`${id}/${key}`).slice(0, 13), 16);
}
