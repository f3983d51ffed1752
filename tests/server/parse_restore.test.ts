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

Deno.test("restore refuses an incomplete or contradictory request", () => {
  const lines = ["--yes", ".zs3", "bkt/../x", "bkt --all", "--all", "--all --from=/m --to=/out"];
  for (const line of lines) {
    assertThrows(() => parseConfig(["restore", ...line.split(" ")], {}), UsageError, "", line);
  }
});
