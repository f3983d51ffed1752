import { assertEquals, assertMatch } from "@std/assert";
import { diskFiles } from "../../src/base/disk/files.ts";
import { restoreEntries } from "../../src/standalone/files/restored_folders.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("a link is removed only if it is newer than the time of the restore", async () => {
  await using temp = await TempDir.make();
  Deno.symlinkSync("nowhere", `${temp.path}/link`);
  const createdMs = Deno.lstatSync(`${temp.path}/link`).ctime.getTime();
  const remove = (absentMs) =>
    restoreEntries(diskFiles, temp.path, [{ key: "link", target: "nowhere", absentMs }]);

  assertMatch((await remove(createdMs + 2_000))[0].reason, /already existed/);
  assertEquals(Deno.readLinkSync(`${temp.path}/link`), "nowhere");
  assertEquals(await remove(createdMs - 1_000), []);
  assertEquals([...Deno.readDirSync(temp.path)], []);
});

Deno.test("a link that was replaced since the listing is not reported as removed", async () => {
  await using temp = await TempDir.make();
  Deno.symlinkSync("elsewhere", `${temp.path}/link`);
  const listed = { key: "link", target: "nowhere", absentMs: 0 };
  const [omission] = await restoreEntries(diskFiles, temp.path, [listed]);
  assertMatch(omission.reason, /cannot be removed: it was replaced/);
  assertEquals(Deno.readLinkSync(`${temp.path}/link`), "elsewhere");
});
