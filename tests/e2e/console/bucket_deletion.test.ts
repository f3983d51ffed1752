/** Tests that the preview of a bucket's deletion predicts the outcome, without root's rights. */

import { assertEquals, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { ENVIRONMENT, ROOT } from "../../support/clients/console_browsers.ts";
import { clientOf } from "../../support/copies/whole_server.ts";
import { Program } from "../../support/programs/program.ts";
import { canRunUnprivileged, UNPRIVILEGED } from "../../support/programs/unprivileged.ts";
import { until } from "../../support/until.ts";

Deno.test("the preview of a bucket's deletion", { ignore: !canRunUnprivileged() }, async (t) => {
  await using program = await Program.start({ environment: ENVIRONMENT, launcher: UNPRIVILEGED });
  const server = clientOf(program.url, ROOT);
  const preview = (bucket) => {
    const body = JSON.stringify({ action: "deleteBucket", bucket });
    return server.send("POST", "/_zs3/consequences", body, { "x-zs3-command": "1" });
  };

  await t.step("refuses a file that the server may not delete", async () => {
    await server.must("PUT", "/guarded");
    const folder = `${program.dataDir}/guarded/dir`;
    await Deno.mkdir(folder, { recursive: true });
    await Deno.writeTextFile(`${folder}/a`, "a");
    await Deno.chmod(folder, 0o555);
    try {
      assertStringIncludes((await preview("guarded")).text, "not permitted to delete dir/a");
      assertEquals((await server.send("DELETE", "/guarded/dir/a")).status, 403);
    } finally {
      await Deno.chmod(folder, 0o755);
    }
    assertEquals((await preview("guarded")).status, 200);
  });

  await t.step("refuses a subfolder that the server may not delete", async () => {
    await server.must("PUT", "/nested");
    const folder = `${program.dataDir}/nested/dir`;
    await Deno.mkdir(`${folder}/sub`, { recursive: true });
    await Deno.chmod(folder, 0o555);
    try {
      assertStringIncludes((await preview("nested")).text, "not permitted to delete dir/sub");
    } finally {
      await Deno.chmod(folder, 0o755);
    }
    assertEquals((await preview("nested")).status, 200);
  });

  await t.step("refuses an unreadable file only if its deletion would fail", async () => {
    await server.must("PUT", "/secret");
    await server.must("PUT", "/secret/known", "a");
    const folder = `${program.dataDir}/secret`;
    await until(() => existsSync(`${folder}/known`));
    await Deno.chmod(`${folder}/known`, 0);
    await Deno.writeTextFile(`${folder}/foreign`, "a", { mode: 0 });
    assertStringIncludes((await preview("secret")).text, "not permitted to read foreign");
    assertEquals((await server.send("DELETE", "/secret/foreign?versionId=null")).status, 403);
    await Deno.remove(`${folder}/foreign`);
    assertEquals((await preview("secret")).status, 200);
    await server.must("DELETE", "/secret/known?versionId=null");
  });

  await t.step("refuses a known file that was rewritten and is unreadable", async () => {
    await server.must("PUT", "/edited");
    await server.must("PUT", "/edited/known", "a");
    const file = `${program.dataDir}/edited/known`;
    await until(() => existsSync(file));
    await Deno.writeTextFile(`${program.dataDir}/replacement`, "longer", { mode: 0 });
    await Deno.rename(`${program.dataDir}/replacement`, file);
    assertStringIncludes((await preview("edited")).text, "not permitted to read known");
    assertEquals((await server.send("DELETE", "/edited/known?versionId=null")).status, 403);
    await Deno.chmod(file, 0o644);
    assertEquals((await preview("edited")).status, 200);
  });

  await t.step("accepts a directory to which no key maps, unless it holds a file", async () => {
    await server.must("PUT", "/odd");
    const folder = `${program.dataDir}/odd/name\r`;
    await Deno.mkdir(folder, { recursive: true });
    await Deno.writeTextFile(`${folder}/a`, "a");
    assertEquals((await preview("odd")).status, 409);
    await Deno.remove(`${folder}/a`);
    assertEquals((await preview("odd")).status, 200);
    await server.must("DELETE", "/odd");
  });

  await t.step("counts the incomplete uploads", async () => {
    await server.must("PUT", "/busy");
    await server.must("POST", "/busy/large?uploads");
    assertStringIncludes((await preview("busy")).text, "1 incomplete upload will be aborted.");
  });
});
