import { assertEquals } from "@std/assert";
import { formatKeep } from "../../src/console/app/parts/format.ts";
import { parsePastTime } from "../../src/server/config/past_time.ts";

const FORMAT = new URL("../../src/console/app/parts/format.ts", import.meta.url);

Deno.test("--at reads the console's time of a state exactly, from any time zone", async () => {
  const times = [0, 7, 250, 999].flatMap((ms) =>
    [0, 8].map((month) => Date.UTC(2025, month, 1, 0, 0, 9, ms))
  );
  const script = `import { formatMoment } from "${FORMAT}";
    for (const ms of [${times}]) console.log(formatMoment(new Date(ms)));`;
  await Promise.all(["UTC", "Europe/London", "America/St_Johns"].map(async (TZ) => {
    const args = ["eval", "--no-config", script];
    const { stdout } = await new Deno.Command(Deno.execPath(), { args, env: { TZ } }).output();
    const lines = new TextDecoder().decode(stdout).trim().split("\n");
    assertEquals(lines.map((line) => parsePastTime(line, Date.now())), times, lines.join("\n"));
  }));
});

Deno.test("the period of a copy's past is never rounded up", () => {
  const periods = [45, 90, 90 * 60, 47 * 3600].map((seconds) => formatKeep(seconds * 1000));
  assertEquals(periods, ["45 s", "1 min", "1 h", "1 day"]);
});
