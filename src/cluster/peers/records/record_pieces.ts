/**
 * Computes the digest and count of any range of records without scanning the range. The name space
 * is partitioned into pieces of a few hundred records, each with an incrementally maintained digest
 * (about 300 pieces for 100,000 records).
 *
 * A range's digest is the difference of two prefix sums. Each prefix sum adds up the complete
 * pieces and scans the rows of only one.
 */

import type { RangeDigest } from "./content_store.ts";
import { PAST_NAMES } from "./name_text.ts";
import { addDigests, cutRanks, MODULUS, subtractDigests } from "./record_digest.ts";
import type { Statements } from "../../../base/disk/statements.ts";

const PIECE_RECORDS_MAX = 512; // a piece with more records is split in half

/** The effect of one record's change on its piece. */
export interface PieceChange {
  /** The change in the record count: 1 for a new name, -1 for a purged one, and otherwise 0. */
  readonly records: number;
  readonly live: number;
  /** The amount to add to the sum of hashes. */
  readonly hash: number;
}

interface PieceRow {
  /**
   * The piece's inclusive lower bound, as an encoded name. The piece ends where the next one
   * begins.
   */
  readonly first: string;
  readonly records: number;
}

/**
 * The hashes are summed in 24-bit halves, because a sum of more than 32,768 48-bit values can
 * overflow a 64-bit integer.
 */
interface SumRow {
  readonly live: number | null;
  readonly high: number | null;
  readonly low: number | null;
}

const HALF = 2 ** 24;

const PIECE_SUMS = "sum(live) AS live, sum(sum >> 24) AS high, sum(sum & 16777215) AS low";
const ROW_SUMS = "count(*) AS live, sum(hash >> 24) AS high, sum(hash & 16777215) AS low";
const LIVE = "FROM records WHERE deleted = 0 AND name >= ?1";
const DEAD = "FROM records WHERE deleted = 1 AND name >= ?1";

export class RecordPieces {
  readonly #statements: Statements;

  constructor(statements: Statements) {
    this.#statements = statements;
  }

  /**
   * Updates the piece that contains a record. Must be called after the row is written, in the same
   * transaction.
   */
  add(name: string, { records, live, hash }: PieceChange): void {
    const piece = this.#statements.runReturning<PieceRow>(
      "UPDATE pieces SET records = records + ?, live = live + ?, sum = (sum + ?) & 281474976710655 " +
        "WHERE first = (SELECT max(first) FROM pieces WHERE first <= ?) RETURNING first, records",
      records,
      live,
      hash,
      name,
    );
    if (piece === undefined) throw new Error(`no piece for ${JSON.stringify(name)}`);
    if (piece.records > PIECE_RECORDS_MAX) this.#halve(piece);
    if (piece.records === 0 && piece.first !== "") {
      this.#statements.run("DELETE FROM pieces WHERE first = ?", piece.first);
    }
  }

  /**
   * Returns the digest of the live records in (`after`, `until`]. `until` must not be less than
   * `after`.
   */
  digest(after: string, until: string): RangeDigest {
    return subtractDigests(this.#digestUpTo(until), this.#digestUpTo(after));
  }

  /**
   * Returns the names that split the range into `parts` subranges of equal size, counting
   * tombstones.
   */
  split(after: string, until: string, parts: number): string[] {
    const start = this.#countUpTo(after);
    const ranks = cutRanks(this.#countUpTo(until) - start, parts).map((rank) => start + rank);
    return this.#namesAt(ranks, this.#pieceOf(after), until);
  }

  #digestUpTo(name: string): RangeDigest {
    const first = this.#pieceOf(name);
    const before = this.#sum(`SELECT ${PIECE_SUMS} FROM pieces WHERE first < ?`, first);
    return addDigests(before, this.#sum(`SELECT ${ROW_SUMS} ${LIVE} AND name <= ?2`, first, name));
  }

  #countUpTo(name: string): number {
    const first = this.#pieceOf(name);
    return this.#sumOfRecordsBefore(first) +
      this.#count(`SELECT count(*) AS n ${LIVE} AND name <= ?2`, first, name) +
      this.#count(`SELECT count(*) AS n ${DEAD} AND name <= ?2`, first, name);
  }

  /**
   * Returns the name at each of the ascending, 1-based `ranks`. Searches the pieces from `first` to
   * `until`.
   */
  #namesAt(ranks: readonly number[], first: string, until: string): string[] {
    const pieces = this.#statements.all<PieceRow>(
      "SELECT first, records FROM pieces WHERE first >= ? AND first <= ? ORDER BY first",
      first,
      until,
    ).values();
    let piece = pieces.next().value;
    let before = this.#sumOfRecordsBefore(first);
    return ranks.map((rank) => {
      for (; piece !== undefined && before + piece.records < rank; piece = pieces.next().value) {
        before += piece.records;
      }
      return this.#nameFrom(piece?.first ?? "", rank - before - 1);
    });
  }

  #sumOfRecordsBefore(first: string): number {
    return this.#count("SELECT sum(records) AS n FROM pieces WHERE first < ?", first);
  }

  #count(sql: string, ...values: string[]): number {
    return this.#statements.get<{ n: number | null }>(sql, ...values)?.n ?? 0;
  }

  /** Returns the name at offset `skipped` from `first`. */
  #nameFrom(first: string, skipped: number): string {
    const row = this.#statements.get<{ name: string }>(
      `SELECT name FROM (SELECT name ${LIVE} UNION ALL SELECT name ${DEAD}) ORDER BY name LIMIT 1 OFFSET ?2`,
      first,
      skipped,
    );
    if (row === undefined) throw new Error("the pieces table is inconsistent with the records");
    return row.name;
  }

  #halve({ first, records }: PieceRow): void {
    const middle = this.#nameFrom(first, records >>> 1);
    const next = this.#statements.get<{ first: string | null }>(
      "SELECT min(first) AS first FROM pieces WHERE first > ?",
      first,
    )?.first ?? PAST_NAMES;
    const upper = this.#sum(`SELECT ${ROW_SUMS} ${LIVE} AND name < ?2`, middle, next);
    const upperRecords = records - (records >>> 1);
    this.#statements.run(
      "UPDATE pieces SET records = records - ?, live = live - ?, sum = (sum - ?) & 281474976710655 WHERE first = ?",
      upperRecords,
      upper.count,
      upper.sum,
      first,
    );
    this.#statements.run(
      "INSERT INTO pieces(first, records, live, sum) VALUES(?, ?, ?, ?)",
      middle,
      upperRecords,
      upper.count,
      upper.sum,
    );
  }

  #pieceOf(name: string): string {
    return this.#statements.get<{ first: string }>(
      "SELECT max(first) AS first FROM pieces WHERE first <= ?",
      name,
    )?.first ?? "";
  }

  #sum(sql: string, ...values: string[]): RangeDigest {
    const { live, high, low } = this.#statements.get<SumRow>(sql, ...values) ?? {};
    // Only the low 24 bits of the upper half survive the modulus.
    const sum = ((high ?? 0) % HALF * HALF + (low ?? 0)) % MODULUS;
    return { count: live ?? 0, sum };
  }
}
