import { assertEquals, assertThrows } from "@std/assert";
import { parseConfig } from "../../src/server/config/config.ts";
import { parsePastTime } from "../../src/server/config/past_time.ts";
import { UsageError } from "../../src/server/config/usage_error.ts";

Deno.test("--at takes ages and times in the past", () => {
  const now = Date.UTC(2026, 4, 10, 12);
  assertEquals(parsePastTime("yesterday", now), Date.UTC(2026, 4, 9, 12));
  assertEquals(parsePastTime("90m", now), Date.UTC(2026, 4, 10, 10, 30));
  assertEquals(parsePastTime("2026-05-01T12:00+02:00", now), Date.UTC(2026, 4, 1, 10));
  assertEquals(parsePastTime("2026-05-01", now), new Date(2026, 4, 1).getTime());
  for (const text of ["3", "May 1", "2026-02-30", "2026-05-01T25:00", "2027-01-01", "99999d"]) {
    assertThrows(() => parsePastTime(text, now), UsageError, "--at");
  }
});

Deno.test("--at takes days, times of day, and every form that zs3 prints", () => {
  const may = (...fields: number[]) => new Date(2026, 4, ...fields).getTime();
  const sunday = may(10, 12);
  const times = {
    "1w": may(3, 12),
    "0m": sunday,
    "2 days ago": may(8, 12),
    "yesterday 18:00": may(9, 18),
    "today": may(10),
    "9:47": may(10, 9, 47),
    "Monday": may(4),
    "last sunday at 8:00": may(3, 8),
    "8 May 2026, 10:46:33": may(8, 10, 46, 33),
    "2026-05-01 12:00 UTC": Date.UTC(2026, 4, 1, 12),
    "2026-05-01T12:00:01.002Z": Date.UTC(2026, 4, 1, 12, 0, 1, 2),
  };
  for (const [text, ms] of Object.entries(times)) {
    assertEquals(parsePastTime(text, sunday), ms, text);
  }
  for (const text of ["", "1M", "13:00", "01/02/2026", "2026", "1 Foo 2026", "monday 6"]) {
    assertThrows(() => parsePastTime(text, sunday), UsageError, "--at", text);
  }
});

Deno.test("restore refuses an incomplete or contradictory request", () => {
  const lines = ["--yes", ".zs3", "bkt/../x", "bkt --all", "--all", "--all --from=/m --to=/out"];
  lines.push("bkt --delete", "bkt --delete --at=1h --to=out", "bkt --list --at=1h");
  for (const line of lines) {
    assertThrows(() => parseConfig(["restore", ...line.split(" ")], {}), UsageError, "", line);
  }
});
