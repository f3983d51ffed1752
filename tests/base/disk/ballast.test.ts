// Tags: own-process

import { assertEquals } from "@std/assert";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { holdBallast, reclaimLog, spendBallastOnLog } from "../../../src/base/disk/ballast.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("the ballast replaces a log only when it durably holds the log's bytes", async () => {
  await using temp = await TempDir.make();
  const log = `${temp.path}/catalog.db-wal`;
  await holdBallast(temp.path, 0);
  Deno.writeTextFileSync(log, "commits");
  const startOf = (path) => new TextDecoder().decode(Deno.readFileSync(path).subarray(0, 7));
  const { syncSync } = Deno.FsFile.prototype;
  const synced = [];
  Deno.FsFile.prototype.syncSync = () => synced.push(startOf(`${temp.path}/ballast`));
  try {
    spendBallastOnLog(temp.path, log);
  } finally {
    Deno.FsFile.prototype.syncSync = syncSync;
  }
  assertEquals([synced, startOf(log), Deno.statSync(log).size], [["commits"], "commits", 2 ** 20]);
});

Deno.test("only a removed log becomes the ballast, and its commits never return", async () => {
  await using temp = await TempDir.make();
  const log = `${temp.path}/catalog.db-wal`;
  Deno.writeFileSync(log, new Uint8Array(4096).fill(1));
  reclaimLog(temp.path, log, () => {});
  assertEquals(existsSync(`${temp.path}/ballast`), false);
  reclaimLog(temp.path, log, () => Deno.removeSync(log));
  spendBallastOnLog(temp.path, log);
  const bytes = Deno.readFileSync(log);
  assertEquals([bytes.length, bytes.subarray(0, 32)], [4096, new Uint8Array(32)]);
});

Deno.test("the bytes of a removed log stay neither in the ballast nor beside it", async () => {
  await using temp = await TempDir.make();
  const log = `${temp.path}/catalog.db-wal`;
  const text = "a deleted object".repeat(1000);
  Deno.writeTextFileSync(log, text);
  reclaimLog(temp.path, log, () => Deno.removeSync(log));
  const ballast = readFileSync(`${temp.path}/ballast`);
  assertEquals([ballast.length, ballast.includes("deleted")], [text.length, false]);
  // A crash leaves the log under its temporary name.
  Deno.writeTextFileSync(`${temp.path}/ballast.new`, text);
  await holdBallast(temp.path, Infinity);
  assertEquals(readdirSync(temp.path), ["ballast"]);
});
