/** A release refuses the data directory of a later one. */

import { assertRejects } from "@std/assert";
import { Program } from "../../support/programs/program.ts";
import { findRelease } from "../../support/releases/releases.ts";
import { TempDir } from "../../support/temp_dir.ts";

// That release would drop an append that is still in the journal.
const previous = await findRelease("1.0.0-rc.4");

Deno.test("release 1.0.0-rc.4 refuses an upgraded server", { ignore: !previous }, async () => {
  await using temp = await TempDir.make();
  const start = (main?: string) => Program.start({ main, dataDir: temp.path });
  await using upgraded = await start();
  await upgraded.stop();
  await assertRejects(() => start(previous), Error, "use a newer zs3");
});
