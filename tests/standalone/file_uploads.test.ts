/** Tests the aspects of uploads that are specific to the FileStore. */

import { assert, assertEquals } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import {
  assertCode,
  BUCKET,
  createBucket,
  createUpload,
  nextTurn,
  pattern,
  put,
  putPart,
  targetOf,
} from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("completing an upload while its bucket is recreated rolls back no other writes", async () => {
  await using temp = await TempDir.make();
  let meanwhile = () => Promise.resolve();
  let undone = 0;
  await using store = await openFileStore({
    dataDir: temp.path,
    durability: "strict",
    files: {
      ...diskFiles,
      sync: async (path) => {
        if (path.startsWith(`${temp.path}/.tmp/`)) await meanwhile();
        await diskFiles.sync(path);
      },
    },
    openDatabase: (path) => {
      const database = openDatabase(path);
      return {
        exec: (sql) => {
          if (sql === "ROLLBACK") undone++; // A rollback fails the whole group.
          database.exec(sql);
        },
        prepare: (sql) => database.prepare(sql),
        close: () => database.close(),
      };
    },
  });
  await createBucket(store, BUCKET);
  const upload = await createUpload(store, "a");
  const { etag } = await putPart(store, upload, 1, pattern(100_000));
  meanwhile = async () => {
    await store.deleteBucket(BUCKET);
    await createBucket(store, BUCKET);
  };
  const completion = store.completeUpload({ ...targetOf(upload), parts: [{ number: 1, etag }] });
  await assertCode(completion, "NoSuchUpload");
  assertEquals(undone, 0);
});

Deno.test("an upload whose data is always ready lets the event loop run", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  async function* body(): AsyncGenerator<Uint8Array> {
    yield pattern(70_000); // This starts the spool, but does not fill its write buffer.
    let hasTurned = false;
    const turning = nextTurn().then(() => hasTurned = true);
    for (let chunks = 0; chunks < 1000 && !hasTurned; chunks++) {
      for (const endMs = performance.now() + 1; performance.now() < endMs;);
      yield new Uint8Array(1);
    }
    assert(hasTurned);
    await turning;
  }
  await put(store, "key", body());
});
