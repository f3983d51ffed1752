// Tags: slow

/** Tests the verdict of an erasure from a target that accepts no writes. */

import { assertMatch } from "@std/assert";
import { openLineWorld } from "../../support/copies/line_world.ts";

Deno.test("erase fails while a full encrypted copy lacks a file's present content", async () => {
  await using world = await openLineWorld("encrypted");
  await world.server.must("PUT", "/photos/diary", "secret");
  await world.add();
  await world.settle();
  world.line.conditions.capBytes = 1;
  await world.server.must("PUT", "/photos/diary", "harmless");
  await world.untilStatus(({ replication }) => replication[0].state === "down");
  const output = await world.zs3("replication erase photos/diary --yes", 1);
  assertMatch(output, /diary remains .*has not accepted the present content/);
});
