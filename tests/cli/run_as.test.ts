/** Tests --run-as with a simulated root user. The tests of the image switch to a real user. */

import { assertEquals, assertRejects } from "@std/assert";
import { switchUser } from "../../src/cli/run_as.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("an interrupted change of owner leaves the unfinished directories to root", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/bucket`;
  Deno.mkdirSync(folder);
  const { uid, lstatSync, readDirSync } = Deno;
  const listOwners = () => [temp.path, folder].map((path) => lstatSync(path).uid);
  const before = listOwners();
  using _stubs = { [Symbol.dispose]: () => Object.assign(Deno, { uid, lstatSync, readDirSync }) };
  Deno.uid = () => 0;
  Deno.lstatSync = (path) => ({ ...lstatSync(path), uid: 0 });
  Deno.readDirSync = (path) => {
    if (path.endsWith("/bucket")) throw new Error("interrupted");
    return readDirSync(path);
  };
  const config = { dataDir: temp.path, dataDirUse: "creates", runAs: { uid: 4321, gid: 4321 } };
  await assertRejects(() => switchUser(config), Error, "interrupted");
  assertEquals(listOwners(), before);
});
