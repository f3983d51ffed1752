import { assertEquals } from "@std/assert";
import { restoreAccess } from "../../../src/base/disk/file_access.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("restoreAccess calls chmod only for a mode that differs", {
  ignore: Deno.build.os === "windows",
}, async () => {
  await using temp = await TempDir.make();
  const path = `${temp.path}/file`;
  Deno.writeTextFileSync(path, "", { mode: 0o600 });
  const modes = [];
  const setMode = (path, mode) => {
    modes.push(mode);
    diskFiles.setMode(path, mode);
  };
  for (const mode of [0o600, 0o640, 0o640]) {
    assertEquals(restoreAccess({ ...diskFiles, setMode }, path, { mode }), undefined);
  }
  assertEquals(modes, [0o640]);
});
