/**
 * Passes every kind of path in the system's own notation, with a space and a non-ASCII letter. On
 * Windows that means a drive letter and backslashes. This is the smoke test for other systems.
 */

import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { ObjectClient } from "../../support/clients/object_client.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

/** Keys that are not file names on Windows, or that are one file name there and on macOS. */
const KEYS = [
  "..\\..\\outside/a",
  "C:\\boot.ini",
  "README",
  "cafe\u0301",
  "caf\u00e9",
  "dot./what?",
  "nul/con.txt",
  "readme",
];
/** The body goes through a file instead of the journal. */
const bodyOf = (key: string): string => key.padEnd(100_000);

async function succeed(...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await runProgram(words);
  assertEquals(code, 0, stdout + stderr);
  return stdout;
}

async function assertServes(dataDir: string, ...flags: string[]): Promise<void> {
  await using program = await Program.start({ dataDir, flags });
  using client = new ObjectClient(program);
  assertEquals(await client.list("own"), KEYS);
  for (const key of KEYS) assertEquals(await client.get("own", key), bodyOf(key));
}

Deno.test("a server, its folder, its mirror and its backups work with native paths", async (t) => {
  await using temp = await TempDir.make();
  const at = (...names: string[]): string => join(temp.path, "Zo\u00eb's files", ...names);
  const dataDir = `--data-dir=${at("data")}`;
  await Deno.mkdir(at("photos", "2019"), { recursive: true });
  await Deno.writeTextFile(at("photos", "2019", "beach.jpg"), "sand");
  // The root of an empty disk is not empty on Windows and macOS.
  for (const name of ["$RECYCLE.BIN", ".fseventsd"]) {
    await Deno.mkdir(at("mirror", name), { recursive: true });
  }
  const flags = [`--buckets=own,photos:dir=${at("photos")}:readonly`];
  await using program = await Program.start({ dataDir: at("data"), flags });
  using client = new ObjectClient(program);
  const port = `--port=${new URL(program.url).port}`;

  await t.step("objects are stored and overwritten, and the folder is served", async () => {
    for (const key of KEYS) {
      for (const body of ["old", bodyOf(key)]) {
        assertEquals(await client.put("own", key, body), "ok");
      }
    }
    assertEquals(await client.get("photos", "2019/beach.jpg"), "sand");
    assertEquals(await client.put("photos", "a", "b"), "AccessDenied");
  });

  await t.step("the mirror is filled and verified", async () => {
    await succeed("replication", "add", "own", `--to=${at("mirror")}`, port);
    const verify = () => runProgram(["replication", "verify", "own", "--read", port]);
    await until(async () => (await verify()).code === 0, "a complete mirror");
    await succeed("replication", "remove", "own", `--to=${at("mirror")}`, port);
  });

  await t.step("a backup is made and replaced", async () => {
    for (const to of [at("backups", "today"), join(at("backups", "today"), "/")]) {
      assertStringIncludes(await succeed("backup", dataDir, `--to=${to}`), "no problems");
    }
    assertEquals([...Deno.readDirSync(at("backups"))].map(({ name }) => name), ["today"]);
  });

  await t.step("directories that overlap are refused", async () => {
    for (
      const words of [
        ["backup", dataDir, `--to=${at("data", "inside")}`],
        ["backup", dataDir, `--to=${at("photos", "inside")}`],
        ["import", `--from=${at("data")}`, `--data-dir=${at("backups", "..")}`],
      ]
    ) assertMatch((await runProgram(words)).stderr, /neither may contain the other/);
  });

  await t.step("the objects survive a kill, and are in the backup and the mirror", async () => {
    await program.stop("SIGKILL");
    await assertServes(at("data"), ...flags);
    await succeed("check", dataDir);
    await assertServes(at("backups", "today"));
    await assertServes(at("mirror"));
    assertEquals(existsSync(at("outside")), false);
  });
});
