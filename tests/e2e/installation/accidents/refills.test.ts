// Tags: own-process
/**
 * A refill returns the bucket's files, plus those that were removed by hand in its last hour of
 * service, as far as they fit.
 */

import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { openFileStore } from "../../../../src/standalone/file_store.ts";
import { until } from "../../../support/until.ts";
import { change, findOutage, restore, testHome } from "./mirrored_home.ts";
import type { Machine } from "../machine.ts";

const REPLACE_FOLDER = 'rm -rf "$PHOTOS"; mkdir "$PHOTOS"';

/** Creates the bucket a day ago, so that its removals can age. */
async function createEarlier({ dataDir, folder }: Machine): Promise<void> {
  Deno.mkdirSync(dataDir);
  const folders = new Map([["photos", { path: folder, isReadOnly: false }]]);
  const objectClock = { now: () => Date.now() - 86_400_000 };
  await using store = await openFileStore({ dataDir, folders, objectClock, durability: "relaxed" });
  await store.findBucket("photos");
}

/** Makes the removals so far two hours old. */
async function ageRemovals(home: Machine): Promise<void> {
  await home.stop();
  {
    using catalog = new DatabaseSync(`${home.dataDir}/.index/catalog.db`);
    catalog.exec("UPDATE missing SET since = since - 2 * 3600000");
  }
  await home.start();
}

function modeOf(path: string): string {
  return (Deno.lstatSync(path).mode & 0o777).toString(8);
}

testHome(
  "a slow removal is undone, and an earlier tidy-up is not",
  "a served folder",
  async (home) => {
    const photos = Array.from({ length: 40 }, (_, n) => `album/${n + 1}`).sort();
    await createEarlier(home);
    await change(
      home,
      `mkdir -m 700 album old tidied; mkdir album/empty old/empty tidied/empty
    for n in $(seq 40); do echo $n >album/$n; done; ln -s nowhere album/dangling; ln -s album/1 link
    echo moved >old/moved; ln -s nowhere old/link; echo tidied >tidied/file; echo deleted >deleted`,
    );
    await change(home, "rm tidied/file");
    await ageRemovals(home);
    await change(home, "mv old new");
    assertEquals(await home.client.delete("photos", "deleted"), "ok");
    await change(home, "rm -r link album/{dangling,empty} album/{6..40}");
    await home.shell(REPLACE_FOLDER);
    const preview = await home.command("restore", "photos", "--dry-run");
    const text = await restore(home);
    assertEquals(await home.client.list("photos"), [...photos, "link", "new/moved"]);
    assertMatch(preview.text, /would restore 41 files/);
    assertMatch(text, /restored 41 files.*no problems/);
    assertMatch(text, /^photos\/album\/\d+: it was removed shortly before .* so it returns/m);
    assertMatch(text, /includes 35 files removed by hand/);
    assertMatch(text, /still has 1 removed file\. .* zs3 restore photos$/m);
    assertEquals(modeOf(`${home.folder}/album`), "700");
    const links = ["link", "album/dangling"].map((it) => Deno.readLinkSync(`${home.folder}/${it}`));
    assertEquals(links, ["album/1", "nowhere"]);
    assertEquals(["album/empty", "old"].map((it) => existsSync(`${home.folder}/${it}`)), [
      true,
      false,
    ]);
    await restore(home);
    assertEquals(await home.client.get("photos", "tidied/file"), "tidied\n");
  },
);

for (const isComplete of [true, false]) {
  const name = isComplete
    ? "a refill that brings every file back leaves no problem"
    : "a refill does not answer the overwriting of many files";
  testHome(name, "a served folder", async (home) => {
    const isHeld = async () => /unusually large share/.test((await home.command("status")).text);
    await change(home, "for n in {1..40}; do echo $n >$n; done");
    await change(home, isComplete ? "rm {6..40}" : "for n in {6..40}; do echo garbage >$n; done");
    await until(isHeld, "the report of the mass change");
    await home.shell(REPLACE_FOLDER);
    const text = await restore(home);
    assertMatch(text, /restored 40 files/);
    await home.untilCopied();
    assertEquals(/everything is back/.test(text), isComplete);
    assertEquals(await isHeld(), !isComplete);
    assertEquals((await home.command("status")).code, isComplete ? 0 : 1);
  });
}

testHome("replaced dumps that do not fit keep no bucket down", "a served folder", async (home) => {
  for (let n = 1; n <= 6; n++) {
    await change(home, `rm -f dump*; head -c 7M /dev/urandom >dump${n}`);
  }
  await home.shell('rm -rf "$PHOTOS"/*');
  assertEquals(await home.list(), "ServiceUnavailable");
  const text = await restore(home, 1);
  assertEquals(await home.client.list("photos"), ["dump3", "dump4", "dump5", "dump6"]);
  for (const key of ["dump1", "dump2"]) {
    assertMatch(
      text,
      new RegExp(`^photos/${key}: .* does not fit: .* restore photos/${key}$`, "m"),
    );
  }
});

testHome("a restored file returns after its next removal", "a served folder", async (home) => {
  await change(home, "echo kept >kept; echo again >again; echo deleted >deleted");
  await change(home, "rm again deleted");
  await restore(home);
  assertEquals(await home.client.delete("photos", "deleted"), "ok");
  for (const isCopied of [true, false]) {
    await home.shell('rm "$PHOTOS"/again');
    await (isCopied ? home.untilCopied() : home.list());
    await home.shell(REPLACE_FOLDER);
    assertMatch(await restore(home), /restored 2 files.*no problems/);
    assertEquals(await home.client.list("photos"), ["again", "kept"]);
  }
});

testHome(
  "a restored file returns before the mirror has it again",
  "a served folder",
  async (home) => {
    await change(home, "mkdir album; echo kept >album/kept; echo again >album/again");
    await change(home, "rm album/again");
    // The mirror records the write, and then fails to store the content.
    await home.shell(`chmod a-w ${home.root}/mirror/photos/album`);
    await restore(home);
    const hasFailed = async () =>
      /could not copy 1 object/.test((await home.command("status")).text);
    await until(hasFailed, "the failure of the mirror");
    await home.stop();
    await home.shell(`${REPLACE_FOLDER}; chmod u+w ${home.root}/mirror/photos/album`);
    await home.start();
    assertMatch((await findOutage(home)).message, /may lack files, because it has not received 1 /);
    assertMatch(await restore(home), /restored 2 files.*no problems/);
    assertEquals(await home.client.get("photos", "album/again"), "again\n");
  },
);

testHome("removed private files return private", "a served folder", async (home) => {
  const keys = Array.from({ length: 20 }, (_, n) => `${n + 1}`);
  await change(home, "mkdir live stopped; umask 077; touch {live,stopped}/{1..20}");
  await change(home, "rm live/*; umask 022; echo open >live/open");
  await home.stop();
  await change(home, "rm stopped/*; umask 022; echo open >stopped/open");
  const assertModes = () => {
    for (const folder of ["live", "stopped"]) {
      const modes = [...keys, "open"].map((key) => modeOf(`${home.folder}/${folder}/${key}`));
      assertEquals(modes, [...keys.map(() => "600"), "644"], folder);
    }
  };
  assertNotMatch(await restore(home), /not verified:/);
  assertModes();
  await home.untilCopied();
  await change(home, "rm {live,stopped}/{1..20}");
  await home.shell(REPLACE_FOLDER);
  await restore(home);
  assertModes();
});

testHome("a file whose name a folder has taken is reported", "a served folder", async (home) => {
  await change(home, "echo file >notes");
  await change(home, "rm notes; mkdir notes; echo 1 >notes/1");
  await home.shell(REPLACE_FOLDER);
  assertMatch(await restore(home), /photos\/notes: not verified: it is now a directory/);
  assertEquals(await home.client.list("photos"), ["notes", "notes/1"]);
});
