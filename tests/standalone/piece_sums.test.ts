/** Tests that piece sums are derived data, and that a file's owner gets no false alarm. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { Buffer } from "node:buffer";
import { systemTimers } from "../../src/base/async/timers.ts";
import { openDatabase } from "../../src/base/disk/database.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { removeDatabase } from "../../src/base/disk/rebuildable_database.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { PIECE_BYTES } from "../../src/standalone/files/sums/piece_sums.ts";
import { SumStore } from "../../src/standalone/files/sums/sum_store.ts";
import { sumsPath, SumTable } from "../../src/standalone/files/sums/sum_table.ts";
import { retryOnChange } from "../../src/store/blobs.ts";
import { ObjectDamaged } from "../../src/store/damaged_objects.ts";
import {
  at,
  BUCKET,
  createBucket,
  PLAIN_META,
  put,
  readBytes,
} from "../contract/object_store/support.ts";
import { md5, patternBytes } from "../support/bytes.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { SeededRandom } from "../support/seed.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const MiB = 1024 * 1024;
const BODY = patternBytes(1_500_000);
const LATE = { start: 1_000_000, end: 1_200_000 };
const unpaced = () => Promise.resolve();

/** Opens a store whose bucket is in the data directory, or with `folder` a served one. */
async function openWorld({ folder, ...options } = {}) {
  const temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  const root = folder ? `${temp.path}/folder` : `${dataDir}/${BUCKET}`;
  Deno.mkdirSync(dataDir);
  if (folder) Deno.mkdirSync(root);
  if (folder) Deno.writeTextFileSync(`${root}/other`, "other");
  const folders = new Map(folder ? [[BUCKET, { path: root, ...folder }]] : []);
  const open = () => openFileStore({ dataDir, durability: "relaxed", folders, ...options });
  const world = {
    dataDir,
    path: `${root}/key`,
    store: await open(),
    async reopen(meanwhile) {
      await world.store[Symbol.asyncDispose]();
      await meanwhile?.();
      world.store = await open();
    },
    forgetSums: () => world.reopen(() => removeDatabase(sumsPath(dataDir))),
    /** Writes the file as its owner does, long before anything else happens to it. */
    async add(bytes = BODY) {
      Deno.writeFileSync(world.path, bytes);
      Deno.utimeSync(world.path, 1e9, 1e9);
      await world.store.head(at("key"));
    },
    edit(offset, bytes) {
      using file = Deno.openSync(world.path, { write: true });
      file.seekSync(offset, Deno.SeekMode.Start);
      file.writeSync(bytes);
    },
    read: (range, key = "key") => readBytes(world.store, at(key), range),
    /** Reads the first chunk, runs `meanwhile`, and returns what arrives and the error, if any. */
    async download(meanwhile, range) {
      using object = await world.store.open(at("key"));
      const chunks = [];
      try {
        for await (const chunk of object.body(range)) {
          if (chunks.push(chunk) === 1) await meanwhile();
        }
      } catch (error) {
        return { bytes: Buffer.concat(chunks), error };
      }
      return { bytes: Buffer.concat(chunks) };
    },
    untilWithoutSums: (bytes) =>
      until(
        async () => (await world.store.index.sums.bytesWithoutSums.latest())?.value === bytes,
        `${bytes} bytes without sums`,
      ),
    assertNoAlarm: () => assertEquals(world.store.index.integrity.damaged.size, 0),
    async [Symbol.asyncDispose]() {
      await world.store[Symbol.asyncDispose]();
      await temp[Symbol.asyncDispose]();
    },
  };
  if (!folder) await createBucket(world.store, BUCKET);
  await world.store.index.tree.flush();
  return world;
}

function querySums({ dataDir }, sql) {
  const database = openDatabase(sumsPath(dataDir));
  try {
    return database.prepare(sql).all();
  } finally {
    database.close();
  }
}

function assertRange(bytes, { start, end }, whole = BODY) {
  assertEquals(md5(bytes), md5(whole.subarray(start, end + 1)), `bytes ${start}-${end}`);
}

async function putInParts(store, key, bodies, extras = []) {
  const { uploadId } = await store.createUpload({ ...at(key), initiator: "a", meta: PLAIN_META });
  const parts = [];
  for (const [index, bytes] of bodies.entries()) {
    const body = ReadableStream.from([bytes]);
    const part = { ...at(key), uploadId, number: index + 1, body, sizeHint: bytes.length };
    parts.push(await store.putPart({ ...part, finalize: () => undefined, ...extras[index] }));
  }
  return () => store.completeUpload({ ...at(key), uploadId, parts });
}

/** After `slowDown`, the hash of the next request waits until the returned function is called. */
function slowFiles() {
  const slow = Promise.withResolvers();
  let opens = -Infinity;
  // The first file that a request opens is its own, and the second one is for the hash.
  const open = (path) => {
    const file = diskFiles.open(path);
    if (++opens !== 2) return file;
    const read = file.read.bind(file);
    return Object.assign(file, { read: (buffer) => slow.promise.then(() => read(buffer)) });
  };
  const slowDown = () => {
    opens = 0;
    return slow.resolve;
  };
  return { files: { ...diskFiles, open }, slowDown, countOpens: () => opens };
}

const PLACES = {
  "the data directory": {},
  "a served folder": { folder: { isReadOnly: false } },
  "a read-only folder": { folder: { isReadOnly: true } },
};

for (const [place, options] of Object.entries(PLACES)) {
  Deno.test(`in ${place}, a log that grows during a download arrives`, async () => {
    await using world = await openWorld(options);
    await world.add();
    const append = () => Deno.writeTextFile(world.path, "one more line\n", { append: true });
    const { bytes, error } = await world.download(append);
    assertEquals([md5(bytes), error], [md5(BODY), undefined]);
    assertEquals((await world.read()).length, BODY.length + 14);
    world.assertNoAlarm();
  });

  Deno.test(`in ${place}, an edit in place ends only the download that it would tear`, async () => {
    await using world = await openWorld(options);
    await world.add();
    const { bytes, error } = await world.download(() => world.edit(MiB, new Uint8Array(4096)));
    assertEquals([error?.code, bytes.equals(BODY.subarray(0, bytes.length))], ["SlowDown", true]);
    assertEquals(md5(await world.read()), md5(Deno.readFileSync(world.path)));
    world.assertNoAlarm();
  });

  Deno.test(`in ${place}, a file can be replaced or touched between and during reads`, async () => {
    await using world = await openWorld(options);
    await world.add();
    assertRange(await world.read(LATE), LATE);
    const replace = (bytes) => {
      Deno.writeFileSync(`${world.path}.new`, bytes);
      Deno.renameSync(`${world.path}.new`, world.path);
    };
    const other = patternBytes(BODY.length, 2);
    replace(other);
    assertRange(await world.read(LATE), LATE, other);
    assertEquals(md5((await world.download(() => replace(BODY))).bytes), md5(other));
    assertEquals(md5((await world.download(() => Deno.utime(world.path, 9, 9))).bytes), md5(BODY));
    assertRange(await world.read(LATE), LATE);
    world.assertNoAlarm();
  });

  Deno.test(`in ${place}, a damaged file is edited by other bytes with a new time`, async () => {
    const ignore = () => {};
    const finders = {
      download: (world) => assertRejects(() => retryOnChange(() => world.read()), ObjectDamaged),
      async scrub({ store: { index: { integrity } } }) {
        const problem = (_finding, object) => integrity.damaged.add(object, "a wrong hash");
        const watch = { progress: ignore, passed: ignore, verified: ignore, skipped: ignore };
        await integrity.check({ ...watch, pace: unpaced, problem }, undefined);
      },
    };
    for (const [size, finder] of [[9000, "download"], [2e5, "download"], [2e5, "scrub"]]) {
      for (const isTouched of [false, true]) {
        await using world = await openWorld(options);
        await world.add(BODY.subarray(0, size));
        await world.reopen(() => flipByte(world.path, 5)); // A write through mmap looks like this.
        await finders[finder](world);
        await world.reopen();
        if (isTouched) Deno.utimeSync(world.path, 15e8, 15e8 + 0.5);
        await assertRejects(() => world.read(), ObjectDamaged);
        world.edit(99, new Uint8Array(9));
        assertEquals(md5(await world.read()), md5(Deno.readFileSync(world.path)));
        world.assertNoAlarm();
      }
    }
  });

  Deno.test(`in ${place}, a second write within one coarse mtime is an edit`, async () => {
    await using world = await openWorld(options);
    const second = Math.ceil(Date.now() / 1000);
    const write = (bytes) => {
      Deno.writeFileSync(world.path, bytes);
      Deno.utimeSync(world.path, second, second);
    };
    write(BODY);
    assertRange(await world.read(LATE), LATE);
    const other = patternBytes(BODY.length, 2);
    write(other);
    // The data directory has to notice the write without a read that finds a wrong sum.
    if (options.folder) await world.read(LATE).catch(({ code }) => assertEquals(code, "SlowDown"));
    await until(async () => (await world.store.head(at("key"))).etag === md5(other), "the edit");
    assertRange(await world.read(LATE), LATE, other);
    world.assertNoAlarm();
  });
}

Deno.test("on a full disk, no sums are saved, and reads are still checked", async () => {
  const space = (path) => ({ ...diskFiles.space(path), freeBytes: 0 });
  const files = { ...diskFiles };
  await using world = await openWorld({ files });
  await world.add();
  files.space = space;
  await world.forgetSums();
  assertRange(await world.read(LATE), LATE);
  assertEquals(md5(await world.read()), md5(BODY));
  world.assertNoAlarm();
  await world.untilWithoutSums(BODY.length);
  await flipByte(world.path, LATE.start);
  await assertRejects(() => world.read(LATE), ObjectDamaged);
});

Deno.test("no read or copy passes a damaged piece, with or without sums", async () => {
  await using world = await openWorld();
  const checksum = { algorithm: "CRC32", value: "AAAAAA==", type: "FULL_OBJECT" };
  const plan = ({ meta }) => ({ meta, checksum: "keep" });
  const uses = [
    (key) => world.read(undefined, key),
    (key) => world.read(LATE, key),
    (key) => world.read({ start: LATE.start, end: LATE.start }, key),
    (key) => world.store.copy({ from: at(key), to: at("copy"), plan }),
  ];
  for (const hasSums of [true, false]) {
    for (const index of uses.keys()) {
      await put(world.store, `${hasSums}${index}`, BODY, { meta: { checksum } });
    }
    await (hasSums ? world.reopen() : world.forgetSums());
    for (const [index, use] of uses.entries()) {
      const key = `${hasSums}${index}`;
      await flipByte(`${world.dataDir}/${BUCKET}/${key}`, LATE.start);
      await assertRejects(() => use(key), ObjectDamaged);
      assert(await world.store.isDamaged(at(key)));
    }
  }
});

const FAULTS = {
  missing: (world) => removeDatabase(sumsPath(world.dataDir)),
  wrong: (world) => querySums(world, "UPDATE runs SET sums = randomblob(length(sums))"),
  short: (world) => querySums(world, "UPDATE runs SET sums = substr(sums, 1, 41)"),
  shifted: (world) => querySums(world, "UPDATE runs SET start = start + 7, stop = stop - 3"),
  "too long": (world) => querySums(world, "UPDATE OR REPLACE runs SET stop = stop + 99999"),
  mistyped: (world) => querySums(world, "UPDATE runs SET start = 'a', sums = 5"),
  "in a corrupt file": (world) => Deno.writeFileSync(sumsPath(world.dataDir), patternBytes(9000)),
  "in a torn file": (world) => Deno.truncateSync(sumsPath(world.dataDir), 5000),
};

for (const [name, spoil] of Object.entries(FAULTS)) {
  Deno.test(`sums that are ${name} never fail a sound file, and are learned again`, async () => {
    await using world = await openWorld();
    const checksum = { algorithm: "CRC32", value: "AAAAAA==", type: "FULL_OBJECT" };
    await put(world.store, "key", BODY, { meta: { checksum } });
    const plan = ({ meta }) => ({ meta, checksum: "keep" });
    const tiny = { start: BODY.length - 9, end: BODY.length - 1 };
    for (
      const use of [
        async () => assertEquals(md5(await world.read()), md5(BODY)),
        async () => assertRange(await world.read(LATE), LATE),
        async () => assertRange(await world.read(tiny), tiny),
        () => world.store.copy({ from: at("key"), to: at("copy"), plan }),
      ]
    ) {
      await world.reopen(() => spoil(world));
      await use();
      world.assertNoAlarm();
      await world.untilWithoutSums(0);
    }
  });
}

Deno.test("wrong sums do not fail the download of a file that is replaced meanwhile", async () => {
  await using world = await openWorld();
  await put(world.store, "key", BODY);
  await world.reopen(() => FAULTS.short(world));
  const { bytes, error } = await world.download(async () => {
    await put(world.store, "key", "newer");
    await world.store.index.tree.flush();
  });
  assertEquals([md5(bytes), error], [md5(BODY), undefined]);
});

Deno.test("random ranges of an object with uneven parts are right, and read only their pieces", async () => {
  let readBytes = 0;
  const open = (path) => {
    const file = diskFiles.open(path);
    for (const name of file ? ["read", "readSync"] : []) {
      const read = file[name].bind(file);
      file[name] = (buffer) => (readBytes += buffer.length, read(buffer));
    }
    return file;
  };
  await using world = await openWorld({ files: { ...diskFiles, open } });
  const whole = patternBytes(15 * MiB);
  const edges = [0, 5 * MiB + 1, 14 * MiB + 777, whole.length];
  const bodies = edges.slice(1).map((end, index) => whole.subarray(edges[index], end));
  await (await putInParts(world.store, "key", bodies))();
  await world.reopen();
  const random = new SeededRandom(1);
  for (let round = 0; round < 150; round++) {
    const length = 1 + random.below(random.pick([9, PIECE_BYTES, 5 * PIECE_BYTES]));
    const near = random.pick([...edges, 13 * MiB + 1, random.below(whole.length)]);
    const start = Math.max(0, Math.min(near - random.below(length + 1), whole.length - length));
    const range = { start, end: start + length - 1 };
    readBytes = 0;
    assertRange(await world.read(range), range, whole);
    assert(readBytes <= length + 2 * PIECE_BYTES, `${readBytes} bytes were read for ${length}`);
  }
});

/** Makes the 20 seconds of a range pass immediately, until the result is disposed. */
function skipWaits() {
  const { after } = systemTimers;
  systemTimers.after = (ms, callback) => after(ms === 20_000 ? 0 : ms, callback);
  return { [Symbol.dispose]: () => systemTimers.after = after };
}

async function assertSlowDown(read) {
  using _skipped = skipWaits();
  assertEquals((await assertRejects(read)).code, "SlowDown");
}

for (const isDamaged of [false, true]) {
  const name = `ranges of a slow, ${isDamaged ? "damaged" : "sound"} file wait for one hash`;
  Deno.test(name, async () => {
    const { files, slowDown, countOpens } = slowFiles();
    await using world = await openWorld({ files });
    await put(world.store, "key", BODY);
    await world.forgetSums();
    if (isDamaged) await flipByte(world.path, LATE.start);
    await world.store.head(at("key"));
    const resume = slowDown();
    await assertSlowDown(() => world.read(LATE));
    await assertSlowDown(() => world.read({ start: 0, end: BODY.length - 1 }));
    const reading = world.read(LATE);
    await until(() => countOpens() === 4, "the third range");
    resume();
    if (isDamaged) await assertRejects(() => reading, ObjectDamaged);
    else assertRange(await reading, LATE);
    assertEquals(countOpens(), 4);
  });
}

Deno.test("only four hashes continue after their ranges have stopped waiting", async () => {
  const files = { ...diskFiles };
  await using world = await openWorld({ files });
  const keys = ["a", "b", "c", "d", "e"];
  for (const [index, key] of keys.entries()) await put(world.store, key, patternBytes(2e5, index));
  await world.forgetSums();
  const slow = Promise.withResolvers();
  files.open = (path) => {
    const file = diskFiles.open(path);
    const read = file.read.bind(file);
    return Object.assign(file, { read: (buffer) => slow.promise.then(() => read(buffer)) });
  };
  for (const key of keys) await assertSlowDown(() => world.read({ start: 1, end: 9 }, key));
  slow.resolve();
  await world.untilWithoutSums(2e5);
  assertRange(
    await world.read({ start: 1, end: 9 }, "e"),
    { start: 1, end: 9 },
    patternBytes(2e5, 4),
  );
});

Deno.test("on a full disk, a file is hashed once, even if its sums leave the memory", async () => {
  const { files, slowDown, countOpens } = slowFiles();
  await using world = await openWorld({ files });
  await put(world.store, "key", BODY);
  files.space = (path) => ({ ...diskFiles.space(path), freeBytes: 0 });
  await world.forgetSums();
  slowDown()();
  await world.store.index.integrity.hashing.run(unpaced);
  const { find } = SumStore.prototype;
  using stack = new DisposableStack();
  stack.defer(() => SumStore.prototype.find = find);
  SumStore.prototype.find = () => undefined;
  for (let count = 0; count < 3; count++) assertRange(await world.read(LATE), LATE);
  assertEquals(countOpens(), 4);
});

for (const [place, stop] of [["middle", 10 * MiB], ["end", 10 * MiB + BODY.length]]) {
  Deno.test(`a whole download is checked if the sums of its ${place} are missing`, async () => {
    await using world = await openWorld();
    const bodies = [patternBytes(5 * MiB), patternBytes(5 * MiB, 2), BODY];
    await (await putInParts(world.store, "key", bodies))();
    await world.reopen(() => querySums(world, `DELETE FROM runs WHERE stop = ${stop}`));
    await flipByte(world.path, stop - 1);
    await assertRejects(() => world.read(), ObjectDamaged);
  });
}

Deno.test("after a start, the hashing job learns all missing sums, and finds damage", async () => {
  await using world = await openWorld();
  await world.store.updateBucket(BUCKET, { versioning: "Enabled" });
  for (const start of [0, 1]) await put(world.store, "other", BODY.slice(start));
  await put(world.store, "key", BODY.slice(2));
  await world.forgetSums();
  await flipByte(world.path, LATE.start);
  await world.store.index.integrity.hashing.run(unpaced);
  await world.untilWithoutSums(BODY.length - 2);
  assert(await world.store.isDamaged(at("key")));
});

Deno.test("an upload keeps its sums if sweeps run while its parts are joined", async () => {
  const files = { ...diskFiles };
  await using world = await openWorld({ files });
  // Uneven parts are copied, which takes minutes for a large object.
  const bodies = [patternBytes(5 * MiB), patternBytes(6 * MiB), BODY];
  const complete = await putInParts(world.store, "key", bodies);
  let sweeps = 0;
  files.openWritable = async (...values) => {
    for (; sweeps < 2; sweeps++) await world.store.index.sums.run();
    return await diskFiles.openWritable(...values);
  };
  await complete();
  assertEquals(sweeps, 2);
  await world.untilWithoutSums(0);
});

Deno.test("the scrub learns the sums of current and noncurrent versions", async () => {
  await using world = await openWorld();
  await world.store.updateBucket(BUCKET, { versioning: "Enabled" });
  await put(world.store, "key", BODY);
  await put(world.store, "key", BODY.slice(1));
  await put(world.store, "small", BODY.slice(0, PIECE_BYTES));
  await world.untilWithoutSums(0);
  await world.forgetSums();
  await world.untilWithoutSums(2 * BODY.length - 1);
  const ignore = () => {};
  const watch = { pace: unpaced, progress: ignore, passed: ignore, verified: ignore };
  await world.store.index.integrity.check(watch, undefined);
  await world.untilWithoutSums(0);
});

Deno.test("sums are removed with the last object or part that has their content", async () => {
  await using world = await openWorld();
  const countAfterSweeps = async () => {
    for (let sweep = 0; sweep < 2; sweep++) await world.store.index.sums.run();
    return querySums(world, "SELECT DISTINCT id FROM runs").length;
  };
  for (const key of ["a", "b"]) await put(world.store, key, BODY);
  const complete = await putInParts(world.store, "parts", [BODY.slice(1)]);
  await world.store.delete(at("a"));
  assertEquals(await countAfterSweeps(), 2);
  await complete();
  assertEquals(await countAfterSweeps(), 2);
  await world.untilWithoutSums(0);
  for (const key of ["b", "parts"]) await world.store.delete(at(key));
  assertEquals(await countAfterSweeps(), 0);
});

Deno.test("the sums of a large file go to the disk as they are computed", async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/.index`);
  const world = { dataDir: temp.path };
  const content = { hash: md5(BODY), size: 1040 * MiB };
  {
    using sums = new SumStore({ table: new SumTable(temp.path, diskFiles) });
    await using recorder = sums.record();
    for (let count = 0; count < 1040; count++) recorder.update(BODY.subarray(0, MiB));
    assertEquals(querySums(world, "SELECT stop FROM runs").length, 128);
    await recorder.save(content.hash);
    for (const offset of [0, 1024 * MiB - 1, content.size - 1]) assert(sums.find(content, offset));
  }
  assertEquals(querySums(world, "SELECT stop FROM runs").length, 130);
  assert(Deno.statSync(sumsPath(temp.path)).size < content.size / 5000);
});

Deno.test("the sums of 200 parts are joined in two transactions", async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/.index`);
  let writes = 0;
  const hasRoom = () => ++writes > 0;
  using sums = new SumStore({ table: new SumTable(temp.path, diskFiles), hasRoom });
  const parts = [];
  for (let size = 1; size <= 200; size++) {
    const bytes = patternBytes(size);
    await using recorder = sums.record();
    recorder.update(bytes);
    await recorder.save(md5(bytes));
    parts.push({ hash: md5(bytes), size });
  }
  writes = 0;
  const whole = { hash: "ab".repeat(16), size: 200 * 201 / 2 };
  await sums.join(whole.hash, parts);
  assertEquals(writes, 2);
  let start = 0;
  for (const part of parts) {
    const expected = { start, end: start += part.size, sums: sums.find(part, 0).sums };
    assertEquals({ ...sums.find(whole, expected.start) }, expected);
  }
});

Deno.test("a failed save loses neither the old nor the new sums of a large file", async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/.index`);
  const content = { hash: md5(BODY), size: 1040 * MiB };
  let hasRoom = true;
  using sums = new SumStore({ table: new SumTable(temp.path, diskFiles), hasRoom: () => hasRoom });
  for (hasRoom of [true, false]) {
    await using recorder = sums.record();
    for (let count = 0; count < 1040; count++) recorder.update(BODY.subarray(0, MiB));
    await recorder.save(content.hash);
  }
  const listFound = () => [0, content.size - 1].map((offset) => !!sums.find(content, offset));
  assertEquals(querySums({ dataDir: temp.path }, "DELETE FROM runs RETURNING id").length, 130);
  assertEquals(listFound(), [true, true]);
});

Deno.test("the sums of the smallest files take under 0.1% of their space", async () => {
  await using temp = await TempDir.make();
  Deno.mkdirSync(`${temp.path}/.index`);
  const count = 2000;
  {
    using sums = new SumStore({ table: new SumTable(temp.path, diskFiles) });
    for (let index = 0; index < count; index++) {
      const recorder = sums.record();
      recorder.update(BODY.subarray(0, PIECE_BYTES + 1));
      await recorder.save(md5(Buffer.from(`${index}`)));
    }
  }
  assert(Deno.statSync(sumsPath(temp.path)).size < count * PIECE_BYTES / 1000);
});

Deno.test("a damaged part is not encrypted when its upload is completed", async () => {
  await using world = await openWorld();
  const bodies = [patternBytes(5 * MiB), BODY];
  const complete = await putInParts(world.store, "key", bodies, [{}, { mustEncrypt: true }]);
  const [{ name }] = Deno.readDirSync(`${world.dataDir}/.tmp`);
  await flipByte(`${world.dataDir}/.tmp/${name}`, 10);
  assertEquals((await assertRejects(complete)).code, "InvalidPart");
});

const OPT_OUTS = {
  "--verify-reads=false": { verifiesReads: false },
  "an unverified folder": { unverifiedBuckets: [BUCKET] },
};

for (const [name, options] of Object.entries(OPT_OUTS)) {
  Deno.test(`with ${name}, a download is not checked, but a copied part is`, async () => {
    await using world = await openWorld(options);
    await world.add();
    await flipByte(world.path, LATE.start); // This is what a write through mmap can look like.
    assertEquals(md5(await world.read()), md5(Deno.readFileSync(world.path)));
    world.assertNoAlarm();
    await world.forgetSums();
    await world.store.index.integrity.hashing.run(unpaced);
    const onDisk = Deno.readFileSync(world.path);
    assertRange(await world.read(LATE), LATE, onDisk);
    using source = await world.store.open({ ...at("key"), copiedTo: at("copy") });
    await assertRejects(() => new Response(source.body(LATE)).bytes(), ObjectDamaged);
  });
}
