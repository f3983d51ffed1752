/** The times at which access keys were last used, and the rule that merges such times. */

import type { KeyUse } from "../../api/iam/actions/action.ts";
import type { RequestRecord } from "../../base/log.ts";

/** The uses by access key, as threads and nodes exchange them, and as they are stored. */
export type KeyUseList = readonly (readonly [accessKey: string, use: KeyUse])[];

type Row = { -readonly [Field in keyof KeyUse]: KeyUse[Field] };

/** The operations that store an object. A part does not count, because its upload may never end. */
const WRITES: ReadonlySet<string | undefined> = new Set([
  "PutObject",
  "PostObject",
  "CopyObject",
  "CompleteMultipartUpload",
]);

/** The distance into the future beyond which a time comes from a wrong clock. */
const AHEAD_MS_MAX = 15 * 60_000;

/**
 * Notes one thread's requests until the main thread collects them. Only verified access keys get a
 * row, so the identities limit its size. Sessions and the administrator get none.
 */
export class KeyUseCounter {
  readonly #rows = new Map<string, Row>();

  /** `isWritten` overrides the record, for a response that began before its outcome was known. */
  count(record: RequestRecord, isWritten = isWrite(record)): void {
    const { accessKeyId, keyGroup, operation, timeMs, durationMs } = record;
    if (accessKeyId === undefined || keyGroup !== undefined) return;
    const usedMs = timeMs + durationMs;
    let row = this.#rows.get(accessKeyId);
    if (row === undefined) this.#rows.set(accessKeyId, row = { usedMs });
    row.usedMs = usedMs;
    row.operation = operation;
    if (isWritten && WRITES.has(operation)) row.wroteMs = usedMs;
  }

  /** Returns the uses and forgets them. */
  take(): KeyUseList {
    const uses = [...this.#rows];
    this.#rows.clear();
    return uses;
  }
}

/** A response of unknown length may still end with an error; see slow_reply.ts. */
function isWrite({ method, status, sentBytes }: RequestRecord): boolean {
  // A browser's form may be answered with a redirect.
  return method !== "GET" && (status < 300 || status === 303) && sentBytes !== undefined;
}

/** Returns the newer of each time. A time from the future yields, or it would stay for good. */
export function mergeUses(known: KeyUse | undefined, added: KeyUse, nowMs: number): KeyUse {
  if (known === undefined) return added;
  const rank = (ms: number | undefined): number =>
    ms === undefined ? -2 : isAhead(ms, nowMs) ? -1 : ms;
  const { usedMs, operation } = rank(added.usedMs) > rank(known.usedMs) ? added : known;
  const { wroteMs } = rank(added.wroteMs) > rank(known.wroteMs) ? added : known;
  return { usedMs, operation, wroteMs };
}

/** Omits the times that are in the future, and those of an earlier access key of the same name. */
export function findValidUse(
  use: KeyUse | undefined,
  createdMs: number,
  nowMs: number,
): KeyUse | undefined {
  // A creation time in the future comes from another clock, and proves nothing.
  const isValid = (ms: number | undefined): boolean =>
    ms !== undefined && !isAhead(ms, nowMs) && (ms >= createdMs || createdMs > nowMs);
  if (use === undefined || !isValid(use.usedMs)) return undefined;
  return isValid(use.wroteMs) ? use : { ...use, wroteMs: undefined };
}

/** Parses a stored or received list, and skips whatever is malformed. */
export function parseUses(document: unknown): KeyUseList {
  if (!Array.isArray(document)) return [];
  const isTime = (ms: unknown): ms is number => typeof ms === "number" && ms >= 0 && ms < 1e15;
  return document.flatMap((entry): KeyUseList => {
    const { usedMs, wroteMs, operation } = entry?.[1] ?? {};
    if (typeof entry?.[0] !== "string" || !isTime(usedMs)) return [];
    return [[entry[0], {
      usedMs,
      operation: typeof operation === "string" ? operation : undefined,
      wroteMs: isTime(wroteMs) ? wroteMs : undefined,
    }]];
  });
}

function isAhead(ms: number, nowMs: number): boolean {
  return ms > nowMs + AHEAD_MS_MAX;
}
