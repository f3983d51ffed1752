// Tags: slow

/** Tests that a repeated backup reuses an earlier copy only if that copy is the present file. */

import { assertEquals, assertMatch } from "@std/assert";
import { execFileSync } from "node:child_process";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { type FileStore, openFileStore } from "../../../src/standalone/file_store.ts";
import { ADOPTED_HASH_BYTES_MAX } from "../../../src/standalone/objects/file_reconciler.ts";
import { at, BUCKET, createBucket, put, readBytes } from "../../contract/object_store/support.ts";
import { overwriteKeepingTime } from "../../support/copies/mirrored_folder.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { versionFile } from "../../support/disks/version_file.ts";
import { runProgram } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const FILE_TIME = new Date("2020-01-01");

/** Changes to a copy in the backup, each of which only its size or only its time reveals. */
const ACCIDENTS: Record<string, (path: string) => void> = {
  truncated(path) {
    const { mtime } = Deno.statSync(path);
    Deno.truncateSync(path, 1);
    Deno.utimeSync(path, mtime, mtime);
  },
  edited(path) {
    Deno.writeTextFileSync(path, "BAD");
    Deno.utimeSync(path, FILE_TIME, FILE_TIME);
  },
};

/** A stopped server with one bucket, and its backup. Most tests use only the key `a`. */
class World {
  readonly dataDir: string;
  readonly backup: string;
  readonly file: string;
  readonly copy: string;

  constructor(readonly root: string) {
    this.dataDir = `${root}/data`;
    this.backup = `${root}/backup`;
    this.file = `${this.dataDir}/${BUCKET}/a`;
    this.copy = `${this.backup}/${BUCKET}/a`;
  }

  async withStore<T>(work: (store: FileStore) => Promise<T>, dataDir = this.dataDir): Promise<T> {
    await using store = await openFileStore({ dataDir, durability: "relaxed" });
    return await work(store);
  }

  /** Uploads each body in turn, and returns the id of the first version. */
  upload(...bodies: string[]): Promise<string | undefined> {
    return this.withStore(async (store) => {
      const versions = await Array.fromAsync(bodies, (body) => put(store, "a", body));
      return versions[0].versionId;
    });
  }

  /** Replaces the object with a file that always has the same time, as some archives set it. */
  async unpack(text: string, size = text.length): Promise<void> {
    await this.withStore((store) => store.delete(at("a")));
    Deno.writeTextFileSync(this.file, text);
    Deno.truncateSync(this.file, size);
    Deno.utimeSync(this.file, FILE_TIME, FILE_TIME);
    await this.withStore((store) => store.head(at("a")));
  }

  async enableVersioning(): Promise<void> {
    await this.withStore((store) => store.updateBucket(BUCKET, { versioning: "Enabled" }));
  }

  async backUp(code = 0): Promise<string> {
    const run = await runInProcess(["backup", `--data-dir=${this.dataDir}`, `--to=${this.backup}`]);
    assertEquals(run.code, code, run.output);
    // A backup on another disk shares no file with its source.
    execFileSync("sh", ["-ec", "cp -a backup copy; rm -r backup; mv copy backup"], {
      cwd: this.root,
    });
    return run.output;
  }

  /** Returns the content that a server on the backup serves. No backup can follow. */
  restore(versionId?: string): Promise<string> {
    const read = (store: FileStore) => readBytes(store, { ...at("a"), versionId });
    return this.withStore(read, this.backup).then((bytes) => new TextDecoder().decode(bytes));
  }

  /** Backs up a file that contradicts its hash. Either content may be right, so both must stay. */
  async assertBacksUpBoth(earlier: string, present: string): Promise<void> {
    assertMatch(await this.backUp(1), /\/a: .*damaged or edited/);
    const paths = [this.copy, `${this.backup}/.damaged/${BUCKET}/a`];
    assertEquals(paths.map((path) => Deno.readTextFileSync(path)), [earlier, present]);
  }

  /** Makes a backup see this change time of the file, which no system call can set. */
  fakeChangeTime(ctimeMs: () => number): Disposable {
    const { statExpected } = diskFiles;
    diskFiles.statExpected = (path, ...rest) => {
      const stat = statExpected.call(diskFiles, path, ...rest);
      return stat && path === this.file ? { ...stat, ctimeMs: ctimeMs() } : stat;
    };
    return { [Symbol.dispose]: () => Object.assign(diskFiles, { statExpected }) };
  }

  editKeepingTime(text: string): void {
    overwriteKeepingTime(this.file, new TextEncoder().encode(text));
  }
}

function test(name: string, work: (world: World) => Promise<void>): void {
  Deno.test(name, { ignore: Deno.build.os !== "linux" }, async () => {
    await using temp = await TempDir.make();
    const world = new World(temp.path);
    await Deno.mkdir(world.dataDir);
    await world.withStore((store) => createBucket(store, BUCKET));
    await work(world);
  });
}

test("a backup gets an object that was replaced by one of the same size and time", async (world) => {
  await world.unpack("old");
  await world.backUp();
  await world.unpack("new");
  await world.backUp();
  assertEquals(await world.restore(), "new");
});

test("a backup gets a version that has the size and time of an earlier object", async (world) => {
  await world.unpack("old");
  await world.backUp();
  await world.unpack("new");
  await world.enableVersioning();
  await world.upload("newest");
  await world.backUp();
  assertEquals(await world.restore("null"), "new");
});

for (const [accident, apply] of Object.entries(ACCIDENTS)) {
  test(`a backup replaces its ${accident} copy of an object`, async (world) => {
    await world.upload("old");
    await world.backUp();
    apply(world.copy);
    await world.backUp();
    assertEquals(await world.restore(), "old");
  });

  test(`a backup replaces its ${accident} copy of a noncurrent version`, async (world) => {
    await world.enableVersioning();
    const versionId = await world.upload("old", "new");
    await world.backUp();
    apply(versionFile(world.backup, versionId));
    await world.backUp();
    assertEquals(await world.restore(versionId), "old");
  });
}

test("a backup replaces a noncurrent version that it has found damaged", async (world) => {
  await world.enableVersioning();
  const versionId = await world.upload("old", "new");
  await world.backUp();
  await flipByte(versionFile(world.backup, versionId), 0);
  await world.backUp(1);
  await world.backUp();
  assertEquals(await world.restore(versionId), "old");
});

for (const [kind, later] of Object.entries({ current: [], noncurrent: ["new"] })) {
  test(`a damaged copy does not stand for a ${kind} upload of the same bytes`, async (world) => {
    await world.enableVersioning();
    const first = await world.upload("old");
    const uploadedMs = Date.now();
    await world.backUp();
    await flipByte(world.copy, 0);
    await world.withStore((store) => store.delete({ ...at("a"), versionId: first }));
    // The file of an upload has a time in whole seconds.
    await until(() => Date.now() > uploadedMs + 1000, "the next second");
    const second = await world.upload("old", ...later);
    await world.backUp();
    assertEquals(await world.restore(second), "old");
  });
}

test("a backup gets an edit of an unhashed file that keeps size and time", async (world) => {
  await world.unpack("old", ADOPTED_HASH_BYTES_MAX + 1);
  await world.backUp();
  world.editKeepingTime("new");
  await world.backUp();
  assertEquals((await world.restore()).slice(0, 3), "new");
});

test("a backup gets an edit from the second in which the last one read the file", async (world) => {
  await world.upload("old");
  let ctimeMs = 0;
  {
    // The file has changed within the last second, however slowly the backup runs.
    using _recent = world.fakeChangeTime(() => {
      if (Date.now() - ctimeMs > 1000) ctimeMs = Date.now() - 500;
      return ctimeMs;
    });
    await world.backUp();
  }
  using _unchanged = world.fakeChangeTime(() => ctimeMs);
  world.editKeepingTime("new");
  await world.assertBacksUpBoth("old", "new");
});

test("every backup keeps both states of a doubtful file, not only the first", async (world) => {
  await world.upload("old");
  let ctimeMs = FILE_TIME.getTime();
  using _ = world.fakeChangeTime(() => ctimeMs);
  await world.backUp();
  world.editKeepingTime("new");
  ctimeMs += 1000;
  await world.assertBacksUpBoth("old", "new");
  await world.assertBacksUpBoth("old", "new");
});

test("a backup reports known damage that has left no new change time", async (world) => {
  await world.upload("old");
  using _ = world.fakeChangeTime(() => FILE_TIME.getTime());
  await world.backUp();
  world.editKeepingTime("new");
  assertEquals((await runProgram(["check", `--data-dir=${world.dataDir}`])).code, 1);
  await world.assertBacksUpBoth("old", "new");
});
