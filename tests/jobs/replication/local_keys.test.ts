/** Tests the listing that spares the lookups of a target's keys. */

import { assertEquals } from "@std/assert";
import { withoutListed } from "../../../src/jobs/replication/format/local_keys.ts";
import { openTemporaryStore } from "../../support/temporary_store.ts";

Deno.test("a listing dismisses existing keys in any order, but no key without a file", async () => {
  let folder = "";
  await using temporary = await openTemporaryStore((dataDir) => {
    Deno.mkdirSync(folder = `${dataDir}/photos`);
    for (const key of "abcde") Deno.writeTextFileSync(`${folder}/${key}`, key);
    return {};
  });
  const remaining = (...keys: string[]) => withoutListed(temporary.store, "photos", "", keys);
  // The first key only marks the start of the listing.
  assertEquals(await remaining("e", "bb", "c", "a", "", "b"), ["bb", "a", ""]);
  Deno.removeSync(`${folder}/c`);
  assertEquals(await remaining("a", "b", "c", "d", "e"), ["a", "c"]);
  assertEquals(await remaining(), []);
});
