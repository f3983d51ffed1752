// Tags: slow

/** Runs the commands that status advises, and checks that each does only what it says. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DAY_MS } from "../../../src/base/quantities.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runProgram } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = Array.from({ length: 48 }, (_, n) => `${n}.jpg`);

function helpersOf(server) {
  const list = async () => (await server.status()).problemDetails;
  const find = async (kind = "mass-change") => (await list()).find((it) => it.kind === kind);
  return {
    find,
    kinds: async () => (await list()).map(({ kind }) => kind).sort(),
    sendAll: (method, keys, body) =>
      Promise.all(keys.map((key) => server.must(method, `/photos/${key}`, body))),
    async untilReported(objects: number) {
      await until(async () => (await find())?.message.startsWith(`${objects} `), "the report");
      await server.settle();
    },
  };
}

Deno.test("each advised answer ends only its own problem", async () => {
  await using temp = await TempDir.make();
  const options = { dataDir: `${temp.path}/data`, buckets: ["photos"] };
  {
    await using server = await startSource(options);
    const { sendAll, untilReported } = helpersOf(server);
    await sendAll("PUT", KEYS.slice(24), "good");
    await server.replication({}, "add", "--all", `--to=${temp.path}/disk`);
    await server.settle();
    await sendAll("PUT", KEYS.slice(24), "junk");
    await untilReported(24);
  }
  // The clock was a day ahead, and the directory comes from an unfinished mirror.
  const path = `${options.dataDir}/.index/clock.json`;
  const record = JSON.parse(await Deno.readTextFile(path));
  record.sequence.nowMs += DAY_MS;
  const locks = [{ bucket: "photos", versions: 1, key: "0.jpg", untilMs: 1 }];
  await Deno.writeTextFile(path, JSON.stringify({ ...record, locks, isLost: true }));
  await Deno.writeTextFile(`${options.dataDir}/.index/incomplete-photos`, "");

  await using server = await startSource(options);
  const { find, kinds } = helpersOf(server);
  await server.settle();
  const open = ["clock-behind", "misdated-locks", "mass-change", "clock-record-lost"]
    .concat("mirror-unfinished");
  for (const words of [["--only=clock"], ["photos", "--only=clock-behind"]]) {
    await assertRejects(() => server.replication({}, "accept", ...words), Error, "--only");
  }
  while (open.length > 0) {
    assertEquals(await kinds(), open.toSorted());
    const { message, actions } = await find(open.shift());
    const { output } = await server.replication({}, ...actions.at(-1).command.split(" ").slice(2));
    assertEquals(output, `accepted: ${message}`);
  }
  assertEquals(await kinds(), []);
});

Deno.test("no undo is offered that returns the damage of an undone mass change", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
  const { find, sendAll, untilReported } = helpersOf(server);
  const restore = async (...words) => {
    const { code, stdout, stderr } = await runProgram(["restore", ...words, "--yes"], {
      ZS3_PORT: new URL(server.url).port,
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
    assertEquals(code, 0, stdout + stderr);
    await server.settle();
  };
  const listUndos = async () =>
    (await find()).actions.filter(({ button }) => button?.kind === "undo");
  await sendAll("PUT", KEYS, "good");
  await server.replication({}, "add", "--all", `--to=${temp.path}/disk`);
  await server.settle();
  await sendAll("PUT", KEYS.slice(24), "junk");
  await untilReported(24);
  // A pause of ten seconds separates two bursts.
  const laterMs = Date.now() + 10_000;
  await until(() => Date.now() > laterMs, "the end of the pause");
  await sendAll("PUT", ["note", "lost"], "pay");
  await server.settle();
  const beforeDeletion = `--at=${new Date().toISOString()}`;
  await sendAll("DELETE", [...KEYS.slice(0, 24), "lost"]);
  await untilReported(48);
  assertEquals((await listUndos()).length, 2);
  const at = (await listUndos()).at(-1).command.split(" ").at(-1);

  await restore("photos", at);
  const { title, actions } = await find();
  assertMatch(title, /partly undone/);
  assertEquals(await listUndos(), []);
  assert(actions.some(({ command }) => command === "zs3 restore photos --list"));

  await restore("photos/lost", beforeDeletion);
  assertMatch((await find()).title, /was undone: only accepting remains/);

  await restore("photos", at, "--delete");
  assertMatch((await find()).title, /was undone: only accepting remains/);
  assertEquals(await listUndos(), []);
  // A later look at the same time finds the note missing, which changes nothing.
  await restore("photos", at, "--dry-run");
  assertMatch((await find()).title, /was undone: only accepting remains/);
  const replies = await sendAll("GET", KEYS);
  assertEquals(new Set(replies.map(({ text }) => text)), new Set(["good"]));
});
