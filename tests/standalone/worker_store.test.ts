// Tags: slow, own-process

/**
 * Tests a worker's store together with the main thread's. Both run on one thread here, so that the
 * interleaving is deterministic.
 */

import { assertEquals, assertRejects } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { openBodyMd5 } from "../../src/base/hashes/body_md5.ts";
import { MD5_SLOTS } from "../../src/base/hashes/md5_memory.ts";
import { MainThreadNeeded } from "../../src/base/main_thread_needed.ts";
import { catalogPath } from "../../src/base/disk/data_dir.ts";
import { openDatabase } from "../../src/base/disk/database.ts";
import { removeDatabase } from "../../src/base/disk/rebuildable_database.ts";
import { sumsPath } from "../../src/standalone/files/sums/sum_table.ts";
import { readBytes } from "../contract/object_store/support.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { objectId } from "../../src/store/names.ts";
import type * as api from "../../src/store/object_store.ts";
import { Changes, openSharedContext } from "../../src/standalone/workers/shared_store.ts";
import { storeWriter } from "../../src/standalone/workers/store_writer.ts";
import { openWorkerStore } from "../../src/standalone/workers/worker_store.ts";
import { md5, patternBytes } from "../support/bytes.ts";
import { mayMount, Mount } from "../support/disks/mount.ts";
import { TempDir } from "../support/temp_dir.ts";

const SIZE = 200_000;
const BUCKET = "bkt";

interface Threads {
  readonly dataDir: string;
  readonly main: FileStore;
  readonly worker: api.ObjectStore;
}

async function withThreads(
  use: (threads: Threads) => Promise<void>,
  verifiesReads = false,
): Promise<void> {
  await using temp = await TempDir.make();
  const dataDir = temp.path;
  const changes = new Changes();
  await using main = await openFileStore({ dataDir, durability: "relaxed", changes });
  await main.createBucket(BUCKET, { owner: undefined, acl: "private" });
  const { diskNames } = main.index;
  await using worker = openWorkerStore(
    changes.share({
      dataDir,
      diskNames,
      separateBuckets: [],
      isStrict: false,
      verifiesReads,
      damaged: main.index.integrity.damaged.memory,
    }),
    storeWriter(main, main.blobs),
  );
  await use({ dataDir, main, worker });
}

function putRequest(key: string, body: api.Body): api.PutRequest {
  const finalize = () => ({ headers: {}, user: {}, tags: {}, acl: "private" } as const);
  return { bucket: BUCKET, key, sizeHint: SIZE, body, finalize };
}

async function* bytes(meanwhile?: () => Promise<void>) {
  yield new Uint8Array(SIZE / 2);
  await meanwhile?.();
  yield new Uint8Array(SIZE / 2);
}

Deno.test("a worker's snapshot is not affected by concurrent commits", async () => {
  await using temp = await TempDir.make();
  const changes = new Changes();
  await using main = await openFileStore({ dataDir: temp.path, durability: "relaxed", changes });
  const { diskNames } = main.index;
  const shared = changes.share({
    dataDir: temp.path,
    diskNames,
    isStrict: false,
    verifiesReads: false,
    damaged: main.index.integrity.damaged.memory,
  });
  const { catalog } = openSharedContext(shared);
  const writer = openDatabase(catalogPath(temp.path));
  const makeBucket = (name: string) =>
    writer.exec(`INSERT INTO buckets(name, created, acl) VALUES('${name}', 0, 'private')`);
  const names = () => catalog.read.listBuckets().map(({ name }) => name);
  makeBucket("first");
  const read = catalog.inSnapshot(() => {
    const before = names();
    makeBucket("second");
    return [before, names()];
  });
  writer.close();
  assertEquals(read, [["first"], ["first"]]);
  assertEquals(names(), ["first", "second"]);
  await catalog.close();
});

Deno.test("a worker deletes through the main thread, which checks the condition", async () => {
  await withThreads(async ({ main, worker }) => {
    const target = { bucket: BUCKET, key: "key" };
    const { etag } = await worker.put(putRequest("key", bytes()));
    const refusal = await assertRejects(() => worker.delete(target, { ifMatch: "other" }), S3Error);
    assertEquals([refusal.code, (await worker.head(target)).etag], ["PreconditionFailed", etag]);
    await worker.delete(target, { ifMatch: etag });
    for (const store of [main, worker]) {
      assertEquals((await assertRejects(() => store.head(target), S3Error)).code, "NoSuchKey");
    }
  });
});

Deno.test("a worker's upload that ends like an encrypted file is encrypted", async () => {
  await withThreads(async ({ main, worker }) => {
    const encryption = { kind: "AES256" } as const;
    await main.put({ ...putRequest("secret", bytes()), encryption });
    using stored = await main.openStored({ bucket: BUCKET, key: "secret" });
    const file = await new Response(stored.body()).bytes();
    await worker.put({ ...putRequest("key", ReadableStream.from([file])), sizeHint: file.length });
    using copy = await main.openStored({ bucket: BUCKET, key: "key" });
    assertEquals((await new Response(copy.body()).bytes()).length > file.length, true);
  });
});

Deno.test("the location of a refused part is released only once", async () => {
  await withThreads(async ({ main }) => {
    const { uploadId } = await main.createUpload({
      bucket: BUCKET,
      key: "key",
      initiator: undefined,
      checksum: undefined,
      meta: { headers: {}, user: {}, tags: {}, acl: "private" },
    });
    const upload = { bucket: BUCKET, key: "key", uploadId };
    const finalize = () => undefined;
    // Another part keeps the upload's shared file alive.
    await main.putPart({ ...upload, number: 2, sizeHint: SIZE, body: bytes(), finalize });
    const target = { ...upload, sizeHint: SIZE, part: { uploadId, number: 1 } };
    const places: string[] = [];
    const take = async () => {
      const { place } = await writer.openPlace(target);
      places.push(`${place.temp} ${place.offset}`);
    };
    const refusing: api.ObjectStore = Object.create(main, {
      putPart: {
        value: async ({ body }: api.PutPartRequest) => {
          const { blob } = await main.blobs.write(target, body);
          await main.blobs.discard(blob);
          await take();
          throw new S3Error("StorageFull");
        },
      },
    });
    const writer = storeWriter(refusing, main.blobs);
    const body = await writer.openPlace(target);
    const digest = { md5: "", size: SIZE };
    await assertRejects(
      () => writer.putPart({ ...upload, number: 1, body, digest, finalized: undefined }),
      S3Error,
    );
    await take();
    assertEquals(new Set(places).size, 2);
  });
});

Deno.test("the MD5 buffers of an ended worker are freed, and no others", async () => {
  await withThreads(async ({ main }) => {
    const target = { bucket: BUCKET, key: "key", sizeHint: SIZE };
    const body = patternBytes(SIZE);
    const ended = storeWriter(main, main.blobs);
    const alive = storeWriter(main, main.blobs);
    const ofEnded = await ended.openPlace(target);
    const ofAlive = await alive.openPlace(target);
    const open = ({ md5Memory, md5Owner }: typeof ofAlive) =>
      openBodyMd5(md5Memory, SIZE, md5Owner);
    using running = open(ofAlive);
    await running.take(body);
    // These bodies take all other slots, and some of them leave bytes that are not hashed yet.
    const abandoned = Array.from({ length: MD5_SLOTS - 1 }, () => open(ofEnded));
    for (const each of abandoned.slice(0, 3)) await each.take(body.subarray(0, 1000));
    assertEquals(open(ofAlive).ring, undefined);

    ended[Symbol.dispose]();
    for (let count = 0; count < abandoned.length;) {
      const next = open(ofAlive);
      await next.take(body.subarray(0, 100));
      assertEquals(await next.digest(), md5(body.subarray(0, 100)));
      if (next.ring === undefined) await new Promise((resolve) => setTimeout(resolve));
      else count++;
    }
    assertEquals(open(ofAlive).ring, undefined);
    assertEquals(await running.digest(), md5(body));
  });
});

function tempFiles({ dataDir }: Threads): string[] {
  return [...Deno.readDirSync(`${dataDir}/.tmp`)].map(({ name }) => name);
}

Deno.test("a file that was materialized for its successor is not materialized again", async () => {
  await using temp = await TempDir.make();
  const changes = new Changes();
  {
    await using main = await openFileStore({ dataDir: temp.path, durability: "strict", changes });
    await main.createBucket(BUCKET, { owner: undefined, acl: "private" });
    await main.updateBucket(BUCKET, { versioning: "Enabled" });
    // Each write materializes its predecessor, once that is durable, in order to archive it.
    await Promise.all(Array.from({ length: 100 }, () => main.put(putRequest("key", bytes()))));
  }
  // Everything is materialized, so the next change must mark the key as changing.
  const id = objectId(BUCKET, "key");
  assertEquals(changes.files.isChanging(id), false);
  changes.files.begin(id);
  assertEquals(changes.files.isChanging(id), true);
});

Deno.test("a body is not stored in plaintext if encryption is enabled while it arrives", async () => {
  await withThreads(async (threads) => {
    const { main, worker } = threads;
    const settings = { encryption: JSON.stringify({ standard: { kind: "AES256" } }) };
    const encrypt = () => main.updateBucket(BUCKET, { settings });
    const error = await assertRejects(
      () => worker.put(putRequest("key", bytes(encrypt))),
      S3Error,
    );
    assertEquals([error.code, tempFiles(threads)], ["SlowDown", []]);
  });
});

Deno.test({
  name: "a worker applies the reserve of the bucket's own disk",
  ignore: !(await mayMount()),
  fn: async () => {
    await withThreads(async (threads) => {
      const { dataDir, worker } = threads;
      await using _disk = await Mount.at(`${dataDir}/${BUCKET}`, [
        ...["-t", "tmpfs", "-o", "size=3m"],
        "zs3-test",
      ]);
      const MiB = 1024 * 1024;
      const put = async (key: string, size: number) => {
        const body = async function* () {
          yield new Uint8Array(size);
        };
        await worker.put({ ...putRequest(key, body()), sizeHint: size });
      };
      await put("fits", MiB);
      const error = await assertRejects(() => put("takes the rest", 1.5 * MiB), S3Error);
      assertEquals(error.code, "StorageFull");
    });
  },
});

Deno.test("a write whose condition isn't met is refused before its body is read", async () => {
  await withThreads(async ({ worker }) => {
    await worker.put(putRequest("key", bytes()));
    let isRead = false;
    const body = bytes(() => Promise.resolve(void (isRead = true)));
    const request = { ...putRequest("key", body), condition: { ifAbsent: true } };
    const error = await assertRejects(() => worker.put(request), S3Error);
    assertEquals([error.code, isRead], ["PreconditionFailed", false]);
  });
});

Deno.test({
  name: "a body that a worker receives gets the group of a setgid folder",
  ignore: Deno.uid() !== 0,
  fn: () =>
    withThreads(async ({ dataDir, worker }) => {
      const folder = `${dataDir}/${BUCKET}`;
      await Deno.chown(folder, null, 4321);
      await Deno.chmod(folder, 0o2770);
      await worker.put(putRequest("k", bytes()));
      assertEquals((await Deno.stat(`${folder}/k`)).gid, 4321);
    }),
});

Deno.test({
  name: "a worker forwards the requests for an extra disk, and for its empty mount point",
  ignore: !await mayMount(),
  fn: () =>
    withThreads(async ({ dataDir, main, worker }) => {
      await using mount = await Mount.at(`${dataDir}/${BUCKET}`, ["-t", "tmpfs", "zs3-test"]);
      await main.put(putRequest("k", bytes()));
      await assertRejects(() => worker.head({ bucket: BUCKET, key: "k" }), MainThreadNeeded);
      await mount.unmount();
      await assertRejects(() => worker.findBucket(BUCKET), MainThreadNeeded);
    }),
});

Deno.test("a worker leaves a range to the main thread until its file has sums", async () => {
  await withThreads(async ({ dataDir, main, worker }) => {
    await main.put(putRequest("key", bytes()));
    await main.index.tree.flush();
    removeDatabase(sumsPath(dataDir));
    const read = (store) => readBytes(store, { bucket: BUCKET, key: "key" }, { start: 1, end: 9 });
    await assertRejects(() => read(worker), MainThreadNeeded);
    assertEquals(await read(main), await read(worker));
  }, true);
});
