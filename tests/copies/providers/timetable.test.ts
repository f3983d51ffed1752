// Tags: slow

/** Tests bandwidth limits that follow the time of day. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { patternBytes } from "../../support/bytes.ts";
import { openLineWorld } from "../../support/copies/line_world.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

/** Returns a timetable that has one rate around the present time, and another one later. */
function timetableOf(present: string, later: string): string {
  const timeIn = (hours: number) => new Date(Date.now() + hours * 3_600_000).toTimeString();
  return `${timeIn(-3).slice(0, 5)},${present} ${timeIn(3).slice(0, 5)},${later}`;
}

for (const kind of ["mirror", "plain", "single-bucket"] as const) {
  Deno.test(`${kind}: the timetable's present limit applies`, async () => {
    await using world = await openLineWorld(kind === "mirror" ? "plain" : kind);
    const to = kind === "mirror" ? `${world.path}/mirror` : world.url;
    const add = async (...flags: string[]) => {
      const port = `--port=${new URL(world.server.url).port}`;
      const words = ["replication", "add", world.scope, `--to=${to}`, port, ...flags];
      const { code, output } = await runInProcess(words, world.environment);
      assertEquals(code, 0, output);
    };
    const night = timetableOf("off", "1K");
    await add(`--bandwidth=${night}`);
    await add();
    assertStringIncludes(await world.zs3("replication list"), night);
    // The lowest limit would allow this after 17 minutes.
    await world.write("a", patternBytes(1 << 20));
    await world.settle();

    await add(`--bandwidth=${timetableOf("16K", "off")}`);
    await world.settle();
    await world.write("b", patternBytes(1 << 20));
    assertStringIncludes(await world.zs3("replication wait --timeout=1s", 1), "photos");
    await add("--bandwidth=off");
    const [{ bytesPerSecond, timetable }] = (await world.settle()).replication;
    assertEquals([bytesPerSecond, timetable], [undefined, undefined]);
  });
}

Deno.test("the configuration sets and changes a timetable", async () => {
  await using dir = await TempDir.make();
  for (const timetable of ["07:00,128K 23:00,off", "08:00,128K 22:00,off"]) {
    const replicate = [`*=${dir.path}/one;bandwidth=${timetable}`, `own=${dir.path}/two`];
    const flags = [`--replicate=${replicate.join()}`];
    await using server = await startSource({
      dataDir: `${dir.path}/data`,
      buckets: ["own"],
      flags,
    });
    await server.settle();
    const { replication } = await server.status();
    assertEquals(replication.map((it) => it.timetable).sort(), [timetable, undefined]);
  }
});
