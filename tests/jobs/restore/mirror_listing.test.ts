import { readdirSync } from "node:fs";
import { assertEquals } from "@std/assert";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MirrorPast } from "../../../src/jobs/replication/mirror/mirror_past.ts";
import { encodeDocument } from "../../../src/jobs/replication/format/reserved_objects.ts";
import { openCopyReader } from "../../../src/jobs/replication/past/copy_reader.ts";
import { pastNameOf, witnessNameOf } from "../../../src/jobs/replication/past/key_past.ts";
import { KeyScope } from "../../../src/jobs/replication/past/key_scope.ts";
import { TempDir } from "../../support/temp_dir.ts";

// In hexadecimal, "\u00b2\u{1f600}" and "b\u{1f600}" have a "2f" that is no slash.
const KEYS = ["a", "a/", "a/b\u{1f600}", "a/\u00b2\u{1f600}", "a//c", `a/${"x".repeat(120)}`];
const BIG = Array.from({ length: 50 }, (_, n) => `a/big/${n}`);

Deno.test("a mirror lists a folder without reading the names of other records", async () => {
  await using temp = await TempDir.make();
  let read = 0;
  const files = {
    ...diskFiles,
    sync: () => Promise.resolve(),
    async *readDirectory(path: string) {
      for await (const entry of diskFiles.readDirectory(path)) yield (read++, entry);
    },
  };
  const storage = new MirrorPast({ files }, temp.path, { name: "photos", createdMs: 1 });
  const { origin } = storage;
  const witnesses = [...KEYS, ...BIG].map((key) => witnessNameOf({ key, witness: 1 }));
  for (const name of witnesses) await storage.write(name, new Uint8Array());
  for (const key of [...KEYS, ...BIG]) {
    await storage.write(pastNameOf(key), encodeDocument({ origin, key }));
  }
  const open = async (witnessedMs: number) => {
    await storage.write("folders", encodeDocument({ origin, sinceMs: 1, keepMs: 1, witnessedMs }));
    return await openCopyReader(storage, true);
  };
  const scan = async (reader, prefix: string, isRecursive = false) => {
    const scope = new KeyScope(prefix, isRecursive);
    read = 0;
    return [...await Array.fromAsync(reader.scanRecorded(scope)), ...scope.skipped].sort();
  };
  const level = [...KEYS.slice(1).map((key) => key.replace("//c", "//")), "a/big/"].sort();
  const reader = await open(0);
  assertEquals([await scan(reader, ""), read], [["a", "a/"], 2]);
  assertEquals([await scan(reader, "a/"), read], [level, level.length]);
  assertEquals(await scan(reader, "", true), [...KEYS, ...BIG].sort());
  // The records of release 0.5.0 have no witnesses.
  const upgraded = await open(Date.now() + 60_000);
  for (const name of witnesses) await storage.delete(name);
  assertEquals(await scan(upgraded, "a/"), level);
  assertEquals(readdirSync(`${storage.path}witnesses`), []);
});
