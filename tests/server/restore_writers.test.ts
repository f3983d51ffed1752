/** Runs the presets with real writers, and with a second store as the copy. */

import { assertEquals, assertMatch } from "@std/assert";
import { indexReplaced } from "../../src/copies/import/replaced_objects.ts";
import { ObjectProblem } from "../../src/copies/import/source_content.ts";
import { openMirrorPast } from "../../src/copies/replication/mirror/mirror_past.ts";
import { Restore } from "../../src/copies/restore/restore.ts";
import { restorePath } from "../../src/copies/restore/restore_path.ts";
import { Sources } from "../../src/copies/restore/sources/sources.ts";
import { plainWriter } from "../../src/copies/restore/writers/plain_writer.ts";
import { StoreWriter } from "../../src/copies/restore/writers/store_writer.ts";
import { destinationOf } from "../../src/server/recovery/destination.ts";
import { placePlainFile } from "../../src/server/recovery/plain_files.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { openLocalBucket } from "../support/stores/local_bucket.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { TempDir } from "../support/temp_dir.ts";

const bucket = "photos";
const [GOOD, BAD] = ["good", "bad"].map((text) => text.padEnd(100_000));

async function openWorld() {
  const stack = new AsyncDisposableStack();
  const copy = stack.use(await openLocalBucket());
  const local = stack.use(await openLocalBucket());
  const { modifiedMs: atMs } = await copy.put("a", GOOD, { acl: "public-read" });
  const { store, dataDir } = local;
  const { files, preserve: save } = destinationOf(store, dataDir);
  const saved = [];
  const preserve = async (...change) =>
    void saved.push(Deno.readTextFileSync(await save(...change)));
  const inPlace = new StoreWriter({
    store,
    files,
    preserve,
    bucket: await store.findBucket(bucket),
  });
  const open = async () => ({
    ...await openMirrorPast(copy.store, copy.dataDir, bucket, Infinity),
    reachMs: 0,
  });
  const path = `${dataDir}/${bucket}/a`;
  return {
    ...local,
    atMs,
    path,
    saved,
    inPlace,
    read: () => Deno.readTextFileSync(path),
    write(text: string, mtimeMs: number) {
      Deno.mkdirSync(`${dataDir}/${bucket}`, { recursive: true });
      Deno.writeTextFileSync(path, text);
      Deno.utimeSync(path, new Date(mtimeMs), new Date(mtimeMs));
    },
    async restore({ writer = inPlace, unsent, store, absent, ...options } = {}) {
      const request = { bucket, path: "", isDryRun: false, ...options };
      await using sources = new Sources(
        ["near", "far"].map((url) => ({ url, open, unsent })),
        request,
      );
      // This copy has no past that could prove an absence.
      const taskOf = sources.taskOf.bind(sources);
      sources.taskOf = (listed, policy) =>
        listed.key === absent
          ? { key: absent, policy, offers: [{ kind: "absent" }] }
          : taskOf(listed, policy);
      return await restorePath({ request, sources, writer, store }).finally(() =>
        local.store.index.tree.flush()
      );
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("only a restore with a time replaces a file, and it revives no revoked ACL", async () => {
  await using it = await openWorld();
  await it.put("a", BAD);
  assertEquals([(await it.restore()).newer, it.read()], [1, BAD]);
  assertEquals([(await it.restore({ atMs: it.atMs })).replaced, it.read(), it.saved], [1, GOOD, [
    BAD,
  ]]);
  assertEquals((await it.store.head({ bucket, key: "a" })).meta.acl, "private");
});

Deno.test("a restore reads the local bytes, and a repair keeps the file's date", async () => {
  await using it = await openWorld();
  it.write(GOOD, 1.55e12);
  assertEquals((await it.restore()).unchanged, 1);
  await flipByte(it.path, 9);
  const { replaced, newer, account } = await it.restore();
  assertEquals([replaced, newer, account.items, it.saved.length], [1, 0, [], 1]);
  assertEquals([it.read(), +Deno.statSync(it.path).mtime], [GOOD, 1.55e12]);
  assertEquals((await it.store.verify({ bucket, key: "a" })).modifiedMs, 1.55e12);
});

Deno.test("--to refuses another file of equal size", async () => {
  await using it = await openWorld();
  const writer = plainWriter({
    placeFile: (file) => placePlainFile(`${it.dataDir}/${bucket}`, file),
  });
  for (const [text, failed] of [[BAD, 1], [GOOD, 0]]) {
    it.write(text, it.atMs);
    const { account, unchanged } = await it.restore({ writer, isDownload: true });
    assertEquals([account.failed, unchanged, it.read()], [failed, 1 - failed, text]);
  }
});

Deno.test("no source replaces a write that the restore has not seen", async () => {
  await using it = await openWorld();
  await it.put("a", BAD);
  let edits = 0;
  const edit = () => edits++ === 0 && it.put("a", "a later edit");
  const writer = { inspect: (...query) => it.inPlace.inspect(...query).finally(edit) };
  const { account } = await it.restore({ writer, atMs: it.atMs });
  assertMatch(account.items[0].reason, /changed during/);
  assertEquals([account.failed, it.read()], [1, "a later edit"]);
});

Deno.test("a copy with an overflowed queue replaces only what changed after the time", async () => {
  await using it = await openWorld();
  for (const [offsetMs, expected, doubts] of [[-5000, BAD, 2], [5000, GOOD, 1]]) {
    it.write(BAD + " ".repeat(2 - doubts), it.atMs + offsetMs);
    const { account } = await it.restore({
      atMs: it.atMs,
      unsent: { keys: new Map(), hasOthers: true },
    });
    assertEquals([it.read(), account.notVerified], [expected, doubts]);
  }
});

Deno.test("a folder that may not be written fails only its own files", async () => {
  await using it = await openWorld();
  const requireWritable = () => {
    throw new ObjectProblem("not writable");
  };
  const { store } = it;
  const writer = new StoreWriter({
    store,
    requireWritable,
    bucket: await store.findBucket(bucket),
  });
  const { account } = await it.restore({ writer });
  assertEquals(account.items.map(({ reason }) => reason), ["not writable"]);
  assertEquals(await store.index.find({ bucket, key: "a" }), undefined);
});

Deno.test("a restore accepts a served folder that is writable but belongs to another user", {
  ignore: Deno.uid() !== 0,
}, async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const path = `${temp.path}/folder`;
  for (const folder of [dataDir, path]) Deno.mkdirSync(folder);
  Deno.chownSync(path, 65534, Deno.gid());
  Deno.chmodSync(path, 0o775);
  const folders = new Map([[bucket, { path, isReadOnly: false }]]);
  await using store = await openFileStore({ dataDir, folders });
  const { requireWritable } = destinationOf(store, dataDir);
  assertEquals(await requireWritable({ bucket, key: "new/a" }), undefined);
});

Deno.test("a removal saves the content first", async () => {
  await using it = await openWorld();
  await it.put("a", BAD);
  const task = { key: "a", policy: { removes: true }, offers: [{ kind: "absent" }] };
  await new Restore({ bucket }).run(it.inPlace, [task], (task) => [task]);
  assertEquals([await it.store.index.find({ bucket, key: "a" }), it.saved], [undefined, [BAD]]);
});

Deno.test("content that a later restore has saved can be found by its key", async () => {
  await using it = await openWorld();
  assertEquals(indexReplaced(it.dataDir, 0)(`${bucket}/a`), undefined);
  await it.put("a", BAD);
  await it.restore({ atMs: it.atMs });
  assertEquals(Deno.readTextFileSync(indexReplaced(it.dataDir, 0)(`${bucket}/a`)), BAD);
  assertEquals(indexReplaced(it.dataDir, Date.now() + 1)(`${bucket}/a`), undefined);
});

Deno.test("the plan counts what it must save on the system disk", async () => {
  await using it = await openWorld();
  await it.put("a", BAD);
  const { space } = await it.restore({ atMs: it.atMs, isDryRun: true });
  assertEquals([it.read(), space], [BAD, { addedBytes: 0, savedBytes: 1e5, largestBytes: 1e5 }]);
});

Deno.test("a restore removes last, and spares what was written after its plan", async () => {
  await using it = await openWorld();
  await it.put("0", BAD);
  const applied = [];
  const inspect = async (wanted, task) => {
    const place = await it.inPlace.inspect(wanted, task);
    const apply = async (...change) => {
      if (task.key === "0") {
        applied.push("removal");
        await it.put("0", "a later edit");
      }
      await place.apply(...change);
      applied.push(task.key);
    };
    return { ...place, apply };
  };
  const { account } = await it.restore({
    writer: { inspect },
    store: it.store,
    absent: "0",
    atMs: it.atMs,
    removes: true,
  });
  assertEquals(applied, ["a", "removal"], JSON.stringify(account));
  assertEquals(Deno.readTextFileSync(`${it.dataDir}/${bucket}/0`), "a later edit");
});
