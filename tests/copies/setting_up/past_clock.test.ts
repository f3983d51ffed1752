import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  placeReading,
  placeRecorded,
  placeStates,
  placeTiming,
  timeAtAge,
} from "../../../src/copies/replication/past/past_clock.ts";
import {
  acceptClock,
  findUnansweredMs,
  observeClock,
} from "../../../src/jobs/clock/clock_sequence.ts";
import { findDisputed, retain, withState } from "../../../src/copies/replication/past/key_past.ts";
import { FOREVER_MS } from "../../../src/copies/replication/past/retention.ts";
import { parseKeep } from "../../../src/server/config/replication.ts";
import { withSeed } from "../../support/seed.ts";

const DAY = 86_400_000;

/** Starts on day 1000, and takes readings after the given days of running. */
function clockAfter(...steps: [read: number, ran: number][]) {
  const start = { nowMs: 1000 * DAY, skips: [] };
  return steps.reduce((clock, [read, ran]) => observeClock(clock, read * DAY, ran * DAY), start);
}

Deno.test("only the time that the server has witnessed ages the past", () => {
  const cases = {
    "a running server": [980, [1010, 10]],
    "a night's stop": [970.5, [1000.5, 0]],
    "a jump ahead": [970, [1040, 0]],
    "ten days with that clock": [980, [1040, 0], [1050, 10]],
    "a month after a long stop": [1041, [1040, 0], [1071, 31]],
    "a start in 1970": [971, [0, 0], [1, 1]],
    "the return from there": [971, [0, 0], [1001, 1]],
    "two wrong clocks in turn": [970, [9000, 0], [0, 0], [1000, 0]],
  };
  for (const [name, [expected, ...steps]] of Object.entries(cases)) {
    assertEquals(timeAtAge(clockAfter(...steps), 30 * DAY) / DAY, expected, name);
  }
});

Deno.test("a change under a clock that is behind keeps its date, and follows earlier ones", () => {
  const clock = clockAfter([999, 0], [1001, 2], [1002, 0]);
  const timing = placeTiming(clock, { changesMs: [999.5 * DAY] });
  const states = withState([{ id: "good", fromMs: 990 * DAY }], "bad", timing.changesMs, timing);
  assertEquals([states[0].fromMs / DAY, states[0].clockMs / DAY], [1000.5, 999.5]);
  const days = [999.4, 999.5, 1000.4, 1000.5];
  assertEquals(days.filter((day) => findDisputed({ states }, day * DAY)), [999.5, 1000.4]);
  assertEquals(placeReading(clock, 1002 * DAY), 1002 * DAY);
});

Deno.test("a small step back needs no answer, and the sequence follows it after a day", () => {
  const clock = clockAfter([999.99, 0]);
  const later = clockAfter([999.99, 0], [1001.99, 2]);
  assertEquals([clock.nowMs / DAY, findUnansweredMs(clock), clock.doubt], [
    1000,
    undefined,
    undefined,
  ]);
  assertEquals([later.nowMs, later.isBehind], [1001.99 * DAY, false]);
});

Deno.test("the states of a clock that was ahead keep their dates and their order", () => {
  // The clock goes back on day 1003, and the owner accepts that on day 1005.
  const clock = acceptClock(clockAfter([1040, 0], [1003, 3], [1005, 2]), 1005 * DAY);
  const states = [1044, 1042, 1041, 990].map((day, at, all) => ({
    fromMs: day * DAY,
    untilMs: all[at - 1] && all[at - 1] * DAY,
    ...(at === 0 && { clockMs: 1004 * DAY, earliestMs: 1004 * DAY }),
  }));
  const placed = placeStates(states, clock);
  const startsMs = [1004 * DAY, 1003 * DAY + 1, 1003 * DAY, 990 * DAY];
  assertEquals(placed.map(({ fromMs }) => fromMs), startsMs);
  assertEquals(placed.slice(1).map(({ untilMs }) => untilMs), startsMs.slice(0, -1));
  assertEquals(placed.slice(0, -1).map(({ clockMs }) => clockMs / DAY), [1004, 1042, 1041]);
  const days = [989, 990, 1002.9, 1003.1, 1004];
  assertEquals(days.filter((day) => findDisputed({ states: placed }, day * DAY)), [990, 1002.9]);
  assert(placeStates(placed, clock) === placed);
});

Deno.test("--keep takes months, years and forever", () => {
  const texts = ["1y", "6 months", "1y 1mo", "1m", "forever", "off"];
  assertEquals(texts.map(parseKeep), [366 * DAY, 186 * DAY, 397 * DAY, 60_000, FOREVER_MS, 0]);
  for (const text of ["y", "1 yard", "0y", "2000y"]) assertThrows(() => parseKeep(text));
});

Deno.test("a clock that goes back after a real stop holds the expiry and moves no record", () => {
  const clock = clockAfter([1007, 0], [1009, 2], [1006, 0]);
  assertEquals([clock.isBehind, placeRecorded(clock, 1008 * DAY)], [true, 1008 * DAY]);
});

Deno.test("no jump of the clock advances the expiry by more than a day", () => {
  for (const keepDays of [1, 30, 366]) {
    for (const jumpDays of [0.5, 1, 1.01, 40, 40_000]) {
      const horizon = timeAtAge(clockAfter([1000 + jumpDays, 0]), keepDays * DAY) / DAY;
      assert(horizon <= 1001 - keepDays, `${jumpDays} days with --keep=${keepDays}d`);
    }
  }
});

Deno.test("only the time of a clock that was behind by an unknown amount is in doubt", () => {
  const cases = {
    "a jump or a long stop": [undefined, [1040, 0], [1042, 2]],
    "a start in 1970 after a night's stop": [[1000, 1002.5], [0, 0], [2, 2], [1002.5, 0]],
    "a start in 1970 without a stop": [undefined, [0, 0], [2, 2], [1002, 0]],
  };
  for (const [name, [expected, ...steps]] of Object.entries(cases)) {
    const { doubt } = clockAfter(...steps);
    assertEquals(doubt && [doubt.fromMs / DAY, doubt.untilMs / DAY], expected, name);
  }
});

Deno.test("no series of stops and wrong clocks reorders the past or expires it early", () =>
  withSeed(import.meta.url, (random) => {
    for (let round = 0; round < 2000; round++) {
      let trueMs = 1000 * DAY;
      let errorMs = 0;
      let clock = clockAfter();
      let states = [{ fromMs: 0 }];
      const endsMs = [];
      const steps = [];
      const pass = (days: number, isRunning: boolean) => {
        steps.push(`${isRunning ? "run" : "stop"} ${days} error ${errorMs / DAY}`);
        trueMs += days * DAY;
        clock = observeClock(clock, trueMs + errorMs, isRunning ? days * DAY : 0);
      };
      for (let serial = 0; serial < 12; serial++) {
        if (random.below(2)) errorMs = [0, 0, 2, 7, 40, -2, -7, -40][random.below(8)] * DAY;
        pass([0, 0, 2, 7, 20, 50][random.below(6)], false);
        // The owner accepts a clock that has gone back only if it is right.
        if (clock.isBehind && errorMs === 0) clock = acceptClock(clock, trueMs);
        pass(2 + random.below(6), true);
        states = withState(placeStates(states, clock), `${serial}`, [clock.nowMs]);
        endsMs[serial - 1] = trueMs;
        const expiredMs = clock.isBehind ? -Infinity : timeAtAge(clock, 30 * DAY);
        const kept = retain(states, { expiredMs, dailyMs: -Infinity });
        for (const [at, state] of states.entries()) {
          assert(at === 0 || state.fromMs < states[at - 1].fromMs, `reordered: ${steps}`);
          // The last three states are never thinned.
          const isDue = at > 3 || !(trueMs - endsMs[state.id] < 30 * DAY);
          assert(isDue || kept.includes(state), `${state.id} expired early: ${steps}`);
        }
        states = kept;
      }
    }
  }));
