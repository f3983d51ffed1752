import { assertEquals } from "@std/assert";
import { withRemovedFolders } from "../../../src/copies/restore/removed_folders.ts";
import { Restore } from "../../../src/copies/restore/restore.ts";

const state = { fromMs: 1, mode: 0o700, content: "some", fileMode: 0o644, files: [] };
const removed = [{ ...state, fromMs: 2, content: "gone" }, { ...state, untilMs: 2 }];

Deno.test("a removed private folder gets its mode before its first file, and only then", async () => {
  const steps = [];
  const plain = {
    makeEntries: ([{ prefix, mode }]) => (steps.push(`${prefix} ${mode.toString(8)}`), []),
    inspect: (_wanted, { key }) => ({ apply: () => void steps.push(key) }),
  };
  const folders = { "a/": removed, "a/b/": removed, "unneeded/": removed, "present/": [state] };
  const writer = withRemovedFolders(plain, new Restore({ bucket: "own" }), () => folders);
  for (const key of ["a/b/1", "a/2", "present/3"]) {
    await (await writer.inspect({ kind: "object" }, { key })).apply();
  }
  assertEquals(steps, ["a/ 700", "a/b/ 700", "a/b/1", "a/2", "present/3"]);
});
