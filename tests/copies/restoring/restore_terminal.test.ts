// Tags: slow

/** Tests what `zs3 restore` shows on a terminal, by pasting what it prints. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { runOnTerminal, SCRIPT } from "../../support/programs/terminal.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";

const KEYS = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };
/** Changes that are closer than two seconds share a line. */
const PAUSE_MS = 2_100;

Deno.test("zs3 restore on a terminal", { ignore: !SCRIPT }, async ({ step }) => {
  await using temp = await TempDir.make();
  const mirror = `${temp.path}/mirror`;
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["bkt"] });
  const port = `--port=${new URL(server.url).port}`;
  const restore = (line, answer = "") =>
    runOnTerminal(`restore ${line}`, answer, { ...KEYS, TZ: "XYZ-3" });
  const settle = () => untilCopied(server);
  const read = async () => {
    const files = {};
    for (const key of ["a", "b", "c"]) {
      const { status, text } = await server.send("GET", `/bkt/${key}`);
      if (status === 200) files[key] = text;
    }
    return files;
  };
  for (const key of ["a", "b"]) await server.must("PUT", `/bkt/${key}`, "first");
  const beforeCopy = new Date().toISOString();
  assertEquals(
    (await runInProcess(["replication", "add", "--all", `--to=${mirror}`, port], KEYS)).code,
    0,
  );
  await until(async () => (await server.status()).replication?.length > 0);
  await settle();
  /** The bucket before each change. */
  const earlier = [];
  for (
    const request of [["PUT", "/bkt/c", "new"], ["PUT", "/bkt/a", "second"], ["DELETE", "/bkt/b"]]
  ) {
    const startMs = Date.now();
    await until(() => Date.now() > startMs + (earlier.length === 0 ? 10 : PAUSE_MS));
    earlier.push(await read());
    await server.must(...request);
    await settle();
  }
  const list = async (
    path,
  ) => [...(await restore(`${path} --list ${port}`)).output.matchAll(/^(--at=\S+) +(undoes .*)/gm)];
  const ofFolder = await list("bkt");
  const undo = async (path, [, at, text]) => {
    const flags = text.includes("--delete") ? [at, "--delete"] : [at];
    const { code, output } = await restore(`${path} ${flags.join(" ")} ${port} --yes`);
    assertEquals(code, 0, output);
    await settle();
    return output;
  };

  await step("a time before the past names its start, and asks nothing", async () => {
    const { code, output } = await restore(`bkt/c --at=2020-01-01 ${port}`);
    assertMatch(output, /nothing to restore .* past of bkt begins at \d{4}-\S+ \d\d:\d\d:\d\d\n/);
    assertMatch(output, /^zs3 restore bkt\/c --list$/m);
    assertNotMatch(output, /Restore\?/);
    assertEquals(code, 1);
    for (const flag of ["--yes", "--dry-run", `--to=${temp.path}/early`]) {
      const { code, output } = await restore(`bkt/c --at=2020-01-01 ${flag} ${port}`);
      assertMatch(output, /past of bkt begins at /);
      assertEquals(code, 1);
    }
    // The copy can have files that are older than its past.
    assertMatch((await restore(`bkt --at=${beforeCopy} ${port}`, "n\n")).output, /Restore\?/);
  });

  await step("a restore from a current copy has no caveat", async () => {
    const { output } = await restore(`bkt --yes ${port}`);
    assertMatch(output, /restored no files \(2 unchanged\): no problems/);
  });

  await step("a restore of the machine says what its time means", async () => {
    const { output } = await restore(
      `--all --from=${mirror} --detached --data-dir=${temp.path}/new`,
    );
    assertMatch(
      output,
      /checked for missing files up to .*; the copy's later changes are included/,
    );
    assertEquals(Deno.readTextFileSync(`${temp.path}/new/bkt/a`), "second");
  });

  await step("each line of a folder undoes exactly its change", async () => {
    const changes = ofFolder.map(([, , text]) => /^undoes (.*) at /.exec(text)[1]);
    assertEquals(changes, ["1 added", "1 replaced", "1 deleted"]);
    for (const index of [2, 1, 0]) {
      assertMatch(await undo("bkt", ofFolder[index]), /\(1 (added|replaced|removed)/);
      assertEquals(await read(), earlier[index]);
    }
  });

  await step("each line of a file undoes exactly its change", async () => {
    const lines = await list("bkt/b");
    assertEquals(lines.map(([, , text]) => text.split(" ")[2]), ["deletion", "creation"]);
    await undo("bkt/b", lines[1]);
    assertEquals(await read(), { a: "first" });
    await undo("bkt/b", lines[0]);
    assertEquals(await read(), { a: "first", b: "first" });
    await server.must("PUT", "/bkt/a", "third");
    await settle();
    await undo("bkt/a", (await list("bkt/a")).at(-1));
    assertEquals(await read(), { a: "first", b: "first" });
  });

  await step("a pipe still gets the time of each state first", async () => {
    const { output } = await runInProcess(["restore", "bkt", "--list", port], KEYS);
    assert(output.trim().split("\n").every((line) => /^\d{4}-\S+Z {2}\d+ /.test(line)), output);
  });
});
