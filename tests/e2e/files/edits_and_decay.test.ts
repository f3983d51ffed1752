/** Tests how a served folder treats new bytes in a file that has kept its size and time. */

import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { md5, patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import {
  hashOf,
  MirroredFolder,
  NOT_EDITS,
  overwriteKeepingTime,
} from "../../support/copies/mirrored_folder.ts";
import { programCommand } from "../../support/programs/program.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { canRunUnprivileged } from "../../support/programs/unprivileged.ts";
import { until } from "../../support/until.ts";

const SIZES = [40_000, 300_000];
const AWKWARD = "it's $HOME; a b";

Deno.test("edits and decay in a served folder", { ignore: !canRunUnprivileged() }, async (t) => {
  await using temp = await TempDir.make();
  await using zs3 = new MirroredFolder(temp.path);
  const pathOf = (key: string) => `${zs3.folder}/${key}`;
  const decayed = Object.keys(NOT_EDITS).flatMap((name) => SIZES.map((size) => `${name}-${size}`));
  const originals = new Map<string, string>();
  for (const key of [...decayed, ...SIZES.map((size) => `edit-${size}`), AWKWARD]) {
    const bytes = patternBytes(Number(key.split("-")[1] ?? 100_000));
    Deno.writeFileSync(pathOf(key), bytes);
    originals.set(key, md5(bytes));
  }
  await zs3.start();
  for (const [key, hash] of originals) await zs3.untilMirrored(key, hash);

  /** Runs in a shell the command that the status shows for a choice. */
  const runRemedy = async (key: string, keep: string) => {
    const { actions } = (await zs3.status()).problemDetails.find(({ subject }) =>
      subject === `own/${key}`
    );
    const { command } = actions.find(({ command }) => command?.endsWith(`--keep=${keep}`));
    const words = command.replace(/^zs3 /, "");
    const args = ["-c", `"$@" ${words} --port=${new URL(zs3.url).port}`, "sh", ...programCommand()];
    const { success, stderr } = await new Deno.Command("sh", { args }).output();
    assert(success, new TextDecoder().decode(stderr));
  };

  await t.step("an edit that the watcher sees is served and mirrored", async () => {
    await until(() => zs3.isWatching(), "the watch");
    for (const size of SIZES) {
      const key = `edit-${size}`;
      const bytes = patternBytes(size, 2);
      for (let read = 0; read < 4; read++) await zs3.get(key); // Fills the caches.
      overwriteKeepingTime(pathOf(key), bytes);
      await zs3.untilMirrored(key, md5(bytes));
      const { hash, headers } = await zs3.get(key);
      assertEquals([hash, headers.get("etag")], [md5(bytes), `"${md5(bytes)}"`]);
      assertEquals(hashOf(pathOf(key)), hash);
    }
    await until(
      async () => (await zs3.status()).problems.length === 0,
      "a status without problems",
    );
  });

  await t.step("decay is no edit, whatever changes the ctime, and both states stay", async () => {
    await zs3.stop();
    for (const key of [...decayed, AWKWARD]) await flipByte(pathOf(key), 5);
    const hashes = decayed.map((key) => hashOf(pathOf(key)));
    const disguise = () => {
      for (const key of decayed) NOT_EDITS[key.split("-")[0]](pathOf(key), `${temp.path}/outside`);
    };
    disguise();
    await zs3.start();
    await until(() => zs3.isWatching(), "the watch");
    disguise();
    await zs3.scrub();
    for (const key of decayed) assertEquals((await zs3.get(key)).status, 500, key);
    await until(
      async () => (await zs3.status()).scrub.damaged.every(({ repairError }) => repairError),
      "the repair job",
    );
    const named = (await zs3.status()).problemDetails.filter(({ kind }) =>
      kind === "undecided-file"
    );
    assertEquals(named.map(({ subject }) => subject.slice(4)).sort(), [...decayed, AWKWARD].sort());
    assertEquals(decayed.map((key) => hashOf(pathOf(key))), hashes);
    for (const key of decayed) assertEquals(hashOf(`${zs3.copies}/${key}`), originals.get(key));
  });

  await t.step("--keep=file serves and mirrors the file", async () => {
    const hash = hashOf(pathOf(AWKWARD));
    await runRemedy(AWKWARD, "file");
    assertEquals((await zs3.get(AWKWARD)).hash, hash);
    await zs3.untilMirrored(AWKWARD, hash);
  });

  await t.step("--keep=copy restores the file and saves the replaced bytes", async () => {
    const [key] = decayed;
    const replaced = hashOf(pathOf(key));
    await runRemedy(key, "copy");
    assertEquals((await zs3.get(key)).hash, originals.get(key));
    await until(() => hashOf(pathOf(key)) === originals.get(key), "the restored file");
    const aside = `${temp.path}/data/.damaged/own`;
    assertEquals([...Deno.readDirSync(aside)].map(({ name }) => hashOf(`${aside}/${name}`)), [
      replaced,
    ]);
  });

  await t.step("a choice that cannot be applied changes nothing", async () => {
    const [, key] = decayed;
    const hash = hashOf(pathOf(key));
    assertStringIncludes((await zs3.decide("absent", "file")).text, "no such object");
    assertStringIncludes((await zs3.decide(AWKWARD, "copy")).text, "not known to differ");
    await flipByte(`${zs3.copies}/${key}`, 9);
    assertStringIncludes((await zs3.decide(key, "copy")).text, "cannot be used");
    await zs3.stop();
    await zs3.start(":readonly");
    assertStringIncludes((await zs3.decide(key, "copy")).text, ":readonly");
    assertEquals(hashOf(pathOf(key)), hash);
    for (const key of decayed.slice(1, -1)) {
      assertEquals((await zs3.decide(key, "file")).status, 200);
    }
    assertEquals((await zs3.get(key)).hash, hash);
  });

  await t.step("in a readonly folder, only new bytes with a new time end the damage", async () => {
    const key = decayed.at(-1);
    await zs3.scrub();
    Deno.utimeSync(pathOf(key), new Date(), new Date());
    assertEquals((await zs3.get(key)).status, 500);
    Deno.writeFileSync(pathOf(key), patternBytes(Deno.statSync(pathOf(key)).size, 3));
    await zs3.scrub();
    assertEquals((await zs3.get(key)).hash, hashOf(pathOf(key)));
    assertEquals((await zs3.status()).scrub.damaged, []);
  });
});
