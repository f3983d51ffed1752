// Tags: slow

/**
 * Tests when a multipart upload is completed without copying, and that the result is correct in
 * either case.
 */

import { assertEquals } from "@std/assert";
import { S3Error } from "../../src/base/errors.ts";
import { CatalogUploads } from "../../src/standalone/catalog/catalog_uploads.ts";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import type { PartInfo, UploadInfo, WriteCondition } from "../../src/store/object_store.ts";
import {
  assertBytes,
  assertCode,
  at,
  BUCKET,
  createBucket,
  createUpload,
  joined,
  pattern,
  put,
  readBytes,
  targetOf,
} from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

const KEY = "large";
/** S3's minimum size for every part but the last. */
const PART = 5 * 1024 * 1024;

/** A store on disk with one multipart upload. */
class World {
  store: FileStore;
  readonly upload: UploadInfo;
  readonly #dataDir: string;
  /** The most recently stored part for each number. */
  readonly #stored = new Map<number, { info: PartInfo; bytes: Uint8Array }>();
  #links = 0;

  private constructor(dataDir: string, store: FileStore, upload: UploadInfo) {
    this.#dataDir = dataDir;
    this.store = store;
    this.upload = upload;
  }

  static async open(dataDir: string): Promise<World> {
    const store = await openFileStore({ dataDir, durability: "relaxed" });
    await createBucket(store, BUCKET);
    const world = new World(dataDir, store, await createUpload(store, KEY));
    await world.restart();
    return world;
  }

  async restart(): Promise<void> {
    await this.store[Symbol.asyncDispose]();
    const files: Files = {
      ...diskFiles,
      link: (path, name) => {
        if (path.includes("/.tmp/")) this.#links++;
        return diskFiles.link(path, name);
      },
    };
    this.store = await openFileStore({ dataDir: this.#dataDir, durability: "relaxed", files });
  }

  /** Uploads a part. The second half of the body waits for `gate`. */
  async part(number: number, size: number, seed = number, gate?: Promise<void>): Promise<void> {
    const bytes = pattern(size, seed);
    const info = await this.#put(number, size, async function* () {
      yield bytes.subarray(0, size / 2);
      await gate;
      yield bytes.subarray(size / 2);
    });
    this.#stored.set(number, { info, bytes });
  }

  /** Uploads a part whose body fails validation. */
  async refusedPart(number: number, size: number): Promise<void> {
    const put = this.#put(number, size, async function* () {
      yield pattern(size - 1, 99);
      await Promise.resolve();
      throw new S3Error("BadDigest");
    });
    await assertCode(put, "BadDigest");
  }

  async complete(numbers: readonly number[], condition?: WriteCondition): Promise<void> {
    const parts = numbers.map((number) => ({ number, etag: this.#of(number).info.etag }));
    await this.store.completeUpload({
      ...targetOf(this.upload),
      parts,
      ...(condition && { condition }),
    });
  }

  /**
   * Completes the upload with these parts, and asserts the object's content and that no temp files
   * remain.
   */
  async completesTo(numbers: readonly number[], { linked }: { linked: boolean }): Promise<void> {
    await this.complete(numbers);
    const expected = joined(numbers.map((number) => this.#of(number).bytes));
    assertBytes(await readBytes(this.store, at(KEY)), expected);
    assertEquals(this.#links > 0, linked, "whether the parts' file became the object's");
    await this.restart();
    assertBytes(await readBytes(this.store, at(KEY)), expected);
    assertEquals(this.temps(), []);
  }

  temps(): string[] {
    return Array.from(Deno.readDirSync(`${this.#dataDir}/.tmp`), ({ name }) => name);
  }

  #put(number: number, sizeHint: number, body: () => AsyncIterable<Uint8Array>): Promise<PartInfo> {
    const request = { ...targetOf(this.upload), number, sizeHint, finalize: () => undefined };
    return this.store.putPart({ ...request, body: body() });
  }

  #of(number: number): { info: PartInfo; bytes: Uint8Array } {
    const stored = this.#stored.get(number);
    if (stored === undefined) throw new RangeError(`part ${number} was not put`);
    return stored;
  }
}

function test(name: string, run: (world: World) => Promise<void>): void {
  Deno.test(`parts: ${name}`, async () => {
    await using temp = await TempDir.make();
    const world = await World.open(temp.path);
    try {
      await run(world);
    } finally {
      await world.store[Symbol.asyncDispose]();
    }
  });
}

test("concurrent parts with a shorter last part", async (world) => {
  await Promise.all([
    world.part(2, PART),
    world.part(1, PART),
    world.part(3, PART),
    world.part(4, 7),
  ]);
  await world.completesTo([1, 2, 3, 4], { linked: true });
});

test("sequential parts in any order, across a restart", async (world) => {
  await world.part(3, PART);
  await world.part(1, PART);
  await world.restart();
  await world.part(4, 1000);
  await world.part(2, PART);
  assertEquals(world.temps().length, 1);
  await world.completesTo([1, 2, 3, 4], { linked: true });
});

test("the last part arrives first", async (world) => {
  await world.part(2, 1000);
  await world.part(1, PART);
  await world.completesTo([1, 2], { linked: false });
});

test("parts of different sizes", async (world) => {
  await world.part(1, PART);
  await world.part(2, PART + 64);
  await world.part(3, PART);
  await world.completesTo([1, 2, 3], { linked: false });
});

test("part numbers with gaps", async (world) => {
  await world.part(1, PART);
  await world.part(3, PART);
  await world.completesTo([1, 3], { linked: false });
});

test("a part is replaced", async (world) => {
  await world.part(1, PART);
  await world.part(2, PART);
  await world.part(1, PART, 11);
  await world.completesTo([1, 2], { linked: false });
});

test("a part is replaced twice", async (world) => {
  await world.part(1, PART);
  await world.part(2, PART);
  await world.part(1, PART, 11);
  await world.part(1, PART, 12);
  await world.completesTo([1, 2], { linked: false });
});

test("two concurrent parts with the same number", async (world) => {
  const gate = Promise.withResolvers<void>();
  const first = world.part(1, PART, 11, gate.promise);
  await world.part(1, PART, 12);
  await world.part(2, PART);
  gate.resolve();
  await first;
  await world.completesTo([1, 2], { linked: true });
});

test("a refused part does not affect the others and can be retried", async (world) => {
  await world.part(2, PART);
  await world.refusedPart(1, PART);
  await world.refusedPart(2, PART);
  await world.part(1, PART);
  await world.completesTo([1, 2], { linked: true });
});

test("a refused part leaves no file if it is the only one", async (world) => {
  await world.refusedPart(1, PART);
  assertEquals(world.temps(), []);
  await world.part(1, PART);
  await world.completesTo([1], { linked: true });
});

test("the completion omits some parts", async (world) => {
  for (const number of [1, 2, 3]) await world.part(number, PART);
  await world.completesTo([1, 2], { linked: false });
});

test("a refused completion leaves the upload unchanged", async (world) => {
  for (const number of [1, 2]) await world.part(number, PART);
  await put(world.store, KEY, "there already");
  await assertCode(world.complete([1, 2], { ifAbsent: true }), "PreconditionFailed");
  await world.part(3, PART);
  await world.completesTo([1, 2, 3], { linked: true });
});

test("a part is in flight during the completion", async (world) => {
  await world.part(1, PART);
  const gate = Promise.withResolvers<void>();
  const late = world.part(2, PART, 2, gate.promise);
  await world.complete([1]);
  gate.resolve();
  await assertCode(late, "NoSuchUpload");
  await world.restart();
  assertBytes(await readBytes(world.store, at(KEY)), pattern(PART, 1));
  assertEquals(world.temps(), []);
});

test("a part that exceeds its declared size does not overwrite another", async (world) => {
  await world.part(2, PART);
  const upload = { ...targetOf(world.upload), number: 1, sizeHint: PART };
  const body = (async function* () {
    yield await Promise.resolve(pattern(PART + 1, 99));
  })();
  const putting = world.store.putPart({ ...upload, body, finalize: () => undefined });
  await assertCode(putting, "IncompleteBody");
  await world.part(1, PART);
  await world.completesTo([1, 2], { linked: true });
});

test("aborting an upload removes its file", async (world) => {
  for (const number of [1, 2]) await world.part(number, PART);
  await world.store.abortUpload(targetOf(world.upload));
  assertEquals(world.temps(), []);
});

test("a shared file stays until its last part is sent again, however far away", async (world) => {
  for (const number of [1, 9]) await world.part(number, 100);
  const [shared] = world.temps();
  await world.part(1, 100, 11);
  assertEquals(world.temps().length, 2);
  assertEquals(world.temps().includes(shared), true);
  await world.part(9, 100, 19);
  assertEquals(world.temps().length, 2);
  assertEquals(world.temps().includes(shared), false);
  await world.completesTo([9], { linked: false });
});

test("a part loads no more rows than an earlier one", async (world) => {
  const { listParts } = CatalogUploads.prototype;
  using stack = new DisposableStack();
  stack.defer(() => CatalogUploads.prototype.listParts = listParts);
  let rowsMax = 0;
  CatalogUploads.prototype.listParts = function (...query) {
    const rows = listParts.apply(this, query);
    rowsMax = Math.max(rowsMax, rows.length);
    return rows;
  };
  for (const number of [1, 2, 3, 4, 5, 6, 3, 3]) await world.part(number, 100);
  assertEquals(rowsMax, 1);
});
