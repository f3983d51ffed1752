import { assert, assertEquals, assertThrows } from "@std/assert";
import {
  correctReading,
  correctRecorded,
  correctTiming,
  listDoubts,
  observeClock,
  redate,
  setBack,
  timeAtAge,
  updateDoubts,
} from "../../../src/jobs/replication/past/past_clock.ts";
import { retain, stateAt, withState } from "../../../src/jobs/replication/past/key_past.ts";
import { FOREVER_MS } from "../../../src/jobs/replication/past/retention.ts";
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
    "its correction": [980, [1040, 0], [1010, 10]],
    "a month after a long stop": [1041, [1040, 0], [1071, 31]],
    "a start in 1970": [971, [0, 0], [1, 1]],
    "the return from there": [971, [0, 0], [1001, 1]],
    "two wrong clocks in turn": [970, [9000, 0], [0, 0], [1000, 0]],
  };
  for (const [name, [expected, ...steps]] of Object.entries(cases)) {
    assertEquals(timeAtAge(clockAfter(...steps), 30 * DAY) / DAY, expected, name);
  }
});

Deno.test("a change that waited in the queue gets the time of the corrected clock", () => {
  assertEquals(correctReading(clockAfter([0, 0], [2, 2], [1002, 0]), DAY), 1001 * DAY);
  assertEquals(correctReading(clockAfter([1040, 0], [1002, 2]), 1041 * DAY), 1001 * DAY);
});

Deno.test("a correction moves only the states of the wrong clock", () => {
  const clock = clockAfter([1040, 0], [1003, 3]);
  const states = [1042, 1041, 990].map((day, at, all) => ({
    fromMs: day * DAY,
    untilMs: all[at - 1] && all[at - 1] * DAY,
  }));
  const corrected = redate(states, clock);
  assertEquals(corrected.map(({ fromMs }) => fromMs / DAY), [1002, 1001, 990]);
  assertEquals(corrected.slice(1).map(({ untilMs }) => untilMs / DAY), [1002, 1001]);
});

Deno.test("--keep takes months, years and forever", () => {
  const texts = ["1y", "6 months", "1y 1mo", "1m", "forever", "off"];
  assertEquals(texts.map(parseKeep), [366 * DAY, 186 * DAY, 397 * DAY, 60_000, FOREVER_MS, 0]);
  for (const text of ["y", "1 yard", "0y", "2000y"]) assertThrows(() => parseKeep(text));
});

Deno.test("a clock that goes back after a real stop holds the expiry and moves no record", () => {
  const clock = clockAfter([1007, 0], [1009, 2], [1006, 0]);
  assertEquals([clock.isBehind, correctRecorded(clock, 1008 * DAY)], [true, 1008 * DAY]);
});

Deno.test("a jump of hours does not use up a short --keep", () => {
  assertEquals(timeAtAge(clockAfter([1000.75, 0]), DAY), 999 * DAY);
});

Deno.test("a stop before a fast clock is corrected makes the times of its changes uncertain", () => {
  // The clock is 40 days ahead. The key changes on day 1001, and the server stops on day 1002.
  const states = [
    { id: "new", saved: {}, fromMs: 1041 * DAY },
    { id: "old", saved: {}, fromMs: 990 * DAY, untilMs: 1041 * DAY },
  ];
  for (const stopDays of [2, 20]) {
    const seen = clockAfter([1040, 0], [1042, 2], [1002 + stopDays, 0]);
    const clock = seen.isBehind ? setBack(seen, (1002 + stopDays) * DAY) : seen;
    const past = { states: redate(states, clock) };
    const kinds = [1000.9, 1001, 1000.9 + stopDays, 1001 + stopDays]
      .map((day) => stateAt(past, undefined, day * DAY, 0).kind);
    assertEquals(kinds, ["present", "notKept", "notKept", "present"]);
    const queued = correctTiming(clock, { changesMs: [1041 * DAY] });
    assertEquals(queued, { changesMs: [(1001 + stopDays) * DAY], unseenMs: 1001 * DAY });
  }
});

Deno.test("the times that a wrong clock may have misdated are in doubt, and no others", () => {
  const cases = {
    "nightly stops": [[], [1000.5, 0], [1001, 0.5], [1001.5, 0]],
    "a corrected jump": [[], [1040, 0], [1002, 2]],
    "a jump or a long stop": [[[1000, 1040]], [1040, 0], [1042, 2]],
    "a stop that hides a correction": [[[1000, 1042], [1042, 1052]], [1040, 0], [1042, 2], [
      1052,
      0,
    ]],
    "two weekends": [[[1000, 1002], [1007, 1009]], [1002, 0], [1007, 5], [1009, 0]],
    "a start in 1970": [[[1000, NaN]], [0, 0], [2, 2]],
    "its correction after a night's stop": [[[1000, 1002.5]], [0, 0], [2, 2], [1002.5, 0]],
    "its correction without a stop": [[], [0, 0], [2, 2], [1002, 0]],
  };
  for (const [name, [expected, ...steps]] of Object.entries(cases)) {
    const doubts = listDoubts(clockAfter(...steps));
    assertEquals(doubts.map((it) => [it.fromMs / DAY, it.untilMs / DAY]), expected, name);
  }
});

Deno.test("a copy keeps the doubts that the clock has forgotten, but not the corrected ones", () => {
  const recorded = listDoubts(clockAfter([1040, 0]));
  assertEquals(updateDoubts(recorded, clockAfter([1040, 0])), recorded);
  assertEquals(updateDoubts(recorded, { nowMs: 1100 * DAY, skips: [] }), recorded);
  assertEquals(updateDoubts(recorded, clockAfter([1040, 0], [1002, 2])), []);
});

Deno.test("no series of stops and wrong clocks reorders the past or expires it early", () =>
  withSeed(import.meta.url, (random) => {
    for (let round = 0; round < 2000; round++) {
      let [trueMs, errorMs, clock, states] = [1000 * DAY, 0, clockAfter(), [{ fromMs: 0 }]];
      const [endsMs, steps] = [[], []];
      const pass = (days: number, isRunning: boolean) => {
        steps.push(`${isRunning ? "run" : "stop"} ${days} error ${errorMs / DAY}`);
        trueMs += days * DAY;
        clock = observeClock(clock, trueMs + errorMs, isRunning ? days * DAY : 0);
      };
      for (let serial = 0; serial < 12; serial++) {
        if (random.below(2)) errorMs = [0, 0, 2, 7, 40, -2, -7, -40][random.below(8)] * DAY;
        pass([0, 0, 2, 7, 20, 50][random.below(6)], false);
        // The owner accepts a clock that has gone back only if it is right.
        if (clock.isBehind && errorMs === 0) clock = setBack(clock, trueMs);
        pass(2 + random.below(6), true);
        states = withState(redate(states, clock), `${serial}`, [clock.nowMs]);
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
