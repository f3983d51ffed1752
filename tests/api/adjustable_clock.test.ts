import { assertEquals } from "@std/assert";
import { AdjustableClock } from "../../src/api/testing/adjustable_clock.ts";

const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;
const [PAST, REAL, FUTURE] = [2001, 2026, 2099].map((year) => Date.UTC(year));

function openClock() {
  const clock = new AdjustableClock({ now: () => REAL });
  return { clock, ageOf: (signedMs) => clock.nowForSigner(signedMs, "presigned") - signedMs };
}

Deno.test("a URL ages with a clock that was frozen at any time, including the present", () => {
  for (const start of [PAST, REAL, FUTURE]) {
    const { clock, ageOf } = openClock();
    for (const elapsed of [0, 2 * MINUTE, 2 * HOUR, 8 * DAY, 0]) {
      clock.noteSigner(start + elapsed);
      assertEquals([ageOf(start), ageOf(start + elapsed)], [elapsed, 0]);
      assertEquals(clock.nowForSigner(undefined, "presigned"), start + elapsed);
    }
  }
});

Deno.test("an hour on both the mocked clock and the server's clock counts once", () => {
  for (const start of [PAST, REAL, FUTURE]) {
    const { clock, ageOf } = openClock();
    clock.noteSigner(start);
    clock.advance(HOUR);
    assertEquals([ageOf(start), ageOf(start + HOUR)], [HOUR, 0]);
    clock.noteSigner(start + HOUR);
    assertEquals([ageOf(start), ageOf(start + HOUR)], [HOUR, 0]);
    clock.advance(MINUTE);
    assertEquals(ageOf(start + HOUR), MINUTE);
  }
});

Deno.test("requests from a mocked clock do not undo an advance, even out of order", () => {
  const { clock, ageOf } = openClock();
  clock.noteSigner(PAST);
  clock.advance(HOUR);
  for (const elapsed of [0, 1000, 0]) clock.noteSigner(PAST + elapsed);
  assertEquals(ageOf(PAST), HOUR);
});

Deno.test("a distant mocked clock does not affect the URLs of a real clock", () => {
  for (const start of [PAST, FUTURE]) {
    const { clock, ageOf } = openClock();
    clock.noteSigner(start);
    assertEquals(ageOf(REAL), 0);
  }
});

Deno.test("a client that follows the server's clock does not expire a real clock's new URL", () => {
  let realMs = REAL;
  const clock = new AdjustableClock({ now: () => realMs });
  realMs = clock.advance(DAY);
  clock.noteSigner(clock.now());
  assertEquals(clock.nowForSigner(realMs, "presigned"), realMs);
});
