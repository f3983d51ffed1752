/** Counts requests and bytes by access key, in a bounded number of rows. */

import type { AccessKeyStats } from "../../api/admin/cache_stats.ts";
import { LIMITS } from "../../base/limits.ts";
import type { RequestRecord } from "../../base/log.ts";

type Row = { -readonly [Field in keyof AccessKeyStats]: AccessKeyStats[Field] };

/** The group of sessions, which has one row for each user or role. */
const TEMPORARY = "(temporary)" satisfies RequestRecord["keyGroup"];
/** The requests without valid credentials. A claimed access key never gets a row. */
const ANONYMOUS = "(anonymous)";
/** The access keys that were first seen when the table was full. */
const OTHERS = "(others)";

export class AccessKeyTable {
  readonly #rows = new Map<string, Row>();
  #rowsLeft: number = LIMITS.accessKeysMeasuredMax;

  count(record: RequestRecord): void {
    const { method, receivedBytes, sentBytes } = record;
    const accessKey = record.keyGroup ?? record.accessKeyId ?? ANONYMOUS;
    const row = this.#rowOf(accessKey, record.userName ?? null);
    // A refused request can declare any length without sending a body.
    const isUpload = record.status < 400 && (method === "PUT" || method === "POST");
    const received = isUpload ? receivedBytes : 0;
    const sent = method === "HEAD" ? 0 : sentBytes;
    row.requests++;
    row.receivedBytes += received ?? 0;
    row.sentBytes += sent ?? 0;
    if (received === undefined || sent === undefined) row.unmeasuredRequests++;
  }

  add(rows: readonly AccessKeyStats[]): void {
    for (const added of rows) {
      const row = this.#rowOf(added.accessKey, added.user);
      row.requests += added.requests;
      row.receivedBytes += added.receivedBytes;
      row.sentBytes += added.sentBytes;
      row.unmeasuredRequests += added.unmeasuredRequests;
    }
  }

  /** Returns a copy of the rows, with the busiest first. */
  list(): AccessKeyStats[] {
    return Array.from(this.#rows.values(), (row) => ({ ...row }))
      .sort((a, b) => b.requests - a.requests);
  }

  #rowOf(accessKey: string, user: string | null): Row {
    const id = accessKey === TEMPORARY ? `${accessKey} ${user}` : accessKey;
    const known = this.#rows.get(id);
    if (known !== undefined) return known;
    if (id !== OTHERS && id !== ANONYMOUS) {
      if (this.#rowsLeft === 0) return this.#rowOf(OTHERS, null);
      this.#rowsLeft--;
    }
    const counts = { requests: 0, receivedBytes: 0, sentBytes: 0, unmeasuredRequests: 0 };
    const row = { accessKey, user, ...counts };
    this.#rows.set(id, row);
    return row;
  }
}
