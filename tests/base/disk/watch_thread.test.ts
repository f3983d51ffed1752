/** Tests the worker that watches folders. */

import { assertEquals } from "@std/assert";
import { WatchThread } from "../../../src/base/disk/watch_thread.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

Deno.test("a watch reports relative paths, removals, and a possible change after a stall", async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/ü`);
  const events = [];
  using thread = new WatchThread();
  thread.watch(temp.path, [`${temp.path}/ü`, `${temp.path}/gone`], (event) => events.push(event));
  await until(() => events[0]?.kind === "started", "the start");
  Deno.writeTextFileSync(`${temp.path}/ü/file`, "text");
  await until(() => events.some(({ paths }) => paths?.includes("ü/file")), "the event");
  Deno.removeSync(`${temp.path}/ü/file`);
  await until(() => events.some(({ how }) => how === "remove"), "the removal");

  assertEquals(thread.isStalled(), false);
  const now = performance.now;
  performance.now = () => now.call(performance) + 60_000;
  try {
    assertEquals(thread.isStalled(), true);
    await until(() => events.some(({ how }) => how === "any"), "the late answer");
    assertEquals(thread.isStalled(), false);
  } finally {
    performance.now = now;
  }
});
