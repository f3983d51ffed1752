import { assertEquals } from "@std/assert";
import { findBandwidth, scheduleOf } from "../../../src/base/bandwidth.ts";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { Throttle } from "../../../src/copies/remote/throttle.ts";

/** Returns a local time in the week that starts on Sunday, 7 June 2026. */
const at = (day: number, hour: number, minute = 0) => +new Date(2026, 5, 7 + day, hour, minute);

Deno.test("a limit holds until the timetable's next time, also across midnight", () => {
  const bandwidth = findBandwidth(" 23:00,off  7:00,128K 12:30,1M");
  assertEquals(bandwidth, { bytesPerSecond: 128 * KiB, timetable: "23:00,off 7:00,128K 12:30,1M" });
  assertEquals(
    [at(0, 0), at(1, 6, 59), at(1, 7), at(1, 12, 30), at(6, 23)].map(scheduleOf(bandwidth)),
    [Infinity, Infinity, 128 * KiB, MiB, Infinity],
  );
});

Deno.test("a limit with a weekday holds across days", () => {
  const limitAt = scheduleOf(findBandwidth("Mon-07:00,1M friday-18:00,off"));
  assertEquals([at(0, 12), at(3, 3), at(5, 18)].map(limitAt), [Infinity, MiB, Infinity]);
});

Deno.test("an ambiguous or invalid timetable is refused", () => {
  const times = ["", "07:00", "24:00,1M", "7:60,1M", "Mo-07:00,1M", "07:00,1M Mon-7:00,2M"];
  const rates = ["07:00,2048", "07:00,0K", "07:00,1M:2M", "07:00,1M,23:00,off", "1M 07:00,off"];
  for (const text of [...times, ...rates]) assertEquals(findBandwidth(text), undefined, text);
  assertEquals(["off", "07:00,off"].map(findBandwidth), [{}, {}]);
});

Deno.test("an upload that is running speeds up when the night begins", async () => {
  let nowMs = at(1, 22, 59);
  const timers = {
    now: () => nowMs,
    elapsed: () => nowMs,
    after: (ms, done) => (nowMs += ms, queueMicrotask(done), () => {}),
  };
  const throttle = new Throttle(findBandwidth("07:00,16K 23:00,off"), timers);
  const body = [new Uint8Array(2 * MiB)];
  await Array.fromAsync(throttle.pace(body, new AbortController().signal));
  assertEquals(nowMs, at(1, 23));
});
