/** Tests the line with which a command exits after an error. */

import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { StartError, systemReason } from "../../src/base/start_error.ts";
import { explainFailure } from "../../src/cli/explain_failure.ts";
import { startSource } from "../support/copies/whole_server.ts";
import { isMountable, SmallDisk } from "../support/disks/small_disk.ts";
import { runProgram } from "../support/programs/program.ts";

const options = { ignore: !await isMountable("tmpfs") };

Deno.test("a command on a full disk names the disk and the remedy", options, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 16);
  const dataDir = `${disk.path}/data`;
  await (await startSource({ dataDir, buckets: ["photos"] }))[Symbol.asyncDispose]();
  assertThrows(() => Deno.writeFileSync(`${disk.path}/filler`, new Uint8Array(16 << 20)));
  for (const words of [["check"], ["check", "--repair"]]) {
    const { code, stderr } = await runProgram([...words, `--data-dir=${dataDir}`]);
    assertEquals(code, 1);
    assertMatch(stderr, /\/disk\/data.* is full\. Free some space/);
  }
});

Deno.test("a full disk gets its remedy once, also as the cause of another error", () => {
  const cause = new S3Error("StorageFull");
  const remedy = "Free some space, and run the command again";
  assertEquals(explainFailure(cause, undefined), `No space left on device. ${remedy}`);
  const wrapped = new StartError(`/mnt can't hold a backup: ${systemReason(cause)}`, { cause });
  assertEquals(
    explainFailure(wrapped, undefined),
    `/mnt can't hold a backup: No space left on device. ${remedy}`,
  );
  const advised = new StartError("the disk is full: set --to to another disk", { cause });
  assertEquals(explainFailure(advised, undefined), advised.message);
});

Deno.test("an S3 error without a message is not printed as a bare code", () => {
  assertMatch(explainFailure(new S3Error("NoSuchBucket"), undefined), /^NoSuchBucket: The \w+/);
});
