import { assertEquals } from "@std/assert";
import { copyDatabase, openDatabase } from "../../../src/base/disk/database.ts";
import { POSIX_ONLY } from "../../support/platform.ts";
import { TempDir } from "../../support/temp_dir.ts";

// Only Deno 2.9.7 and later refuse such a path. A scheduled workflow runs this with the newest one.
Deno.test("a database behind a symbolic link is opened and copied", POSIX_ONLY, async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/disk/index`, { recursive: true });
  Deno.symlinkSync("disk", `${temp.path}/link`);
  using opened = new DisposableStack();
  const open = (name, readOnly) =>
    opened.adopt(openDatabase(`${temp.path}/link/index/${name}`, readOnly), (it) => it.close());
  const database = open("first.db", false);
  database.exec("CREATE TABLE notes(text); INSERT INTO notes VALUES('kept')");
  await copyDatabase(database, `${temp.path}/link/index/copy.db`);
  assertEquals(open("copy.db", true).prepare("SELECT text FROM notes").get().text, "kept");
});
