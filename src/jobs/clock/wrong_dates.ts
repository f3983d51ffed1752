/** Remembers which dates a wrong clock has handed out, and corrects ages by them. It is pure. */

import { HOUR_MS } from "../../base/quantities.ts";
import { endSpans, type Span } from "./clock_sequence.ts";

export interface WrongDates {
  /** The readings that the clock skipped while the server ran. */
  readonly jumps: readonly Span[];
  /** The readings of a clock that was behind, in the order in which they were taken. */
  readonly late: readonly LateSpan[];
  /** The time at which an earlier record was found damaged. Any date before it may be wrong. */
  readonly lostMs?: number | undefined;
}

interface LateSpan extends Span {
  /** The time at which the clock was set. It is absent while the clock is still behind. */
  readonly setMs?: number | undefined;
  /** The most by which these readings trailed the sequence. It is absent once the clock is set. */
  readonly byMs?: number | undefined;
}

/** The margin of a span, for the writes between the last stored reading and a crash. */
const MARGIN_MS = HOUR_MS / 4;
const SPANS_MAX = 200;

function isWithin({ fromMs, untilMs }: Span, ms: number): boolean {
  return ms >= fromMs - MARGIN_MS && ms <= untilMs + MARGIN_MS;
}

/**
 * Returns the time from which something that is dated `ms` ages. A date does not show which boot
 * has given it, so an object that really is from a late span is also kept longer. `behindMs` is
 * the amount by which the clock trails the sequence now.
 */
export function ageFrom(
  { jumps, late, lostMs = -Infinity }: WrongDates,
  ms: number,
  behindMs: number,
): number {
  const { setMs, byMs = 0 } = late.findLast((span) => isWithin(span, ms)) ?? {};
  // Until the clock is set, the running time counts, and the clock's steps forward do not.
  const startMs = Math.max(ms, lostMs, setMs ?? ms + byMs - behindMs);
  // A jump is subtracted instead of restarting the age, so that repeated jumps cannot stop expiry.
  return jumps.reduce(
    (sumMs, { fromMs, untilMs }) => sumMs + Math.max(0, untilMs - Math.max(fromMs, startMs)),
    startMs,
  );
}

export function addJump(dates: WrongDates, jump: Span): WrongDates {
  return { ...dates, jumps: [...dates.jumps, jump].slice(-SPANS_MAX) };
}

/** Records readings of a clock that is behind. A span absorbs the earlier ones that it touches. */
export function addLate(dates: WrongDates, readings: Span, byMs: number): WrongDates {
  let { fromMs, untilMs } = readings;
  const others: LateSpan[] = [];
  for (const span of dates.late) {
    if (span.fromMs - MARGIN_MS > readings.untilMs || span.untilMs + MARGIN_MS < readings.fromMs) {
      others.push(span);
    } else {
      fromMs = Math.min(fromMs, span.fromMs);
      untilMs = Math.max(untilMs, span.untilMs);
      byMs = Math.max(byMs, span.byMs ?? 0);
    }
  }
  return { ...dates, late: [...others, { fromMs, untilMs, byMs }].slice(-SPANS_MAX) };
}

/** Lists the spans of a clock that has not been set since, up to the end of their margins. */
export function listUnset({ late }: WrongDates): Span[] {
  return late.filter(({ setMs }) => setMs === undefined)
    .map(({ fromMs, untilMs }) => ({ fromMs, untilMs: untilMs + MARGIN_MS }));
}

export function markSet(dates: WrongDates, nowMs: number): WrongDates {
  const late = dates.late.map(({ fromMs, untilMs, setMs = nowMs }) => ({ fromMs, untilMs, setMs }));
  return { ...dates, late };
}

/** Takes the readings from `setBackMs` to `nowMs` as right, and the later ones as wrong. */
export function acceptDates(dates: WrongDates, setBackMs: number, nowMs: number): WrongDates {
  return {
    lostMs: dates.lostMs && Math.min(dates.lostMs, nowMs),
    jumps: endSpans(dates.jumps, setBackMs),
    late: dates.late.filter((span) => !isWithin(span, nowMs))
      .map((span) => ({ ...span, setMs: span.setMs && Math.min(span.setMs, setBackMs) })),
  };
}
