/**
 * Applies a rule to the rows of a key. In an unversioned bucket, a change is optimistic: one
 * round trip reads the key, and a second writes it only if its revision is unchanged.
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
import { DATABASE_TRIES_MAX, type Decision } from "./database.ts";
import { Conflict } from "./database_errors.ts";
import { bindQuery, statement } from "./statement.ts";
import { type ChangeTarget, KeyFacts, type KeyRows } from "./key_facts.ts";
import { PlainPuts, type PlainPutsOptions } from "./plain_puts.ts";
import { IS_CURRENT, planWrites } from "./key_writes.ts";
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
/** Locks the row and inserts the receipt. A changed bucket or row causes a Conflict instead. */
const REQUIRE_UNCHANGED = statement(
  `INSERT INTO receipts SELECT $5::bigint, CASE WHEN ${IS_CURRENT} AND $4::bigint IS NOT DISTINCT FROM
    (SELECT revision FROM objects WHERE bucket = $1 AND key = $2 FOR UPDATE) THEN false END`,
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

/** The state of one change across its attempts. */
interface Run<Answer> {
  readonly target: ChangeTarget;
  readonly rule: Rule<BlockBlob, Answer>;
  /** The time at which an attempt last renewed the leases of the new blob. */
  heldSince: number;
  mustLock: boolean;
}

interface Plan<Answer> extends Decision<Answer> {
  readonly blob: BlockBlob | undefined;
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
    const { database, buckets, intake, timers, random } = this.#options;
    const isVersioned = buckets.known(target.bucket)?.info.versioning !== undefined;
    const mustLock = isVersioned || target.uploadId !== undefined;
    const run = { target, rule, heldSince: -Infinity, mustLock };
    for (let tries = 1; tries <= DATABASE_TRIES_MAX; tries++) {
      const plan = await this.#attempt(run);
      if (plan !== undefined) {
        if (plan.blob !== undefined) await renewLeases(plan.blob, 2, intake);
        // A retried delete may find its work done but not yet replicated, so the response waits for
        // the standby.
        if (plan.writes.length === 0) await database.confirm();
        return plan.answer;
      }
      await sleep(timers, conflictWaitMs(tries, random));
    }
    throw new S3Error("SlowDown");
  }

  /** Returns the plan that was committed, or undefined if the change must be retried. */
  async #attempt<Answer>(run: Run<Answer>): Promise<Plan<Answer> | undefined> {
    try {
      return await (run.mustLock ? this.#changeLocked(run) : this.#changeOptimistically(run));
    } catch (error) {
      if (error instanceof RenewalDue) {
        run.heldSince = (await renewLeases(error.blob, 4, this.#options.intake)).heldSince;
      } else if (!(error instanceof Conflict)) throw error;
      return undefined;
    }
  }

  async #changeOptimistically<Answer>(run: Run<Answer>): Promise<Plan<Answer> | undefined> {
    const { database, buckets } = this.#options;
    const { bucket: name, key } = run.target;
    const [row] = await database.find(bindQuery(FIND, name, encodeKey(key)));
    if (row === undefined) throw new S3Error("NoSuchBucket");
    const bucket = await buckets.current(name, Number(row["bucket_revision"]));
    if (bucket.info.versioning !== undefined) {
      run.mustLock = true;
      return undefined;
    }
    const newest = row["revision"] === null ? undefined : keyRow(name, row);
    const found = { bucket, newest, older: [], upload: undefined };
    const unlocked = this.#plan(run, found, false);
    const [write, ...more] = unlocked.writes;
    if (more.length === 0) return !write || await database.write(write) ? unlocked : undefined;
    run.mustLock = true; // After a conflict, competing writers wait for each other.
    const seen = [bucket.id, encodeKey(key), bucket.revision, row["revision"]];
    const plan = this.#plan(run, found, true);
    await database.commit((receipt) => [
      database.lock(lockOf(bucket, key)),
      bindQuery(REQUIRE_UNCHANGED, ...seen, receipt),
      ...plan.writes,
    ]);
    return plan;
  }

  async #changeLocked<Answer>(run: Run<Answer>): Promise<Plan<Answer> | undefined> {
    const { database, buckets } = this.#options;
    const { bucket: name, key, versionId = NULL_VERSION, uploadId } = run.target;
    const bucket = await buckets.current(name);
    const place = [bucket.id, encodeKey(key)];
    let plan: Plan<Answer> | undefined;
    const revision = await database.transact([
      database.lock(lockOf(bucket, key)),
      bindQuery(ENTER, name),
      bindQuery(FIND_LOCKED, ...place),
      bindQuery(FIND_NONCURRENT, ...place, versionId),
      ...holdUpload(bucket.id, { key, uploadId }),
    ], ([, entered, newest, older = [], ...uploads]) => {
      const revision = entered?.[0]?.["revision"];
      if (revision !== bucket.revision) return { writes: [], answer: revision };
      const row = newest?.[0];
      plan = this.#plan(run, {
        bucket,
        newest: row && keyRow(name, row),
        older: older.map((row) => placedRow(name, row)),
        upload: uploadState(bucket.info, uploads.flat()),
      }, true);
      return { writes: plan.writes, answer: revision };
    });
    if (revision === bucket.revision) return plan;
    if (revision === undefined) throw new S3Error("NoSuchBucket");
    await buckets.current(name, Number(revision));
    return undefined;
  }

  #plan<Answer>(run: Run<Answer>, rows: KeyRows, isLocked: boolean): Plan<Answer> {
    const { timers, random } = this.#options;
    const facts = new KeyFacts(run.target, rows, timers.now(), random);
    const { change, answer } = run.rule(facts, facts);
    const content = change.add?.kind === "object" ? change.add : change.content;
    const blob = content && this.#hold(content.blob, run);
    return { answer, blob, writes: planWrites(facts, change, newNumber(random), isLocked) };
  }

  /** Throws RenewalDue unless the blob's leases are recent. */
  #hold(blob: BlockBlob, run: Run<unknown>): BlockBlob {
    const { timers, intake: { leaseMs } } = this.#options;
    const heldSince = Math.max(blob.heldSince, run.heldSince);
    const isDue = blob.blocks.length > 0 && timers.elapsed() - heldSince >= leaseMs / 4;
    if (isDue) throw new RenewalDue(blob);
    return { ...blob, heldSince };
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

/**
 * Returns the key's advisory lock id, which is below 2^52 so that it fits a number. A collision
 * only serializes two keys.
 */
function lockOf({ id }: CachedBucket, key: string): number {
  return parseInt(blake3Hex(`${id}/${key}`).slice(0, 13), 16);
}
