import { assertEquals } from "@std/assert";
import { EXACT_STYLE, TERMINAL_STYLE } from "../../src/base/report_style.ts";
import { noteCompleteness } from "../../src/copies/restore/plan/restore_contract.ts";
import { Account } from "../../src/jobs/account.ts";
import { parsePastTime } from "../../src/server/config/past_time.ts";
import { POSIX_ONLY } from "../support/platform.ts";

const TIME = "2026-07-01T12:34:56.000Z";
const TIME_MS = Date.parse(TIME);

Deno.test("a terminal counts only the items that were not verified, were left out or failed", () => {
  const account = new Account();
  const summary = () => account.summarize("checked", TERMINAL_STYLE);
  account.addVerified(2);
  assertEquals(summary(), "checked: no problems");
  assertEquals(
    account.summarize("checked"),
    "checked: no problems (2 verified, 0 not verified, 0 left out, 0 failed)",
  );
  account.add("notVerified", "a", "no hash");
  assertEquals(summary(), "checked: not everything was verified (1 not verified)");
  account.add("leftOut", "b", "unreadable");
  account.add("failed", "c", "damaged");
  assertEquals(summary(), "checked: 2 problems (1 not verified, 1 left out, 1 failed)");
});

Deno.test("only a terminal rounds sizes and omits zeros", () => {
  const [exact, terminal] = [EXACT_STYLE, TERMINAL_STYLE].map((style) =>
    [[0, 0], [1, 1], [2, 2_400_000]].map(([files, bytes]) =>
      style.amount(files, "file", bytes) + style.details([files, "new"], "")
    )
  );
  assertEquals(exact, [
    "0 files of 0 bytes (0 new)",
    "1 file of 1 byte (1 new)",
    "2 files of 2400000 bytes (2 new)",
  ]);
  assertEquals(terminal, ["no files", "1 file of 1 byte (1 new)", "2 files of 2.4 MB (2 new)"]);
});

Deno.test("--at accepts the time that a terminal shows", () => {
  assertEquals(parsePastTime(TERMINAL_STYLE.time(TIME_MS), TIME_MS + 60_000), TIME_MS);
  assertEquals(parsePastTime(TERMINAL_STYLE.instant(TIME_MS + 7), TIME_MS + 60_000), TIME_MS + 7);
});

// Windows takes the time zone from its own settings.
Deno.test(
  "a terminal shows local times, also with an empty or unnamed TZ",
  POSIX_ONLY,
  async () => {
    const module = import.meta.resolve("../../src/base/report_style.ts");
    const code = `console.log((await import("${module}")).TERMINAL_STYLE.instant(${TIME_MS}))`;
    for (const [TZ, time] of [["", "12:34:56.000+00:00"], ["XYZ-3", "15:34:56.000+03:00"]]) {
      const command = new Deno.Command(Deno.execPath(), { args: ["eval", code], env: { TZ } });
      const { stdout } = await command.output();
      assertEquals(new TextDecoder().decode(stdout), `2026-07-01T${time}\n`);
    }
  },
);

Deno.test("a terminal says if completeness is known only for an earlier time than asked", () => {
  const note = (later) =>
    `checked for missing files up to ${
      TERMINAL_STYLE.time(TIME_MS)
    }; the copy's ${later} are included`;
  const notes = [TIME_MS, TIME_MS + 1000, undefined].map((atMs) =>
    noteCompleteness(TERMINAL_STYLE, TIME, atMs)
  );
  assertEquals(notes, ["", note("changes up to the requested time"), note("later changes")]);
  assertEquals([noteCompleteness(TERMINAL_STYLE), noteCompleteness(EXACT_STYLE, TIME)], ["", ""]);
});
