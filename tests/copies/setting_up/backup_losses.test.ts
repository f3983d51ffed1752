// Tags: slow

/** Tests whom a backup refuses after a folder has lost its marker. e2e/installation/accidents has the rest. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { readdirSync } from "node:fs";
import { StartError } from "../../../src/base/start_error.ts";
import { runTool } from "../../support/clients/tools.ts";
import { AWKWARD } from "../../support/advice.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

const KEYS = ["a", "b", "c", "d"];
const REFUSAL = /photos has lost (\d) of the 4 files that the earlier backup has/;
const DAY_MS = 86_400_000;

/** The ways in which the files get into the folder, which decide what the catalogs know of them. */
const ARRIVALS = {
  "uploaded": async (it) => {
    for (const key of KEYS) await it.server.must("PUT", `/photos/${key}`, `photo ${key}`);
  },
  "listed": async (it) => {
    await it.shell("for key in a b c d; do printf 'photo %s' $key >$key; done");
    await it.list();
  },
  "never listed": (it) => it.shell("for key in a b c d; do printf 'photo %s' $key >$key; done"),
};

function test(name: string, run: (fixture) => Promise<void>, arrival = "listed"): void {
  Deno.test(name, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    const folder = `${temp.path}/${AWKWARD}`;
    const backup = `${temp.path}/backup`;
    Deno.mkdirSync(folder);
    const buckets = [`photos:dir=${folder}`, "other"];
    await using server = await startSource({ dataDir, buckets });
    const list = () => server.must("GET", "/photos?list-type=2");
    const shell = (script: string) => runTool({ path: "sh" }, ["-ec", script], { cwd: folder });
    /** Returns "ok", or the output of a failure. */
    const backUp = (...flags: string[]) =>
      runInProcess(["backup", `--data-dir=${dataDir}`, `--to=${backup}`, ...flags]).then(
        ({ code, output }) => code === 0 ? "ok" : output,
        (error) => error instanceof StartError ? error.message : Promise.reject(error),
      );
    const saved = () => readdirSync(`${backup}/photos`).sort();
    const it = { server, dataDir, buckets, list, shell, backUp, saved };
    await list();
    await ARRIVALS[arrival](it);
    assertEquals(await backUp(), "ok");
    await run(it);
  });
}

for (const arrival of Object.keys(ARRIVALS)) {
  test(
    `a backup keeps ${arrival} files that follow the marker, and its advice works`,
    async (it) => {
      await it.shell("rm -r %~tmp a b c");
      assertMatch(await it.backUp(), REFUSAL); // The server has not noticed yet.
      await it.list();
      const refusal = await it.backUp("--keep=off");
      assertEquals([REFUSAL.exec(refusal)?.[1], it.saved()], ["3", KEYS]);
      await it.shell(/`(cp .*)`/.exec(refusal)[1]);
      assertEquals([await it.backUp(), it.saved()], ["ok", KEYS]);
      assertEquals((await it.server.must("GET", "/photos/a")).text, "photo a");
    },
    arrival,
  );

  test(`a backup follows the deletion of ${arrival} files through S3`, async (it) => {
    await it.server.must("PUT", "/photos/a", "replaced");
    for (const key of ["a", "b"]) await it.server.must("DELETE", `/photos/${key}`);
    // The other two files are exactly half, so a deletion that counted would tip the balance.
    await it.shell("rm -r %~tmp c d");
    await it.list();
    assertEquals([await it.backUp(), it.saved()], ["ok", []]);
  }, arrival);

  test(`a backup follows ${arrival} files that are renamed or moved`, async (it) => {
    await it.shell(`rm -r %~tmp; mv a ${it.dataDir}/other; mv b e; cat c >f; rm c d`);
    await it.list();
    assertEquals([await it.backUp(), it.saved()], ["ok", ["e", "f"]]);
  }, arrival);
}

test("other files of the same size and time do not pass for renamed ones", async (it) => {
  await it.shell("for k in a b c; do printf 'other %s' $k >x$k; touch -r $k x$k; rm $k; done");
  await it.shell("rm -r %~tmp");
  assertMatch(await it.backUp(), REFUSAL);
});

test("a deletion through S3 from before the backup excuses no later loss", async (it) => {
  for (const key of KEYS) await it.server.must("DELETE", `/photos/${key}`);
  await ARRIVALS["never listed"](it);
  assertEquals(await it.backUp(), "ok");
  await it.shell("rm -r *");
  assertMatch(await it.backUp(), REFUSAL);
});

test("a backup in the middle of an accident does not excuse its rest", async (it) => {
  await it.shell("rm -r %~tmp a");
  await it.list();
  assertEquals(await it.backUp(), "ok");
  await it.shell("rm b c d");
  assertMatch(await it.backUp(), /lost 3 of the 3 files.*dropped are in \S+\.missing$/);
  assertEquals(it.saved(), ["b", "c", "d"]);
});

test("a backup follows any removal on the day after a harmless tidy-up", async (it) => {
  await it.shell("rm -r %~tmp");
  await it.list();
  assertEquals(await it.backUp(), "ok");
  await it.shell("rm a b c d");
  assertEquals([await it.backUp(), it.saved()], ["ok", []]);
});

test("a backup follows half of the files, and any removal two days later", async (it) => {
  await it.shell("rm -r %~tmp a b");
  await it.list();
  assertEquals([await it.backUp(), it.saved()], ["ok", ["c", "d"]]);
  await it.shell("rm c");
  assertEquals([await it.backUp(), it.saved()], ["ok", ["d"]]);
  await it.shell("rm d");
  assertEquals([await it.backUp(), it.saved()], ["ok", []]);
});

test("the printed flag accepts the loss, but only in its bucket", async (it) => {
  await it.shell("rm -r *");
  await it.list();
  const refusal = await it.backUp("--accept-removals=other");
  assertMatch(refusal, REFUSAL);
  const [flag] = /--accept-removals=\S+/.exec(refusal);
  assertEquals(flag, "--accept-removals=other,photos");
  assertEquals([await it.backUp(flag), it.saved()], ["ok", []]);
  assertEquals(await it.backUp(), "ok");
});

test("a refusal outlasts the catalog's memory of missing files", async (it) => {
  await it.shell("rm -r *");
  await it.list();
  await it.server[Symbol.asyncDispose]();
  const { now } = Date;
  Date.now = () => now() + 31 * DAY_MS;
  try {
    await using _later = await startSource({ dataDir: it.dataDir, buckets: it.buckets });
    assertMatch(await it.backUp(), REFUSAL);
  } finally {
    Date.now = now;
  }
});

test("a backup keeps a bucket whose directory the start has created again", async (it) => {
  expectFaults(/directory is missing/);
  await it.server.must("PUT", "/other/a", "a");
  assertEquals(await it.backUp(), "ok");
  await it.server[Symbol.asyncDispose]();
  await it.shell(`rm -r ${it.dataDir}/other`);
  await using _later = await startSource({ dataDir: it.dataDir, buckets: it.buckets });
  assertMatch(await it.backUp(), /other has lost the only file that .* get it back/);
});

Deno.test("the first marker of a folder that was read-only replaces none", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const folder = `${temp.path}/photos`;
  const shell = (script: string) => runTool({ path: "sh" }, ["-ec", script], { cwd: folder });
  const backUp = () =>
    runInProcess(["backup", `--data-dir=${dataDir}`, `--to=${temp.path}/backup`]);
  Deno.mkdirSync(folder);
  await shell("for key in a b c d e f g h; do echo $key >$key; done");
  {
    await using server = await startSource({ dataDir, buckets: [`photos:dir=${folder}:readonly`] });
    await server.must("GET", "/photos?list-type=2");
    assertEquals((await backUp()).code, 0);
  }
  await using server = await startSource({ dataDir, buckets: [`photos:dir=${folder}`] });
  await shell("test -d %~tmp/bucket-photos; rm a b c d e");
  assertEquals((await backUp()).code, 0);

  await shell("rm -r *");
  await server.must("GET", "/photos?list-type=2");
  await assertRejects(backUp, StartError, "photos has lost 3 of the 3 files");
});
