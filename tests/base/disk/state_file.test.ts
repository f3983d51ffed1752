import { assertEquals, assertThrows } from "@std/assert";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { stateFile } from "../../../src/base/disk/state_file.ts";
import { statePath } from "../../../src/base/disk/state_names.ts";
import { POSIX_ONLY } from "../../support/platform.ts";
import { TempDir } from "../../support/temp_dir.ts";

async function makeDataDir(): Promise<TempDir> {
  const temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/.index`);
  return temp;
}

Deno.test("a value in a name is never taken for a placeholder or a pattern", () => {
  const path = statePath("/DATA", "deleted-BUCKET-CREATED.json", "CREATED$&", "1");
  assertEquals(path, "/DATA/.index/deleted-CREATED$&-1.json");
});

Deno.test("an unsynced state file changes before the call returns, at any size", async () => {
  await using temp = await makeDataDir();
  const file = stateFile(diskFiles, temp.path, "check.json");
  const state = "x".repeat(100_000);
  assertEquals(file.save(state), undefined);
  assertEquals([file.find(), file.findText()], [state, `"${state}"`]);
  file.saveText("{");
  assertEquals(file.find(), undefined);
  assertThrows(() => file.parse(), SyntaxError);
  assertEquals(file.remove(), undefined);
  assertEquals([file.exists(), file.find(), file.findText()], [false, undefined, undefined]);
});

Deno.test("only the server's user can read a private state file", POSIX_ONLY, async () => {
  await using temp = await makeDataDir();
  const file = stateFile(diskFiles, temp.path, "key_uses.json");
  await file.save([]);
  assertEquals(Deno.statSync(file.path).mode & 0o777, 0o600);
});
