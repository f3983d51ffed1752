// Tags: own-process

/** Tests that downloads, listings, responses, copies and archives stay in their shares. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { packTar } from "modern-tar";
import { PAGE_BYTES, PAGE_TURN_MS, ReplyMemory } from "../../../src/api/admission/reply_memory.ts";
import { Reply } from "../../../src/api/protocol/reply.ts";
import { decompressorBytes } from "../../../src/base/archive/decompress.ts";
import { nextTurn } from "../../../src/base/async/concurrency.ts";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { openChunkStream, READS_MAX } from "../../../src/base/http/chunk_stream.ts";
import { KiB, MiB } from "../../../src/base/limits.ts";
import { memoryFor, setMemoryBudget, SHARE_WAIT_MS_MAX } from "../../../src/base/memory.ts";
import { BlockFiles } from "../../../src/cluster/blocks/disks/block_files.ts";
import { FileBlobs } from "../../../src/standalone/objects/file_blobs.ts";
import { Staging } from "../../../src/store/staging.ts";
import { COPY_BYTES } from "../../../src/store/store_core.ts";
import { patternBytes } from "../../support/bytes.ts";
import { openTestServer, textOf } from "../../support/clients/s3_client.ts";
import { StepTimers } from "../../support/step_timers.ts";
import { TempDir } from "../../support/temp_dir.ts";

setMemoryBudget(128 * MiB);

const NEVER = new Promise<void>(() => {});
/** A string of 1 MiB in UTF-8. */
const TEXT = "<é>".repeat(256 * KiB);
const FITTING = memoryFor("replies") / MiB;

/** Counts the calls of a method that are in progress, and returns a function for their maximum. */
function watch(target, method: string): () => number {
  const original = target[method];
  let now = 0;
  let most = 0;
  target[method] = function (...values) {
    most = Math.max(most, ++now);
    return original.apply(this, values).finally(() => now--);
  };
  return () => most;
}

Deno.test("unread responses beyond their share wait in files, and arrive intact", async () => {
  const dir = Deno.makeTempDirSync();
  const countFiles = () => [...Deno.readDirSync(dir)].length;
  const memory = new ReplyMemory(new Staging(dir));
  const sent = Promise.withResolvers<void>();
  const responses = [];
  for (let n = 0; n < FITTING + 2; n++) {
    responses.push((await memory.hold(new Reply(TEXT), sent.promise, false)).toResponse());
  }
  assertEquals(countFiles(), 2);
  for (const response of responses) {
    assertEquals(response.headers.get("content-length"), String(MiB));
    assert(await response.text() === TEXT);
  }
  sent.resolve();
  while (countFiles() > 0) await new Promise((resolve) => setTimeout(resolve));
  await (await memory.hold(new Reply(TEXT), NEVER, false)).body.cancel();
  assertEquals(countFiles(), 0);
  Deno.removeSync(dir);
});

Deno.test("on a full disk, only a request without an effect loses its response", async () => {
  const memory = new ReplyMemory({ keep: () => Promise.reject(new S3Error("StorageFull")) });
  const read = async (hasEffect: boolean) =>
    await (await memory.hold(new Reply(TEXT), NEVER, hasEffect)).toResponse().text();
  for (let n = 0; n < FITTING; n++) await read(false);
  assertEquals((await assertRejects(() => read(false), S3Error)).code, "SlowDown");
  assert(await read(true) === TEXT);
});

Deno.test("unread responses keep neither uploads nor other readers out", async () => {
  const sent = Promise.withResolvers<void>();
  const server = await openTestServer({ bodyMemoryBytesMax: MiB, completed: sent.promise });
  const send = server.as("admin");
  await send("PUT", "/bkt");
  const rules = Array.from(
    { length: 500 },
    (_, n) =>
      `<Rule><ID>${n}</ID><Status>Enabled</Status><Filter><Prefix>${"p".repeat(900)}</Prefix>` +
      "</Filter><Expiration><Days>3</Days></Expiration></Rule>",
  );
  const body = `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`;
  await send("PUT", "/bkt?lifecycle", { body });
  for (let n = 0; n < FITTING; n++) {
    assertEquals((await send("GET", "/bkt?lifecycle")).text.match(/<Rule>/g)?.length, 500);
  }
  assertEquals((await send("PUT", "/bkt/key", { body: patternBytes(MiB) })).status, 200);
  sent.resolve();
});

Deno.test("one user's listings take half of the turns, and hanging ones lose theirs", async () => {
  const timers = new StepTimers();
  const memory = new ReplyMemory(new Staging(""), timers);
  const turns = memoryFor("listings") / PAGE_BYTES / 2;
  let started = 0;
  for (let n = 0; n <= turns; n++) {
    memory.list({ kind: "anonymous" }, "bkt", NEVER, () => (started++, NEVER));
  }
  const other = await memory.list(
    { kind: "signed", role: "admin" },
    "bkt",
    NEVER,
    () => new Reply("page"),
  );
  assertEquals([started, other.body], [turns, "page"]);
  await timers.pass(PAGE_TURN_MS);
  assertEquals(started, turns + 1);
});

Deno.test("the listings of a slow bucket stay in the share, and let others pass", async () => {
  const server = await openTestServer();
  const send = server.as("admin");
  for (const bucket of ["slow", "fast"]) await send("PUT", `/${bucket}`);
  const { after } = systemTimers;
  using _restore = { [Symbol.dispose]: () => void (systemTimers.after = after) };
  systemTimers.after = (ms, callback) => after(ms === PAGE_TURN_MS ? 0 : ms, callback);
  const disk = Promise.withResolvers<void>();
  const list = server.store.list.bind(server.store);
  server.store.list = async (bucket, ...rest) => {
    if (bucket === "slow") await disk.promise;
    return await list(bucket, ...rest);
  };
  const mostPages = watch(server.store, "list");
  const slow = Array.from({ length: 20 }, () => send("GET", "/slow?list-type=2"));
  // Each of these listings queues for a turn behind the slow ones that are waiting for theirs.
  for (let n = 0; n < 20; n++) assertEquals((await send("GET", "/fast?list-type=2")).status, 200);
  disk.resolve();
  assertEquals(new Set((await Promise.all(slow)).map(({ status }) => status)), new Set([200]));
  assert(mostPages() <= memoryFor("listings") / PAGE_BYTES + 1, `${mostPages()} pages`);
});

Deno.test("the block reads of a slow disk stay in the share, and let other disks pass", async () => {
  await using dir = await TempDir.make();
  Deno.writeFileSync(`${dir.path}/block`, patternBytes(MiB));
  const openDisk = (read) => {
    const files = Object.create(diskFiles);
    files.stat = () => diskFiles.stat(`${dir.path}/block`);
    files.open = () => ({ read, [Symbol.dispose]() {} });
    return new BlockFiles({ dataDir: dir.path, durability: "relaxed", files, folders: [] });
  };
  const disk = Promise.withResolvers<void>();
  let heldBytes = 0;
  const slow = openDisk(({ length }) => (heldBytes += length, disk.promise.then(() => length)));
  const hash = "0".repeat(64);
  const reads = Array.from({ length: 20 }, () => slow.read(hash));
  assertEquals((await openDisk(({ length }) => Promise.resolve(length)).read(hash)).length, MiB);
  assertEquals(heldBytes, memoryFor("fetchedBlocks"));
  disk.resolve();
  for (const bytes of await Promise.all(reads)) assertEquals(bytes.length, MiB);
});

Deno.test("concurrent listings and copies all succeed, a few at a time", async () => {
  const server = await openTestServer();
  const send = server.as("admin");
  await send("PUT", "/bkt");
  await send("PUT", "/bkt/source", { body: patternBytes(100 * KiB) });
  const sendAll = async (request) => {
    const replies = await Promise.all(Array.from({ length: 20 }, (_, n) => request(n + 1)));
    assertEquals(new Set(replies.map(({ status }) => status)), new Set([200]));
  };
  const mostPages = watch(server.store, "list");
  await sendAll(() => send("GET", "/bkt?list-type=2"));
  assertEquals(mostPages(), memoryFor("listings") / PAGE_BYTES / 2);

  const mostWrites = watch(FileBlobs.prototype, "write");
  const headers = { "x-amz-copy-source": "bkt/source" };
  const id = textOf((await send("POST", "/bkt/joined?uploads")).text, "UploadId");
  await sendAll((n) => send("PUT", `/bkt/joined?uploadId=${id}&partNumber=${n}`, { headers }));
  const hashing = { ...headers, "x-amz-checksum-algorithm": "SHA256" };
  await sendAll((n) => send("PUT", `/bkt/${n}`, { headers: hashing }));
  assert(mostWrites() <= memoryFor("copies") / COPY_BYTES, `${mostWrites()} copies`);
});

Deno.test("Zstandard archives are extracted in turn, even with a large window", async () => {
  const server = await openTestServer();
  const send = server.as("admin");
  await send("PUT", "/bkt");
  const put = async (name: string, windowLog: number) => {
    const tar = await packTar([{
      header: { name, type: "file", size: 1 },
      data: Uint8Array.of(1),
    }]);
    // The frame has one raw block, and declares its window instead of its size.
    const size = tar.length << 3 | 1;
    const head = [0x28, 0xb5, 0x2f, 0xfd, 0, windowLog - 10 << 3, size, size >> 8, size >> 16];
    const headers = { "x-amz-meta-snowball-auto-extract": "true" };
    return (await send("PUT", "/bkt/a.tar", { body: Uint8Array.of(...head, ...tar), headers }))
      .code;
  };
  const mostPuts = watch(server.store, "put");
  assertEquals(await Promise.all(["a", "b", "c"].map((name) => put(name, 23))), Array(3).fill());
  assertEquals(mostPuts(), 1);
  assertEquals(await put("d", 27), undefined);
});

Deno.test("a copy or an archive that waits too long for its share gets SlowDown", async () => {
  const server = await openTestServer();
  const send = server.as("admin");
  await send("PUT", "/bkt");
  await send("PUT", "/bkt/source", { body: patternBytes(100 * KiB) });
  const { after } = systemTimers;
  using _restore = { [Symbol.dispose]: () => void (systemTimers.after = after) };
  systemTimers.after = (ms, callback) => after(ms === SHARE_WAIT_MS_MAX ? 0 : ms, callback);
  /** Sends one request more than fit, and holds the others in `method` until it is answered. */
  const overfill = async (target, method: string, fitting: number, options) => {
    const original = target[method];
    const replies = Array.from(
      { length: fitting + 1 },
      (_, n) => send("PUT", `/bkt/${n}`, options),
    );
    const first = Promise.race(replies);
    target[method] = function (...values) {
      return first.then(() => original.apply(this, values));
    };
    const codes = (await Promise.all(replies)).flatMap(({ code }) => code ?? []);
    target[method] = original;
    assertEquals(codes, ["SlowDown"]);
  };
  await overfill(FileBlobs.prototype, "write", memoryFor("copies") / COPY_BYTES, {
    headers: { "x-amz-copy-source": "bkt/source", "x-amz-checksum-algorithm": "SHA256" },
  });
  const header = { name: "entry", type: "file", size: 1 };
  const fitting = Math.floor(memoryFor("archives") / (MiB + decompressorBytes(new Uint8Array())));
  await overfill(server.store, "put", fitting, {
    body: await packTar([{ header, data: Uint8Array.of(1) }]),
    headers: { "x-amz-meta-snowball-auto-extract": "true" },
  });
});

Deno.test("work of many short steps does not wait for a crowd of downloads at each", async () => {
  const { now } = performance;
  using _restore = { [Symbol.dispose]: () => void (performance.now = now) };
  const startMs = performance.now();
  let reads = 0;
  performance.now = () => startMs + reads; // Each read takes a millisecond, and nothing else does.
  const size = 10 * 64 * KiB;
  const read = async (buffer: Uint8Array) => {
    await nextTurn();
    reads++;
    return buffer.length;
  };
  const downloads = Array
    .from(
      { length: 3 * READS_MAX },
      () => openChunkStream({ size, takesTurns: true, read, close() {} }),
    )
    .map(async (stream) => {
      let bytes = 0;
      for await (const chunk of stream) bytes += chunk.length;
      return bytes;
    });
  // The steps stand for a call to a peer, which needs many iterations of the event loop.
  for (let step = 0; step < 25; step++) await nextTurn();
  const readsMeanwhile = reads;
  assertEquals(new Set(await Promise.all(downloads)), new Set([size]));
  assert(readsMeanwhile <= 3 * READS_MAX, `${readsMeanwhile} reads came first`);
});
