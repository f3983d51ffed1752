import { assert, assertEquals, assertRejects, assertThrows } from "@std/assert";
import { Disk, probeDisks } from "../../../src/base/disk/disk.ts";
import {
  DiskStalled,
  HANGING_MS,
  STALLED_MS,
  unlessStalled,
  WAITING_MAX,
} from "../../../src/base/disk/disk_channel.ts";
import { diskFiles, openToRead } from "../../../src/base/disk/files.ts";
import { askEach, glance, look } from "../../../src/base/disk/lookups.ts";
import { GroupCommit } from "../../../src/base/disk/group_commit.ts";
import { trackProblems } from "../../../src/jobs/alerts/problem_tracker.ts";
import { settle, StepTimers } from "../../support/step_timers.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { FileObject } from "../../../src/standalone/files/file_object.ts";
import { applyAccess } from "../../../src/base/disk/file_access.ts";

/** Returns a disk in virtual time, whose calls take `tookMs` and return 7. */
function openDisk(tookMs: number) {
  const timers = new StepTimers();
  const thread = {
    send([, method, questions], receive) {
      const isBatch = method === "answerAll";
      disk.methods.push(isBatch ? questions.map(([, , path]) => path).join() : method);
      const reply = { value: isBatch ? questions.map(() => ({ value: 7 })) : 7 };
      if (disk.tookMs === 0) queueMicrotask(() => receive(reply));
      else timers.after(disk.tookMs, () => receive(reply));
    },
  };
  const lend = () => (disk.loans++, { thread, [Symbol.dispose]: () => void disk.loans-- });
  const read = async () => await look(() => disk.calls.deviceSync("/model"));
  const disk = Object.assign(new Disk("/model", timers, lend), {
    tookMs,
    timers,
    read,
    methods: [],
    loans: 0,
  });
  disk.setSeparate(true);
  return disk;
}

/** Makes the count of reads from devices grow by `step` at each call. */
function withDeviceReads(disk: Disk, step: number): Disk {
  let count = 0;
  return Object.assign(disk, { countDeviceReads: () => count += step });
}

Deno.test("a disk that spins up for 15 s blocks no thread, and fails nothing", async () => {
  using disk = openDisk(15_000);
  const reads = [disk.read(), disk.read()];
  await settle();
  assertEquals(disk.timers.elapsed(), 0);
  await disk.timers.pass(STALLED_MS);
  assertEquals(disk.state, "stalled");
  await disk.timers.pass(13_000);
  assertEquals(disk.findProblem("the disk"), undefined);
  await disk.timers.pass(1_000);
  assertEquals([await Promise.all(reads), disk.state, disk.loans], [[7, 7], "fast", 0]);
});

Deno.test("a late answer shows that a disk needs no thread", async () => {
  await using temp = await TempDir.make();
  const timers = new StepTimers();
  // The timeout expires immediately, as it does while the thread is busy.
  const hasty = Object.assign(timers, { after: (_: number, run: () => void) => (run(), () => {}) });
  for (const path of [temp.path, `${temp.path}/missing`]) {
    using disk = new Disk(path, hasty);
    const { stat } = Deno;
    const late = Promise.withResolvers<void>();
    Deno.stat = (name) => late.promise.then(() => stat(name));
    const locating = disk.locate(Deno.statSync(temp.path).dev);
    Deno.stat = stat;
    assertEquals([await locating, disk.isDirect], [true, false]);
    late.resolve();
    await until(() => disk.isDirect, "direct calls");
  }
});

Deno.test("a hanging disk fails its callers, raises an alert, and recovers", async () => {
  using disk = openDisk(0);
  await disk.read();
  Object.assign(disk, { tookMs: 60_000, methods: [] });
  const removing = disk.calls.remove("/model/file");
  const failing = assertRejects(() => removing, DiskStalled);
  const skipping = disk.withoutStalling(() => removing);
  await disk.timers.pass(STALLED_MS + 1);
  assertEquals(await skipping, undefined);
  await disk.timers.pass(HANGING_MS);
  await failing;
  await assertRejects(disk.read, DiskStalled);
  assertThrows(() => disk.calls.renameSync("/model/new", "/model/file"), DiskStalled);
  assertEquals(disk.methods, ["remove"], "the late removal could hit the new file");
  assertEquals(trackProblems([], [disk.findProblem("the disk")], 0, true).appeared.length, 1);
  disk.tookMs = 0;
  await disk.timers.pass(60_000);
  assertEquals([await disk.read(), disk.findProblem("the disk")], [7, undefined]);
});

Deno.test("an idle disk is found to hang, and only so many callers wait for it", async () => {
  using disk = openDisk(60_000);
  disk.startProbing();
  await disk.timers.pass(6_000);
  assertEquals([disk.state, disk.methods], ["stalled", ["statfsSync"]]);
  const waiting = Array.from(
    { length: WAITING_MAX - 1 },
    () => assertRejects(disk.read, DiskStalled),
  );
  await assertRejects(disk.read, DiskStalled);
  await disk.timers.pass(HANGING_MS);
  await Promise.all(waiting);
  assertEquals([disk.state, disk.methods.length], ["hanging", WAITING_MAX]);
});

Deno.test("idle disks are probed in turn, and one that hangs holds up no other", async () => {
  using first = openDisk(60_000);
  using second = openDisk(0);
  const probing = probeDisks();
  await settle();
  assertEquals([first.methods, second.methods], [["statfsSync"], []]);
  await first.timers.pass(STALLED_MS);
  await probing;
  assertEquals([first.state, second.methods], ["stalled", ["statfsSync"]]);
});

Deno.test("each run of a look sees one set of answers, which are fetched together", async () => {
  using disk = openDisk(0);
  const { deviceSync } = disk.calls;
  const sum = await look(() => askEach(["a", "b"], deviceSync).length + deviceSync("c"));
  assertEquals([sum, disk.methods], [9, ["a,b", "a,b,c"]]);
  assertEquals(look(() => "no lookup"), "no lookup");
});

Deno.test("a look draws no conclusion from an interruption that was caught", async () => {
  using disk = openDisk(0);
  assertEquals(await look(() => unlessStalled(() => disk.calls.deviceSync("/model"))), 7);
});

Deno.test("a glance skips the disk that stalls, and still answers for the other", async () => {
  using first = openDisk(60_000);
  using second = openDisk(0);
  const find = () => [first, second].map(({ calls }) => unlessStalled(() => calls.deviceSync("a")));
  const glancing = glance(find);
  await first.timers.pass(STALLED_MS);
  assertEquals([await glancing, await glance(find)], [[undefined, 7], [undefined, 7]]);
  assertEquals(first.methods, ["a"]);
});

Deno.test("a file that opens after its disk was found to hang is closed", async () => {
  using disk = openDisk(HANGING_MS + 5_000);
  const failing = assertRejects(() => disk.calls.open("/model/file", {}), DiskStalled);
  disk.tookMs = 0;
  await disk.timers.pass(HANGING_MS + 5_000);
  await failing;
  await settle();
  assertEquals([disk.methods, disk.loans, disk.state], [["open", "close"], 0, "fast"]);
});

Deno.test("a stalled change of a mode is not mistaken for a file system without modes", () => {
  const access = { mode: 0o644, uid: 0, gid: 0 };
  const setMode = () => {
    throw new DiskStalled();
  };
  const files = { findAccess: () => access, setMode };
  assertThrows(() => applyAccess(files, "/file", { ...access, mode: 0o600 }), DiskStalled);
});

Deno.test("cold reads block the thread for a small share of the time, and warm ones stay direct", () => {
  const timers = new StepTimers();
  const disk = new Disk("/model", timers);
  const read = (ms: number) => disk.measure(4096, () => timers.pause(ms));
  for (let n = 0; n < 1000; n++) {
    read(n % 20 === 0 ? 4 : 0.02); // Some reads are preempted.
    assert(disk.isDirect);
  }
  let blocking = 0;
  for (let n = 0; n < 1000; n++) {
    if (disk.isDirect) blocking++, read(8);
    else timers.pause(8);
  }
  assert(blocking > 1 && blocking < 50, `${blocking}`);
  timers.pause(10_000);
  assertEquals(disk.state, "fast");
});

Deno.test("a long delay makes a disk slow only if a device was read", () => {
  for (const [step, state] of [[0, "fast"], [1, "slow"]]) {
    const timers = new StepTimers();
    const disk = withDeviceReads(new Disk("/model", timers), step);
    for (let n = 0; n <= 100; n++) disk.measure(4096, () => timers.pause(n % 5 ? 0.02 : 30));
    assertEquals(disk.state, state);
  }
});

Deno.test("a slow disk reads ahead in large pieces, and still returns the exact range", async () => {
  await using temp = await TempDir.make();
  const bytes = new Uint8Array(Uint32Array.from({ length: 800_000 }, (_, n) => n).buffer);
  Deno.writeFileSync(`${temp.path}/file`, bytes);
  const timers = new StepTimers();
  const disk = withDeviceReads(new Disk(temp.path, timers), 1);
  disk.measure(0, () => timers.pause(100));
  const file = diskFiles.open(`${temp.path}/file`);
  const read = file.read.bind(file);
  const sizes = [];
  file.read = (buffer) => (sizes.push(buffer.length), read(buffer));
  using object = new FileObject({ size: bytes.length }, file, { disk });
  const body = await new Response(object.body({ start: 7, end: 3_000_006 })).bytes();
  assert(body.length === 3_000_000 && body.every((byte, at) => byte === bytes[at + 7]));
  assertEquals(sizes.filter((size) => size > 2 ** 18), [2 ** 21, 3_000_000 - 2 ** 21]);
});

Deno.test("a download reads ahead after one slow read, unless no device was read", async () => {
  for (const step of [1, 0]) {
    const sizes = [];
    const read = async ({ length }) => {
      if (sizes.push(length) === 1) await new Promise((resolve) => setTimeout(resolve, 50));
      return length;
    };
    const file = { read, seekSync() {}, close() {} };
    const disk = withDeviceReads(new Disk("/model", new StepTimers()), step);
    await new Response(new FileObject({ size: 3_000_000 }, file, { disk }).body()).bytes();
    assertEquals(sizes[1] === 2 ** 21, step > 0);
  }
});

Deno.test("a disk stays slow while its read-aheads queue up", async () => {
  using disk = openDisk(0);
  for (const [ms, state] of [[10, "fast"], [900, "slow"]]) {
    disk.readAhead({ read: () => new Promise((resolve) => disk.timers.after(ms, resolve)) }, 1);
    await disk.timers.pass(50);
    await disk.timers.pass(1_000);
    assertEquals(disk.state, state);
  }
});

Deno.test("files and directories work on a disk's thread", async () => {
  await using temp = await TempDir.make();
  using disk = new Disk(temp.path);
  disk.setSeparate(true);
  await using closing = new AsyncDisposableStack();
  closing.defer(() => until(() => disk.channel.isIdle, "the files to close in the background"));
  const path = `${temp.path}/file`;
  const bytes = new Uint8Array(300_000).map((_, at) => at % 251);
  assertEquals(await openToRead(diskFiles, path), undefined);
  using written = await diskFiles.openWritable(path);
  written.seekSync(200_000);
  await written.write(bytes.subarray(200_000));
  written.seekSync(0);
  await written.write(bytes.subarray(0, 200_000));
  assertEquals(Deno.readFileSync(path).toHex(), bytes.toHex());
  assertEquals((await look(() => diskFiles.stat(path))).size, bytes.length);
  using file = await openToRead(diskFiles, path);
  const tail = new Uint8Array(10);
  file.seekSync(bytes.length - 4);
  assertEquals(tail.subarray(0, await file.read(tail)), bytes.subarray(-4));
  await assertRejects(() => disk.channel.call(0, "mkdirSync", path), Deno.errors.AlreadyExists);
  for (let n = 0; n < 300; n++) Deno.mkdirSync(`${temp.path}/${n}`);
  assertEquals((await Array.fromAsync(diskFiles.readDirectory(temp.path))).length, 301);
});

Deno.test("a change that stalls after its first write fails no other change of its group", async () => {
  await using temp = await TempDir.make();
  const options = {
    title: "the test",
    durability: "relaxed",
    migrations: ["CREATE TABLE rows (n)"],
  };
  const group = GroupCommit.open({ ...options, path: `${temp.path}/test.db`, files: diskFiles });
  const insert = (n: number) => group.statements.run("INSERT INTO rows VALUES (?)", n);
  const other = group.transact(() => insert(1));
  let runs = 0;
  const interrupted = group.transact(() => {
    if (runs++ === 0) throw new DiskStalled();
    insert(3);
  });
  const rejecting = assertRejects(() => interrupted, DiskStalled);
  await assertRejects(() =>
    group.transact(() => {
      insert(2);
      throw new DiskStalled();
    }), DiskStalled);
  await Promise.all([other, rejecting]);
  assertEquals(group.statements.tuples("SELECT n FROM rows"), [[1]]);
  await group.close();
});
