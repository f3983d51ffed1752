// Tags: slow

/** Simulates weeks of changes to one key, with a crash at random writes to the target. */

import { assert, assertEquals, assertRejects } from "@std/assert";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { attributesAt, updateFolders } from "../../../src/copies/replication/past/bucket_past.ts";
import {
  pastNameOf,
  retain,
  stateAt,
  stateIdOf,
  withState,
} from "../../../src/copies/replication/past/key_past.ts";
import { keepPast } from "../../../src/copies/replication/past/past_keeper.ts";
import { findPast } from "../../../src/copies/replication/past/past_storage.ts";
import { AGELESS, chooseKeepMs, thinTo } from "../../../src/copies/replication/past/retention.ts";
import { withSeed } from "../../support/seed.ts";
import { expireKey } from "../../../src/copies/replication/past/expiry.ts";

const HOUR = 3_600_000;
const DAY = 86_400_000;
const key = "a";
const keepMs = 10 * DAY;

class Crash extends Error {}

function memoryCopy(mayCrash: () => void) {
  const documents = new Map();
  const contents = new Set();
  const step = (change) => Promise.resolve().then(mayCrash).then(change);
  const copy = {
    documents,
    contents,
    step,
    info: undefined,
    read: (name) => Promise.resolve(documents.get(name)),
    write: (name, bytes) => step(() => documents.set(name, bytes)),
    delete: (name) => step(() => documents.delete(name)),
    discard: ({ info }) => contents.has(info.etag) && step(() => contents.delete(info.etag)),
    findKey() {
      const { info } = copy;
      const save = () => step(() => (contents.add(info.etag), { kind: "object", info }));
      const current = info && { id: stateIdOf(info), fromMs: info.modifiedMs, save };
      return Promise.resolve({ current, listVersions: () => Promise.resolve([]) });
    },
  };
  return copy;
}

Deno.test("a key's past has every full hour and day, is bounded, and expires", () =>
  withSeed(import.meta.url, async (random) => {
    const copy = memoryCopy(() => {
      if (random.below(8) === 0) throw new Crash();
    });
    const retry = (work) =>
      work().catch((e) => e instanceof Crash ? retry(work) : Promise.reject(e));
    const model = [];
    const usage = { objects: 0, bytes: 0 };
    let nowMs = 1000 * DAY;
    while (nowMs < 1012 * DAY) {
      nowMs += 1 + random.below(random.below(4) ? HOUR / 4 : 5 * HOUR);
      // Every write after the first keeps the file's time, as some programs do.
      const info = { key, size: 1, etag: `${nowMs}`, modifiedMs: 1000 * DAY, meta: NO_META };
      const next = random.below(6) ? info : undefined;
      await retry(async () => {
        const keeping = { keepMs, nowMs, changesMs: [nowMs], usage };
        await keepPast(copy, { key, next, isDestructive: true }, keeping);
        await copy.step(() => copy.info = next);
      });
      model.unshift({ fromMs: nowMs, etag: next?.etag });
    }
    assertEquals(usage.objects, copy.contents.size);
    const expire = (atMs) =>
      retry(() =>
        expireKey(copy, key, {
          keepMs,
          usage,
          count: { objects: 0, bytes: 0 },
          nowMs: atMs,
          horizon: () => ({ expiredMs: atMs - keepMs, dailyMs: atMs - 2 * DAY }),
        })
      );
    await expire(nowMs);
    const past = await findPast(copy, pastNameOf(key));
    const { current } = await copy.findKey();
    for (let atMs = 1003 * DAY; atMs < nowMs; atMs += HOUR / 4) {
      const state = stateAt(past, current, atMs, 0);
      const isDue = atMs % (nowMs - atMs < 2 * DAY ? HOUR : DAY) === 0;
      if (state.kind === "notKept" && !isDue) continue;
      const etag = state.kind === "present" ? (state.saved ?? copy).info.etag : state.kind;
      assertEquals(etag, model.find(({ fromMs }) => fromMs <= atMs).etag ?? "absent");
      if (state.saved) assert(copy.contents.has(etag));
    }
    assert(copy.contents.size <= 49 + 9 + 3, `${copy.contents.size} states`);
    assertEquals(stateAt(past, current, 1001 * DAY, 0).kind, "notKept");
    await expire(nowMs + keepMs);
    assertEquals([copy.documents.size, copy.contents.size], [0, 0]);
  }));

Deno.test("the states between changes that were copied together are not kept", () => {
  const states = withState([{ fromMs: 5 }], "new", [10, 20]);
  const at = (ms) => stateAt({ key, states }, { id: "new", fromMs: 20 }, ms, 0);
  assertEquals([9, 10, 19, 20].map((ms) => at(ms).kind), [
    "absent",
    "notKept",
    "notKept",
    "present",
  ]);
  assertEquals(at(15).nearestMs, 9);
});

Deno.test("a deletion of kept content is kept, and the time to try has content", () => {
  const object = (id, fromMs, untilMs?) => ({ id, fromMs, untilMs, saved: {} });
  const all = [
    object("last", 53),
    ...[52, 51, 50].map((ms) => object(`${ms}`, ms, ms + 1)),
    { fromMs: 40, untilMs: 50 },
    object("second", 30, 40),
    { fromMs: 20, untilMs: 30 },
    object("first", 10, 20),
    { fromMs: 1, untilMs: 5 },
  ];
  const at = (ms) => stateAt({ key, states: retain(all, AGELESS) }, undefined, ms, 0);
  assertEquals(at(25).kind, "absent");
  assertEquals([7, 35].map((ms) => at(ms).contentMs), [10, 19]);
});

Deno.test("a file has the mode of its time, or a narrower one that is in doubt", async () => {
  for (const [count, hasDoubt] of [[20, false], [6000, true]]) {
    let folders;
    for (const [index, mode] of [0o644, undefined, 0o644, 0o666].entries()) {
      const files = Array.from({ length: count }, (_, at) => ({
        key: `dir/${at}`,
        mode,
        times: [index, 0],
      }));
      const listed = mode ? [{ prefix: "dir/", mode: 0o755, isEmpty: false, files }] : [];
      folders = await updateFolders(folders, ReadableStream.from(listed), keepMs, 10 * index + 10);
    }
    const { mode, doubt } = attributesAt(folders, { key: "dir/0", modifiedMs: 2 }, 35);
    assertEquals([mode, doubt !== undefined], [0o644, hasDoubt]);
    assertEquals(attributesAt(folders, { key: "dir/0", modifiedMs: 3 }, 45).mode, 0o666);
  }
});

Deno.test("files keep their modes while a slow removal empties their folder", async () => {
  const modes = [...Array(30).fill(0o600), ...Array(20).fill(0o644), ...Array(3).fill(0o664)];
  const all = modes.map((mode, at) => ({ key: `dir/${at}`, mode }));
  let folders;
  for (let removed = 0; removed <= all.length; removed++) {
    const files = all.slice(removed);
    const listed = [{ prefix: "dir/", mode: 0o755, isEmpty: files.length === 0, files }];
    folders = await updateFolders(folders, ReadableStream.from(listed), keepMs, 10 + removed);
  }
  const restored = all.map(({ key }) => attributesAt(folders, { key, modifiedMs: 1 }, Infinity));
  assertEquals(restored.map(({ mode }) => mode), modes);
});

Deno.test("a state expires by the time at which it ended, however old its content is", () => {
  const states = [{ fromMs: 100 }, { fromMs: 1, untilMs: 100 }];
  assertEquals(thinTo(states, { ...AGELESS, expiredMs: 99 }), states);
  assertEquals(thinTo(states, { ...AGELESS, expiredMs: 100 }), [states[0]]);
});

Deno.test("only a new target keeps the past by default", () => {
  const spec = (url, copiesDeletions, keepMs?) => ({ url, keepMs, rules: [{ copiesDeletions }] });
  assertEquals(chooseKeepMs(spec("https://host/b", false), undefined), 30 * DAY);
  assertEquals(chooseKeepMs(spec("/mirror", true), undefined), 30 * DAY);
  assertEquals(chooseKeepMs(spec("https://host/b", true), undefined), 0);
  assertEquals(chooseKeepMs(spec("/mirror", true), {}), undefined);
  assertEquals(chooseKeepMs(spec("/mirror", true), { keepMs: DAY }), DAY);
  assertEquals(chooseKeepMs(spec("/mirror", true, 0), { keepMs: DAY }), 0);
});

Deno.test("an object that was deleted before it could be copied is not kept", async () => {
  for (const changes of [{ changesMs: [10, 20] }, { changesMs: [10], isWrite: true }]) {
    const copy = memoryCopy(() => {});
    const keeping = { keepMs, nowMs: 20, usage: { objects: 0, bytes: 0 }, ...changes };
    for (const _attempt of ["first", "after a crash"]) {
      await keepPast(copy, { key, next: undefined, isDestructive: true }, keeping);
      const past = await findPast(copy, pastNameOf(key));
      const kinds = [9, 15, 20].map((ms) => stateAt(past, undefined, ms, 0).kind);
      assertEquals(kinds, ["absent", "notKept", "absent"]);
    }
  }
});

Deno.test("a move is recorded although the copy sees only the next file at its key", async () => {
  // A file arrives at 10 and leaves at 20, and another one takes its key at 30.
  const next = { key, size: 1, etag: "another", modifiedMs: 30, meta: NO_META };
  for (const changesMs of [[10, 20, 30], [10, 20], [20, 30], [20]]) {
    const copy = memoryCopy(() => {});
    if (changesMs[0] === 20) copy.info = next;
    const keeping = { keepMs, nowMs: 40, usage: { objects: 0, bytes: 0 }, wasDisplaced: true };
    await keepPast(copy, { key, next, isDestructive: true }, {
      ...keeping,
      changesMs,
      movedTo: "own/last",
    });
    const { states } = await findPast(copy, pastNameOf(key));
    const moves = states.flatMap(({ id, move }) => move ? [[id, move.key, move.atMs > 10]] : []);
    assertEquals(moves, [[undefined, "last", true]], `${changesMs}`);
  }
});

Deno.test("a deleted key that returns with an old object was absent until then", async () => {
  const copy = memoryCopy(() => {});
  const usage = { objects: 0, bytes: 0 };
  const keep = (next, nowMs) =>
    keepPast(copy, { key, next, isDestructive: true }, {
      keepMs,
      nowMs,
      changesMs: [nowMs],
      usage,
    });
  copy.info = { key, size: 1, etag: "first", modifiedMs: 5, meta: NO_META };
  await keep(undefined, 10);
  copy.info = { ...copy.info, etag: "moved" };
  await keep("copied", DAY);
  const past = await findPast(copy, pastNameOf(key));
  const { current } = await copy.findKey();
  assertEquals([9, 15, DAY].map((ms) => stateAt(past, current, ms, 0).kind), [
    "present",
    "absent",
    "present",
  ]);
});

Deno.test("an old file is not dated by the change of its predecessor", async () => {
  for (const [writtenMs, kind] of [[HOUR, "present"], [DAY, "notKept"]]) {
    const copy = memoryCopy(() => {});
    copy.info = { key, size: 1, etag: "first", modifiedMs: 5, meta: NO_META };
    const next = { ...copy.info, etag: "moved", modifiedMs: HOUR };
    const usage = { objects: 0, bytes: 0 };
    const keeping = { keepMs, nowMs: 2 * DAY, changesMs: [DAY], writtenMs, usage };
    await keepPast(copy, { key, next, isDestructive: true }, keeping);
    copy.info = next;
    const past = await findPast(copy, pastNameOf(key));
    const { current } = await copy.findKey();
    const kinds = [DAY - 1, DAY + HOUR, 2 * DAY].map((ms) => stateAt(past, current, ms, 0).kind);
    assertEquals(kinds, ["present", kind, "present"]);
  }
});

Deno.test("a write of a record that was aborted is counted once, even if it arrived", async () => {
  for (const hasArrived of [true, false]) {
    const copy = memoryCopy(() => {});
    const { write } = copy;
    copy.info = { key, size: 7, etag: "first", modifiedMs: 5, meta: NO_META };
    const next = { ...copy.info, etag: "second", modifiedMs: DAY };
    const usage = { objects: 0, bytes: 0 };
    const keeping = { keepMs, nowMs: DAY, changesMs: [DAY], usage };
    const keep = () => keepPast(copy, { key, next, isDestructive: true }, keeping);
    copy.write = async (name, bytes) => {
      if (hasArrived) await write(name, bytes);
      if (name === pastNameOf(key)) throw new Crash();
    };
    await assertRejects(keep, Crash);
    copy.write = write;
    for (let retries = 0; retries < 2; retries++) {
      await keep();
      assertEquals([usage.objects, usage.bytes], [1, 7]);
    }
  }
});
