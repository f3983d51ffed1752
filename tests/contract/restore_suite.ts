/** The contract of restores: every preset, against every kind of copy that supports it. */

import { hash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { releasesSince } from "../support/releases/last_release.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { until } from "../support/until.ts";
import { type CopyKind, earlier, KEYS, openRestoreWorld, OWN_FILE } from "./restore_world.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { findText } from "../support/disks/read_file.ts";

const SINCE_0_6 = releasesSince("0.6.0");

const SSE = "x-amz-server-side-encryption-customer";
const CUSTOMER_KEY = {
  [`${SSE}-algorithm`]: "AES256",
  [`${SSE}-key`]: btoa("k".repeat(32)),
  [`${SSE}-key-md5`]: hash("md5", "k".repeat(32), "base64"),
};

const read = (path: string) => Deno.readTextFileSync(path);

export async function testRestores(kind: CopyKind, step): Promise<void> {
  await using world = await openRestoreWorld(kind);
  const { root, zs3, from, at } = world;
  const folder = `${root}/folder`;
  const assertLatest = (path: string) => {
    if (kind.hasPast && !kind.release) assertEquals(Deno.readLinkSync(`${path}/link`), "nowhere");
    assertEquals([read(`${path}/${OWN_FILE}`), read(`${path}/uploaded`)], [
      "the owner's file",
      "uploaded",
    ]);
    if (kind.hasPast) {
      assertEquals([read(`${path}/edited`), existsSync(`${path}/deleted`)], ["after", false]);
    }
  };
  const assertEarlier = (path: string) => {
    assertEquals(KEYS.map((key) => read(`${path}/${key}`)), KEYS.map(earlier));
    assertEquals(Deno.statSync(`${path}/${OWN_FILE}`).mode & 0o777, 0o600);
  };
  /** Runs a restore, whose numbers must be those of its dry run. */
  const planAndRun = async (line: string) => {
    const numbers = [];
    for (const flag of [" --dry-run", ""]) {
      const report = JSON.parse(/^\{.*/m.exec(await zs3(`${line} ${from} --json${flag}`))[0]);
      numbers.push(
        ["added", "replaced", "bytes", "imported", "importedBytes"].map((it) => report[it]),
      );
    }
    assertEquals(numbers[0], numbers[1]);
  };
  const times = [
    ["latest", "", assertLatest],
    ...kind.hasPast ? [["earlier", ` ${at}`, assertEarlier]] : [],
  ];

  for (const [name, flag, assertState] of times) {
    await step(`--to gives the ${name} state`, async () => {
      await planAndRun(`restore folder${flag} --to=${root}/to-${name}`);
      assertState(`${root}/to-${name}`);
    });
    if (!kind.isWhole) continue;
    await step(`--all gives the ${name} state, and writes nothing twice`, async () => {
      const dataDir = `${root}/all-${name}`;
      const line = `restore --all --detached${flag} --data-dir=${dataDir}`;
      await planAndRun(line);
      assertState(`${dataDir}/folder`);
      assertMatch(await zs3(`${line} ${from}`), /^restored 0 objects/m);
      assertEquals(existsSync(`${dataDir}/.replaced`), false);
      if (kind.release) return;
      assertEquals([read(`${dataDir}/later/a`), existsSync(`${dataDir}/gone/a`)], [
        "a",
        flag !== "",
      ]);
      await using store = await openFileStore({ dataDir, durability: "relaxed" });
      const { modifiedMs, arrivedMs } = await store.head({ bucket: "later", key: "a" });
      assertEquals(arrivedMs > modifiedMs, true, "its age for lifecycle rules starts again");
      for (const bucket of ["gone", "empty"]) {
        assertEquals((await store.findBucket(bucket))?.tags?.team, flag ? "blue" : undefined);
      }
    });
  }

  await step("replication restore gives the latest state", async () => {
    await zs3(`replication restore folder ${from} --data-dir=${root}/released`);
    const path = `${root}/released/folder`;
    assertLatest(path);
    if (kind.hasPast) assertEquals(existsSync(`${path}/removed by hand`), false);
  });

  await world.start();
  const file = `${folder}/${OWN_FILE}`;
  const { mtime } = Deno.statSync(file);
  const assertRepaired = async () => {
    await until(() => findText(file) === "the owner's file", "the file");
    assertEquals(Deno.statSync(file).mtime, mtime);
  };

  await step("the drill's checks pass", async () => {
    await zs3(`replication verify ${kind.release ? "photos" : "folder"} --read`);
  });

  await step("a restore without a time replaces a decayed file", async () => {
    await world.whileStopped(() => flipByte(file, 0));
    // The fixtures since 0.6.0 have a second file in that folder.
    const totals = `1 replaced, ${SINCE_0_6.includes(kind.release) ? 1 : 0} unchanged, 0 newer`;
    assertMatch(await zs3(`restore folder/2023 --yes ${from}`), new RegExp(totals));
    await assertRepaired();
  });

  await step("a repair keeps the file's date", async () => {
    await world.whileStopped(() => flipByte(file, 0));
    // The preview reads the file, which reveals the damage.
    await zs3(`restore folder/2023 --dry-run ${from}`);
    const path = `/_zs3/repair?bucket=folder&key=${encodeURIComponent(OWN_FILE)}&keep=copy`;
    await world.client.must("POST", path, "", { "x-zs3-command": "1" });
    await assertRepaired();
  });

  await step("one refill returns the folder", async () => {
    await world.settle();
    Deno.renameSync(folder, `${root}/dead`);
    Deno.mkdirSync(folder);
    const preview = await zs3(`restore folder --dry-run ${from}`);
    if (kind.hasPast) {
      // The removal in a release's fixture may be more than an hour old.
      const fate = kind.release ? "(returns|stays out)" : "returns";
      assertEquals(preview.match(new RegExp(`folder/.*(?=: it was .*so it ${fate})`, "g")), [
        "folder/removed by hand",
      ]);
    }
    await planAndRun("restore folder --yes");
    assertLatest(folder);
  });

  if (!kind.hasPast) return;
  await step(
    "a restore in place saves nothing that the copy keeps, and can be undone",
    async () => {
      const before = await world.settle();
      Deno.removeSync(`${root}/home/.replaced`, { recursive: true });
      await planAndRun(`restore folder ${at} --yes`);
      await world.settle();
      assertEarlier(folder);
      assertEquals(existsSync(`${root}/home/.replaced`), false);
      await zs3(`restore folder/edited ${before} --yes ${from}`);
      assertEquals((await world.client.must("GET", "/folder/edited")).text, "after");
    },
  );

  if (SINCE_0_6.includes(kind.release)) {
    return await step("the counted records of a release still prove its past", async () => {
      const output = await zs3(`restore folder/2023 ${at} --dry-run ${from}`);
      assertMatch(output, /complete as of [^]*no problems/);
    });
  }
  if (kind.release) {
    return await step("a release's records were never counted, so they prove nothing", async () => {
      const output = await zs3(`restore folder/2023 ${at} --dry-run ${from}`);
      assertMatch(output, /not verified: .* cannot prove that it has all records/);
      assertNotMatch(output, /complete as of|no problems/);
      assertMatch(output, /recorded no symbolic links at that time/);
    });
  }
  await step("links are counted, and a folder with another mode is named", async () => {
    assertMatch(await zs3(`restore folder ${at} --dry-run`), /includes 1 symbolic link/);
    Deno.chmodSync(`${folder}/2023`, 0o755);
    assertMatch(
      await zs3(`restore folder ${at} --yes`),
      /2023\/: not verified: .*its mode was 750/,
    );
  });

  await step("--delete removes later links, and returns a link that a file replaced", async () => {
    const links = `${folder}/links`;
    await world.client.must("PUT", "/folder/links/file", "content");
    await world.whileStopped(() => {
      for (const name of ["kept", "replaced"]) Deno.symlinkSync("file", `${links}/${name}`);
      Deno.mkdirSync(`${links}/closed`);
      Deno.writeTextFileSync(`${links}/closed/a`, "a");
      Deno.chmodSync(`${links}/closed`, 0o555);
    });
    await world.client.must("GET", "/folder");
    await zs3(`replication add ${kind.isWhole ? "--all" : "folder"} --to=${world.url}`);
    const isRecorded = async () => /2 symbolic/.test(await zs3("restore folder/links --dry-run"));
    await until(isRecorded, "the links");
    const before = await world.settle();
    await world.whileStopped(() => {
      Deno.removeSync(`${links}/replaced`);
      Deno.writeTextFileSync(`${links}/replaced`, "garbage");
      Deno.symlinkSync("../2023", `${links}/to folder`);
      Deno.symlinkSync("file", `${links}/to file`);
    });
    await world.client.must("GET", "/folder");
    await world.settle();
    const line = `restore folder/links ${before} --delete`;
    assertMatch(await zs3(`${line} --dry-run`), /remove folder\/links\/to folder[^]* 3 removed/);
    assertMatch(await zs3(`${line} --yes`), /to folder, which led to \.\.\/2023[^]* 3 removed/);
    assertEquals(readdirSync(links).sort(), ["closed", "file", "kept", "replaced"]);
    for (const name of ["kept", "replaced"]) {
      assertEquals(Deno.readLinkSync(`${links}/${name}`), "file");
    }
    assertEquals([read(`${links}/file`), read(file)], ["content", "the owner's file"]);
  });

  await step("an older link that no copy has recorded stays, also in the preview", async () => {
    // The rename of its folder gives the link a new key, but no new ctime.
    Deno.mkdirSync(`${root}/outside`);
    Deno.symlinkSync("nowhere", `${root}/outside/link`);
    const createdMs = Date.now();
    await until(() => Date.now() > createdMs + 1_100, "a later ctime");
    const line = `restore folder/links ${await world.settle()} --delete`;
    await world.whileStopped(() => Deno.renameSync(`${root}/outside`, `${folder}/links/moved`));
    for (const flag of ["--dry-run", "--yes"]) {
      const output = await zs3(`${line} ${flag}`);
      assertMatch(output, /moved\/link: not verified: it stays/);
      assertNotMatch(output, /remove/);
    }
    assertEquals(Deno.readLinkSync(`${folder}/links/moved/link`), "nowhere");
  });

  await step("a new read-only folder gets its mode last", async () => {
    const closed = `${root}/to-closed/links/closed`;
    assertNotMatch(await zs3(`restore folder/links --to=${root}/to-closed`), /chmod/);
    assertEquals([Deno.statSync(closed).mode & 0o777, read(`${closed}/a`)], [0o555, "a"]);
    // An interrupted restore leaves the folder writable and sticky.
    Deno.chmodSync(closed, 0o1755);
    Deno.removeSync(`${closed}/a`);
    assertNotMatch(await zs3(`restore folder/links --to=${root}/to-closed`), /chmod/);
    assertEquals([Deno.statSync(closed).mode & 0o777, read(`${closed}/a`)], [0o555, "a"]);
    Deno.chmodSync(closed, 0o755);
    assertMatch(await zs3(`restore folder/links --to=${root}/to-closed`), /its mode was 555/);
    assertEquals(Deno.statSync(closed).mode & 0o7777, 0o755);
    // This allows the cleanup. It comes last, because the copy may record the new mode at any time.
    Deno.chmodSync(`${folder}/links/closed`, 0o755);
  });

  const saves = [];
  await step("a thinned state gives way to the nearest earlier one", async () => {
    for (let draft = 0; draft < 7; draft++) {
      await world.client.must("PUT", "/folder/draft", String(draft));
      saves.push(await world.settle());
    }
    // One of the two drafts is kept if an hour has just ended.
    let output = "";
    for (const draft of [1, 2]) {
      const line = `restore folder/draft ${saves[draft]} --yes`;
      const preview = await zs3(`${line} --dry-run`);
      if (!preview.includes("older than asked")) continue;
      output = preview + await zs3(line);
      assertEquals((await world.client.must("GET", "/folder/draft")).text, String(draft - 1));
      break;
    }
    assertEquals(
      output.match(/draft: .*older than asked|1 older than asked by/g)?.length,
      4,
      output,
    );
  });

  await step("a lost record is named, and fails the restore", async () => {
    await world.client.must("PUT", "/folder/traceless/a", "wanted");
    await world.client.must("PUT", "/folder/traceless/c", "unchanged");
    const before = await world.settle();
    const line = `restore folder/traceless ${before} --dry-run`;
    await world.client.must("PUT", "/folder/traceless/b", "later");
    await world.client.must("PUT", "/folder/traceless/a", "garbage");
    await world.settle();
    assertMatch(await zs3(line), /complete as of [^]*no problems/);
    await world.whileStopped(() => Deno.removeSync(world.findPastFile("traceless/a")));
    const assertUnproved = async (cause: RegExp) => {
      const output = await zs3(line, 1);
      assertNotMatch(output, /complete as of|no problems/);
      assertMatch(output, cause);
    };
    const lost = /^folder\/traceless\/a: .* has lost the record/m;
    await assertUnproved(lost);
    assertMatch(await zs3(`restore folder ${before} --dry-run`, 1), lost);
    // Neither a new record nor a new manifest hides the loss.
    await world.client.must("PUT", "/folder/traceless/b", "changed");
    await world.settle();
    await assertUnproved(lost);
    await zs3(`replication add ${kind.isWhole ? "--all" : "folder"} --to=${world.url}`);
    const later = await zs3(line.replace(before, await world.settle()));
    assertMatch(later, /traceless\/a: not verified: .* has lost the record/);
    await assertUnproved(lost);
  });

  await step("a lost record of the past is a failure", async () => {
    await world.client.must("PUT", "/folder/sub/new", "wanted");
    await world.client.must("PUT", "/folder/backdated", "wanted");
    await world.client.must("PUT", "/folder/sse/plain", "wanted");
    // On S3, this key has no ordinary copy, and it is newer than the manifest.
    await world.client.must("PUT", "/folder/sse/secret", "wanted", CUSTOMER_KEY);
    const before = await world.settle();
    await world.client.must("PUT", "/folder/sub/new", "garbage");
    await world.client.must("PUT", "/folder/sse/secret", "garbage", CUSTOMER_KEY);
    await world.whileStopped(async () => {
      const second = Math.floor(Date.parse(before.slice("--at=".length)) / 1000);
      await until(() => Date.now() >= (second + 1) * 1000, "the next Last-Modified");
      Deno.writeTextFileSync(`${folder}/backdated`, "garbage");
      Deno.utimeSync(`${folder}/backdated`, 1.55e9, 1.55e9);
    });
    await world.client.must("GET", "/folder/backdated");
    await world.settle();
    await world.whileStopped(() => {
      for (const key of ["sub/new", "backdated", "sse/secret"]) {
        Deno.removeSync(world.findPastFile(key));
      }
    });
    const assertLost = async (path: string) =>
      assertMatch(await zs3(`restore ${path} ${before} --dry-run`, 1), /lost .*record/);
    await Promise.all(["folder/sub", "folder/backdated", "folder/sse", "folder"].map(assertLost));
    // The key's next change gives it a new record, which lacks the earlier states.
    await world.client.must("PUT", "/folder/sub/new", "more garbage");
    await world.client.must("PUT", "/folder/2023/later", "later");
    await world.settle();
    assertMatch(await zs3(`restore folder/sub ${before} --yes`, 1), /lost .*record/);
    // Neither another folder nor the latest state needs those records.
    await zs3(`restore folder/2023 ${before} --dry-run`);
    assertMatch(await zs3("restore folder/sse --dry-run"), /2 unchanged/);
  });
}
