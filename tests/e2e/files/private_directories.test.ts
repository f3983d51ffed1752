/** Tests what another user of the machine can read in the directories that zs3 creates. */

import { assert, assertEquals } from "@std/assert";
import { clientOf } from "../../support/copies/whole_server.ts";
import { lacksUsers, readersOf, USERS } from "../../support/disks/real_users.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const options = { ignore: lacksUsers };
const CREDENTIALS = { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" };
const modeOf = (path: string) => Deno.statSync(path).mode & 0o777;

async function makeOpenFolder() {
  const temp = await TempDir.make();
  Deno.chmodSync(temp.path, 0o755);
  return temp;
}

/** Returns the files below the paths that are not empty, and that an unrelated user can read. */
function listReadable(...paths: string[]): string[] {
  const args = [...paths, "-type", "f", "-readable", "!", "-empty"];
  const user = { uid: USERS.eve, gid: USERS.eve, cwd: "/" };
  const { stdout } = new Deno.Command("find", { args, ...user }).outputSync();
  return new TextDecoder().decode(stdout).split("\n").filter(Boolean);
}

async function upload(program: Program, file = `${program.dataDir}/docs/diary`): Promise<void> {
  await clientOf(program.url, CREDENTIALS).must("PUT", "/docs/diary", "private");
  await until(() => Deno.stat(file).then(() => true, () => false), "the file");
}

Deno.test("a new data directory, its backup and its import are private", options, async () => {
  await using temp = await makeOpenFolder();
  const dataDir = `${temp.path}/srv/data`;
  const share = `${temp.path}/share`;
  Deno.mkdirSync(share, { mode: 0o755 });
  await using program = await Program.start({
    dataDir,
    flags: [`--buckets=docs,share:dir=${share}`],
  });
  await upload(program);
  const backup = `${temp.path}/disk/backup`;
  assertEquals((await runProgram(["backup", `--data-dir=${dataDir}`, `--to=${backup}`])).code, 0);
  const imported = await runProgram(["import", `--from=${backup}`, `--data-dir=${temp.path}/new`]);
  assertEquals(imported.code, 0, imported.stderr);
  assertEquals(listReadable(temp.path), []);
  assertEquals([modeOf(`${temp.path}/srv`), modeOf(`${temp.path}/disk`)], [0o755, 0o755]);

  // The users of a served folder can read what is copied there, as they can read an upload.
  const { must } = clientOf(program.url, CREDENTIALS);
  await must("PUT", "/share/copy", "", { "x-amz-copy-source": "docs/diary" });
  assertEquals(readersOf(`${share}/copy`), "ann bob eve");
});

Deno.test("a data directory that the operator has created keeps its mode", options, async () => {
  await using temp = await makeOpenFolder();
  await using program = await Program.start({ dataDir: temp.path, flags: ["--buckets=docs"] });
  await upload(program);
  assertEquals(readersOf(`${temp.path}/docs/diary`), "ann bob eve");
});

Deno.test("a node's blocks and database are private in open directories", options, async () => {
  await using temp = await makeOpenFolder();
  const dataDir = `${temp.path}/data`;
  const disk = `${temp.path}/disk`;
  for (const path of [dataDir, disk]) Deno.mkdirSync(path, { mode: 0o755 });
  const flags = ["--distributed", "--discovery=off", "--buckets=docs", `--block-dirs=${disk}`];
  await using program = await Program.start({ dataDir, flags });
  await clientOf(program.url, CREDENTIALS).must("PUT", "/docs/diary", "private".repeat(100_000));
  assert(Deno.statSync(`${dataDir}/.index/cluster.db`).isFile);
  assertEquals(listReadable(temp.path).filter((path) => /\/\.(?:cas|index|tmp)\//.test(path)), []);
});
