/** Tests the line with which a command exits after an error. */

import { assertEquals, assertMatch } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { StartError, systemReason } from "../../src/base/start_error.ts";
import { explainFailure } from "../../src/cli/explain_failure.ts";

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
