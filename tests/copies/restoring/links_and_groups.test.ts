// Tags: slow

/** Tests that links and groups survive a copy, with the shipped permissions and no privileges. */

import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync, globSync } from "node:fs";
import {
  decodeDocument,
  encodeDocument,
} from "../../../src/copies/replication/format/reserved_objects.ts";
import { ChildOutput, killChild, scriptOptions } from "../../support/programs/child.ts";
import { MAIN, programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { whileSuspended } from "../../support/programs/threads.ts";
import { findTool, runTool } from "../../support/clients/tools.ts";
import { openRestoreWorld } from "../../contract/restore_world.ts";
import { until } from "../../support/until.ts";

const MEMBER = 4321;
const STRANGER = 4322;
const LINKS = { "team/file": "plan", "team/folder": "../other", "team/dangling": "/no/such/file" };
const setpriv = Deno.uid() === 0 && findTool("setpriv");

/** Without capabilities, root is an ordinary user who can still read the source tree. */
function command(words: readonly string[]): Deno.Command {
  const user = [`--groups=${MEMBER}`, "--bounding-set=-all", "--inh-caps=-all"];
  const args = [...user, ...programCommand(), ...words];
  return new Deno.Command("setpriv", { ...scriptOptions(MAIN, [], {}), args });
}

async function run(...words: string[]): Promise<{ code: number; text: string }> {
  const { code, stdout, stderr } = await command(words).output();
  return { code, text: [stdout, stderr].map((it) => new TextDecoder().decode(it)).join("") };
}

async function fill(root: string): Promise<void> {
  for (const [name, gid] of [["team", MEMBER], ["other", STRANGER]]) {
    Deno.mkdirSync(`${root}/${name}`, { recursive: true });
    Deno.chownSync(`${root}/${name}`, null, gid);
    Deno.chmodSync(`${root}/${name}`, 0o2770);
    Deno.writeTextFileSync(`${root}/${name}/plan`, name, { mode: 0o640 });
  }
  for (const [key, target] of Object.entries(LINKS)) Deno.symlinkSync(target, `${root}/${key}`);
  await runTool(findTool("mkfifo"), [`${root}/team/pipe`]);
}

function assertRestored(root: string, { text }: { text: string }): void {
  assert(existsSync(`${root}/team/plan`), text);
  const access = ["team", "team/plan", "other", "other/plan"].map((name) => {
    const { gid, mode } = Deno.lstatSync(`${root}/${name}`);
    return `${gid} ${(mode & 0o7777).toString(8)}`;
  });
  assertEquals(access, [`${MEMBER} 2770`, `${MEMBER} 640`, "0 700", "0 600"], text);
  for (const key in LINKS) assertEquals(Deno.readLinkSync(`${root}/${key}`), LINKS[key], text);
  assertMatch(text, /other\/: .*its group was 4322/);
  assertMatch(text, /other\/plan: .*its group was 4322/);
  assertMatch(text, /team\/pipe: .*no copy holds it/);
  assertMatch(text, /no extended attributes/);
}

Deno.test("a copy of a folder with links and groups", { ignore: !setpriv }, async (t) => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/folder`;
  const mirror = `${temp.path}/mirror`;
  await fill(folder);
  const server = command([
    ...["--host=127.0.0.1", "--port=0", "--threads=1", `--data-dir=${temp.path}/data`],
    `--buckets=own:dir=${folder}`,
  ]).spawn();
  const output = new ChildOutput(server, /^zs3 ready (\S+)\n/m);
  await using running = new AsyncDisposableStack();
  running.defer(async () => {
    killChild(server);
    await Promise.all([server.status, output.ended]);
  });
  const port = `--port=${new URL((await output.ready)[1]).port}`;

  await t.step("add and verify name what the copy omits", async () => {
    const added = await run("replication", "add", "--all", `--to=${mirror}`, port);
    assertMatch(added.text, /1 omission:\n +own\/team\/pipe: no copy holds it/);
    let text = "";
    await until(async () => {
      ({ text } = await run("replication", "verify", "--all", port));
      return text.includes("1 not verified, 0 left out, 0 failed");
    }, () => text);
    assertMatch(text, /team\/pipe: not verified: no copy holds it/);
    for (const output of [added.text, text]) assertMatch(output, /no extended attributes/);
    assertEquals(added.code, 0);
  });

  await t.step("a restore to a directory", async () => {
    const to = `${temp.path}/out`;
    assertRestored(to, await run("restore", "own", `--to=${to}`, port));
  });

  await t.step("a restore of the whole server", async () => {
    const [copy, data, to] = ["copy", "new", "new folder"].map((name) => `${temp.path}/${name}`);
    // A running server renames and removes files in the mirror, which would make cp fail.
    await whileSuspended(server.pid, () => runTool(findTool("cp"), ["-a", mirror, copy]));
    Deno.mkdirSync(to);
    const flags = [`--from=${copy}`, `--data-dir=${data}`, `--buckets=own:dir=${to}`];
    assertRestored(to, await run("restore", "--all", "--yes", ...flags));
  });

  await t.step("a restore in place", async () => {
    const at = `--at=${new Date().toISOString()}`;
    for (const name of ["team", "other"]) Deno.removeSync(`${folder}/${name}`, { recursive: true });
    const isMirrored = (name: string) => existsSync(`${mirror}/own/${name}/plan`);
    await until(() => !["team", "other"].some(isMirrored), "the deletions in the mirror");
    assertRestored(folder, await run("restore", "own", at, "--yes", port));
    Deno.removeSync(`${folder}/team/dangling`);
    const { code, text } = await run("restore", "own/team/dangling", at, "--yes", port);
    assertEquals([code, Deno.readLinkSync(`${folder}/team/dangling`)], [0, "/no/such/file"], text);
  });

  await t.step("verify fails for an unreadable folder, and names another owner", async () => {
    Deno.mkdirSync(`${folder}/closed`);
    Deno.chmodSync(`${folder}/closed`, 0);
    Deno.chownSync(`${folder}/team/plan`, 1234, null);
    const { code, text } = await run("replication", "verify", "--all", port);
    assertMatch(text, /closed\/: no copy holds it, because it cannot be read/);
    assertMatch(text, /team\/plan: not verified: .* no owners/);
    assertEquals(code, 1);
  });
});

Deno.test(
  "changed links return, and an unusable name stops nothing",
  { ignore: !setpriv },
  async () => {
    await using world = await openRestoreWorld({ isMirror: true, isWhole: true, hasPast: true });
    const { root, zs3, from } = world;
    const path = (key: string) => `${root}/folder/${key}`;
    /** Waits until the copy has recorded a change by hand, which ends with this new link. */
    const record = async (link: string) => {
      Deno.symlinkSync("nowhere", path(link));
      await until(() => zs3(`restore folder/${link} --dry-run`).catch(() => false), "the record");
      return await world.settle();
    };
    const names = ["retargeted", "lost", "deleted in S3", "replaced"];
    for (const name of names) Deno.symlinkSync("uploaded", path(name));
    await runTool({ path: "sh", version: "" }, ["-c", `touch "$0$(printf '\\351')"`, path("caf")]);
    await world.start();
    await world.client.must("GET", "/folder");
    const at = await record("first");
    await world.client.must("DELETE", encodeURI("/folder/deleted in S3"));
    await world.whileStopped(() => {
      for (const name of ["retargeted", "lost", "link", "replaced"]) Deno.removeSync(path(name));
      Deno.symlinkSync("edited", path("retargeted"));
      Deno.writeTextFileSync(path("replaced"), "a file");
      Deno.utimeSync(path("replaced"), 1e9, 1e9);
    });
    await world.client.must("GET", "/folder");
    await record("second");

    await zs3("restore folder --yes");
    const targets = ["retargeted", "lost", "link"].map((name) => Deno.readLinkSync(path(name)));
    assertEquals(targets, ["edited", "uploaded", "nowhere"]);
    assert(!existsSync(path("deleted in S3")));
    await zs3(`restore folder --to=${root}/to`);
    assertEquals(Deno.readTextFileSync(`${root}/to/replaced`), "a file");
    assertMatch(await zs3(`restore folder/retargeted ${at} --yes`), /replaced a link to edited/);
    assertEquals(Deno.readLinkSync(path("retargeted")), "uploaded");

    await world.whileStopped(async () => {
      const output = await zs3(`restore --all --detached ${from} --data-dir=${root}/new`);
      assertMatch(output, /folder\/caf.*: not verified: .*not valid UTF-8/);
      assert(!output.includes("complete as of"), output);
    });
  },
);

Deno.test("a lost disk gets a renamed folder back only under its new name", async () => {
  await using world = await openRestoreWorld({ isMirror: true, isWhole: true, hasPast: true });
  const { root, zs3, from } = world;
  const folder = `${root}/folder`;
  const isRecorded = (key: string) => zs3(`restore folder/${key} --dry-run`).catch(() => false);
  Deno.mkdirSync(`${folder}/old/empty`, { recursive: true });
  Deno.writeTextFileSync(`${folder}/old/file`, "content");
  Deno.symlinkSync("nowhere", `${folder}/old/link`);
  Deno.chmodSync(`${folder}/old`, 0o700);
  await world.start();
  await until(() => isRecorded("old/link"), "the old name");
  await world.whileStopped(() => Deno.renameSync(`${folder}/old`, `${folder}/new`));
  await world.client.must("GET", "/folder");
  await until(() => isRecorded("new/link"), "the new name");
  await world.settle();
  const assertRenamed = (path: string) => {
    assert(!existsSync(`${path}/old`), `${path} has the old name`);
    const names = Array.from(Deno.readDirSync(`${path}/new`), ({ name }) => name).sort();
    assertEquals(names, ["empty", "file", "link"]);
    assertEquals(Deno.statSync(`${path}/new`).mode & 0o777, 0o700);
  };

  await zs3(`restore folder --to=${root}/download`);
  assertRenamed(`${root}/download`);
  Deno.renameSync(folder, `${root}/dead`);
  Deno.mkdirSync(folder);
  await zs3("restore folder --yes");
  assertRenamed(folder);
  await world.whileStopped(() => zs3(`restore --all --detached ${from} --data-dir=${root}/new`));
  assertRenamed(`${root}/new/folder`);
});

Deno.test("a copy without a past restores removed links as links", async () => {
  const kind = { isMirror: true, isWhole: true, hasPast: false, keep: "off" };
  await using world = await openRestoreWorld(kind);
  const path = (key: string) => `${world.root}/folder/${key}`;
  /** Waits until the copy has recorded the changes by hand, which end with this new link. */
  const record = async (link: string) => {
    Deno.symlinkSync("nowhere", path(link));
    await world.client.must("GET", "/folder");
    const isRecorded = () => world.zs3(`restore folder/${link} --dry-run`).catch(() => false);
    await until(isRecorded, "the record");
    await world.settle();
  };
  const links = { lost: "uploaded", "trip/file": "../uploaded", "trip/folder": "../2023" };
  Deno.mkdirSync(path("trip"));
  for (const [key, target] of Object.entries(links)) Deno.symlinkSync(target, path(key));
  for (const key of ["deleted in S3", "replaced"]) Deno.symlinkSync("uploaded", path(key));
  await world.start();
  await record("first");
  await world.client.must("DELETE", encodeURI("/folder/deleted in S3"));
  for (const key of ["lost", "trip", "replaced"]) Deno.removeSync(path(key), { recursive: true });
  Deno.writeTextFileSync(path("replaced"), "a file");
  Deno.utimeSync(path("replaced"), 1e9, 1e9);
  await record("second");
  // An interrupted restore leaves the folder without its links.
  Deno.mkdirSync(path("trip"));
  Deno.removeSync(path("replaced"));
  await record("third");

  await world.zs3("restore folder --yes");
  for (const key in links) assertEquals(Deno.readLinkSync(path(key)), links[key]);
  assertEquals(Deno.readTextFileSync(path("replaced")), "a file");
  assert(!existsSync(path("deleted in S3")));
});

Deno.test("a link that its folder's record lacks is named when it returns as a file", async () => {
  await using world = await openRestoreWorld({ isMirror: true, isWhole: true, hasPast: true });
  Deno.symlinkSync("uploaded", `${world.root}/folder/lost`);
  await world.start();
  await world.client.must("GET", "/folder");
  await world.settle();
  await world.whileStopped(async () => {
    for (const path of globSync(`${world.copyDir}/.past/folder/*/folders`)) {
      const record = decodeDocument(Deno.readFileSync(path));
      for (const state of record.folders[""]) delete state.extras;
      Deno.writeFileSync(path, encodeDocument(record));
    }
    const output = await world.zs3(`restore folder ${world.from} --to=${world.root}/out`);
    assertMatch(output, /folder\/lost: not verified: it was a symbolic link/);
    assert(Deno.lstatSync(`${world.root}/out/lost`).isFile);
  });
});
