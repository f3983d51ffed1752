import { assertEquals, assertMatch } from "@std/assert";
import { findMissingFeature } from "../../../src/base/disk/catalog_support.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a share without F_FULLFSYNC is named, and the probe leaves nothing behind", async () => {
  await using temp = await TempDir.make();
  const path = `${temp.path}/probe`;
  assertEquals(await findMissingFeature(diskFiles, path), undefined);
  const sync = () => Promise.reject(new Error("Operation not supported (os error 45)"));
  const openWritable = async () => Object.assign(await diskFiles.openWritable(path), { sync });
  assertMatch(await findMissingFeature({ ...diskFiles, openWritable }, path), /cannot flush.*SMB/);
  assertEquals([...Deno.readDirSync(temp.path)], []);
});
