/** Tests the daily window, in local time. */

import { assertEquals, assertThrows } from "@std/assert";
import { admits, admitsAgain, nextOpeningMs } from "../../src/jobs/daily_window.ts";
import { parseDailyWindow } from "../../src/server/config/flags/values.ts";

const at = (day: number, hour: number) => new Date(2027, 0, day, hour).getTime();

Deno.test("work waits for the next opening, and catches up if the window has no end", () => {
  const window = parseDailyWindow("03:00");
  const times = [at(5, 23), at(6, 2), at(6, 3), at(6, 20)];
  assertEquals(times.map((now) => admits(window, at(5, 12), now)), [false, false, true, true]);
  assertEquals(nextOpeningMs(window, at(5, 12)), at(6, 3));
});

Deno.test("a window with an end admits nothing outside it, also across midnight", () => {
  const window = parseDailyWindow("22:00-02:00");
  const times = [at(5, 21), at(5, 22), at(6, 1), at(6, 2), at(6, 22)];
  const admitted = times.map((now) => admits(window, at(1, 0), now));
  assertEquals(admitted, [false, true, true, false, true]);
});

Deno.test("a run that a wrong clock has dated in the future postpones no other", () => {
  const window = parseDailyWindow("03:00");
  const lastRuns = [at(5, 4), at(6, 3), at(20, 4)];
  assertEquals(lastRuns.map((last) => admitsAgain(window, last, at(6, 5))), [true, false, true]);
});

Deno.test("malformed windows are refused", () => {
  for (const text of ["3", "24:00", "03:00-", "03:00-03:00", "1:00-2:00-3:00", "3am"]) {
    assertThrows(() => parseDailyWindow(text), Error, "must be a time");
  }
});
