// Tags: slow

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync } from "node:fs";
import { Restore } from "../../../src/copies/restore/restore.ts";
import { openAgingCopies } from "../../support/copies/aging_copies.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { ADMIN } from "../../support/copies/whole_server.ts";

Deno.test("a restore that fails closes its read-only folders, and the next one fills them", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using world = await openAgingCopies();
  const closed = `${world.folder}/closed`;
  const readMode = () => Deno.statSync(closed).mode & 0o7777;
  Deno.mkdirSync(closed);
  Deno.writeTextFileSync(`${closed}/a`, "good");
  Deno.chmodSync(closed, 0o555);
  await world.start();
  await world.add();
  await world.settle();
  const at = `--at=${new Date().toISOString()}`;
  await world.settle();
  Deno.chmodSync(closed, 0o755);
  Deno.removeSync(closed, { recursive: true });
  const restore = () =>
    runInProcess(
      ["restore", "photos/closed", at, "--yes", `--port=${new URL(world.server.url).port}`],
      { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey },
    );
  const { runTask } = Restore.prototype;
  // The plan creates no folder, so only the real run fails.
  Restore.prototype.runTask = function (...task) {
    return existsSync(closed) ? Promise.reject(new Error("broken")) : runTask.apply(this, task);
  };
  await assertRejects(restore, Error, "broken").finally(() => Restore.prototype.runTask = runTask);
  assertEquals(readMode(), 0o555);
  assertMatch((await restore()).output, /1 added/);
  assertEquals([Deno.readTextFileSync(`${closed}/a`), readMode()], ["good", 0o555]);
  Deno.chmodSync(closed, 0o755);
});
