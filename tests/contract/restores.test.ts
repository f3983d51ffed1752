// Tags: soak
/**
 * Runs the contract of restores on new copies. e2e/upgrades/released_data runs it on those of
 * releases.
 */

import { assertStringIncludes } from "@std/assert";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { testRestores } from "./restore_suite.ts";
import { LINE_KINDS, SEALED_KIND, TARGET_KINDS } from "./target_world.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";

for (const { name, isDirectory: isMirror, isWhole, holdsVersions: hasPast } of TARGET_KINDS) {
  Deno.test(`restores from ${name}`, ({ step }) =>
    testRestores({ isMirror, isWhole, hasPast }, step));
}

Deno.test(`restores from ${SEALED_KIND.name}`, ({ step }) =>
  testRestores({ isMirror: false, isWhole: true, hasPast: true, isSealed: true }, step));

for (const { name, holdsVersions: hasPast, ...kind } of IS_EXHAUSTIVE ? LINE_KINDS : []) {
  Deno.test(`restores from ${name}`, ({ step }) =>
    testRestores({ ...kind, isMirror: false, hasPast }, step));
}

Deno.test("the error for an empty source directory names --from", async () => {
  await using from = await TempDir.make();
  await using to = await TempDir.make();
  for (
    const words of [["--all", "--yes", `--data-dir=${to.path}`], ["photos", `--to=${to.path}`]]
  ) {
    const message = await runInProcess(["restore", ...words, `--from=${from.path}`, "--port=0"])
      .then(({ output }) => output, String);
    assertStringIncludes(message, "is not a zs3 data directory: check --from");
  }
});
