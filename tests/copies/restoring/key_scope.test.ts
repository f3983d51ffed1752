import { assert, assertEquals } from "@std/assert";
import { KeyScope } from "../../../src/copies/replication/past/key_scope.ts";

const KEYS = Array.from({ length: 100_000 }, (_, n) => `big${n % 10}/${n}`)
  .concat("a", "big3", "big30", "small/1", "z").sort();

for (const seeks of [true, false]) {
  Deno.test(`a folder is complete on a server that ${seeks ? "can" : "cannot"} seek`, async () => {
    const keys = seeks ? KEYS : KEYS.filter((key) => key.length < 9);
    const scope = new KeyScope("", false);
    let read = 0;
    const names = await Array.fromAsync(scope.scan(async function* (after = "") {
      for (const key of keys.filter((key) => !seeks || key > after)) {
        read++;
        yield key;
      }
    }));
    const shown = new Set([...names.filter((key) => scope.admits(key)), ...scope.skipped]);
    assertEquals([...shown].filter((key) => !key.includes("/")), ["a", "big3", "big30", "z"]);
    assertEquals(shown.size, 15);
    assert(!seeks || read < 700, `${read} names were read`);
  });
}
