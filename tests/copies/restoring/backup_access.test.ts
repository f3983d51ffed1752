// Tags: slow

/** Tests the owners and modes that a restore from a backup gives to files and folders. */

import { assertEquals } from "@std/assert";
import { execFileSync } from "node:child_process";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { lacksUsers, readersOf, USERS } from "../../support/disks/real_users.ts";
import { isMountable, SmallDisk } from "../../support/disks/small_disk.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";

const KEYS = { ZS3_ACCESS_KEY: ADMIN.accessKeyId, ZS3_SECRET_KEY: ADMIN.secretAccessKey };
const NEEDS_EXFAT = { ignore: !await isMountable("exfat") };
/** The users of the lost server and of its successor. */
const FORMER = 1500;
const SUCCESSOR = USERS.eve;

/** Creates the data directory of a stopped server, whose bucket has these keys. */
async function makeServer(keys: string[]) {
  const temp = await TempDir.make();
  const root = temp.path;
  const shell = (script: string) => execFileSync("sh", ["-ec", script], { cwd: root });
  shell("chmod 755 .");
  {
    await using server = await startSource({ dataDir: `${root}/data`, buckets: ["photos"] });
    for (const key of keys) await server.must("PUT", `/photos/${key}`, key);
  }
  return {
    root,
    shell,
    backUp: (to = `${root}/backup`) => zs3("backup", `--data-dir=${root}/data`, `--to=${to}`),
    /** Restores the whole server into a new data directory of this user, and returns the bucket. */
    async restoreFor(uid: number, run = zs3): Promise<string> {
      shell(`mkdir for-${uid}; chown ${uid}:${uid} for-${uid}`);
      const places = [`--from=${root}/backup`, `--data-dir=${root}/for-${uid}`];
      await run("restore", "--all", ...places, "--detached", "--yes");
      shell(`chmod 755 for-${uid}`);
      return `${root}/for-${uid}/photos`;
    },
    async restoreFiles(from = `${root}/backup`): Promise<string> {
      await zs3("restore", "photos", `--from=${from}`, `--to=${root}/files`, "--port=0");
      shell("chmod 755 files");
      return `${root}/files`;
    },
    [Symbol.asyncDispose]: () => temp[Symbol.asyncDispose](),
  };
}

async function zs3(...words: string[]): Promise<void> {
  const { code, output } = await runInProcess(words, KEYS);
  assertEquals(code, 0, output);
}

/** Runs a command with the shipped permissions. */
async function shipped(...words: string[]): Promise<void> {
  const { code, stdout, stderr } = await runProgram(words, KEYS);
  assertEquals(code, 0, stdout + stderr);
}

/** Makes the backup look like one of release 1.0.0-rc.2 or earlier. */
function removeUserMark(backup: string): void {
  execFileSync("rm", ["-f", `${backup}/.index/server_user`]);
}

function ownersOf(folder: string, ...names: string[]): number[] {
  return names.map((name) => Deno.statSync(`${folder}/${name}`).uid);
}

function modesOf(folder: string, ...names: string[]): string[] {
  return names.map((name) => (Deno.statSync(`${folder}/${name}`).mode & 0o777).toString(8));
}

for (const former of [0, FORMER]) {
  Deno.test(`a user's private folder returns to that user, if the server was user ${former}`, {
    ignore: lacksUsers,
  }, async () => {
    await using server = await makeServer(["ann/diary", "ann/open/note", "own/key", "shared/a"]);
    server.shell(`chown -R ${former}:${former} data; cd data/photos
      chown -R ${USERS.ann} ann shared; chown ${USERS.ann} .
      chmod 700 ann own; chmod 600 ann/diary own/key`);
    await server.backUp();
    const restored = await server.restoreFor(SUCCESSOR, former === 0 ? zs3 : shipped);
    // A server that ran as root served the folder, so its successor must be able to.
    assertEquals(readersOf(`${restored}/ann/diary`), former === 0 ? "ann eve" : "ann");
    assertEquals(readersOf(`${restored}/own/key`), "eve");
    // The new server must be able to write wherever the entries are not another user's secret.
    const owners = ownersOf(restored, "", "own", "shared", "ann/open");
    assertEquals(owners, [SUCCESSOR, SUCCESSOR, SUCCESSOR, former === 0 ? SUCCESSOR : USERS.ann]);
    assertEquals(readersOf(`${await server.restoreFiles()}/ann/diary`), "ann");
  });
}

Deno.test("a folder that an ACL opened to the server stays open to it and to its owner", {
  ignore: lacksUsers,
}, async () => {
  await using server = await makeServer(["ann/diary"]);
  server.shell(`chown -R ${FORMER}:${FORMER} data; cd data/photos; chown -R ${USERS.ann} ann
    chmod -R go= ann; setfacl -R -m u:${FORMER}:rwX ann`);
  await server.backUp();
  assertEquals(readersOf(`${await server.restoreFor(SUCCESSOR)}/ann/diary`), "ann eve");
  assertEquals(ownersOf(await server.restoreFor(FORMER), "ann", "ann/diary"), [
    USERS.ann,
    USERS.ann,
  ]);
});

Deno.test("a backup that does not show the server's user locks no new server out", {
  ignore: lacksUsers,
}, async () => {
  await using server = await makeServer(["ann/diary", "own/key"]);
  server.shell(`chown -R ${FORMER}:${FORMER} data; chown -R ${USERS.ann} data/photos/ann
    chmod -R go= data/photos/*`);
  await server.backUp();
  removeUserMark(`${server.root}/backup`);
  assertEquals(readersOf(`${await server.restoreFor(SUCCESSOR)}/own/key`), "eve");
  assertEquals(readersOf(`${await server.restoreFor(0)}/ann/diary`), "ann");
  assertEquals(readersOf(`${await server.restoreFiles()}/ann/diary`), "ann");
});

Deno.test("the server's private files go to the owner of --to, unless that is root", {
  ignore: lacksUsers,
}, async () => {
  await using server = await makeServer(["own/key"]);
  server.shell(`chown -R ${USERS.ann} data; chmod -R go= data/photos/*`);
  await server.backUp();
  assertEquals(readersOf(`${await server.restoreFiles()}/own/key`), "ann");
  server.shell(`rm -r files/own; chown ${SUCCESSOR} files`);
  assertEquals(readersOf(`${await server.restoreFiles()}/own/key`), "eve");
});

Deno.test("a user's private files return unchanged into that user's directory", {
  ignore: lacksUsers,
}, async () => {
  await using server = await makeServer(["ssh/key"]);
  server.shell(`chown -R ${USERS.ann} data/photos; chmod -R go= data/photos/ssh
    mkdir files; chown ${USERS.ann} files`);
  await server.backUp();
  const restored = await server.restoreFiles();
  assertEquals(modesOf(restored, "ssh", "ssh/key"), ["700", "600"]);
  assertEquals(ownersOf(restored, "ssh", "ssh/key"), [USERS.ann, USERS.ann]);
  assertEquals(server.shell("getfacl -R --skip-base files").toString(), "");
});

Deno.test("a backup of root's backup still shows the server's user", {
  ignore: lacksUsers,
}, async () => {
  await using server = await makeServer(["own/key"]);
  server.shell(`chown -R ${FORMER}:${FORMER} data; chmod -R go= data/photos/*`);
  await server.backUp();
  server.shell("rm -r data; mv backup data");
  await server.backUp();
  assertEquals(readersOf(`${await server.restoreFor(SUCCESSOR)}/own/key`), "eve");
});

for (const masks of ["dmask=077,fmask=177", "dmask=077,fmask=133"]) {
  Deno.test(`a restore does not take ${masks} on exFAT for modes`, NEEDS_EXFAT, async () => {
    await using server = await makeServer(["album/a"]);
    await using disk = await SmallDisk.mount("exfat", 16, masks);
    const backup = `${disk.path}/backup`;
    const originals = modesOf(`${server.root}/data/photos`, "album", "album/a");
    await server.backUp(backup);
    assertEquals(modesOf(await server.restoreFiles(backup), "album", "album/a"), originals);
    server.shell("rm -r files");
    removeUserMark(backup);
    assertEquals(modesOf(await server.restoreFiles(backup), "album", "album/a"), originals);
  });
}

Deno.test("a wholly private backup stays private on a disk that stores modes", async () => {
  await using server = await makeServer(["album/a"]);
  await server.backUp();
  // The link stands for a disk that folds case, such as ext4 with casefold.
  server.shell(`cd backup; chmod -R go= .; find . -type f -exec chmod 600 {} +
    test -e .INDEX || ln -s .index .INDEX`);
  assertEquals(modesOf(await server.restoreFiles(), "album", "album/a"), ["700", "600"]);
  server.shell("rm -r files");
  removeUserMark(`${server.root}/backup`);
  assertEquals(modesOf(await server.restoreFiles(), "album", "album/a"), ["700", "600"]);
});
