/** Tests a node's `--block-dirs` on real directories. A rename simulates a mount. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync, globSync } from "node:fs";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { findDiskProblems } from "../../../src/base/disk/disk_status.ts";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { S3Error } from "../../../src/base/errors.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { GiB } from "../../../src/base/limits.ts";
import { StartError } from "../../../src/base/start_error.ts";
import { openDisks } from "../../../src/cluster/blocks/disks/open_disks.ts";
import { NodeRoom } from "../../../src/cluster/blocks/node/node_room.ts";
import { measureUsableSpace } from "../../../src/server/deployments/status_parts.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { POSIX_ONLY } from "../../support/platform.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const BLOCKS = Array.from({ length: 40 }, (_, n) => new TextEncoder().encode(`block ${n}`));
const HASHES = BLOCKS.map((bytes) => blake3Hex(bytes));

/** A node with the directories `data`, `a`, `b` and `c`, each of which acts as a file system. */
class Node {
  log = [];
  /** The size of each directory in GiB, which is also its free space. */
  sizes = { data: 1, a: 1, b: 1, c: 1 };
  /** The error that each directory gives for new files. */
  errors = {};
  /** The code of the error that each directory gives for its free space. */
  spaceErrors = {};
  dataDir = "data";
  blocks;

  static async make(...names) {
    const node = new Node();
    node.temp = await TempDir.make();
    for (const name of ["data/.index", "data/.cas", "data/.tmp", "a", "b", "c"]) {
      Deno.mkdirSync(node.path(name), { recursive: true });
    }
    await node.restart(...names);
    return node;
  }

  path(name) {
    return `${this.temp.path}/${name}`;
  }

  async stop() {
    await this.blocks?.[Symbol.asyncDispose]();
    this.blocks = undefined;
  }

  async restart(...names) {
    await this.stop();
    const nameOf = (path) => path.split("/")[this.temp.path.split("/").length];
    const files = {
      ...diskFiles,
      stat(path) {
        const stat = diskFiles.stat(path);
        return stat && { ...stat, dev: nameOf(path).charCodeAt(0) };
      },
      space: (path) => {
        const code = this.spaceErrors[nameOf(path)];
        if (code) throw Object.assign(new Error(code), { code });
        const bytes = this.sizes[nameOf(path)] * GiB;
        return { totalBytes: bytes, freeBytes: bytes, totalFiles: Infinity, freeFiles: Infinity };
      },
      create: (path) => {
        if (this.errors[nameOf(path)]) throw this.errors[nameOf(path)];
        return diskFiles.create(path);
      },
    };
    this.blocks = await openDisks({
      dataDir: this.path(this.dataDir),
      blockDirs: names.length === 0 ? undefined : names.map((name) => this.path(name)),
      durability: "relaxed",
      files,
      timers: { ...systemTimers, after: (ms, work) => systemTimers.after(ms / 200, work) },
      onFault: (what) => this.log.push(what),
    });
    await this.blocks.reconciled();
  }

  async writeAll() {
    await Promise.all(BLOCKS.map((bytes, n) => this.blocks.write(HASHES[n], bytes)));
  }

  async assertWhole() {
    assertEquals(await Promise.all(HASHES.map((hash) => this.blocks.read(hash))), BLOCKS);
    assertEquals(this.blocks.list("", 100), HASHES.toSorted());
  }

  hashesOn(name) {
    return globSync(`${this.path(name)}/.cas/*/*.blob`).map((path) => path.slice(-69, -5)).sort();
  }

  states() {
    return this.blocks.describeDisks().map(({ state }) => state).join();
  }

  reach(states) {
    return until(() => this.states() === states, () => `${states}, not ${this.states()}`);
  }

  unmount(name) {
    Deno.renameSync(this.path(name), this.path(`${name}-away`));
    Deno.mkdirSync(this.path(name));
  }

  /** Throws if anything was written to the mount point. */
  mount(name, disk = name) {
    Deno.removeSync(this.path(name));
    Deno.renameSync(this.path(`${disk}-away`), this.path(name));
  }

  async [Symbol.asyncDispose]() {
    await this.stop();
    await this.temp[Symbol.asyncDispose]();
  }
}

Deno.test("a disk is added without moving blocks, and is filled by its free space", async () => {
  await using node = await Node.make();
  await node.writeAll();
  node.sizes.a = 4;
  await node.restart("data", "a");
  await node.writeAll();
  await node.assertWhole();
  assertEquals([node.hashesOn("data").length, node.hashesOn("a").length], [40, 0]);
  assertEquals(node.blocks.capacityBytes, 5 * GiB);
  const more = Array.from({ length: 200 }, (_, n) => new TextEncoder().encode(`more ${n}`));
  await Promise.all(more.map((bytes) => node.blocks.write(blake3Hex(bytes), bytes)));
  const { length } = node.hashesOn("a");
  assert(length > 135 && length < 185, `${length} of 200 blocks`);
  const all = [...HASHES, ...more.map((bytes) => blake3Hex(bytes))].sort();
  for (const limit of [1, 17, 100, 500]) {
    assertEquals(node.blocks.list(all[3], limit), all.slice(4, 4 + limit));
  }
});

Deno.test("a span of a block is read from whichever disk has it", async () => {
  await using node = await Node.make("data", "a");
  await node.writeAll();
  const spans = HASHES.map((hash) => node.blocks.readSpan(hash, { start: 2, end: 7 }));
  assertEquals(await Promise.all(spans), BLOCKS.map((bytes) => bytes.slice(2, 7)));
  assertEquals(await node.blocks.readSpan(blake3Hex("absent"), { start: 0, end: 1 }), undefined);
});

Deno.test("inspecting idle disks writes nothing", async () => {
  await using node = await Node.make("data", "a");
  const folders = ["data/.tmp", "data/.cas", "a/.tmp", "a/.cas"].map((name) => node.path(name));
  for (const folder of folders) Deno.utimeSync(folder, 0, 0);
  assertEquals([node.states(), node.blocks.findOutage()], ["online,online", undefined]);
  assertEquals(folders.map((folder) => Deno.statSync(folder).mtime.getTime()), [0, 0, 0, 0]);
});

Deno.test("caches do not give way to disks that are out of service", async () => {
  await using node = await Node.make("a", "b");
  node.sizes.b = 20;
  await node.restart("a", "b");
  const room = new NodeRoom({
    measure: () => measureUsableSpace(node.path("data"), node.blocks),
    countNodes: () => 3,
    replicas: 3,
    graceMs: 600_000,
  });
  const giveWay = () => Promise.reject(new Error("the cache was evicted"));
  const cache = {
    bytes: 100 * GiB,
    writtenBytes: 0,
    freedBytes: 0,
    findOldestMs: () => 0,
    giveWay,
  };
  room.listCaches = () => [cache];
  for (const [name, states] of [["b", "online,failed"], ["a", "failed,failed"]]) {
    node.unmount(name);
    await node.reach(states);
    await room.maintain();
  }
});

Deno.test("an unmounted disk is an outage, and its mount point stays empty", async () => {
  await using node = await Node.make("a", "b");
  await node.writeAll();
  const kept = node.hashesOn("a");
  const lost = node.hashesOn("b");
  const { generation } = node.blocks;
  node.unmount("b");
  assertEquals(await node.blocks.read(lost[0]), undefined);
  assert(node.blocks.generation > generation);
  for (const isRestarted of [false, true]) {
    if (isRestarted) await node.restart("a", "b");
    assertEquals(node.states(), "online,failed");
    assertEquals([node.blocks.list("", 100), node.blocks.has(lost[1])], [kept, false]);
    assertEquals([node.blocks.findOutage(), node.blocks.capacityBytes], [undefined, 2 * GiB]);
  }
  assertMatch(node.log[0], /\/b is out of service, because it has no \.disk_id/);
  await node.writeAll();
  await node.assertWhole();

  node.mount("b");
  await node.reach("online,online");
  await until(() => node.blocks.stats().blocks === 40, "the removal of second copies");
  assertEquals([...node.hashesOn("a"), ...node.hashesOn("b")].sort(), HASHES.toSorted());
});

Deno.test("a disk that has failed since its last probe fails no health check", async () => {
  await using node = await Node.make("a", "b");
  for (const code of ["ENOTCONN", "EIO", "ENOENT"]) {
    node.spaceErrors = {};
    await node.reach("online,online");
    node.spaceErrors.a = code;
    assertEquals([node.blocks.isFull, node.blocks.findOutage()], [false, undefined]);
    await node.reach("failed,online");
  }
});

Deno.test("swapped and foreign disks are outages, and are left unchanged", async () => {
  await using node = await Node.make("a", "b");
  await using other = await Node.make("c");
  await Promise.all([node.writeAll(), other.writeAll()]);
  const before = node.hashesOn("a");
  for (const name of ["a", "b"]) node.unmount(name);
  node.mount("b", "a");
  Deno.removeSync(node.path("a"));
  Deno.renameSync(other.path("c"), node.path("a"));
  for (const hash of HASHES) await node.blocks.remove(hash);
  await assertRejects(() => node.blocks.write(HASHES[0], BLOCKS[0]), S3Error, "out of service");
  const [foreign, swapped] = node.blocks.describeDisks();
  assertMatch(foreign.outage, /a disk of another node/);
  assertMatch(swapped.outage, /a different disk/);
  assertMatch(node.blocks.findOutage(), /all disks/);
  await node.restart("a", "b");
  assertEquals(node.states(), "failed,online");
  assertEquals([node.hashesOn("a").length, node.hashesOn("b")], [40, before]);
});

Deno.test("a restart finds disks that have swapped or shifted their mount points", async () => {
  await using node = await Node.make("a", "b");
  await node.writeAll();
  for (const [first, second] of [["b", "a"], ["c", "b"]]) {
    for (const name of ["a", "b"]) node.unmount(name);
    node.mount(first, "a");
    node.mount(second, "b");
    await node.restart(first, second);
    assertEquals(node.states(), "online,online");
    await node.assertWhole();
  }
});

Deno.test("a disk that becomes the data directory is not drained into itself", async () => {
  for (const names of [["a", "b"], ["b"]]) {
    await using node = await Node.make("a", "b");
    await node.writeAll();
    await node.stop();
    for (const name of [".index", ".node_id"]) {
      Deno.renameSync(node.path(`data/${name}`), node.path(`a/${name}`));
    }
    node.dataDir = "a";
    await node.restart(...names);
    await until(() => !node.states().includes("draining"), "the drain");
    await node.assertWhole();
  }
});

Deno.test("a replaced disk can be added next to its replacement", async () => {
  await using node = await Node.make("a", "b");
  await node.writeAll();
  node.unmount("b");
  Deno.writeTextFileSync(node.path("b/.disk_id"), "");
  await node.restart("a", "b");
  node.mount("c", "b");
  await assertRejects(() => node.restart("a", "b", "c"), StartError, "empty the file");
  Deno.truncateSync(node.path("c/.disk_id"));
  await node.restart("a", "b", "c");
  await node.assertWhole();
});

Deno.test("an empty marker turns a new disk into the replacement of a failed one", async () => {
  await using node = await Node.make("a", "b");
  await node.writeAll();
  node.unmount("b");
  await node.reach("online,failed");
  node.sizes.b = 3;
  Deno.writeTextFileSync(node.path("b/.disk_id"), "");
  await node.reach("online,online");
  assertEquals(node.blocks.list("", 100), node.hashesOn("a"));
  assertEquals(node.blocks.capacityBytes, 4 * GiB);
  await node.writeAll();
  await node.restart();
  await node.assertWhole();
  assert(node.hashesOn("b").length > 0);
});

Deno.test("a disk whose blocks were all deleted stays in service, and reports the loss", async () => {
  await using node = await Node.make("a", "b");
  await node.writeAll();
  const { generation } = node.blocks;
  Deno.renameSync(node.path("b/.cas"), node.path("deleted"));
  await until(
    () => node.states() === "online,online" && node.blocks.stats().blocks < 40,
    "the reconciliation",
  );
  await node.blocks.reconciled();
  assertEquals(node.blocks.list("", 100), node.hashesOn("a"));
  assert(node.blocks.generation > generation);
});

Deno.test("an unlisted disk is drained, and its damaged blocks are reported", async () => {
  await using node = await Node.make("data", "a", "b");
  await node.writeAll();
  const [damaged] = node.hashesOn("a");
  await flipByte(node.path(`a/.cas/${damaged.slice(0, 2)}/${damaged}.blob`), 0);
  node.sizes.b = 0;
  await node.restart("b");
  const losses = [];
  node.blocks.onLoss = (hash) => losses.push(hash);
  assertEquals([node.states(), node.blocks.isFull], ["online,draining,draining", true]);
  node.sizes.b = 1;
  await until(async () => {
    for (const hash of HASHES) assert(hash === damaged || await node.blocks.verify(hash));
    return node.states() === "online,drained,drained";
  }, "the drain");
  assertEquals([node.hashesOn("data"), node.hashesOn("a"), losses], [[], [], [damaged]]);
  assertEquals(node.hashesOn("b").length, 39);
  await node.restart();
  assertEquals([node.states(), node.log], ["online", []]);
});

Deno.test("a failed disk can be dropped from the list, and added again at another path", async () => {
  await using node = await Node.make("a", "b");
  await node.writeAll();
  node.unmount("b");
  await node.restart("a");
  assertEquals([node.states(), node.blocks.capacityBytes], ["online", GiB]);
  assertMatch(node.log.join(), /\/b was removed from --block-dirs, and cannot be drained/);
  node.mount("c", "b");
  await node.restart("a", "c");
  await node.assertWhole();
});

Deno.test("a disk that is unmounted during its drain is remembered until it is given up", async () => {
  await using node = await Node.make("a", "b", "c");
  await node.writeAll();
  assertEquals(node.blocks.listUnreadableDisks(), []);
  node.sizes.a = 0;
  await node.restart("a");
  for (const name of ["b", "c"]) node.unmount(name);
  await node.restart("a");
  assertEquals(node.states(), "online,failed,failed");
  assertEquals(node.blocks.listUnreadableDisks(), [node.path("b"), node.path("c")]);
  const [{ actions }] = findDiskProblems("node", node.blocks.describeDisks().slice(1), 100);
  assertMatch(
    actions[0].label,
    /restart the node with it in --block-dirs, and then again without it/,
  );
  await node.restart("a", "c");
  await node.restart("a");
  assertEquals(node.states(), "online,failed");
  node.sizes.a = 1;
  node.mount("b");
  await node.reach("online,drained");
  assertEquals([node.hashesOn("b"), node.blocks.listUnreadableDisks()], [[], []]);
});

Deno.test("writes avoid a full or failing disk, whose blocks can still be read", async () => {
  await using node = await Node.make("a", "b", "c");
  await node.writeAll();
  const onFailing = node.hashesOn("b");
  node.errors.b = Object.assign(new Error("Input/output error"), { code: "EIO" });
  node.errors.c = new S3Error("StorageFull");
  const more = Array.from({ length: 20 }, (_, n) => new TextEncoder().encode(`more ${n}`));
  for (const bytes of more) await node.blocks.write(blake3Hex(bytes), bytes);
  assertEquals(node.states(), "online,failed,online");
  assertEquals(onFailing.filter((hash) => node.blocks.has(hash)), []);
  assertEquals(await Promise.all(HASHES.map((hash) => node.blocks.read(hash))), BLOCKS);
  assertEquals(node.blocks.stats().blocks, 60);
  node.errors.a = node.errors.c;
  const last = new Uint8Array(1);
  const error = await assertRejects(() => node.blocks.write(blake3Hex(last), last), S3Error);
  assertEquals(error.code, "StorageFull");
  node.errors = {};
  await node.reach("online,online,online");
});

Deno.test(
  "a directory that cannot be a disk is refused, and nothing changes",
  POSIX_ONLY,
  async () => {
    await using node = await Node.make("a");
    await using other = await Node.make("a");
    await node.writeAll();
    Deno.symlinkSync(node.path("a"), node.path("link"));
    Deno.symlinkSync(other.path("a"), node.path("foreign"));
    Deno.symlinkSync(other.path("data"), node.path("used"));
    for (
      const [name, reason] of [
        ["typo", "is not a directory"],
        ["link", "are the same disk"],
        ["b", "are the same disk"],
        ["foreign", "belongs to another node"],
        ["used", "already contains .index"],
      ]
    ) {
      await assertRejects(() => node.restart("a", "b", name), StartError, reason);
      assert(!existsSync(node.path("b/.disk_id")));
    }
    await node.restart();
    assertEquals(node.states(), "online");
    await node.assertWhole();
    Deno.writeTextFileSync(node.path("data/.index/disks.json"), "[{");
    await assertRejects(() => node.restart(), StartError, "is damaged");
    Deno.removeSync(node.path("data/.index/disks.json"));
    await node.restart("a");
    await node.assertWhole();
  },
);
