/** Reads a copy on S3 while replication replaces a key there, as after an accident. */

import { assertEquals, assertRejects } from "@std/assert";
import { ContentCheck } from "../../../src/copies/import/source_content.ts";
import { deleteBytes } from "../../../src/copies/replication/format/reserved_objects.ts";
import { openCopyReader } from "../../../src/copies/replication/past/copy_reader.ts";
import { keepPast } from "../../../src/copies/replication/past/past_keeper.ts";
import { RemotePast } from "../../../src/copies/replication/server/remote_past.ts";
import { copyObject } from "../../../src/copies/remote/copy_object.ts";
import { openLocalBucket, readAll } from "../../support/stores/local_bucket.ts";
import { createRemoteBucket, openRemote, startZs3 } from "../../support/copies/remote_targets.ts";

Deno.test("a key that moves into the past on S3 after its lookup is still restored", async (t) => {
  await using target = await startZs3();
  await createRemoteBucket(target, "copy");
  await using local = await openLocalBucket();
  const { store, bucket } = local;
  using root = openRemote(target, "copy");
  using remote = openRemote(target, `copy/${bucket}`, { sharesWith: root });
  const info = await store.findBucket(bucket);
  const writer = new RemotePast(root, remote, info);

  async function restore(change: string, moment: string, selection: string): Promise<string> {
    const key = `${change}, ${moment}, ${selection}`;
    const { modifiedMs } = await local.put(key, "content");
    await copyObject(store, { bucket, key }, remote);
    const reach = async (point: string) => {
      if (point !== moment) return;
      const next = change === "replaced" ? await local.put(key, "later content") : undefined;
      const nowMs = Date.now() + 1;
      const usage = { objects: 0, bytes: 0 };
      const keeping = { keepMs: 60_000, nowMs, changesMs: [nowMs], usage };
      if (change !== "lost") await keepPast(writer, { key, next, isDestructive: true }, keeping);
      await (next ? copyObject(store, { bucket, key }, remote) : deleteBytes(remote, key));
    };
    const storage = new RemotePast(root, remote, info);
    storage.findKey = (key) => writer.findKey(key).finally(() => reach("after the lookup"));
    const found = await (await openCopyReader(storage, true)).openKey(key);
    const state = selection === "versions"
      ? (await found.listVersions(Infinity)).versions[0]
      : await found.at(selection === "latest" ? Infinity : modifiedMs);
    using object = await state.open();
    await reach("before the download");
    return `${await readAll(new ContentCheck(object).transfer())}`;
  }

  for (const moment of ["after the lookup", "before the download"]) {
    for (const selection of ["earlier", "latest", "versions"]) {
      await t.step(`${moment}, ${selection}`, async () => {
        assertEquals(await restore("deleted", moment, selection), "content");
        assertEquals(await restore("replaced", moment, selection), "content");
        await assertRejects(() => restore("lost", moment, selection));
      });
    }
  }
});
