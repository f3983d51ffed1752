// Tags: slow

/** Tests that the status calls a mass change undone only while the restored objects are intact. */

import { assertEquals, assertMatch } from "@std/assert";
import { Holds } from "../../../src/copies/replication/targets/holds.ts";
import { Store } from "../../../src/store/store.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = Array.from({ length: 24 }, (_, n) => `${n}.jpg`);
const UNDONE = "The mass change in photos was undone: only accepting remains";
const CHANGED = "Objects in photos have changed again since the undo";

/** Makes restores wait before their first write, until the result is disposed of. */
function holdWrites() {
  const { rewrite } = Store.prototype;
  const reached = Promise.withResolvers();
  const released = Promise.withResolvers();
  Store.prototype.rewrite = async function (...args) {
    reached.resolve();
    await released.promise;
    return await rewrite.apply(this, args);
  };
  const release = () => {
    Store.prototype.rewrite = rewrite;
    released.resolve();
  };
  return { reached: reached.promise, release, [Symbol.dispose]: release };
}

/** Runs `destroy` just before an undo is recorded, and waits until the server has counted that. */
function destroyDuringUndo(destroy: () => Promise<unknown>): Disposable {
  const { noteReplacement, recordUndone } = Holds.prototype;
  let notedMs = 0;
  Holds.prototype.noteReplacement = async function (bucket, timeMs) {
    await noteReplacement.call(this, bucket, timeMs);
    notedMs = Math.max(notedMs, timeMs);
  };
  Holds.prototype.recordUndone = async function (bucket, timesMs, startedMs) {
    await destroy();
    await until(() => notedMs > startedMs, "the count of the change");
    await recordUndone.call(this, bucket, timesMs, startedMs);
  };
  return {
    [Symbol.dispose]: () => Object.assign(Holds.prototype, { noteReplacement, recordUndone }),
  };
}

Deno.test("new damage ends the claim that a mass change is undone", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
  const putAll = (body) => Promise.all(KEYS.map((it) => server.must("PUT", `/photos/${it}`, body)));
  const find = async () =>
    (await server.status()).problemDetails.find(({ kind }) => kind === "mass-change");
  const run = (...words) =>
    runProgram(["restore", "photos", ...words], {
      ZS3_PORT: new URL(server.url).port,
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
  const restore = async (at) => {
    const { code, stderr } = await run(at, "--yes");
    assertEquals(code, 0, stderr);
  };
  await putAll("good");
  await server.replication({}, "add", "--all", `--to=${temp.path}/disk`, "--keep=30d");
  await server.settle();
  await putAll("junk");
  await until(async () => (await find())?.message.startsWith("24 "), "the report");
  await server.settle();
  const damaged = `--at=${new Date().toISOString()}`;
  const undo = (await find()).actions.find(({ button }) => button).command.split(" ").at(-1);

  await restore(undo);
  assertEquals((await find()).title, UNDONE);
  await server.must("PUT", "/photos/new.jpg", "new");
  await server.settle();
  assertEquals((await find()).title, UNDONE);

  await server.must("PUT", "/photos/0.jpg", "junk");
  await until(async () => (await find()).title === CHANGED, "the notice of the change");
  assertMatch((await find()).actions[0].command, /^zs3 restore photos --list$/);
  await server.settle();
  await restore(undo);
  assertEquals((await find()).title, UNDONE);

  // A restore of the damaged state is canceled after it has replaced some files.
  await server.settle();
  using hold = holdWrites();
  const restoring = run(damaged, "--yes");
  await hold.reached;
  const canceling = run("--cancel");
  await until(async () => (await server.status()).restores.at(-1).isCanceling, "the request");
  hold.release();
  assertMatch((await restoring).stderr, /was canceled/);
  await canceling;
  const replies = await Promise.all(KEYS.map((it) => server.must("GET", `/photos/${it}`)));
  assertMatch(replies.map(({ text }) => text).join(), /junk/);
  assertEquals((await find()).title, CHANGED);
  await server.settle();
  await restore(undo);
  assertEquals((await find()).title, UNDONE);

  await server.settle();
  await restore(damaged);
  assertEquals((await find()).title, CHANGED);

  await server.settle();
  using _damage = destroyDuringUndo(() => server.must("PUT", "/photos/0.jpg", "junk"));
  await restore(undo);
  assertEquals((await server.must("GET", "/photos/1.jpg")).text, "good");
  assertEquals((await find()).title, CHANGED);
});
