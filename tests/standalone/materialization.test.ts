/**
 * Tests when files are materialized: before the response under light load, and after a burst under
 * heavy load.
 */

import { assert, assertEquals } from "@std/assert";
import { type FileStore, openFileStore } from "../../src/standalone/file_store.ts";
import { diskFiles, type Files } from "../../src/base/disk/files.ts";
import {
  at,
  BUCKET,
  createBucket,
  listNames,
  put,
  readText,
} from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";
import {
  EAGER_MATERIALIZE_BURST,
  MATERIALIZE_IDLE_MS,
} from "../../src/standalone/journal/materializer.ts";

const PATIENCE_MS = 60_000;

interface Fixture {
  readonly store: FileStore;
  /** Closes the store. The call is idempotent. */
  close(): Promise<void>;
  /** Returns the content of the key's file, or undefined if there is none. */
  fileText(key: string): string | undefined;
  /** Returns the names in a directory of the bucket. */
  listDirectory(path: string): string[];
  /** Returns the number of files created so far. */
  created(): number;
}

function test(name: string, run: (fixture: Fixture) => Promise<void>): void {
  Deno.test(`materialization: ${name}`, async () => {
    await using temp = await TempDir.make();
    let created = 0;
    const files: Files = {
      ...diskFiles,
      create: (path) => (created++, diskFiles.create(path)),
    };
    const store = await openFileStore({ dataDir: temp.path, durability: "relaxed", files });
    await createBucket(store, BUCKET);
    const fileText = (key: string) => {
      try {
        return Deno.readTextFileSync(`${temp.path}/${BUCKET}/${key}`);
      } catch (error) {
        if (error instanceof Deno.errors.NotFound) return undefined;
        throw error;
      }
    };
    const listDirectory = (path: string) =>
      diskFiles.readDirectorySync(`${temp.path}/${BUCKET}/${path}`).map(({ name }) => name);
    let closing: Promise<void> | undefined;
    const close = () => closing ??= store[Symbol.asyncDispose]();
    try {
      await run({ store, close, fileText, listDirectory, created: () => created });
    } finally {
      await close();
    }
  });
}

const KEYS = Array.from({ length: 50 }, (_, n) => `k${n}`);
/** Enough rounds to far exceed the budget for immediate materialization. */
const ROUNDS = 10 * EAGER_MATERIALIZE_BURST / KEYS.length;
const LAST = `text ${Math.floor(ROUNDS)}`;

/** Overwrites all keys repeatedly. Their final content is LAST. */
async function burst(store: FileStore): Promise<void> {
  for (let round = 0; round <= ROUNDS; round++) {
    await Promise.all(KEYS.map((key) => put(store, key, `text ${round}`)));
  }
}

/** Polls until the condition holds. Throws on a timeout. */
async function soon(holds: () => boolean): Promise<void> {
  for (const end = performance.now() + PATIENCE_MS; !holds();) {
    assert(performance.now() < end, "it never came to hold");
    await new Promise((resolve) => setTimeout(resolve, MATERIALIZE_IDLE_MS));
  }
}

test("under light load a file is created and removed before the response", async ({ store, fileText }) => {
  for (let n = 0; n < 10; n++) {
    await put(store, `folder/k${n}`, `text ${n}`);
    assertEquals(fileText(`folder/k${n}`), `text ${n}`);
  }
  await store.delete(at("folder/k3"));
  assertEquals(fileText("folder/k3"), undefined);
});

test("versions overwritten in a burst are readable but never materialized", async (fixture) => {
  const { store, fileText, created } = fixture;
  await burst(store);
  for (const key of KEYS) assertEquals(await readText(store, key), LAST);
  assert(created() < KEYS.length * ROUNDS / 2, `${created()} files made`);
  await soon(() => KEYS.every((key) => fileText(key) === LAST));
});

test("an object deleted in a burst disappears immediately, and its file soon after", async ({ store, fileText }) => {
  await burst(store);
  await soon(() => KEYS.every((key) => fileText(key) === LAST));
  await Promise.all(KEYS.map((key) => put(store, key, "again")));
  await Promise.all(KEYS.slice(20).map((key) => store.delete(at(key))));
  assertEquals((await listNames(store)).length, 20);
  await soon(() => KEYS.every((key, n) => fileText(key) === (n < 20 ? "again" : undefined)));
});

test("deleting a burst of keys removes exactly the directories that become empty", async (fixture) => {
  const { store, close, listDirectory } = fixture;
  const keys = ["a", "b/deep", "c"].flatMap((folder) => KEYS.map((key) => `${folder}/${key}`));
  await Promise.all([...keys, "c/stays"].map((key) => put(store, key, "text")));
  await soon(() => fixture.fileText("c/stays") !== undefined);
  // Under load, the last key of "a" is deleted before it has a file.
  await put(store, "a/late", "text");
  await Promise.all(keys.toSpliced(KEYS.length, 0, "a/late").map((key) => store.delete(at(key))));
  await close();
  assertEquals(listDirectory(""), ["c"]);
  assertEquals(listDirectory("c"), ["stays"]);
});

test("a bucket can be emptied and deleted in a burst", async ({ store }) => {
  await burst(store);
  await Promise.all(KEYS.map((key) => store.delete(at(key))));
  await store.deleteBucket(BUCKET);
  await createBucket(store, BUCKET);
  await put(store, "k1", "new");
  assertEquals(await listNames(store), ["k1"]);
  assertEquals(await readText(store, "k1"), "new");
});

test("closing the store materializes pending entries", async ({ store, close, fileText }) => {
  await burst(store);
  await close();
  for (const key of KEYS) assertEquals(fileText(key), LAST);
});

test("a batch of deletions does not probe its folder for every file", async (fixture) => {
  const { store, created, listDirectory } = fixture;
  const keys = Array.from({ length: 10 }, (_, n) => `folder/${n}`);
  for (const key of keys) await put(store, key, "text");
  const before = created();
  await Promise.all(keys.map((key) => store.delete(at(key))));
  assertEquals(listDirectory(""), []);
  // Only the last key needs a probe, unless a disk that seems slow reorders the deletions.
  assert(created() - before <= keys.length / 2, `${created() - before} probes`);
});
