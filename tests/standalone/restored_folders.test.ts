import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { closeFolders, restoreEntries } from "../../src/standalone/files/restored_folders.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("only a resumed restore opens an existing read-only folder, until it is filled", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  const [path, entries] = [`${temp.path}/closed`, [{ prefix: "closed/", mode: 0o555 }]];
  const readMode = () => Deno.statSync(path).mode & 0o777;
  const runs = [["new", false, 0o755], ["old", false, 0o555], ["resumed", true, 0o755]];
  for (const [name, resumes, mode] of runs) {
    assertEquals(await restoreEntries(diskFiles, temp.path, entries, resumes), []);
    assertEquals(readMode(), mode, name);
    closeFolders(diskFiles, temp.path);
    assertEquals(readMode(), 0o555, name);
  }
});

Deno.test("a read-only folder whose mode cannot be set is named, and stops nothing", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/closed`);
  Deno.chmodSync(`${temp.path}/closed`, 0o755);
  const setMode = () => {
    throw new Deno.errors.PermissionDenied();
  };
  const [files, entries] = [{ ...diskFiles, setMode }, [{ prefix: "closed/", mode: 0o555 }]];
  const omissions = await restoreEntries(files, temp.path, entries, true);
  closeFolders(files, temp.path);
  assertMatch(omissions[0].reason, /had the mode 555/);
});

Deno.test("a link that was replaced since the listing is not reported as removed", async () => {
  await using temp = await TempDir.make();
  Deno.symlinkSync("elsewhere", `${temp.path}/link`);
  const listed = { key: "link", target: "nowhere", isUnwanted: true };
  const [omission] = await restoreEntries(diskFiles, temp.path, [listed]);
  assertMatch(omission.reason, /cannot be removed: it was replaced/);
  assertEquals(Deno.readLinkSync(`${temp.path}/link`), "elsewhere");
});
