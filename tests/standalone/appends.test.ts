/** Tests what an append does to an object's file, what it costs, and what a crash leaves of it. */

import { cpSync, existsSync, readdirSync } from "node:fs";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { systemClock, systemRandom } from "../../src/base/async/clock.ts";
import { diskFiles, type Files, type OpenFile } from "../../src/base/disk/files.ts";
import { checksumOf } from "../../src/base/hashes/checksum.ts";
import { CatalogView } from "../../src/standalone/catalog/catalog_view.ts";
import { type FileStoreOptions, openFileStore } from "../../src/standalone/file_store.ts";
import { openFileTree } from "../../src/standalone/files/file_tree.ts";
import { StoreCheck } from "../../src/standalone/maintenance/store_check.ts";
import { openStoreSnapshot } from "../../src/standalone/store_snapshot.ts";
import { ObjectDamaged } from "../../src/store/damaged_objects.ts";
import { encodeTrailer } from "../../src/store/encryption/trailer.ts";
import {
  assertBytes,
  at,
  BUCKET,
  bytesOf,
  createBucket,
  createUpload,
  joined,
  md5Of,
  MiB,
  pattern,
  put,
  putPart,
  readBytes,
  readText,
} from "../contract/object_store/support.ts";
import { DurableView } from "../support/disks/durable_view.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { POSIX_ONLY } from "../support/platform.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { append } from "../support/stores/append.ts";
import { TempDir } from "../support/temp_dir.ts";

const KEY = "logs/app.log";
const PATH = `${BUCKET}/${KEY}`;
const BYTES = pattern(3 * MiB);

/** Observes the calls on the object's file, and lets them fail. */
class WatchedDisk {
  bytesRead = 0;
  fileSyncs = 0;
  isWritable = true;
  /** Runs in place of the next fsync of the file. */
  nextSync: (() => void) | undefined;

  readonly files: Files = {
    ...diskFiles,
    open: (path, toWrite) => {
      const file = diskFiles.open(path, toWrite);
      return file && path.endsWith(PATH) ? this.#watch(file) : file;
    },
    sync: async (path) => {
      if (!path.endsWith(PATH)) return await diskFiles.sync(path);
      this.fileSyncs++;
      const { nextSync } = this;
      this.nextSync = undefined;
      nextSync?.();
    },
  };

  #watch(file: OpenFile): OpenFile {
    const [read, readSync, write, writeSync] = ["read", "readSync", "write", "writeSync"]
      .map((name) => file[name].bind(file));
    const count = (bytes: number) => (this.bytesRead += bytes, bytes);
    const requireSpace = () => assert(this.isWritable, "No space left on device");
    return Object.assign(file, {
      read: async (buffer) => count(await read(buffer)),
      readSync: (buffer) => count(readSync(buffer)),
      write: async (bytes) => (requireSpace(), await write(bytes)),
      writeSync: (bytes) => (requireSpace(), writeSync(bytes)),
    });
  }
}

async function openWorld(options: Partial<FileStoreOptions> = {}) {
  const stack = new AsyncDisposableStack();
  const root = stack.use(await TempDir.make()).path;
  const dataDir = `${root}/data`;
  Deno.mkdirSync(dataDir);
  const disk = new WatchedDisk();
  const { files } = disk;
  const store = stack.use(
    await openFileStore({ dataDir, durability: "strict", files, ...options }),
  );
  await createBucket(store, BUCKET);
  /** Returns a directory with the state that `kill -9` would leave now. */
  const crash = (): string => {
    const copy = `${root}/${crypto.randomUUID()}`;
    cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
    return copy;
  };
  /** Stores the first bytes of BYTES as a client would, with a CRC. */
  const upload = (size: number) => {
    const bytes = BYTES.subarray(0, size);
    const checksum = { algorithm: "CRC32", value: checksumOf("CRC32", bytes), type: "FULL_OBJECT" };
    return put(store, KEY, bytes, { sizeHint: size, meta: { checksum, user: { a: "b" } } });
  };
  const grow = (from: number, to: number) => append(store, KEY, from, BYTES.subarray(from, to));
  const path = `${dataDir}/${PATH}`;
  return Object.assign(stack, { root, dataDir, path, disk, store, crash, upload, grow });
}

function reopen(dataDir: string) {
  return openFileStore({ dataDir, durability: "relaxed" });
}

/** Asserts that a check in another process would verify the only object. */
async function assertChecked(dataDir: string): Promise<void> {
  using catalog = CatalogView.open(`${dataDir}/.index/catalog.db`);
  const files = diskFiles;
  const tree = openFileTree({
    dataDir,
    files,
    isShared: true,
    clock: systemClock,
    random: systemRandom,
  });
  const findings: unknown[] = [];
  const watch = {
    progress() {},
    passed() {},
    pace: () => Promise.resolve(),
    verified: () => findings.push("verified"),
    skipped: (what) => findings.push(what),
    problem: (problem) => findings.push(problem),
  };
  await new StoreCheck({ catalog, tree, files }, watch).run(undefined);
  assertEquals(findings, ["verified"]);
}

Deno.test("the same file grows, and its hashes and sums follow across every boundary", async () => {
  await using world = await openWorld();
  const { store, path, disk } = world;
  await world.upload(1);
  const { ino } = Deno.statSync(path);
  let size = 1;
  for (const end of [63, 64, 65, 20_000, 65_535, 65_536, 65_537, 131_072, 400_000, 400_001]) {
    const info = await world.grow(size, size = end);
    const bytes = BYTES.subarray(0, size);
    assertEquals([info.size, info.etag, info.meta.user], [size, `${md5Of(bytes)}-1`, { a: "b" }]);
    assertEquals(info.meta.checksum?.value, checksumOf("CRC32", bytes));
    assertBytes(Deno.readFileSync(path), bytes);
    assertBytes(await readBytes(store, at(KEY)), bytes);
    assertEquals(Deno.statSync(path).ino, ino);
  }
  // A range needs only its own pieces, so the sums are complete.
  disk.bytesRead = 0;
  await readBytes(store, at(KEY), { start: 70_000, end: 70_010 });
  await readBytes(store, at(KEY), { start: 400_000, end: 400_000 });
  assert(disk.bytesRead <= 2 * 65_536, `${disk.bytesRead} bytes were read`);
  await store.index.tree.flush();
  assertEquals((await store.index.sums.bytesWithoutSums.latest())?.value, 0);
  await assertChecked(world.dataDir);
});

Deno.test("the sums of a large log continue across runs, a sweep and a rename", async () => {
  await using world = await openWorld({ durability: "relaxed" });
  const { store, disk } = world;
  for (let count = 0; count < 3; count++) await append(store, "old", count * BYTES.length, BYTES);
  await store.rename({ bucket: BUCKET, from: "old", to: "log", admit: () => Promise.resolve() });
  await store.rename({ bucket: BUCKET, from: "log", to: KEY, admit: () => Promise.resolve() });
  await store.index.sums.run();
  await store.index.sums.run();
  disk.bytesRead = 0;
  await append(store, KEY, 9 * MiB, "end");
  for (const start of [0, 8 * MiB - 1, 8 * MiB, 9 * MiB - 1]) {
    const expected = BYTES.subarray(start % BYTES.length).subarray(0, 1);
    assertBytes(await readBytes(store, at(KEY), { start, end: start }), expected);
  }
  assert(disk.bytesRead < 300_000, `${disk.bytesRead} bytes were read`);
});

Deno.test("lost sums are learned again with one read", async () => {
  await using world = await openWorld();
  const { store, disk } = world;
  await world.upload(200_000);
  await world.grow(200_000, 300_000);
  Deno.removeSync(`${world.dataDir}/.index/sums.db`);
  await world.grow(300_000, 400_000);
  disk.bytesRead = 0;
  await world.grow(400_000, 500_000);
  assertBytes(await readBytes(store, at(KEY), { start: 0, end: 9 }), BYTES.subarray(0, 10));
  assert(disk.bytesRead < 70_000, `${disk.bytesRead} bytes were read`);
});

Deno.test("an append to a large upload does not read it, also after a restart", async () => {
  await using world = await openWorld();
  await world.upload(2 * MiB + 13);
  await world.store.index.tree.flush();
  const { files } = world.disk;
  await using store = await openFileStore({ dataDir: world.crash(), durability: "strict", files });
  const { etag } = await append(store, KEY, 2 * MiB + 13, BYTES.subarray(2 * MiB + 13));
  assertEquals(etag, `${md5Of(BYTES)}-1`);
  assert(world.disk.bytesRead < 1000, `${world.disk.bytesRead} bytes were read`);
  assertBytes(await readBytes(store, at(KEY)), BYTES);
});

Deno.test("a multipart object and a file that was added by hand are read only once", async () => {
  await using world = await openWorld();
  const { store, disk } = world;
  const head = BYTES.subarray(0, 200_000);
  const makers = [async () => {
    const upload = await createUpload(store, KEY);
    await store.completeUpload({ ...upload, parts: [await putPart(store, upload, 1, head)] });
  }, () => Deno.writeFile(world.path, head)];
  for (const make of makers) {
    await make();
    await world.grow(200_000, 200_010);
    disk.bytesRead = 0;
    const info = await world.grow(200_010, 200_020);
    assert(disk.bytesRead < 1000, `${disk.bytesRead} bytes were read`);
    const bytes = BYTES.subarray(0, 200_020);
    assertEquals([info.etag, info.partCount], [`${md5Of(bytes)}-1`, undefined]);
    assertEquals(info.meta.checksum?.value, checksumOf("CRC64NVME", bytes));
    await store.index.tree.flush();
  }
});

Deno.test("small appends share the fsync of their file", async () => {
  await using world = await openWorld();
  await world.upload(0);
  for (let count = 0; count < 100; count++) await world.grow(1024 * count, 1024 * (count + 1));
  assert(world.disk.fileSyncs <= 20, `${world.disk.fileSyncs} fsyncs`);
});

Deno.test("an entry is superseded only when its bytes are durable", async () => {
  await using world = await openWorld();
  const { disk, store } = world;
  await world.upload(10);
  await world.grow(10, 20);
  disk.fileSyncs = 0;
  await world.grow(20, 100_000);
  assertEquals(disk.fileSyncs, 1);
  // The fsync of a large append overlaps with the next upload.
  await append(
    store,
    KEY,
    100_000,
    async function* () {
      assertEquals(disk.fileSyncs, 2);
      yield BYTES;
    }(),
  );
});

Deno.test("another program's file is durable when an append to it is acknowledged", async () => {
  await using view = await DurableView.make(BUCKET);
  await using store = await openFileStore({ dataDir: view.path, durability: "strict" });
  const path = `${view.path}/${PATH}`;
  Deno.mkdirSync(`${view.path}/${BUCKET}/logs`);
  Deno.writeTextFileSync(path, "by hand");
  await append(store, KEY, 7, "more");
  assert(view.synced.includes(path) && view.hasDurableName(path));
});

Deno.test("a backup's copy of an unsettled append is durable", async () => {
  await using world = await openWorld();
  await world.upload(10);
  await world.grow(10, 20);
  const dataDir = world.crash();
  await using view = await DurableView.make();
  await runInProcess(["backup", `--data-dir=${dataDir}`, `--to=${view.path}/backup`]);
  view.assertDurable(`${view.path}/backup/${PATH}`);
});

Deno.test("an open read keeps its length", async () => {
  await using world = await openWorld();
  await world.upload(100_000);
  await world.grow(100_000, 150_000);
  using object = await world.store.open(at(KEY));
  await world.grow(150_000, 300_000);
  assertBytes(await bytesOf(object), BYTES.subarray(0, 150_000));
});

Deno.test("exactly one racing writer wins, and readers see whole lengths", async () => {
  await using world = await openWorld();
  const { store } = world;
  let content = new Uint8Array();
  for (const [round, size] of [10, 70_000, 10, 10, 70_000].entries()) {
    const tails = [1, 2, 3].map((seed) => pattern(size, 10 * round + seed));
    const writing = Promise.allSettled(tails.map((it) => append(store, KEY, content.length, it)));
    const lengths = new Set();
    for (let count = 0; round > 0 && count < 10; count++) {
      lengths.add((await readBytes(store, at(KEY))).length - content.length);
    }
    const results = await writing;
    const codes = results.map((it) => it.reason?.code ?? "won");
    assertEquals(codes.toSorted(), ["InvalidWriteOffset", "InvalidWriteOffset", "won"]);
    assert(lengths.isSubsetOf(new Set([0, size])));
    content = joined([content, tails[codes.indexOf("won")]]);
    assertBytes(await readBytes(store, at(KEY)), content);
  }
  await store.index.tree.flush();
});

Deno.test("an append extends the object of the same size that has replaced its base", async () => {
  await using world = await openWorld();
  const { store } = world;
  for (const tail of [pattern(5), pattern(70_000)]) {
    await put(store, KEY, "first");
    const { etag } = await append(
      store,
      KEY,
      5,
      async function* () {
        await put(store, KEY, "other");
        yield tail;
      }(),
    );
    const expected = joined([new TextEncoder().encode("other"), tail]);
    assertEquals(etag, `${md5Of(expected)}-1`);
    assertBytes(await readBytes(store, at(KEY)), expected);
  }
});

Deno.test("another hard link to the file does not grow", POSIX_ONLY, async () => {
  await using world = await openWorld();
  await world.upload(100_000);
  Deno.linkSync(world.path, `${world.root}/snapshot`);
  await world.grow(100_000, 200_000);
  await world.grow(200_000, 200_010);
  assertBytes(Deno.readFileSync(`${world.root}/snapshot`), BYTES.subarray(0, 100_000));
  assertBytes(await readBytes(world.store, at(KEY)), BYTES.subarray(0, 200_010));
});

Deno.test("an appended object becomes a noncurrent version", async () => {
  await using world = await openWorld();
  await world.upload(100_000);
  await world.grow(100_000, 100_010);
  await world.store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(world.store, KEY, "newer");
  const older = await readBytes(world.store, { ...at(KEY), versionId: "null" });
  assertBytes(older, BYTES.subarray(0, 100_010));
});

Deno.test("an append does not hide damage", async () => {
  for (const size of [1000, 200_000, 2 * MiB]) {
    await using world = await openWorld();
    await world.upload(size);
    await flipByte(world.path, 5);
    await world.grow(size, size + 10).catch((error) => assert(error instanceof ObjectDamaged));
    await assertRejects(() => readBytes(world.store, at(KEY)), ObjectDamaged);
  }
});

Deno.test("appends cannot assemble the trailer of an encrypted file", async () => {
  await using world = await openWorld();
  const key = { kind: "AES256", keyId: "a", wrappedKey: "b" } as const;
  const trailer = encodeTrailer(key, { number: 1, size: 0 });
  await assertRejects(() => append(world.store, KEY, 0, trailer), Error, "encrypted file");
  await append(world.store, KEY, 0, trailer.subarray(0, 200));
  const rest = trailer.subarray(200);
  await assertRejects(() => append(world.store, KEY, 200, rest), Error, "encrypted file");
});

Deno.test("a served folder and a symbolic link refuse appends", POSIX_ONLY, async () => {
  await using photos = await TempDir.make();
  const folders = new Map([["photos", { path: photos.path, isReadOnly: false }]]);
  await using world = await openWorld({ folders });
  const request = { ...at("a", "photos"), offset: 0 };
  await assertRejects(() => world.store.append(request), Error, "in a served folder");
  await world.upload(5);
  Deno.symlinkSync("app.log", `${world.path}.link`);
  await assertRejects(() => append(world.store, `${KEY}.link`, 5, "x"), Error, "symbolic link");
});

for (const size of [300, 200_000]) {
  const tails = size < 1000 ? [size / 3, 2 * size / 3, size] : [size];
  const expected = BYTES.subarray(0, 100_000 + size);

  /** Leaves acknowledged appends in the journal. */
  const openAppended = async () => {
    const world = await openWorld();
    await world.upload(100_000);
    await world.store.index.tree.flush();
    let end = 100_000;
    for (const tail of tails) await world.grow(end, end = 100_000 + tail);
    return world;
  };

  const POWER_CUTS = {
    "none of": (path: string) => Deno.truncateSync(path, 100_000),
    "half of": (path: string) => Deno.truncateSync(path, 100_000 + size / 2),
    "zeros in place of": (path: string) => {
      Deno.truncateSync(path, 100_000);
      Deno.truncateSync(path, 100_000 + size);
    },
  };
  for (const [name, cut] of Object.entries(POWER_CUTS)) {
    Deno.test(`check, backup, import and a start complete a file with ${name} ${size} new bytes`, async () => {
      await using world = await openAppended();
      const dataDir = world.crash();
      cut(`${dataDir}/${PATH}`);
      await assertChecked(dataDir);
      const to = `${world.root}/backup`;
      const { code, output } = await runInProcess([
        "backup",
        `--data-dir=${dataDir}`,
        `--to=${to}`,
      ]);
      assertEquals(code, 0, output);
      assertBytes(Deno.readFileSync(`${to}/${PATH}`), expected);
      const torn = Deno.readFileSync(`${dataDir}/${PATH}`);
      {
        await using snapshot = await openStoreSnapshot({ dataDir });
        await snapshot.store.index.tree.flush();
        using object = await snapshot.store.openStored(at(KEY));
        assertBytes(await bytesOf(object), expected);
      }
      assertBytes(Deno.readFileSync(`${dataDir}/${PATH}`), torn);
      {
        await using store = await reopen(dataDir);
        await store.index.tree.flush();
        assertBytes(await readBytes(store, at(KEY)), expected);
        assertEquals((await store.head(at(KEY))).meta.user, { a: "b" });
      }
      assertBytes(Deno.readFileSync(`${dataDir}/${PATH}`), expected);
      assertEquals(readdirSync(`${dataDir}/.tmp`), []);
    });
  }

  Deno.test(`a replay of ${size} bytes leaves a rewritten file alone, and saves them`, async () => {
    await using world = await openAppended();
    const dataDir = world.crash();
    Deno.writeTextFileSync(`${dataDir}/${PATH}`, "rotated");
    await using store = await reopen(dataDir);
    await store.index.tree.flush();
    assertEquals(await readText(store, KEY), "rotated");
    const [saved] = readdirSync(`${dataDir}/.replaced/journal`).sort();
    assertBytes(
      Deno.readFileSync(`${dataDir}/.replaced/journal/${saved}`),
      expected.slice(100_000),
    );
  });

  Deno.test(`a replay of ${size} bytes keeps other edits, which are no damage`, async () => {
    await using world = await openAppended();
    const edited = expected.with(3, expected[3] ^ 1);
    for (const content of [edited, joined([expected, pattern(9)])]) {
      const dataDir = world.crash();
      Deno.writeFileSync(`${dataDir}/${PATH}`, content);
      Deno.utimeSync(
        `${dataDir}/${PATH}`,
        new Date(),
        new Date(2 * Math.floor(Date.now() / 2) + 1),
      );
      await using store = await reopen(dataDir);
      await store.index.tree.flush();
      assertBytes(await readBytes(store, at(KEY)), content);
      assert(!existsSync(`${dataDir}/.replaced`));
    }
  });

  Deno.test(`${size} new bytes are written again after a failed fsync`, async () => {
    await using world = await openAppended();
    world.disk.nextSync = () => {
      const { mtime } = Deno.statSync(world.path);
      POWER_CUTS["zeros in place of"](world.path);
      Deno.utimeSync(world.path, mtime, mtime);
      throw new Error("Input/output error");
    };
    for (let count = 0; count < 2; count++) await world.store.index.tree.flush();
    assertEquals(world.store.index.journalLoad.entries, 0);
    assertBytes(Deno.readFileSync(world.path), expected);
  });

  Deno.test(`${size} bytes that the file cannot take yet are readable and deletable`, async () => {
    await using world = await openWorld();
    const { store } = world;
    await world.upload(100_000);
    world.disk.isWritable = false;
    await world.grow(100_000, expected.length);
    assertBytes(await readBytes(store, at(KEY)), expected);
    const range = { start: 99_990, end: 100_009 };
    assertBytes(await readBytes(store, at(KEY), range), expected.subarray(99_990, 100_010));
    const refusal = await assertRejects(() => append(store, KEY, expected.length, "more"));
    assertEquals(refusal.code, "ServiceUnavailable");
    await store.delete(at(KEY));
    await store.index.tree.flush();
    assert(!existsSync(world.path));
  });
}
