// Tags: own-process

/** Tests the worker that watches folders. */

import { assert, assertEquals } from "@std/assert";
import { createInotifySource } from "../../../src/base/disk/event_sources.ts";
import { openInotify } from "../../../src/base/disk/inotify.ts";
import { WatchThread } from "../../../src/base/disk/watch_thread.ts";
import { LINUX_ONLY } from "../../support/platform.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

async function openWatch(...names: string[]) {
  const stack = new AsyncDisposableStack();
  const { path: root } = stack.use(await TempDir.make());
  for (const name of names) Deno.mkdirSync(`${root}/${name}`);
  const events = [];
  const thread = stack.use(new WatchThread());
  const watch = thread.watch(root, (event) => events.push(...event.changes ?? [event]));
  /** Waits for an event with these fields, and forgets it and all earlier ones. */
  const expect = async (fields: object) => {
    const matches = (event) => Object.entries(fields).every(([name, it]) => event[name] === it);
    await until(() => events.some(matches), JSON.stringify(fields));
    return events.splice(0, events.findIndex(matches) + 1);
  };
  const cover = (...names: string[]) => {
    watch.cover(names.map((name) => `${root}/${name}`));
    return expect({ kind: "covered" });
  };
  await cover(...names, "gone");
  const dispose = () => stack.disposeAsync();
  return { root, thread, events, expect, cover, [Symbol.asyncDispose]: dispose };
}

Deno.test("a watch reports relative paths, removals, and a loss after a stall", async () => {
  await using watch = await openWatch();
  const { root, thread, expect, cover } = watch;
  // Wine does not watch the folders that are older than the watch.
  Deno.mkdirSync(`${root}/ü`);
  await expect({ path: "ü" });
  await cover("ü");
  Deno.writeTextFileSync(`${root}/ü/file`, "text");
  await expect({ path: "ü/file", isFolder: false });
  Deno.removeSync(`${root}/ü/file`);
  await expect({ how: "remove" });

  assertEquals(thread.isStalled(), false);
  const now = performance.now;
  performance.now = () => now.call(performance) + 60_000;
  try {
    // The ping has no answer yet, so the worker is replaced.
    assertEquals(thread.isStalled(), false);
    await expect({ kind: "lost" });
  } finally {
    performance.now = now;
  }

  const events = [];
  thread.watch(root, (event) => events.push(event.kind)).cover([]);
  await until(() => events.includes("covered"), "a watch in the new worker");
});

Deno.test("a watch reports a removed folder as a folder", async () => {
  await using watch = await openWatch("a");
  Deno.removeSync(`${watch.root}/a`);
  const events = await watch.expect({ path: "a", how: "remove" });
  assertEquals(events.at(-1).isFolder, true);
});

// Only Linux watches each folder separately, and reports exactly these kinds of events.
Deno.test("a watch follows folders that are added, replaced and renamed", LINUX_ONLY, async () => {
  await using watch = await openWatch("a", "a/b");
  const { root, expect, cover } = watch;
  const expectWatched = async (folder: string) => {
    await expect({ how: "other", path: folder, isFolder: true });
    Deno.writeTextFileSync(`${root}/${folder}/file`, "text");
    await expect({ how: "create", path: `${folder}/file` });
  };
  Deno.mkdirSync(`${root}/new`);
  await expect({ path: "new", isFolder: true });
  await cover("a", "a/b", "new");
  await expectWatched("new");

  Deno.renameSync(`${root}/a`, `${root}/c`);
  Deno.mkdirSync(`${root}/a/b`, { recursive: true });
  await expect({ how: "create", path: "a", isFolder: true });
  await cover("a", "a/b", "c", "c/b", "new");
  await expectWatched("a/b");
  for (const folder of ["c/b", "new"]) {
    Deno.writeTextFileSync(`${root}/${folder}/later`, "text");
    await expect({ path: `${folder}/later` });
  }
});

Deno.test(
  "a watch reports the new mode of a folder, but not its new time",
  LINUX_ONLY,
  async () => {
    await using watch = await openWatch("a", "b");
    Deno.utimeSync(`${watch.root}/a`, 1, 1);
    Deno.chmodSync(`${watch.root}/b`, 0o750);
    assertEquals(await watch.expect({ path: "b" }), [{ how: "modify", path: "b", isFolder: true }]);
  },
);

const countInstances = () =>
  [...Deno.readDirSync("/proc/self/fd")].filter(({ name }) => {
    try {
      return Deno.readLinkSync(`/proc/self/fd/${name}`) === "anon_inode:inotify";
    } catch {
      return false;
    }
  }).length;

Deno.test("a watcher leaves no instance of inotify behind", LINUX_ONLY, async () => {
  const before = countInstances();
  {
    await using _watch = await openWatch("a");
    assertEquals(countInstances(), before + 1);
  }
  assertEquals(countInstances(), before);

  await using watch = await openWatch("a");
  const now = performance.now;
  watch.thread.isStalled(); // This sends a ping, which then seems to be overdue.
  performance.now = () => now.call(performance) + 60_000;
  watch.thread.isStalled();
  performance.now = now;
  await until(() => countInstances() === before, "the end of the replaced worker");
});

Deno.test("a ping between the only watch and its successor is answered", async () => {
  await using temp = await TempDir.make();
  await using thread = new WatchThread();
  const kinds = [];
  const start = () => thread.watch(temp.path, ({ kind }) => kinds.push(kind));
  const first = start();
  first.cover([]);
  await until(() => kinds.length === 1, "the watch");
  first[Symbol.dispose]();
  thread.isStalled();
  start().cover([]);
  await until(async () => await thread.findStallMs() === undefined, "the answer");
  await until(() => kinds.length > 1, "the second watch");
  assertEquals(kinds, ["covered", "covered"]);
});

Deno.test("the answer to a ping follows all earlier changes", LINUX_ONLY, async () => {
  await using watch = await openWatch();
  // The larger bursts need several reads of the queue.
  for (const count of [1, 1, 1, 1000, 1, 2000]) {
    const paths = Array.from({ length: count }, () => crypto.randomUUID());
    for (const path of paths) Deno.writeTextFileSync(`${watch.root}/${path}`, "");
    await until(async () => await watch.thread.findStallMs() === undefined, "the answer");
    assertEquals(new Set(watch.events.splice(0).map(({ path }) => path)), new Set(paths));
  }
});

Deno.test("a worker that is late to answer dates the last known state", LINUX_ONLY, async () => {
  await using watch = await openWatch();
  await until(async () => await watch.thread.findStallMs() === undefined, "the first answer");
  const answeredMs = Date.now();
  const now = performance.now;
  const waiting = watch.thread.findStallMs(); // This sends a ping, which then seems to be late.
  performance.now = () => now.call(performance) + 5_000;
  const stalled = watch.thread.findStallMs();
  performance.now = now;
  const sinceMs = await stalled;
  assert(sinceMs > 0 && sinceMs <= answeredMs + 1, String(sinceMs));
  await waiting;
});

Deno.test("a write in a folder that has left is no edit of its old path", LINUX_ONLY, async () => {
  await using watch = await openWatch("a", "a/b");
  await using outside = await TempDir.make();
  Deno.renameSync(`${watch.root}/a`, `${outside.path}/a`);
  Deno.writeTextFileSync(`${outside.path}/a/b/file`, "text");
  Deno.writeTextFileSync(`${watch.root}/last`, "text");
  const events = (await watch.expect({ path: "last" })).filter(({ path }) => path === "a/b/file");
  assertEquals(new Set(events.map(({ how }) => how)), new Set(["create", "other"]));
});

Deno.test("two watches of one folder end independently", LINUX_ONLY, async () => {
  await using watch = await openWatch("a");
  const events = [];
  {
    using other = watch.thread.watch(`${watch.root}/a`, (it) => events.push(...it.changes ?? [it]));
    other.cover([]);
    await until(() => events.length > 0, "the second watch");
    Deno.writeTextFileSync(`${watch.root}/a/first`, "text");
    await until(() => events.some(({ path }) => path === "first"), "its event");
  }
  await watch.thread.findStallMs();
  Deno.writeTextFileSync(`${watch.root}/a/second`, "text");
  await watch.expect({ path: "a/first" });
  await watch.expect({ path: "a/second" });
});

Deno.test("a watch is lost when its root is moved, and fails without one", LINUX_ONLY, async () => {
  await using watch = await openWatch();
  const root = `${watch.root}/root`;
  Deno.mkdirSync(root);
  const kinds = [];
  watch.thread.watch(root, ({ kind }) => kinds.push(kind)).cover([]);
  await until(() => kinds.length > 0, "the watch");
  Deno.renameSync(root, `${root}.old`);
  await until(() => kinds.length > 1, "the loss");
  watch.thread.watch(root, ({ kind }) => kinds.push(kind)).cover([]);
  await until(() => kinds.length > 2, "the failure");
  assertEquals(kinds, ["covered", "lost", "failed"]);
});

Deno.test("an overflow of the kernel's queue is a loss", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const source = createInotifySource(openInotify);
  let isLost = false;
  const subscription = source.subscribe(temp.path, { onChange() {}, onLoss: () => isLost = true });
  subscription.setFolders([temp.path]);
  const paths = ["a", "b"].map((name) => `${temp.path}/${name}`);
  for (const path of paths) Deno.writeTextFileSync(path, "");
  const queued = Number(Deno.readTextFileSync("/proc/sys/fs/inotify/max_queued_events"));
  // The kernel merges equal events that follow each other.
  for (let n = 0; n <= queued; n++) Deno.chmodSync(paths[n % 2], 0o600);
  await until(() => isLost, "the loss");
  subscription.close();
  await source.whenClosed();
});

Deno.test("a source catches up after a burst that one read takes whole", LINUX_ONLY, async () => {
  await using temp = await TempDir.make();
  const source = createInotifySource(openInotify);
  const paths = new Set();
  const onChange = (_how, path) => paths.add(path);
  const subscription = source.subscribe(temp.path, { onChange, onLoss() {} });
  subscription.setFolders([temp.path]);
  for (let n = 0; n < 100; n++) Deno.mkdirSync(`${temp.path}/${n}`);
  let countAtEnd;
  void source.catchUp().then(() => countAtEnd = paths.size);
  try {
    await until(() => countAtEnd !== undefined, "the end of the wait");
    assertEquals(countAtEnd, 100);
  } finally {
    subscription.close();
    await source.whenClosed();
  }
});

Deno.test("a write in a folder whose mode has just changed is an edit", LINUX_ONLY, async () => {
  await using watch = await openWatch("a");
  Deno.chmodSync(`${watch.root}/a`, 0o750);
  await watch.expect({ path: "a" });
  Deno.writeTextFileSync(`${watch.root}/a/file`, "text");
  await watch.expect({ how: "modify", path: "a/file" });
  await watch.expect({ how: "access", path: "a/file" });
});
