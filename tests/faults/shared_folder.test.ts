// Tags: soak

/**
 * Mixes S3 requests, scrubs and restarts with the work of other programs in a served folder. After
 * each round, the folder, the responses and the mirror must equal a model of that work alone.
 */

import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { md5, patternBytes } from "../support/bytes.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import {
  hashOf,
  MirroredFolder,
  NOT_EDITS,
  overwriteKeepingTime,
} from "../support/copies/mirrored_folder.ts";
import { type SeededRandom, withSeed } from "../support/seed.ts";
import { TempDir } from "../support/temp_dir.ts";
import { canRunUnprivileged } from "../support/programs/unprivileged.ts";
import { until } from "../support/until.ts";

const ROUNDS = IS_EXHAUSTIVE ? 5 : 2;
const STEPS_PER_ROUND = IS_EXHAUSTIVE ? 200 : 80;
const FOLDERS = ["a", "b", "c", "d"];
const NAMES = ["one", "two", "deep/three"];
const SIZES = [16, 40_000, 100_000];

/** A file in the model. Hard links share one. */
interface Inode {
  bytes: Uint8Array<ArrayBuffer>;
  mode: number;
  mtimeMs: number;
  /** The key and the content type of the upload, until the file is edited or moved. */
  upload?: { key: string; type: string } | undefined;
  /** Whether an edit has kept the size and the time. */
  hasHiddenEdit?: boolean;
}

type Special = "pipe" | "symlink" | "locked file" | "locked folder";

class World {
  readonly files = new Map<string, Inode>();
  readonly specials = new Map<string, Special>();
  /** The only keys about which zs3 may ask for a decision. */
  readonly doubtful = new Set<string>();
  /** The keys whose last change was a DELETE request for an object. */
  readonly deleted = new Set<string>();
  readonly history: string[] = [];
  #count = 0;

  constructor(readonly zs3: MirroredFolder, readonly random: SeededRandom) {}

  pathOf(key: string): string {
    return `${this.zs3.folder}/${key}`;
  }

  /** Creates the key's folders and returns its path. */
  prepare(key: string): string {
    Deno.mkdirSync(dirname(this.pathOf(key)), { recursive: true });
    return this.pathOf(key);
  }

  newKey(): string {
    return this.random.pick(["", ...FOLDERS.map((name) => `${name}/`)]) + this.random.pick(NAMES);
  }

  newBytes(size = this.random.pick(SIZES)): Uint8Array<ArrayBuffer> {
    return patternBytes(size, ++this.#count);
  }

  /**
   * Gives a file a time that no other has had, because steps are faster than the kernel's clock.
   */
  touch(path: string): number {
    const time = new Date(1.5e12 + ++this.#count * 7_001);
    Deno.utimeSync(path, time, time);
    return time.getTime();
  }

  /** Enters a new file in the model. */
  add(key: string, bytes: Inode["bytes"], more: Partial<Inode> = {}): void {
    const { mode, mtime } = Deno.statSync(this.pathOf(key));
    this.files.set(key, { bytes, mode: mode & 0o777, mtimeMs: Number(mtime), ...more });
  }
}

type Step = (world: World, key: string, file: Inode | undefined) => void | Promise<void>;

const REQUESTS: Record<string, Step> = {
  async put(world, key, old) {
    const bytes = world.newBytes();
    const type = `x/${md5(bytes)}`;
    const reply = await world.zs3.send("PUT", `/own/${key}`, bytes, { "content-type": type });
    assertEquals(reply.status, 200, reply.text);
    await until(() => hashOf(world.pathOf(key)) === md5(bytes), `the file ${key}`);
    world.add(key, bytes, { upload: { key, type }, ...(old && { mode: old.mode }) });
  },
  async delete(world, key, file) {
    assertEquals((await world.zs3.send("DELETE", `/own/${key}`)).status, 204);
    await until(() => !existsSync(world.pathOf(key)), `the removal of ${key}`);
    world.files.delete(key);
    if (file !== undefined) world.deleted.add(key);
  },
  async get(world, key, file) {
    const { status, hash, text } = await world.zs3.get(key);
    if (file === undefined) assertEquals(status, 404);
    else if (!world.doubtful.has(key)) assertEquals(hash, md5(file.bytes), text.slice(0, 300));
    else assert(status === 200 || text.includes("is damaged"), text);
  },
  async list({ zs3, files, specials }) {
    const { text } = await zs3.send("GET", "/own");
    const keys = [...text.matchAll(/<Key>(.*?)<\/Key>/g)].map(([, key]) => key);
    const locked = specials.keys().filter((key) => specials.get(key) === "locked file");
    assertEquals(keys, [...files.keys(), ...locked].sort());
  },
  async scrub({ zs3 }) {
    assertEquals((await zs3.send("POST", "/_zs3/scrub")).status, 200);
  },
};

const PROGRAMS: Record<string, Step> = {
  saveByRename(world, key, old) {
    const hasHiddenEdit = old !== undefined && world.random.oneIn(3);
    const bytes = world.newBytes(hasHiddenEdit ? old.bytes.length : undefined);
    const temp = world.prepare(`${key}.saving`);
    Deno.writeFileSync(temp, bytes);
    if (hasHiddenEdit) Deno.utimeSync(temp, new Date(old.mtimeMs), new Date(old.mtimeMs));
    else world.touch(temp);
    Deno.renameSync(temp, world.pathOf(key));
    world.add(key, bytes, { hasHiddenEdit });
  },
  edit(world, key, file) {
    if (file === undefined) return;
    Deno.writeFileSync(world.pathOf(key), file.bytes = world.newBytes());
    Object.assign(file, { mtimeMs: world.touch(world.pathOf(key)), upload: undefined });
  },
  editKeepingTime(world, key, file) {
    if (file === undefined) return;
    overwriteKeepingTime(world.pathOf(key), file.bytes = world.newBytes(file.bytes.length));
    Object.assign(file, { hasHiddenEdit: true, upload: undefined });
  },
  touch(world, key, file) {
    if (file !== undefined) file.mtimeMs = world.touch(world.pathOf(key));
  },
  chmod(world, key, file) {
    if (file === undefined) return;
    Deno.chmodSync(world.pathOf(key), file.mode = world.random.pick([0o600, 0o640, 0o644]));
  },
  link(world, key, file) {
    const name = world.newKey();
    if (file === undefined || world.files.has(name)) return;
    Deno.linkSync(world.pathOf(key), world.prepare(name));
    world.files.set(name, file);
    if (file.upload?.key === name) file.upload = undefined;
    if (file.mtimeMs % 1000 === 0) world.doubtful.add(name); // Uploads of one second have the same time.
  },
  remove(world, key) {
    if (world.files.delete(key)) Deno.removeSync(world.pathOf(key));
  },
  moveFolder(world) {
    const from = world.random.pick(FOLDERS);
    const to = world.random.pick(FOLDERS.filter((name) => name !== from));
    // Two folders trade places, so that known keys get other files.
    for (const name of [from, to]) world.prepare(`${name}/any`);
    const [a, b, between] = [from, to, "between"].map((name) => world.pathOf(name));
    for (const [old, now] of [[a, between], [b, a], [between, b]]) Deno.renameSync(old, now);
    for (const entries of [world.files, world.specials]) {
      const moved = [...entries].filter(([key]) => [from, to].includes(key.split("/")[0]));
      for (const [key] of moved) entries.delete(key);
      for (const [key, entry] of moved) {
        const name = (key[0] === from ? to : from) + key.slice(1);
        entries.set(name, entry);
        if (typeof entry === "string") continue;
        entry.upload = undefined;
        if (entry.mtimeMs % 1000 === 0) world.doubtful.add(name);
      }
    }
  },
  addSpecial(world, near) {
    const kind = world.random.pick<Special>(["pipe", "symlink", "locked file", "locked folder"]);
    const key = `${near}.${kind.replace(" ", "-")}`;
    if (world.specials.has(key)) return;
    const path = world.prepare(key);
    if (kind === "pipe") assert(new Deno.Command("mkfifo", { args: [path] }).outputSync().success);
    else if (kind === "symlink") Deno.symlinkSync(world.zs3.root, path);
    else if (kind === "locked folder") Deno.mkdirSync(path, { mode: 0 });
    else Deno.writeTextFileSync(path, "private", { mode: 0 });
    world.specials.set(key, kind);
  },
};

Deno.test({
  name: "a served folder changes only as requests and other programs change it",
  ignore: !canRunUnprivileged(),
  fn: () =>
    withSeed(import.meta.url, async (random) => {
      await using temp = await TempDir.make();
      await using zs3 = new MirroredFolder(temp.path);
      const world = new World(zs3, random);
      await zs3.start();
      try {
        for (let round = 0; round < ROUNDS; round++) await runRound(world);
      } catch (cause) {
        throw new Error(`the last steps were: ${world.history.slice(-60).join(", ")}`, { cause });
      } finally {
        // The temporary directory cannot be removed with unreadable folders in it.
        for (const key of world.specials.keys()) await Deno.remove(world.pathOf(key));
      }
    }),
});

async function runRound(world: World): Promise<void> {
  const { zs3, random } = world;
  await runSteps(world, { ...REQUESTS, ...PROGRAMS, putMore: REQUESTS.put }, STEPS_PER_ROUND);
  const signal = random.pick(["SIGTERM", "SIGKILL"] as const);
  world.history.push(signal);
  // After a crash, an unsettled upload whose file was removed looks like one that was never
  // written.
  const isSettled = async () =>
    /^zs3_journal_entries 0$/m.test((await zs3.send("GET", "/_zs3/metrics")).text);
  if (signal === "SIGKILL") await until(isSettled, "an empty journal");
  await zs3.stop(signal);
  await runSteps(world, PROGRAMS, 10);
  await zs3.start();
  // Uploads pause the watcher, so these steps have none.
  await until(() => zs3.isWatching(), "the watch");
  await runSteps(world, { ...PROGRAMS, get: REQUESTS.get }, STEPS_PER_ROUND / 4);
  await verify(world);
  await decayAndRestore(world);
}

async function runSteps(world: World, steps: Record<string, Step>, count: number): Promise<void> {
  const { random, files, doubtful, deleted, history } = world;
  for (let done = 0; done < count; done++) {
    const [name, step] = random.pick(Object.entries(steps));
    const key = files.size === 0 || random.oneIn(2)
      ? world.newKey()
      : random.pick([...files.keys()]);
    history.push(`${name} ${key}`);
    await step(world, key, files.get(key));
    for (const [key, { hasHiddenEdit }] of files) {
      deleted.delete(key);
      if (hasHiddenEdit) doubtful.add(key);
    }
  }
}

async function verify(world: World): Promise<void> {
  const { zs3, files, doubtful, deleted } = world;
  await REQUESTS.list(world, "", undefined);
  await zs3.scrub();
  assertFolder(world);
  for (const [key, { bytes, upload }] of files) {
    if ((await zs3.get(key)).status === 500) {
      assert(doubtful.has(key), `${key} had no edit that kept its time`);
      assert((await zs3.status()).scrub.damaged.some((entry) => entry.key === key));
      assertEquals((await zs3.decide(key, "file")).status, 200);
    }
    const { hash, headers } = await zs3.get(key);
    assertEquals([hash, headers.get("etag")], [md5(bytes), `"${md5(bytes)}"`], key);
    if (upload?.key === key) assertEquals(headers.get("content-type"), upload.type, key);
  }
  for (const [key, { bytes }] of files) await zs3.untilMirrored(key, md5(bytes));
  for (const key of deleted) await zs3.untilMirrored(key, undefined);
  assertFolder(world);
  doubtful.clear();
}

/** Damages a file, and checks that the mirror's copy survives until it is asked for. */
async function decayAndRestore(world: World): Promise<void> {
  const { zs3, random } = world;
  const key = "decaying";
  const path = world.pathOf("decaying");
  const bytes = world.newBytes();
  assertEquals((await zs3.send("PUT", `/own/${key}`, bytes)).status, 200);
  await zs3.untilMirrored(key, md5(bytes));
  await zs3.stop();
  await flipByte(path, 3);
  random.pick(Object.values(NOT_EDITS))(path, `${zs3.root}/outside`);
  const decayed = hashOf(path);
  await zs3.start();
  await zs3.scrub();
  assertEquals((await zs3.get(key)).status, 500);
  assertEquals([hashOf(path), hashOf(`${zs3.copies}/${key}`)], [decayed, md5(bytes)]);
  assertEquals((await zs3.decide(key, "copy")).status, 200);
  await until(() => hashOf(path) === md5(bytes), "the restored file");
  world.add(key, bytes);
}

function assertFolder({ zs3, files, specials }: World): void {
  const expected = [...files].map((
    [key, { bytes, mode, mtimeMs }],
  ) => [key, [md5(bytes), mode, mtimeMs]]);
  assertEquals(
    Object.fromEntries(describeFolder(zs3.folder, "")),
    Object.fromEntries([...expected, ...specials]),
  );
}

function* describeFolder(root: string, prefix: string): Generator<[string, unknown]> {
  for (const { name } of Deno.readDirSync(`${root}/${prefix}`)) {
    const key = prefix + name;
    if (key === "%~tmp") continue;
    const { isFifo, isSymlink, isFile, mode, mtime } = Deno.lstatSync(`${root}/${key}`);
    if (isFifo || isSymlink) yield [key, isFifo ? "pipe" : "symlink"];
    else if ((mode & 0o777) === 0) yield [key, isFile ? "locked file" : "locked folder"];
    else if (isFile) yield [key, [hashOf(`${root}/${key}`), mode & 0o777, Number(mtime)]];
    else yield* describeFolder(root, `${key}/`);
  }
}
