import { assertEquals, assertRejects } from "@std/assert";
import { systemTimers } from "../../../src/base/async/timers.ts";
import { NO_META } from "../../../src/copies/import/remote_source.ts";
import { AGELESS } from "../../../src/copies/replication/past/retention.ts";
import { Holds, unexplainedRemoval } from "../../../src/copies/replication/targets/holds.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { SYSTEM_BUCKET } from "../../../src/store/names.ts";
import { openMemoryStore } from "../../support/stores/memory_store.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a damaged record holds every bucket until the owner accepts that", async () => {
  await using dir = await TempDir.make();
  await using store = await openFileStore({
    dataDir: dir.path,
    durability: "relaxed",
    onFault() {},
  });
  const restart = async (...kinds: string[]) => {
    const holds = new Holds({ store, timers: systemTimers, isOwn: () => true });
    await holds.update();
    assertEquals(holds.listProblems().map(({ kind }) => kind), kinds);
    assertEquals(holds.horizonOf("photos", 1000) === AGELESS, kinds.length > 0);
    return holds;
  };
  await restart();
  for (const text of ["{", "{}"]) {
    const body = new Blob([text]).stream();
    await store.put({
      bucket: SYSTEM_BUCKET,
      key: "replication/holds",
      body,
      finalize: () => NO_META,
    });
    await (await restart("holds-lost")).accept({ bucket: "photos" });
    await (await restart("holds-lost")).accept({});
    await restart();
  }
});

Deno.test("a hold that is still being stored survives an update, and can be accepted", async () => {
  await using dir = await TempDir.make();
  await using store = await openFileStore({
    dataDir: dir.path,
    durability: "relaxed",
    onFault() {},
  });
  const holds = new Holds({ store, timers: systemTimers, isOwn: () => true });
  await holds.update();
  const hold = unexplainedRemoval({ bucket: "photos", url: "/mirror" }, "a", 1);
  const earlier = holds.update();
  const confirming = holds.confirm(hold);
  const later = holds.update().then(() => holds.horizonOf("photos", 1000));
  const accepting = holds.accept({ bucket: "photos" });
  await Promise.all([earlier, confirming, accepting]);
  assertEquals([await later, await accepting], [AGELESS, [hold.problem.message]]);
  assertEquals(holds.listProblems(), []);
});

Deno.test("a node that has not read an answer yet holds only the changes that followed it", async () => {
  await using dir = await TempDir.make();
  await using store = await openFileStore({
    dataDir: dir.path,
    durability: "relaxed",
    onFault() {},
  });
  const openHolds = () => new Holds({ store, timers: systemTimers, isOwn: () => true });
  const copying = openHolds();
  const answering = openHolds();
  const removal = (key: string, ms: number) =>
    unexplainedRemoval({ bucket: "photos", url: "/mirror" }, key, ms);
  const earlier = removal("a", 1000);
  const later = removal("b", Date.now() + 3_600_000);
  await copying.update();
  await answering.confirm(earlier);
  assertEquals(await answering.accept({ bucket: "photos" }), [earlier.problem.message]);
  await copying.confirm(earlier);
  await answering.update();
  assertEquals(answering.listProblems(), []);

  await copying.update();
  await copying.confirm(later);
  assertEquals(await answering.accept({ bucket: "photos" }), [later.problem.message]);
});

Deno.test("an answer that release 0.6.0 dated too late covers no later change", async () => {
  await using dir = await TempDir.make();
  await using store = await openFileStore({
    dataDir: dir.path,
    durability: "relaxed",
    onFault() {},
  });
  const openHolds = () => new Holds({ store, timers: systemTimers, isOwn: () => true });
  await openHolds().update();
  const nowMs = Date.now();
  const byMs = 1e10;
  const ahead = { fromMs: nowMs - 1000, untilMs: nowMs - 1000 + byMs, byMs };
  const accepted = [["unexplained-removal photos", ahead.untilMs]];
  const record = { clock: { nowMs, skips: [], ahead }, answers: 2, held: [], accepted };
  const body = new Blob([JSON.stringify(record)]).stream();
  await store.put({
    bucket: SYSTEM_BUCKET,
    key: "replication/holds",
    body,
    finalize: () => NO_META,
  });
  const holds = openHolds();
  await holds.update();
  const problem = { kind: "unexplained-removal", subject: "photos", message: "", remedy: "" };
  assertEquals(await holds.confirm({ sinceMs: nowMs - 1500, problem }), true);
  assertEquals(await holds.confirm({ sinceMs: nowMs, problem }), false);
});

Deno.test("a hold that cannot be stored takes effect, but such an answer does not", async () => {
  const store = await openMemoryStore();
  const openHolds = () => new Holds({ store, timers: systemTimers, isOwn: () => true });
  const holds = openHolds();
  const restarted = openHolds();
  await holds.update();
  const hold = unexplainedRemoval({ bucket: "photos", url: "/mirror" }, "a", 1);
  store.put = () => Promise.reject(new Error("refused"));
  await assertRejects(() => holds.confirm(hold), Error, "refused");
  await assertRejects(() => holds.accept({ bucket: "photos" }), Error, "refused");
  assertEquals(holds.horizonOf("photos", 1000), AGELESS);
  delete store.put;
  await holds.storeClock();
  assertEquals(await restarted.accept({ bucket: "photos" }), [hold.problem.message]);
  await holds.read();
  assertEquals(holds.listProblems(), []);
});
