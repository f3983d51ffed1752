// Tags: slow

/** Tests that the files decide whether a mass change is undone, and that the copies keep that. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { resumeChanges } from "../../../src/copies/replication/targets/saved_changes.ts";
import { stallCopies } from "../../support/copies/stall_copies.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { takeAtFlag } from "../../support/take_time.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

const KEYS = Array.from({ length: 24 }, (_, n) => `${n < 2 ? "few" : "most"}/${n}.jpg`);
const UNDONE = "The mass change in photos was undone: only accepting remains";
const WARNING = /^warning: an unusually large share of photos/m;

Deno.test("a recovery ends with everything back", async (t) => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy"] });
  const mirror = `${temp.path}/mirror`;
  const offsite = `${target.url}/copy`;
  await using stack = new AsyncDisposableStack();
  let server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
  stack.defer(() => server.close());
  const run = (...words: string[]) =>
    runInProcess(["restore", ...words], {
      ...remoteCredentials(target),
      ZS3_PORT: new URL(server.url).port,
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    });
  const restore = async (...words: string[]): Promise<string> => {
    const { code, output } = await run(...words);
    assertEquals(code, 0, output);
    return output;
  };
  const trial = ["--all", "--dry-run", `--data-dir=${temp.path}/trial`];
  const tryMachine = async (from: string, ...words: string[]) =>
    (await run(...trial, `--from=${from}`, ...words)).output;
  const put = (keys: string[], body: string) =>
    Promise.all(keys.map((key) => server.must("PUT", `/photos/${key}`, body)));
  const find = async () =>
    (await server.status()).problemDetails.find(({ kind }) => kind === "mass-change");

  await put(KEYS, "good");
  let duringFirstCopy: string;
  {
    using stall = stallCopies();
    await server.replication(target, "add", "--all", `--to=${mirror}`);
    await stall.untilReached();
    duringFirstCopy = await takeAtFlag();
  }
  await server.replication(target, "add", "--all", `--to=${offsite}`);
  await untilCopied(server);
  const good = await takeAtFlag();
  await put(KEYS, "junk");
  await until(async () => (await find())?.message.startsWith("24 "), "the report");
  await untilCopied(server);
  const damaged = await takeAtFlag();
  const offered = (await find()).actions.find(({ button }) => button).command.split(" ").at(-1);

  await t.step("restores of single folders add up, but not yet in a copy that lags", async () => {
    await restore("photos/most", offered, "--yes");
    assertMatch((await find()).title, /^Many objects in photos/);
    await untilCopied(server);
    using stall = stallCopies();
    await restore("photos/few", good, "--yes");
    assertEquals((await find()).title, UNDONE);
    await stall.untilReached();
    // A bucket that arrives in the copy shows that the server's state was saved after the verdict.
    await server.must("PUT", "/later");
    let output: string;
    await until(async () => /2 buckets/.test(output = await tryMachine(offsite)), "the state");
    assertMatch(output, WARNING);
  });

  await t.step("the offered command ends the warning if it finds nothing to restore", async () => {
    await untilCopied(server);
    for (const body of ["draft", "final"]) await put(["notes.txt"], body);
    await until(async () => /changed again/.test((await find()).title), "the later change");
    await untilCopied(server);
    assertMatch(await restore("photos", offered, "--dry-run"), /would restore 0 files/);
    assertEquals((await find()).title, UNDONE);
  });

  await t.step("a restore of the machine warns only if it restores the damage", async () => {
    await untilCopied(server);
    for (const from of [mirror, offsite]) {
      const output = await tryMachine(from);
      assertMatch(output, /^photos: a mass change was undone at /m);
      assertNotMatch(output, /warning|users as of/);
      assertMatch(await tryMachine(from, damaged), WARNING);
    }
    assertMatch(await tryMachine(offsite), /^restoring the latest files of 2 buckets/m);
    assertMatch(await tryMachine(mirror, duringFirstCopy), /first copy was still running/);
  });

  await t.step("the restored server has the same verdict, and passes it on", async () => {
    await server.close();
    const dataDir = `${temp.path}/new`;
    await restore("--all", "--yes", `--from=${offsite}`, `--data-dir=${dataDir}`);
    server = await startSource({ dataDir });
    await untilCopied(server, { url: offsite });
    assertEquals((await find()).title, UNDONE);
    await until(async () => /was undone at/.test(await tryMachine(offsite)), "the saved verdict");
  });

  await t.step("no restore advises accepting while another change is not undone", async () => {
    const undone = { undoMs: 1, endedMs: 3, isOutdated: true };
    const changes = [
      { bucket: "photos", sinceMs: 2, undone },
      { bucket: "music", sinceMs: 2, undone },
      { bucket: "photos", sinceMs: 4 },
    ];
    const lines: string[] = [];
    await resumeChanges(changes, undefined, (line) => lines.push(line));
    assertMatch(lines.join("\n"), /accept music --only=mass-change\nwarning: .* of photos/);
    assertNotMatch(lines.join("\n"), /accept photos/);
  });
});
