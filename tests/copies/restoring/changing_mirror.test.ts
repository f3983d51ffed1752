/** Reads a mirror while replication deletes a key from it, as a restore after an accident does. */

import { assertEquals, fail } from "@std/assert";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MirrorPast } from "../../../src/copies/replication/mirror/mirror_past.ts";
import { openCopyReader } from "../../../src/copies/replication/past/copy_reader.ts";
import { keepPast } from "../../../src/copies/replication/past/past_keeper.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";

for (const moment of ["before the listing of keys", "before its lookup", "before it is opened"]) {
  Deno.test(`a key that leaves the mirror ${moment} is still restored`, async () => {
    for (const isLatest of [false, true]) {
      await using mirror = await openLocalBucket();
      const { store, bucket, dataDir } = mirror;
      const { modifiedMs } = await mirror.put("a", "content");
      const files = diskFiles;
      const storage = new MirrorPast({ store, files }, dataDir, await store.findBucket(bucket));
      const reach = async (point: string) => {
        if (point !== moment) return;
        const nowMs = modifiedMs + 1;
        const usage = { objects: 0, bytes: 0 };
        const keeping = { keepMs: 60_000, nowMs, changesMs: [nowMs], isLost: true, usage };
        await keepPast(storage, { key: "a", next: undefined, isDestructive: true }, keeping);
        await store.delete({ bucket, key: "a" });
      };
      const listKeys = storage.listKeys.bind(storage);
      storage.listKeys = async function* (prefix) {
        await reach("before the listing of keys");
        yield* listKeys(prefix);
      };
      const contents = [];
      for await (const { at } of (await openCopyReader(storage, true)).listKeys("", fail)) {
        await reach("before its lookup");
        const state = await at(isLatest ? Infinity : modifiedMs);
        await reach("before it is opened");
        using object = await state.open();
        contents.push(await new Response(object.body()).text());
      }
      assertEquals(contents, ["content"]);
    }
  });
}
