import { assert, assertEquals } from "@std/assert";
import { copyDatabase, openDatabase } from "../../../src/base/disk/database.ts";
import { rebuildDatabase } from "../../../src/base/disk/database_rebuild.ts";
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

Deno.test("a rebuilt database has every live value, and no deleted one", async () => {
  await using temp = await TempDir.make();
  const path = `${temp.path}/notes.db`;
  function dump(sql = ""): unknown[] {
    const database = openDatabase(path);
    database.exec(sql);
    const rows = [
      "SELECT id, quote(value), hex(value) FROM notes",
      "SELECT * FROM sqlite_sequence",
      "SELECT sql FROM sqlite_schema ORDER BY name",
      "PRAGMA user_version",
    ].map((query) => database.prepare(query).all());
    database.close();
    return rows;
  }
  const before = dump(`
    CREATE TABLE notes(id INTEGER PRIMARY KEY AUTOINCREMENT, value);
    CREATE INDEX by_value ON notes(value);
    INSERT INTO notes(value) VALUES(NULL), (''), (x''), (x'00ff'), (1), (1.0), ('größe 😀'),
      (9007199254740993), ('secret');
    DELETE FROM notes WHERE value = 'secret';
    PRAGMA user_version = 7;
  `);
  await rebuildDatabase(path, () => Promise.resolve());
  assertEquals(dump(), before);
  assert(!Deno.readTextFileSync(path).includes("secret"));
});
