// Tags: slow

/** Tests that a restore says when a lost file had later content than its copy has. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { stallCopies } from "../../support/copies/stall_copies.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

const MISSED = /: not verified: \S+ has not received its change of \S+, so this is its earlier/;

Deno.test("a file is edited, and removed before its copy has the edit", async (t) => {
  await using temp = await TempDir.make();
  const flags = [`--replicate=*=${temp.path}/mirror`];
  await using server = await startSource({
    dataDir: `${temp.path}/data`,
    buckets: ["docs"],
    flags,
  });
  const restore = async (key: string): Promise<string> => {
    const words = ["restore", `docs/${key}`, "--yes", `--port=${new URL(server.url).port}`];
    const { code, output } = await runInProcess(words, {
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    assertEquals([code, (await server.must("GET", `/docs/${key}`)).text], [0, "draft"], output);
    return output;
  };
  const remove = async (key: string) => {
    Deno.removeSync(`${temp.path}/data/docs/${key}`);
    assertEquals((await server.send("HEAD", `/docs/${key}`)).status, 404);
  };
  const keys = ["queued", "recorded", "unedited", "unedited-queued", "rewritten"];
  for (const key of keys) await server.must("PUT", `/docs/${key}`, "draft");
  await untilCopied(server);

  await t.step("while the changes are queued", async () => {
    using _stall = stallCopies();
    for (const key of keys.slice(0, 2)) await server.must("PUT", `/docs/${key}`, "final");
    for (const key of keys.slice(0, 4)) await remove(key);
    await server.must("PUT", "/docs/rewritten", "draft");
    const output = await restore("queued");
    assertMatch(output, MISSED);
    assertNotMatch(output, /complete as of|no problems/);
    for (const key of keys.slice(3)) assertMatch(await restore(key), /no problems/);
  });

  await t.step("after the copy has recorded the removal", async () => {
    await untilCopied(server);
    const output = await restore("recorded");
    assertMatch(output, MISSED);
    assertNotMatch(output, /complete as of/);
    assertMatch(await restore("unedited"), /no problems/);
  });

  await t.step("a restored file that is removed again has missed no edit", async () => {
    const again = ["unedited", "unedited-queued"];
    await untilCopied(server);
    for (const key of again) await remove(key);
    await untilCopied(server);
    {
      using _stall = stallCopies();
      for (const key of again) await restore(key);
      for (const key of again) await remove(key);
      assertMatch(await restore("unedited-queued"), /no problems/);
    }
    await untilCopied(server);
    assertMatch(await restore("unedited"), /no problems/);
  });
});
