/** Tests that `zs3 replication add` names the protections that a wider rule ends. */

import { assertEquals, assertNotMatch, assertStringIncludes } from "@std/assert";
import { remoteCredentials } from "../../support/copies/remote_targets.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runOnTerminal, SCRIPT } from "../../support/programs/terminal.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a wider rule with deletions names the narrower ones that it overrides", async () => {
  await using temp = await TempDir.make();
  await using source = await startSource({ dataDir: `${temp.path}/source`, buckets: ["files"] });
  await using target = await startSource({ dataDir: `${temp.path}/target`, buckets: ["copy"] });
  const credentials = { accessKey: ADMIN.accessKeyId, secretKey: ADMIN.secretAccessKey };
  const add = async (...flags) => {
    const words = ["add", "files", `--to=${target.url}/copy`, "--yes", ...flags];
    const { code, output } = await source.replication(credentials, ...words);
    assertEquals(code, 0);
    return output;
  };
  for (const name of ["docs/keep/", "docs/own/", "photos/keep/"]) await add(`--prefix=${name}`);

  // These rules either change what they name, or override nothing.
  for (const name of ["docs/own/", "logs/"]) {
    assertNotMatch(await add(`--prefix=${name}`, "--deletions"), /overrides/);
  }
  assertStringIncludes(
    await add("--prefix=docs/", "--deletions"),
    "this rule overrides narrower ones:\n  Deleting an object that starts with docs/keep/ will " +
      "then permanently delete its copy, which is kept now.\nfiles is being copied",
  );
  const { output } = await source.replication(credentials, "list");
  const marked = output.split("\n").filter((line) => line.endsWith("overridden by a rule above"));
  assertEquals(marked.map((line) => line.split(/ +/)[2]).sort(), ["docs/keep/", "docs/own/"]);
  const { overridden } = JSON.parse(await add("--prefix=photos/", "--deletions", "--json"));
  assertEquals(overridden, ["photos/keep/"]);
  assertNotMatch(await add("--prefix=docs/", "--deletions"), /overrides/);
});

Deno.test(
  "a script on a terminal adds such a rule without --yes",
  { ignore: !SCRIPT },
  async () => {
    await using temp = await TempDir.make();
    await using source = await startSource({ dataDir: `${temp.path}/source`, buckets: ["files"] });
    await using target = await startSource({ dataDir: `${temp.path}/target`, buckets: ["copy"] });
    const { accessKeyId: accessKey, secretAccessKey: secretKey } = ADMIN;
    const environment = {
      ...remoteCredentials({ accessKey, secretKey }),
      ZS3_ACCESS_KEY: accessKey,
      ZS3_SECRET_KEY: secretKey,
    };
    const line = `replication add files --to=${target.url}/copy --port=${new URL(source.url).port}`;
    const add = (flags) => runOnTerminal(`${line} ${flags}`, "", environment);
    assertEquals((await add("--prefix=docs/keep/")).code, 0);
    const { code, output } = await add("--prefix=docs/ --deletions");
    assertEquals(code, 0, output);
    assertStringIncludes(output, "Deleting an object that starts with docs/keep/ will");
  },
);
