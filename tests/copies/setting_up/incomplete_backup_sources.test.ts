// Tags: slow

/** Tests that a repeated backup loses nothing when its source is incomplete or misleading. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { execFileSync } from "node:child_process";
import { existsSync, globSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { beginBackup, createStaging } from "../../../src/cli/commands/backup_directory.ts";
import { listStamps } from "../../../src/standalone/maintenance/kept_folder.ts";
import { overwriteKeepingTime } from "../../support/copies/mirrored_folder.ts";
import { clientOf, startSource } from "../../support/copies/whole_server.ts";
import { DAMAGED_READ, expectFaults } from "../../support/internal_errors.ts";
import { Program, runProgram } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = ["a", "b", "sub/c", "sub/d"];
const LINUX_ONLY = { ignore: Deno.build.os !== "linux" };

type Client = ReturnType<typeof clientOf>;

const sh = (script: string) => execFileSync("sh", ["-ec", script]);
const contentOf = (key: string) => `the content of ${key}`;

async function backUp(root: string, code = 0, to = "backup"): Promise<string> {
  const run = await runInProcess(["backup", `--data-dir=${root}/data`, `--to=${root}/${to}`]);
  assertEquals(run.code, code, run.output);
  // A backup on another disk shares no file with its source.
  sh(`cd ${root}; cp -a ${to} copy; rm -r ${to}; mv copy ${to}`);
  return run.output;
}

async function fill({ must }: Client): Promise<void> {
  for (const key of KEYS) {
    await must("PUT", `/photos/${key}`, contentOf(key), { "x-amz-meta-name": key });
  }
}

async function assertWhole({ must }: Client, keys = KEYS): Promise<void> {
  for (const key of keys) {
    const { text, headers } = await must("GET", `/photos/${key}`);
    assertEquals([text, headers.get("x-amz-meta-name")], [contentOf(key), key]);
  }
}

const start = (root: string, folder?: string) =>
  startSource({
    dataDir: `${root}/data`,
    buckets: [folder ? `photos:dir=${root}/${folder}` : "photos"],
  });

/** Leaves a stopped server with the objects, and a backup of it. */
async function prepare(root: string, folder?: string): Promise<void> {
  if (folder) Deno.mkdirSync(`${root}/${folder}`);
  {
    await using server = await start(root, folder);
    await fill(server);
  }
  await backUp(root);
}

function listKept(root: string): string[] {
  const paths = globSync("*/photos/**", { cwd: `${root}/backup/.missing` });
  return paths.filter((path) => Deno.statSync(`${root}/backup/.missing/${path}`).isFile)
    .map((path) => path.replace(/.*?\/photos\//, "")).sort();
}

/** Runs the manual's command that puts deleted files back, or the one that undoes an edit. */
function recover(root: string, folder: string, time = "*", edited?: string): void {
  const manual = Deno.readTextFileSync(
    new URL("../../../src/manual/restoring.md", import.meta.url),
  );
  const [add = "", undo = ""] = manual.match(/^ +cp .*\.missing.*/gm) ?? [];
  const command = edited === undefined ? add : undo.replaceAll("cat.jpg", edited);
  sh(`cd ${root}; ${command.replace("TIME", time).replace("data/photos", folder)}`);
}

Deno.test(
  "a backup that is still being copied back does not replace itself",
  LINUX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    await prepare(root);
    for (const pending of ["photos", "photos/sub"]) {
      sh(`cd ${root}; rm -r data; cp -a backup data; rm -r data/${pending}`);
      await assertRejects(() => backUp(root), Error, "is an unfinished copy of a backup");
    }
    assert(existsSync(`${root}/backup/photos/sub/c`));

    // After an early start, the missing files look like a clean-up.
    await using server = await start(root);
    assertEquals((await server.send("GET", "/photos/sub/c")).status, 404);
    assertMatch(await backUp(root), /\.missing has 2 files .*\(2 new\)/);
    recover(root, "data/photos");
    await assertWhole(server);
    await backUp(root);
    assert(!existsSync(`${root}/backup/.missing`), "files that have returned are no longer kept");
  },
);

Deno.test("a served folder that is still being moved loses no file", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root, "old");
  sh(`cd ${root}; cp -a old new; rm -r old new/sub; truncate -s 5 new/b`);
  await using server = await start(root, "new");
  await server.must("GET", "/photos?list-type=2");
  await backUp(root);
  assertMatch(await backUp(root), /\.missing has 3 files .*\(0 new\)/);
  assertEquals(listKept(root), ["b", "sub/c", "sub/d"]);
  const [stamp = ""] = listStamps(diskFiles, `${root}/backup`);
  Deno.writeTextFileSync(`${root}/new/b`, "a later edit");
  recover(root, "new");
  assertEquals((await server.must("GET", "/photos/b")).text, "a later edit");
  recover(root, "new", stamp, "b");
  assertEquals((await server.must("GET", "/photos/b.~1~")).text, "a later edit");
  await assertWhole(server, ["a", "sub/c", "sub/d"]);
  assertEquals((await server.must("GET", "/photos/b")).text, contentOf("b"));
});

Deno.test("a clean-up is backed up, and what it changed expires", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root, "folder");
  await using server = await start(root, "folder");
  await server.must("DELETE", "/photos/a");
  await server.must("PUT", "/photos/b", "");
  Deno.writeTextFileSync(`${root}/folder/sub/c`, "edited");
  Deno.removeSync(`${root}/folder/sub/d`);
  await server.must("GET", "/photos?list-type=2");
  assertMatch(await backUp(root), /has 2 objects .*: no problems/);
  assertEquals(listKept(root), KEYS);

  const now = Date.now;
  Date.now = () => now() + 400 * DAY_MS;
  await backUp(root).finally(() => Date.now = now);
  assertEquals(listKept(root), KEYS, "one run with a wrong clock expires nothing");
  for (const [days, kept] of [[29, KEYS], [31, []]] as const) {
    const stamp = new Date(Date.now() - days * DAY_MS).toISOString().replaceAll(":", "");
    sh(`cd ${root}/backup/.missing; mv * ${stamp}`);
    await backUp(root);
    assertEquals(listKept(root), kept);
  }
});

Deno.test("the backup after a rollback keeps the later files", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root);
  await backUp(root, 0, "weekly");
  {
    await using server = await start(root);
    for (const key of ["a", "later"]) await server.must("PUT", `/photos/${key}`, "later");
  }
  await backUp(root);
  sh(`cd ${root}; rm -r data; cp -a weekly data`);
  await using _server = await start(root);
  await backUp(root);
  assertEquals(listKept(root), ["a", "later"]);
  assertMatch(await backUp(root), /\(0 new\)/);
});

Deno.test("the backup after a return to a snapshot keeps the later files", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root);
  sh(`cd ${root}; cp -a data snapshot`);
  for (const key of ["first", "second"]) {
    {
      await using server = await start(root);
      if (key === "first") await server.must("PUT", `/photos/${key}`, key);
      else Deno.writeTextFileSync(`${root}/data/photos/${key}`, key);
      await server.must("GET", `/photos/${key}`);
    }
    await backUp(root);
    sh(`cd ${root}; rm -r data; cp -a snapshot data`);
    // More changes follow the rollback than it has undone.
    await using server = await start(root);
    for (let round = 0; round < 3; round++) await fill(server);
    await backUp(root);
    assert(listKept(root).includes(key), key);
  }
});

Deno.test("garbage that is still being restored costs no good copy", LINUX_ONLY, async (t) => {
  const assertGood = (root: string) => {
    for (const key of KEYS) {
      const paths = globSync(`${root}/backup/{.missing/*/,}photos/${key}`);
      assert(paths.some((path) => Deno.readTextFileSync(path) === contentOf(key)), key);
    }
  };
  for (const how of ["by hand", "through S3"]) {
    await t.step(`written ${how}`, async () => {
      await using temp = await TempDir.make();
      const root = temp.path;
      await prepare(root);
      {
        await using server = await start(root);
        for (const key of KEYS) {
          if (how === "by hand") {
            Deno.writeTextFileSync(`${root}/data/photos/${key}`, contentOf(key).toUpperCase());
          } else await server.must("PUT", `/photos/${key}`, "garbage");
        }
      }
      sh(`cd ${root}; cp -a data spoiled; cp -a backup/.index data`);
      await assertRejects(() => backUp(root), Error, "is an unfinished copy of a backup");
      // The catalog comes last.
      sh(`cd ${root}; rm -r data; mv spoiled data; cp -a backup/photos/a data/photos`);
      for (let night = 0; night < 2; night++) await backUp(root);
      assertGood(root);
    });
  }
});

Deno.test(
  "garbage from S3 costs no good copy, and kept files are verified",
  LINUX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    await prepare(root);
    await using server = await start(root);
    for (let night = 0; night < 3; night++) {
      for (const key of KEYS) await server.must("PUT", `/photos/${key}`, `garbage ${night} ${key}`);
      assertMatch(await backUp(root), /no problems/);
    }
    assertEquals(listKept(root), KEYS.flatMap((key) => [key, key, key]));
    const [good, newest] = listStamps(diskFiles, `${root}/backup`);
    for (const key of KEYS) {
      recover(root, "data/photos", good, key);
      assertEquals((await server.must("GET", `/photos/${key}`)).text, contentOf(key));
    }
    overwriteKeepingTime(`${root}/backup/.missing/${newest}/photos/a`, new Uint8Array(1));
    const { code, stdout } = await runProgram(["check", `--data-dir=${root}/backup`]);
    assertEquals(code, 1);
    assertMatch(stdout, /\.missing\/\S+\/photos\/a: .* is damaged/);
  },
);

Deno.test(
  "an encrypted object is kept with its catalog, and a version once",
  LINUX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    {
      await using server = await start(root);
      const put = (key: string, text: string) =>
        server.must("PUT", `/photos/${key}`, text, { "x-amz-server-side-encryption": "AES256" });
      for (const key of ["a", "b"]) await put(key, contentOf(key));
      await backUp(root);
      await put("a", "garbage");
      const versioning =
        "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
      await server.must("PUT", "/photos?versioning", versioning);
      await put("b", "garbage");
      await backUp(root);
    }
    assertEquals(listKept(root), ["a"]);
    sh(`cd ${root}; rm -r data; cp -a backup/.missing/* data; cp -a backup/.encryption-keys data`);
    await using server = await start(root);
    assertEquals((await server.must("GET", "/photos/a")).text, contentOf("a"));
  },
);

Deno.test("accepted damage does not cost the intact copy", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root);
  overwriteKeepingTime(`${root}/data/photos/a`, new Uint8Array(1));
  await runProgram(["check", `--data-dir=${root}/data`, "--repair", "--accept-damaged"]);
  await backUp(root);
  assertEquals(listKept(root), ["a"]);
});

Deno.test("files that were renamed or appended to are not kept", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root, "folder");
  sh(`cd ${root}/folder; cp -a b twin`);
  await backUp(root);
  sh(`cd ${root}/folder; mv sub moved; echo more >>a`);
  await backUp(root);
  assert(!existsSync(`${root}/backup/.missing`));
  // Neither an old duplicate nor another file with the same size and time is a rename.
  sh(`cd ${root}/folder; tr a-z A-Z <b >other; touch -r b other; rm b`);
  await backUp(root);
  assertEquals(listKept(root), ["b"]);
});

Deno.test("kept files return with the access of their folders", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root, "folder");
  const describe = (...paths: string[]) =>
    paths.map((path) => diskFiles.findAccess(`${root}/folder/${path}`));
  sh(`cd ${root}/folder; chmod 700 sub`);
  diskFiles.setAcl(`${root}/folder/sub/c`, "access", "u::rw-,u:7:r--,g::---,m::r--,o::---");
  const before = describe("sub", "sub/c");
  await backUp(root);
  sh(`cd ${root}/folder; rm -r sub`);
  await backUp(root);
  sh(`cd ${root}/folder; chmod 750 .`);
  await backUp(root);
  recover(root, "folder");
  assertEquals(describe("sub", "sub/c"), before);
  assertEquals(describe(".")[0]?.mode, 0o750);
});

Deno.test(
  "a backup that is copied over its source no longer refers to served folders",
  LINUX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    await prepare(root, "folder");
    sh(`cd ${root}; echo garbage >folder/a; cp -a backup/. data`);
    await backUp(root);
    assertEquals(Deno.readTextFileSync(`${root}/backup/photos/a`), contentOf("a"));
  },
);

Deno.test("a second backup to the same place does not disturb the first", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root);
  {
    using first = await beginBackup(`${root}/backup`, `${root}/data`);
    await createStaging(first.target);
    Deno.writeTextFileSync(`${first.target}/work`, "");
    await assertRejects(() => backUp(root), Error, "another zs3 backup is writing to");
    assert(existsSync(`${first.target}/work`));
  }
  await backUp(root);
  assertEquals(globSync("backup*", { cwd: root }), ["backup"]);
});

Deno.test("a backup of a backup follows it", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = temp.path;
  await prepare(root);
  await using server = await start(root);
  for (const key of ["a", "b"]) {
    await server.must("DELETE", `/photos/${key}`);
    await backUp(root);
    const second = await runInProcess([
      "backup",
      `--data-dir=${root}/backup`,
      `--to=${root}/second`,
    ]);
    assertEquals(
      [second.code, existsSync(`${root}/second/photos/${key}`)],
      [0, false],
      second.output,
    );
  }
});

for (const folder of [undefined, "folder"]) {
  const place = folder ? "a served folder" : "the data directory";

  Deno.test(
    `a backup continues after the loss of the catalog, in ${place}`,
    LINUX_ONLY,
    async () => {
      await using temp = await TempDir.make();
      const root = temp.path;
      await prepare(root, folder);
      sh(`cd ${root}; rm -r data/.index ${folder ?? "data/photos"}/a`);
      {
        await using server = await start(root, folder);
        await server.must("GET", "/photos/b");
      }
      assertMatch(await backUp(root), /has 3 objects/);
      assertEquals(listKept(root), ["a"]);
      sh(`cd ${root}; cp backup/.missing/*/.index/catalog.db data/.index/`);
      recover(root, folder ?? "data/photos");
      await using server = await start(root, folder);
      await assertWhole(server);
    },
  );

  Deno.test(`a backup gets an edit that keeps size and time, in ${place}`, LINUX_ONLY, async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    await prepare(root, folder);
    overwriteKeepingTime(`${root}/${folder ?? "data/photos"}/a`, new TextEncoder().encode("THE"));
    const read = (path: string) => Deno.readTextFileSync(`${root}/backup/${path}`);
    const assertBoth = async () => {
      assertMatch(await backUp(root, 1), /photos\/a: .*damaged or edited/);
      assertEquals(read("photos/a"), "the content of a");
      assertEquals(read(".damaged/photos/a"), "THE content of a");
    };
    await assertBoth();
    expectFaults(DAMAGED_READ);
    await using server = await start(root, folder);
    await until(async () => (await server.send("GET", "/photos/a")).status === 500, "the damage");
    await assertBoth();
    const path = "/_zs3/repair?bucket=photos&key=a&keep=file";
    if (folder) await server.must("POST", path, undefined, { "x-zs3-command": "1" });
    else await server.must("PUT", "/photos/a", read(".damaged/photos/a"));
    assertMatch(await backUp(root), /no problems/);
    assertEquals(read("photos/a"), "THE content of a");
  });
}

for (const flags of [[], ["--distributed", "--discovery=off"]]) {
  const kind = flags.length === 0 ? "server" : "node";

  Deno.test(`a stopped ${kind}'s files can be copied over a killed one`, LINUX_ONLY, async () => {
    await using temp = await TempDir.make();
    const root = temp.path;
    const options = { dataDir: `${root}/data`, flags: ["--buckets=photos", ...flags] };
    const connect = ({ url }: Program) =>
      clientOf(url, { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" });
    {
      await using program = await Program.start(options);
      await fill(connect(program));
      // Another connection, such as that of a starting worker, must not keep the log full.
      const name = kind === "server" ? "catalog.db" : "cluster.db";
      using reader = new DatabaseSync(`${root}/data/.index/${name}`, { readOnly: true });
      reader.exec("PRAGMA user_version");
      assertEquals((await program.stop("SIGTERM")).code, 0);
    }
    sh(`cd ${root}; cp -a data stopped`);
    {
      await using program = await Program.start(options);
      for (const key of KEYS) await connect(program).must("PUT", `/photos/${key}`, "garbage");
      await program.stop("SIGKILL");
    }
    sh(`cd ${root}; cp -a stopped/. data`);
    assertEquals(globSync(`${root}/data/.index/*-wal`).filter((it) => Deno.statSync(it).size), []);
    await using program = await Program.start(options);
    await assertWhole(connect(program));
  });

  Deno.test(
    `a backup can be copied over the directory of a killed ${kind}`,
    LINUX_ONLY,
    async () => {
      await using temp = await TempDir.make();
      const root = temp.path;
      const dataDir = `${temp.path}/data`;
      const options = { dataDir, flags: ["--buckets=photos", ...flags] };
      const connect = ({ url }: Program) =>
        clientOf(url, { accessKeyId: "minioadmin", secretAccessKey: "minioadmin" });
      {
        await using program = await Program.start(options);
        const client = connect(program);
        await fill(client);
        await backUp(root);
        for (const key of KEYS) await client.must("PUT", `/photos/${key}`, "garbage");
        await program.stop("SIGKILL");
      }
      sh(`cd ${root}; cp -a backup/. data; cp -a data checked`);
      assertEquals(globSync(`${dataDir}/.index/{catalog,cluster}.db-wal`).length, 1);
      const checked = await runProgram(["check", `--data-dir=${root}/checked`]);
      assertMatch(
        checked.stdout,
        flags.length === 0 ? /4 objects of 72 bytes.*no problems/ : /no problems/,
      );
      await using program = await Program.start(options);
      await assertWhole(connect(program));
    },
  );
}
