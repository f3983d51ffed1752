// Tags: slow, own-process

/** Tests the access of files in served folders that have an ACL or that a group shares. */

import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { applyUmask } from "../../src/base/disk/file_access.ts";
import { startSource } from "../support/copies/whole_server.ts";
import {
  FAMILY,
  getfacl,
  lacksUsers,
  readersOf,
  setfacl,
  USERS,
} from "../support/disks/real_users.ts";
import { TempDir } from "../support/temp_dir.ts";

const { ann, bob, eve } = USERS;
const options = { ignore: lacksUsers };

async function openShare(rootMode = 0o2775) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const root = `${path}/share`;
  const make = (name, mode, acl = "", uid = 0) => {
    const path = `${root}/${name}`;
    if (name === "" || name.endsWith("/")) Deno.mkdirSync(path);
    else Deno.writeTextFileSync(path, name);
    Deno.chownSync(path, uid, FAMILY);
    Deno.chmodSync(path, mode);
    if (acl !== "") setfacl(path, "-m", acl);
  };
  Deno.chmodSync(path, 0o755);
  make("", rootMode);
  const server = stack.use(
    await startSource({ dataDir: `${path}/data`, buckets: [`share:dir=${root}`] }),
  );
  return {
    root,
    make,
    must: server.must,
    modeOf: (name) => (Deno.statSync(`${root}/${name}`).mode & 0o7777).toString(8),
    accessOf: (name) => getfacl(`${root}/${name}`),
    readers: (name) => readersOf(`${root}/${name}`),
    copy: (from, to) =>
      server.must("PUT", `/share/${to}`, "", { "x-amz-copy-source": `share/${from}` }),
    rename: (from, to) =>
      server.must("PUT", `/share/${to}?renameObject`, "", {
        "x-amz-rename-source": `share/${from}`,
      }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Copies a file, and moves it and a subfolder. Returns the readers at each destination. */
async function transfer({ make, copy, rename, readers }, from, to, fileMode = 0o664) {
  make(`${from}a`, fileMode);
  make(`${from}inner/`, 0o2775);
  make(`${from}inner/b`, fileMode);
  const names = ["copy", "moved", "sub"].map((name) => `${to}${from.slice(0, -1)}-${name}`);
  await copy(`${from}a`, names[0]);
  await rename(`${from}a`, names[1]);
  await rename(`${from}inner/`, `${names[2]}/`);
  return [names[0], names[1], `${names[2]}/b`].map(readers);
}

Deno.test("a move between folders with the same access changes nothing", options, async () => {
  await using share = await openShare(0o755);
  const { make, accessOf, root } = share;
  const kinds = [[0o770, ""], [0o2770, `d:g:${FAMILY}:rwx`], [0o700, `u:${ann}:rwx`]] as const;
  for (const [at, [mode, acl]] of kinds.entries()) {
    for (const name of ["from", "to"]) make(`${name}${at}/`, mode, acl);
    make(`from${at}/photo`, 0o660, "", ann);
    make(`from${at}/album/`, 0o775, `u:${eve}:r-x,d:u:${eve}:r-x`, ann);
    for (const name of ["photo", "album/"]) {
      const describe = (path) => [accessOf(path), Deno.statSync(`${root}/${path}`).ino];
      const before = describe(`from${at}/${name}`);
      await share.rename(`from${at}/${name}`, `to${at}/${name}`);
      assertEquals(describe(`to${at}/${name}`), before);
    }
    assertEquals(share.readers(`to${at}/photo`), at === 2 ? "ann" : "ann bob");
  }
});

Deno.test("what leaves a shared folder stays with its group", options, async () => {
  await using share = await openShare();
  share.make("a/", 0o2770);
  share.make("b/", 0o770);
  share.make("c/", 0o2770, "", ann);
  for (const [from, to] of [["a/", "b/"], ["c/", "b/"], ["a/", ""], ["b/", ""]]) {
    assertEquals(await transfer(share, from, to), ["ann bob", "ann bob", "ann bob"], from + to);
  }
});

Deno.test("what leaves a folder with a private ACL gains no reader", options, async () => {
  await using share = await openShare();
  const { make, modeOf } = share;
  make("ann/", 0o2700, `u:${ann}:rwx,d:u:${ann}:rwx`);
  make("plain/", 0o700, `u:${ann}:rwx`);
  make("family/", 0o2770);
  assertEquals(modeOf("ann"), modeOf("family"));
  for (const to of ["", "family/"]) {
    assertEquals(await transfer(share, "ann/", to), ["ann", "ann", "ann"], to);
    assertEquals(await transfer(share, "plain/", to), ["", "", ""], to);
  }
});

Deno.test("a copy of a file with a private ACL has that ACL", options, async () => {
  await using share = await openShare();
  share.make("ann/", 0o2775, `d:u:${ann}:rwx,d:g::-,d:o::-`);
  share.make("open/", 0o2775, `d:u:${eve}:rwx`);
  await share.must("PUT", "/share/ann/a", "text");
  for (const name of ["ann/b", "c", "open/d"]) {
    await share.copy("ann/a", name);
    assertEquals([share.accessOf(name), share.readers(name)], [share.accessOf("ann/a"), "ann"]);
  }
});

Deno.test("an overwrite keeps the file's ACL, and adds none", options, async () => {
  await using share = await openShare();
  const { make, must, accessOf, readers, root } = share;
  make("own", 0o600, `u:${eve}:rw`, ann);
  make("open/", 0o2775, `d:u:${eve}:rwx`);
  make("open/plain", 0o660, "", bob);
  setfacl(`${root}/open/plain`, "-b");
  for (const [name, expected] of [["own", "ann eve"], ["open/plain", "ann bob"]]) {
    const before = accessOf(name);
    for (const body of ["small", "large".repeat(100_000)]) {
      await must("PUT", `/share/${name}`, body);
      assertEquals([accessOf(name), readers(name)], [before, expected]);
    }
  }
});

Deno.test("a deleted folder disappears", options, async () => {
  for (const acl of ["", `u:${eve}:rwx,d:u:${eve}:rwx,d:g::rwx,d:o::-`]) {
    await using share = await openShare(0o2770);
    const { make, must, root } = share;
    if (acl !== "") setfacl(root, "-m", acl);
    for (const name of ["trip/", "trip/day1/"]) make(name, 0o2770, "", ann);
    make("trip/day1/a.jpg", 0o660, "", ann);
    await must("PUT", "/share/trip/day2/b.jpg", "text");
    for (const key of ["day1/a.jpg", "day2/b.jpg"]) await must("DELETE", `/share/trip/${key}`);
    assertEquals(existsSync(`${root}/trip`), false);
  }
});

Deno.test("a private folder stays until it is deleted by its name", options, async () => {
  await using share = await openShare(0o2770);
  const { make, must, root } = share;
  make("home/", 0o2770);
  make("home/ann/", 0o2700, `u:${ann}:rwx`);
  make("home/ann/inner/", 0o700);
  await must("PUT", "/share/home/ann/last", "text");
  await must("DELETE", "/share/home/ann/");
  assertEquals(existsSync(`${root}/home/ann/inner`), true);
  await must("DELETE", "/share/home/ann/last");
  await must("PUT", "/share/home/ann/next", "text");
  assertEquals(share.readers("home/ann/next"), "ann");
  for (const key of ["next", ""]) await must("DELETE", `/share/home/ann/${key}`);
  assertEquals(existsSync(`${root}/home`), false);
});

Deno.test("a private folder stays while a version can return to it", options, async () => {
  await using share = await openShare();
  const { make, must } = share;
  const enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
  await must("PUT", "/share?versioning", enabled);
  make("ann/", 0o700, `u:${ann}:rwx`);
  await must("PUT", "/share/ann/a", "text");
  const marker = (await must("DELETE", "/share/ann/a")).headers.get("x-amz-version-id");
  await must("DELETE", "/share/ann/");
  await must("DELETE", `/share/ann/a?versionId=${marker}`);
  assertEquals(share.readers("ann/a"), "ann");
});

Deno.test(
  "a shared folder's group can edit what is uploaded, copied or moved there",
  options,
  async () => {
    await using share = await openShare(0o2770);
    const { must, make, modeOf } = share;
    const [file, folder] = [applyUmask(0o666) | 0o060, applyUmask(0o777) | 0o2070]
      .map((mode) => mode.toString(8));
    await must("PUT", "/share/small", "text");
    await must("PUT", "/share/new/deep/large", "text".repeat(100_000));
    await share.copy("new/deep/large", "new/copy");
    await share.rename("new/deep/large", "other/moved");
    assertEquals(["small", "new/copy", "other/moved"].map(modeOf), [file, file, file]);
    assertEquals(["new", "other"].map(modeOf), [folder, folder]);
    await must("DELETE", "/share/other/moved");
    assertEquals(existsSync(`${share.root}/other`), false);

    for (const [mode, acl] of [[0o2750], [0o0770], [0o3770], [0o2700, `u:${ann}:rwx`]]) {
      make(`${mode}/`, mode, acl);
      await must("PUT", `/share/${mode}/a`, "text");
      assertEquals(modeOf(`${mode}/a`), applyUmask(0o666).toString(8));
    }
    make("acl/", 0o2770, "d:g::r,d:o::-");
    await must("PUT", "/share/acl/a", "text");
    assertEquals(modeOf("acl/a"), "640");
  },
);
