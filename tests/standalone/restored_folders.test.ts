import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { closeFolders, restoreEntries } from "../../src/standalone/files/restored_folders.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("a restore opens a read-only folder until it is filled, and changes no other", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  // The modes are those before, during and after the restore.
  const cases = [
    { name: "new", modes: [undefined, 0o1755, 0o555] },
    // The second restore of this folder resumes the first.
    { name: "new", modes: [undefined, 0o1755, 0o555] },
    { name: "old", modes: [0o555, 0o555, 0o555] },
    { name: "resumed", resumes: true, modes: [0o555, 0o1755, 0o555] },
    { name: "killed", modes: [0o1755, 0o1755, 0o555] },
    { name: "writable", resumes: true, modes: [0o755, 0o755, 0o755] },
  ];
  for (const { name, resumes, modes: [before, during, after] } of cases) {
    const path = `${temp.path}/${name}`;
    const entries = [{ prefix: `${name}/`, mode: 0o555 }];
    if (before !== undefined) {
      Deno.mkdirSync(path);
      Deno.chmodSync(path, before);
    }
    const omissions = await restoreEntries(diskFiles, temp.path, entries, resumes);
    assertEquals(omissions.length, after === 0o555 ? 0 : 1, name);
    assertEquals(Deno.statSync(path).mode & 0o7777, during, name);
    closeFolders(diskFiles, temp.path);
    assertEquals(Deno.statSync(path).mode & 0o7777, after, name);
  }
});

Deno.test("a read-only folder whose mode cannot be set is named, and stops nothing", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  const setMode = () => {
    throw new Deno.errors.PermissionDenied();
  };
  const files = { ...diskFiles, setMode };
  const entries = [{ prefix: "closed/", mode: 0o555 }];
  const omissions = await restoreEntries(files, temp.path, entries, true);
  closeFolders(files, temp.path);
  assertMatch(omissions[0].reason, /its mode was 555/);
});

Deno.test("a folder never has its name without its access", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/%~tmp.folder`); // A killed restore has left it.
  const seen = new Set();
  const setMode = (path: string, mode: number) => {
    for (const name of ["private", "closed"]) {
      const access = diskFiles.findAccess(`${temp.path}/${name}`);
      if (access) seen.add(access.mode & 0o077);
    }
    diskFiles.setMode(path, mode);
  };
  const entries = [{ prefix: "private/", mode: 0o700 }, { prefix: "closed/", mode: 0o500 }];
  assertEquals(await restoreEntries({ ...diskFiles, setMode }, temp.path, entries), []);
  assertEquals([[...seen], [...Deno.readDirSync(temp.path)].length], [[0], 2]);
});

Deno.test(
  "a link that was replaced since the listing is not reported as removed",
  POSIX_ONLY,
  async () => {
    await using temp = await TempDir.make();
    Deno.symlinkSync("elsewhere", `${temp.path}/link`);
    const listed = { key: "link", target: "nowhere", isUnwanted: true };
    const [omission] = await restoreEntries(diskFiles, temp.path, [listed]);
    assertMatch(omission.reason, /cannot be removed: it was replaced/);
    assertEquals(Deno.readLinkSync(`${temp.path}/link`), "elsewhere");
  },
);
