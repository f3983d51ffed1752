// Tags: slow

/** Tests the rules of `zs3 restore`. restoring.test.ts has the losses that the manual describes. */

import { existsSync, readdirSync } from "node:fs";
import { assertEquals, assertMatch, assertNotMatch, assertStringIncludes } from "@std/assert";
import { pastNameOf } from "../../../src/copies/replication/past/key_past.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { remoteCredentials, startZs3 } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { openTestDatabase } from "../../support/cluster/postgres.ts";
import { findText } from "../../support/disks/read_file.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const ENCRYPTED = { "x-amz-server-side-encryption": "AES256" };
const COMMAND = { "x-zs3-command": "1" };
const UNCACHED = "large".repeat(300_000);
const DATABASE = await openTestDatabase();
const read = (path: string) => Deno.readTextFileSync(path);

/** Waits until a write gets a later mtime. The file system's clock lags by a few milliseconds. */
function untilFilesAreLater(dir: string, timeMs: number): Promise<void> {
  return until(() => {
    Deno.writeTextFileSync(`${dir}/clock`, "tick");
    return Deno.statSync(`${dir}/clock`).mtime.getTime() > timeMs;
  }, "the coarse clock of the file system");
}

/**
 * Starts a server and a target. `flagsOf` receives a directory with the folders `disk` and `ro`.
 */
async function openWorld(stack: AsyncDisposableStack, flagsOf: (dir: string) => string[]) {
  const dir = stack.use(await TempDir.make()).path;
  for (const name of ["disk", "ro"]) Deno.mkdirSync(`${dir}/${name}`);
  Deno.writeTextFileSync(`${dir}/ro/song`, "la");
  const target = stack.use(await startZs3({ buckets: ["copy", "single"] }));
  const start = () => startSource({ dataDir: `${dir}/data`, flags: flagsOf(dir) });
  const world = {
    dir,
    url: target.url,
    start,
    server: await start(),
    async zs3(line: string, wanted = 0): Promise<string> {
      const port = `--port=${new URL(world.server.url).port}`;
      const { code, output } = await runInProcess([...line.split(" "), port, "--host=127.0.0.1"], {
        ...remoteCredentials(target),
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      }).catch(({ message }) => ({ code: 1, output: message }));
      assertEquals(code, wanted, `zs3 ${line}: ${output}`);
      return output;
    },
    /** Waits for all copies, and returns a flag for that time. */
    async settle(): Promise<string> {
      const { replication, serverTargets } = await world.server.status();
      if (replication ?? serverTargets) await untilCopied(world.server);
      const now = new Date();
      await until(() => Date.now() > now.getTime(), "the clock");
      return `--at=${now.toISOString()}`;
    },
    put: (path: string, text: string, headers = {}) =>
      world.server.must("PUT", path, text, headers),
    get: async (path: string) => (await world.server.must("GET", path)).text,
  };
  stack.defer(() => world.server[Symbol.asyncDispose]());
  return world;
}

Deno.test("zs3 restore on a single server", async (t) => {
  await using stack = new AsyncDisposableStack();
  const flagsOf = (
    dir: string,
  ) => [`--buckets=bkt,disk:dir=${dir}/disk,music:dir=${dir}/ro:readonly`];
  const world = await openWorld(stack, flagsOf);
  const { dir, url, zs3, settle, put, get } = world;

  await t.step("local versions suffice, and locked ones stay", async () => {
    await put("/locked", "", { "x-amz-bucket-object-lock-enabled": "true" });
    await put("/locked/a", "good");
    const at = await settle();
    const held = await put("/locked/a", "bad", { "x-amz-object-lock-legal-hold": "ON" });
    await put("/locked/newer", "new");
    assertMatch(await zs3(`restore locked ${at} --yes`), /from local versions[^]*1 newer left/);
    const version = `/locked/a?versionId=${held.headers.get("x-amz-version-id")}`;
    assertEquals(await Promise.all(["/locked/a", version, "/locked/newer"].map(get)), [
      "good",
      "bad",
      "new",
    ]);
    assertMatch(await zs3(`restore locked ${at} --yes`), /0 replaced, 1 unchanged/);
  });

  await t.step("a single bucket's target returns deleted objects", async () => {
    assertMatch(await zs3("restore bkt --yes", 1), /no mirror, replication target or versions/);
    await put("/bkt/a", "first");
    await zs3(`replication add bkt --to=${url}/single`);
    await settle();
    await world.server.must("DELETE", "/bkt/a");
    assertMatch(await zs3("restore bkt --yes"), /completeness is not verified/);
    assertEquals(await get("/bkt/a"), "first");
    await zs3("replication remove bkt");
  });

  await put("/bkt/b", "secret", ENCRYPTED);
  await put("/bkt/c", UNCACHED);
  await put("/disk/a", "null version");
  await put("/disk?versioning", VERSIONING);
  await put("/disk/a", "current", { "x-amz-meta-by": "me" });
  await put("/disk/a/b", "secret", ENCRYPTED);
  await put("/disk/gone", "deleted");
  await world.server.must("DELETE", "/disk/gone");
  for (const to of [`${dir}/mirror`, `${url}/copy`]) await zs3(`replication add --all --to=${to}`);
  await settle();
  const versions = await get("/disk?versions");
  const expectDisk = async () => {
    const texts = await Promise.all(
      ["a", "a?versionId=null", "a/b"].map((it) => get(`/disk/${it}`)),
    );
    assertEquals(texts, ["current", "null version", "secret"]);
  };

  await t.step("bad requests are refused", async () => {
    assertMatch(await zs3("restore music --yes", 1), /readonly/);
    assertMatch(await zs3("restore bkt/typo --yes", 1), /the copy does not have it/);
    assertMatch(await zs3("restore bkt --at=10d --yes", 1), /reach back to/);
    assertMatch(await zs3(`restore bkt --yes --from=${dir}/disk`, 1), /not a target/);
    assertMatch(await zs3(`restore bkt --from=${url}/copy/typo --to=${dir}/none`, 1), /is empty/);
    const body = JSON.stringify({ bucket: "bkt", to: `${dir}/named` });
    assertEquals((await world.server.send("POST", "/_zs3/restore", body, COMMAND)).status, 400);
    const unsigned = await fetch(`${world.server.url}/_zs3/restore`, {
      method: "POST",
      headers: COMMAND,
    });
    await unsigned.body.cancel();
    assertEquals(unsigned.status, 403);
  });

  await t.step("--to decrypts, resumes and overwrites nothing", async () => {
    const line = `restore bkt --to=${dir}/out`;
    assertEquals(JSON.parse((await zs3(`${line} --dry-run --json`)).match(/^\{.*/m)[0]).added, 3);
    assertEquals(existsSync(`${dir}/out`), false);
    await zs3(line);
    assertEquals(read(`${dir}/out/b`), "secret");
    Deno.writeTextFileSync(`${dir}/out/c`, "other");
    assertMatch(await zs3(line, 1), /out\/c exists and differs[^]*1 unchanged/);
    assertEquals(read(`${dir}/out/c`), "other");
  });

  await t.step(
    "a removed directory returns, and a damaged copy gives way to the next",
    async () => {
      await flipByte(`${dir}/mirror/bkt/c`, 0);
      Deno.renameSync(`${dir}/data/bkt`, `${dir}/lost`);
      assertStringIncludes(await zs3("restore bkt --yes"), `1 file from ${url}/copy`);
      assertEquals([await get("/bkt/b"), await get("/bkt/c")], ["secret", UNCACHED]);
      await put("/bkt/c", "writable");
      await settle();
    },
  );

  await t.step("a refill needs an empty disk and a copy, and returns all versions", async () => {
    Deno.renameSync(`${dir}/disk`, `${dir}/dead`);
    Deno.mkdirSync(`${dir}/disk/foreign`, { recursive: true });
    assertMatch(await zs3("restore disk --yes", 1), /is not the disk of disk/);
    Deno.removeSync(`${dir}/disk/foreign`);
    Deno.renameSync(`${dir}/mirror`, `${dir}/unplugged`);
    assertMatch(await zs3(`restore disk --yes --from=${dir}/mirror`, 1), /stays unavailable/);
    assertEquals((await world.server.send("HEAD", "/disk/a")).status, 503);
    Deno.renameSync(`${dir}/unplugged`, `${dir}/mirror`);
    await zs3("restore disk --yes");
    assertEquals(await get("/disk?versions"), versions);
    await expectDisk();
  });

  for (const from of [`${dir}/mirror`, `${url}/copy`]) {
    await t.step(`surviving folders keep their versions and edits, with ${from}`, async () => {
      await settle();
      await world.server[Symbol.asyncDispose]();
      const keys = `--encryption-keys=${read(`${dir}/mirror/.encryption-keys`).trim()}`;
      Deno.removeSync(`${dir}/data`, { recursive: true });
      Deno.writeTextFileSync(`${dir}/ro/song`, from);
      await zs3(
        `restore --all --yes --from=${from} --data-dir=${dir}/data ${flagsOf(dir)} ${keys}`,
      );
      Deno.copyFileSync(`${dir}/mirror/.encryption-keys`, `${dir}/data/.encryption-keys`);
      world.server = await world.start();
      assertEquals(await get("/disk?versions"), versions);
      assertEquals(await get("/music/song"), from);
      await expectDisk();
    });
  }

  await t.step("a refill from S3 encrypts plaintext copies again", async () => {
    await settle();
    Deno.renameSync(`${dir}/disk`, `${dir}/dead-again`);
    Deno.mkdirSync(`${dir}/disk`);
    await zs3("restore disk --yes");
    await expectDisk();
    const { headers } = await world.server.must("HEAD", "/disk/a/b");
    assertEquals(headers.get("x-amz-server-side-encryption"), "AES256");
  });
});

Deno.test("zs3 restore reports success only for the requested state", async (t) => {
  await using stack = new AsyncDisposableStack();
  const modified = new Date("2023-04-05");
  const flagsOf = (
    dir: string,
  ) => [`--buckets=bkt,disk:dir=${dir}/disk,music:dir=${dir}/ro:readonly`];
  const world = await openWorld(stack, flagsOf);
  const { dir, url, zs3, settle, put, get } = world;
  for (const name of ["touched", "opened"]) {
    Deno.writeTextFileSync(`${dir}/disk/${name}`, name, { mode: 0o600 });
    Deno.utimeSync(`${dir}/disk/${name}`, modified, modified);
  }
  Deno.chmodSync(`${dir}/disk`, 0o700);
  const modeOf = (path: string) => Deno.statSync(`${dir}/${path}`).mode & 0o777;
  await put("/bkt/sub/a", "old");
  for (const to of [`${dir}/mirror`, `${url}/copy`]) await zs3(`replication add --all --to=${to}`);
  const start = await settle();

  await t.step("--to follows no link out of its directory", async () => {
    for (const name of ["out", "elsewhere"]) Deno.mkdirSync(`${dir}/${name}`);
    Deno.symlinkSync(`${dir}/elsewhere`, `${dir}/out/sub`);
    const output = await zs3(`restore bkt --to=${dir}/out`, 1);
    assertMatch(output, /out\/sub exists and differs/);
    assertNotMatch(output, /complete as of/);
    assertEquals([...Deno.readDirSync(`${dir}/elsewhere`)], []);
  });

  await t.step("a file with the right bytes gets its time and mode back", async () => {
    Deno.utimeSync(`${dir}/disk/touched`, new Date(), new Date());
    Deno.chmodSync(`${dir}/disk/opened`, 0o666);
    assertMatch(await zs3(`restore disk ${start} --yes`), /2 replaced/);
    await until(() => +Deno.statSync(`${dir}/disk/touched`).mtime === +modified, "the time");
    assertEquals(modeOf("disk/opened"), 0o600);
    const again = await zs3(`restore disk ${start} --yes --from=${dir}/mirror`);
    assertMatch(again, /complete as of [^]*0 replaced, 2 unchanged/);
  });

  await t.step("a file that was made private stays so, and its earlier mode is named", async () => {
    const path = `${dir}/data/bkt/sub/a`;
    const { mode } = Deno.statSync(path);
    Deno.chmodSync(path, 0o600);
    assertMatch(await zs3(`restore bkt ${start} --yes`), /sub\/a: not verified: .* but is 600/);
    assertEquals(modeOf("data/bkt/sub/a"), 0o600);
    Deno.chmodSync(path, mode);
  });

  await t.step("a file that is older than the copy is restored, but not verified", async () => {
    const output = await zs3(`restore disk/touched --at=yesterday --to=${dir}/older`);
    assertMatch(output, /not verified: its copies reach back to/);
    assertEquals(read(`${dir}/older/touched`), "touched");
    await zs3(`restore disk --at=yesterday --to=${dir}/older`, 1);
  });

  await t.step(
    "the copies have the time and mode of a file as soon as it is restored",
    async () => {
      Deno.removeSync(`${dir}/disk/opened`);
      await zs3("restore disk/opened --yes");
      const at = await settle();
      for (const [name, from] of [["near", `${dir}/mirror`], ["far", `${url}/copy`]]) {
        await zs3(`restore disk/opened ${at} --from=${from} --to=${dir}/${name}`);
        assertEquals(Deno.statSync(`${dir}/${name}/opened`).mtime, modified);
        assertEquals(modeOf(`${name}/opened`), 0o600);
      }
    },
  );

  await t.step("--from with --to reads a mirror that the server has open", async () => {
    await put("/busy", "");
    await until(() => existsSync(`${dir}/mirror/busy`), "the mirror");
    const output = await zs3(`restore bkt/sub --from=${dir}/mirror --to=${dir}/busy`);
    assertMatch(output, /complete as of [^]*no problems/);
    assertEquals(read(`${dir}/busy/sub/a`), "old");
  });

  await t.step("a private folder is private on its new disk", async () => {
    await settle();
    Deno.renameSync(`${dir}/disk`, `${dir}/dead`);
    assertMatch(await zs3("restore disk --yes", 1), /create that folder/);
    Deno.mkdirSync(`${dir}/disk`);
    await zs3("restore disk --yes");
    assertEquals(modeOf("disk"), 0o700);
  });

  await t.step("the refusal for a readonly folder names the command that refills it", async () => {
    Deno.renameSync(`${dir}/ro`, `${dir}/dead-ro`);
    await zs3(/zs3 (restore music --to=\S+)/.exec(await zs3("restore music --yes", 1))[1]);
    assertEquals(await get("/music/song"), "la");
  });

  await t.step({
    name: "an administrator's --to gives the files to the folder's owner",
    ignore: Deno.uid() !== 0,
    async fn() {
      Deno.mkdirSync(`${dir}/theirs`);
      Deno.chownSync(`${dir}/theirs`, 1234, 1234);
      await zs3(`restore bkt --to=${dir}/theirs`);
      assertEquals(["sub", "sub/a"].map((it) => Deno.statSync(`${dir}/theirs/${it}`).uid), [
        1234,
        1234,
      ]);
    },
  });

  await t.step("a surviving folder does not get the old names of renamed files", async () => {
    Deno.renameSync(`${dir}/disk/opened`, `${dir}/disk/renamed`);
    Deno.mkdirSync(`${dir}/disk/later`);
    await get("/disk?list-type=2");
    for (const from of [`${dir}/mirror`, `${url}/copy`]) {
      await settle();
      await world.server[Symbol.asyncDispose]();
      Deno.removeSync(`${dir}/data`, { recursive: true });
      Deno.removeSync(`${dir}/disk/touched`);
      await zs3(`restore --all --yes --from=${from} --data-dir=${dir}/data ${flagsOf(dir)}`);
      world.server = await world.start();
      assertEquals(existsSync(`${dir}/disk/opened`), false);
      assertEquals(await get("/disk/touched"), "touched");
    }
    // A renamed file is not lost, so its old name needs a time.
    await settle();
    await zs3(`restore disk/opened ${start} --yes`);
    assertEquals(await get("/disk/opened"), "opened");
    await settle();
  });

  await t.step("--at creates no empty folder of a later time", async () => {
    await zs3(`restore --all --detached ${start} --from=${url}/copy --data-dir=${dir}/then`);
    assertEquals(["touched", "later"].map((it) => existsSync(`${dir}/then/disk/${it}`)), [
      true,
      false,
    ]);
  });

  await t.step("a file whose name a directory has taken is reported with its alias", async () => {
    Deno.removeSync(`${dir}/disk/renamed`);
    Deno.mkdirSync(`${dir}/disk/renamed`);
    Deno.writeTextFileSync(`${dir}/disk/renamed/inner`, "inner");
    assertMatch(await zs3("restore disk/renamed --yes"), /is now a directory.* %~=renamed on disk/);
    await until(() => existsSync(`${dir}/disk/%~=renamed`), "the file");
    await settle();
  });

  await t.step("a copy that has missed a change does not supply the older state", async () => {
    // As on a full disk, the mirror can be read but cannot record the change.
    const past = `${dir}/mirror/.past/bkt`;
    const [{ name }] = Deno.readDirSync(past);
    Deno.mkdirSync(`${past}/${name}/${pastNameOf("sub/a")}.new/obstacle`, { recursive: true });
    await put("/bkt/sub/a", "wanted");
    await untilCopied(world.server, { url: `${url}/copy` });
    const line = `restore bkt --at=${new Date().toISOString()} --yes`;
    assertMatch(
      await zs3(`${line} --from=${dir}/mirror`),
      /sub\/a: not verified: it was left alone/,
    );
    assertMatch(await zs3(line), /0 replaced, 1 unchanged.*no problems/);
    assertEquals(await get("/bkt/sub/a"), "wanted");
  });

  await t.step(
    "one refill returns the previous content of a change that was not copied",
    async () => {
      await until(() => findText(`${dir}/data/bkt/sub/a`) === "wanted", "the file");
      Deno.renameSync(`${dir}/data/bkt`, `${dir}/dead-bkt`);
      assertMatch(
        await zs3(`restore bkt --yes --from=${dir}/mirror`),
        /sub\/a: .* previous content/,
      );
      assertEquals(await get("/bkt/sub/a"), "old");
    },
  );
});

Deno.test("zs3 restore weighs what each source knows about a time", async (t) => {
  await using stack = new AsyncDisposableStack();
  const world = await openWorld(stack, () => ["--buckets=bkt,versioned,partial"]);
  const { dir, url, zs3, settle, put, get } = world;
  await put("/versioned?versioning", VERSIONING);

  await t.step("local versions alone return metadata, and are not verified", async () => {
    await put("/versioned/meta", "same", { "x-amz-meta-by": "me" });
    const at = await settle();
    await put("/versioned/meta", "same", { "x-amz-meta-by": "another" });
    const line = `restore versioned/meta ${at} --yes`;
    assertMatch(await zs3(line), /no copy confirms[^]*1 replaced/);
    const { headers } = await world.server.must("HEAD", "/versioned/meta");
    assertEquals(headers.get("x-amz-meta-by"), "me");
    assertMatch(await zs3(line), /1 unchanged/);
  });

  await t.step("the mirror of a prefix does not vouch for the other keys", async () => {
    for (const year of [2023, 2024]) await put(`/partial/${year}/a`, "a");
    await zs3(`replication add partial --prefix=2023/ --to=${dir}/part`);
    const at = await settle();
    const output = await zs3(`restore partial ${at} --yes`);
    assertMatch(output, /has only some prefixes/);
    assertNotMatch(output, /complete as of/);
    assertMatch(await zs3(`restore partial/2023 ${at} --yes`), /complete as of/);
  });

  await zs3(`replication add --all --exclude=partial --to=${dir}/mirror`);

  await t.step(
    "a copy without a past does not bring back a file that was deleted then",
    async () => {
      for (const key of ["kept", "deleted"]) await put(`/bkt/${key}`, key);
      await zs3(`replication add bkt --to=${url}/single`);
      await settle();
      await world.server.must("DELETE", "/bkt/deleted");
      assertMatch(await zs3(`restore bkt ${await settle()} --yes`), /0 added.*1 unchanged/);
    },
  );

  await t.step(
    "a local version fills a gap in the past, and its predecessor is named as older",
    async () => {
      const times = [];
      for (const text of ["first", "second", "third"]) {
        await put("/versioned/a", text);
        times.push(await settle());
      }
      await zs3(`restore versioned/a ${times[1]} --to=${dir}/second`);
      assertEquals(read(`${dir}/second/a`), "second");

      // The mirror cannot record the next changes, and the edit destroys the fourth version.
      const past = `${dir}/mirror/.past/versioned`;
      const [{ name }] = Deno.readDirSync(past);
      Deno.mkdirSync(`${past}/${name}/${pastNameOf("a")}.new/obstacle`, { recursive: true });
      await put("/versioned/a", "fourth");
      const now = new Date();
      await until(() => findText(`${dir}/data/versioned/a`) === "fourth", "the file");
      await untilFilesAreLater(dir, now.getTime());
      Deno.writeTextFileSync(`${dir}/data/versioned/a`, "edited by hand");
      await get("/versioned/a");
      assertMatch(
        await zs3(`restore versioned/a --at=${now.toISOString()} --yes`),
        /versioned\/a: not verified: .* older than asked/,
      );
      assertEquals(await get("/versioned/a"), "third");
    },
  );
});

Deno.test("zs3 restore claims no state for a time that the server did not see", async (t) => {
  await using stack = new AsyncDisposableStack();
  const flagsOf = (dir: string) => [`--buckets=disk:dir=${dir}/disk`];
  const world = await openWorld(stack, flagsOf);
  const { dir, url, zs3, settle, put, get } = world;
  const copies = [`${dir}/mirror`, `${url}/copy`];
  const edited = Array.from({ length: 20 }, (_, index) => `edited${index}`);
  for (const key of ["removed", "untouched", ...edited]) await put(`/disk/${key}`, "old");
  for (const to of copies) await zs3(`replication add --all --to=${to}`);
  const before = await settle();
  async function takeTime(): Promise<string> {
    const now = new Date();
    await until(() => Date.now() > now.getTime(), "the clock");
    return `--at=${now.toISOString()}`;
  }

  await t.step("changes while it was stopped are uncertain until it notices them", async () => {
    await world.server[Symbol.asyncDispose]();
    await untilFilesAreLater(dir, Date.now());
    for (const name of ["added", ...edited]) Deno.writeTextFileSync(`${dir}/disk/${name}`, "newer");
    Deno.removeSync(`${dir}/disk/removed`);
    const stopped = await takeTime();
    world.server = await world.start();
    assertMatch(
      await zs3(`restore disk/edited0 ${stopped} --yes`),
      /not verified: it was left alone/,
    );
    assertEquals(await get("/disk/edited0"), "newer");
    await settle();
    for (const [index, from] of copies.entries()) {
      const to = `${dir}/out${index}`;
      const output = await zs3(`restore disk ${stopped} --from=${from} --to=${to} --json`);
      assertMatch(output, /"older":21.*disk\/added","reason":"its state at that time is uncertain/);
      assertEquals(readdirSync(to).sort(), [...edited, "removed", "untouched"].sort());
      await zs3(`restore disk ${before} --from=${from} --to=${to}`);
      assertEquals([read(`${to}/edited0`), read(`${to}/removed`)], ["old", "old"]);
    }
  });

  await t.step("the alert's command returns to the time before the stop", async () => {
    let command;
    await until(async () => {
      const status = JSON.stringify(await world.server.status());
      return (command = /zs3 (restore disk --at=[\w:.-]+Z)/.exec(status)?.[1]) !== undefined;
    }, "the alert");
    assertMatch(await zs3(`${command} --yes`), /1 added, 20 replaced.*no problems/);
    assertEquals(await get("/disk/edited0"), "old");
  });

  await t.step("the time in which it ran detached is not verified", async () => {
    const attached = await settle();
    await world.server[Symbol.asyncDispose]();
    for (const name of ["data", "disk"]) Deno.removeSync(`${dir}/${name}`, { recursive: true });
    Deno.mkdirSync(`${dir}/disk`);
    const from = `--from=${url}/copy`;
    await zs3(`restore --all --detached ${from} --data-dir=${dir}/data ${flagsOf(dir)}`);
    world.server = await world.start();
    await put("/disk/brief", "never copied");
    const detached = await takeTime();
    await world.server.must("DELETE", "/disk/brief");
    await zs3(`replication add --all --take-over --to=${url}/copy`);
    await settle();
    const run = (at: string, code?: number) => zs3(`restore disk ${at} ${from} --dry-run`, code);
    assertMatch(await run(detached), /not notified of every change/);
    assertMatch(await run(attached), /no problems/);
  });
});

for (const kind of ["peers", "PostgreSQL"]) {
  Deno.test(`zs3 restore reads an S3 target in a cluster with ${kind}`, {
    ignore: kind === "PostgreSQL" && DATABASE === undefined,
  }, async () => {
    await using stack = new AsyncDisposableStack();
    const flags = ["--distributed", "--discovery=off", "--replicas=1"];
    if (kind === "PostgreSQL") flags.push(`--index=${DATABASE}`);
    const { url, zs3, settle, put, get } = await openWorld(stack, () => flags);
    await put("/bkt", "");
    await put("/bkt/a", "good");
    await zs3(`replication add --all --to=${url}/copy`);
    const at = await settle();
    await put("/bkt/a", "garbage");
    await settle();
    assertMatch(await zs3(`restore bkt ${at} --yes`), /1 replaced.*no problems/);
    assertEquals(await get("/bkt/a"), "good");
  });
}

for (const [kind, keep] of [["mirror", "off"], ["copy", "30d"]]) {
  Deno.test(`--all fills only new folders, from a ${kind} with --keep=${keep}`, async () => {
    await using stack = new AsyncDisposableStack();
    const flagsOf = (
      dir: string,
    ) => [`--buckets=disk:dir=${dir}/disk,music:dir=${dir}/ro:readonly`];
    const world = await openWorld(stack, flagsOf);
    const { dir, url, zs3, settle, put, get } = world;
    const from = `${kind === "mirror" ? dir : url}/${kind}`;
    await put("/disk?versioning", VERSIONING);
    for (const key of ["stays", "once", "twice", "twice"]) await put(`/disk/${key}`, key);
    await zs3(`replication add --all --to=${from} --keep=${keep}`);
    await settle();
    for (const key of ["once", "twice"]) {
      await until(() => existsSync(`${dir}/disk/${key}`), key);
      Deno.removeSync(`${dir}/disk/${key}`);
    }
    const listing = await get("/disk?list-type=2");
    await settle();
    Deno.mkdirSync(`${dir}/trial-ro`);
    const trial = `restore --all --detached --from=${from} --data-dir=${dir}/trial ` +
      `--buckets=music:dir=${dir}/trial-ro:readonly`;
    if (kind === "copy") assertMatch(await zs3(trial, 1), /may be serving \S+trial-ro/);
    await world.server[Symbol.asyncDispose]();
    Deno.removeSync(`${dir}/data`, { recursive: true });
    Deno.removeSync(`${dir}/ro/song`);
    const remarks = keep === "off" ? [/keeps no past/] : [/once.* stays out/, /twice.* stays out/];
    const trialOutput = await zs3(trial);
    for (const remark of remarks) assertMatch(trialOutput, remark);
    // A second run must not take the partly filled folder for a survivor.
    Deno.removeSync(`${dir}/trial-ro/song`);
    Deno.writeTextFileSync(`${dir}/trial-ro/first`, "");
    await zs3(trial.replace(":readonly", ""));
    for (const key of ["once", "twice"]) {
      assertEquals(existsSync(`${dir}/trial/disk/${key}`), keep === "off", key);
    }
    assertEquals([readdirSync(`${dir}/ro`), read(`${dir}/trial-ro/song`)], [[], "la"]);
    // An interrupted restore leaves a folder that has files, but is no survivor.
    for (const name of keep === "off" ? ["%~restoring", "first"] : []) {
      Deno.writeTextFileSync(`${dir}/ro/${name}`, "");
    }
    const output = await zs3(
      `restore --all --yes --from=${from} --data-dir=${dir}/data ${flagsOf(dir)}`,
    );
    assertMatch(output, /disk\/once.* deleted or renamed/);
    assertEquals([read(`${dir}/ro/song`), existsSync(`${dir}/ro/%~restoring`)], ["la", false]);
    world.server = await world.start();
    assertEquals(await get("/disk?list-type=2"), listing);
    assertEquals((await world.server.send("PUT", "/music/new", "x")).status, 403);
    await settle();
    await zs3("restore disk --yes");
    assertEquals(await get("/disk/once"), "once");
    assertEquals((await get("/disk?versions&prefix=twice")).match(/<Version>/g).length, 2);
  });
}

for (const kind of ["mirror", "copy"]) {
  Deno.test(`--all --at makes that time current, and continues the ${kind}`, async () => {
    await using stack = new AsyncDisposableStack();
    const flagsOf = (dir: string) => [`--buckets=bkt,docs,empty,disk:dir=${dir}/disk`];
    const world = await openWorld(stack, flagsOf);
    const { dir, url, zs3, settle, put, get } = world;
    const from = `${kind === "mirror" ? dir : url}/${kind}`;
    const pathsOf = (key: string) => ["bkt", "docs", "disk"].map((name) => `/${name}/${key}`);
    const paths = [...pathsOf("a"), ...pathsOf("deleted")];
    await put("/docs?versioning", VERSIONING);
    for (const path of [...paths, "/bkt/early", "/bkt/late"]) await put(path, "good");
    for (const text of ["first", "second"]) await put("/docs/early", text);
    const fileOf = async (path: string) => {
      await until(() => existsSync(`${dir}/data/${path}`), path);
      return `${dir}/data/${path}`;
    };
    const removeByHand = async (path: string) => {
      Deno.removeSync(await fileOf(path));
      assertEquals((await world.server.send("HEAD", `/${path}`)).status, 404);
    };
    Deno.chmodSync(await fileOf("bkt/a"), 0o755);
    await zs3(`replication add --all --to=${from}`);
    await settle();
    await until(() => findText(`${dir}/data/docs/early`) === "second", "the second version");
    for (const path of ["bkt/early", "docs/early"]) await removeByHand(path);
    const at = await settle();
    await removeByHand("bkt/late");
    Deno.chmodSync(await fileOf("bkt/a"), 0o600);
    Deno.writeTextFileSync(`${dir}/data/bkt/private`, "later", { mode: 0o600 });
    // A restore that writes a file has the copy record the present modes.
    await put("/bkt/deleted", "other");
    await settle();
    await zs3(`restore bkt/deleted ${at} --yes`);
    await get("/bkt/private");
    for (const path of pathsOf("a")) await put(path, "garbage");
    for (const path of pathsOf("deleted")) await world.server.must("DELETE", path);
    await settle();
    await world.server[Symbol.asyncDispose]();
    Deno.removeSync(`${dir}/data`, { recursive: true });
    const expectTrial = async (name: string, flags: string) => {
      const output = await zs3(`restore --all ${flags} --from=${from} --data-dir=${dir}/${name}`);
      const modeOf = (key: string) => Deno.statSync(`${dir}/${name}/bkt/${key}`).mode & 0o777;
      assertEquals(["a", "private"].map(modeOf), [0o755, 0o600]);
      assertEquals(readdirSync(`${dir}/${name}/bkt`).sort(), ["a", "deleted", "late", "private"]);
      assertMatch(
        output,
        name === "then" ? /kept 1 object from a later time/ : /early.* stays out/,
      );
      await using trial = await startSource({ dataDir: `${dir}/${name}` });
      for (const path of paths) assertEquals((await trial.must("GET", path)).text, "good", path);
      assertEquals((await trial.send("HEAD", "/docs/early")).status, 404);
      assertEquals((await trial.status()).serverTargets, undefined);
    };
    await expectTrial("then", `--detached ${at}`);

    const line = `restore --all --from=${from} --data-dir=${dir}/data ${flagsOf(dir)}`;
    assertMatch(await zs3(`${line} --json`, 1), /add --yes .* or --detached for a trial/);
    assertMatch(
      await zs3(`${line} --dry-run`),
      /^bkt: 2 objects[^]*^would restore up to 7 objects/m,
    );
    assertEquals(existsSync(`${dir}/data`), false);

    Deno.chmodSync(`${dir}/disk/a`, 0o600);
    assertMatch(await zs3(`${line} ${at} --yes`), /disk\/a: not verified: .* but is 600/);
    assertEquals(existsSync(`${dir}/data/.replaced`), false);
    world.server = await world.start();
    for (const path of paths) assertEquals(await get(path), "good", path);
    assertEquals((await get("/docs?versions&prefix=a")).match(/<Version>/g).length, 3);
    await world.server.settle();
    await world.server[Symbol.asyncDispose]();
    await expectTrial("now", "--detached");
  });
}

Deno.test("--all from S3 continues a bucket's mirror, unless that has later content", async () => {
  await using stack = new AsyncDisposableStack();
  const world = await openWorld(stack, () => ["--buckets=bkt"]);
  const { dir, url, zs3, settle, put } = world;
  const mirror = `${dir}/mirror`;
  const restore = async (wanted: number) => {
    await settle();
    await world.server[Symbol.asyncDispose]();
    Deno.removeSync(`${dir}/data`, { recursive: true });
    return await zs3(`restore --all --yes --from=${url}/copy --data-dir=${dir}/data`, wanted);
  };
  await put("/bkt/a", "old");
  await zs3(`replication add bkt --to=${mirror} --keep=off`);
  await zs3(`replication add --all --to=${url}/copy`);
  assertMatch(await restore(0), /continues the mirror/);
  const { ino } = Deno.statSync(`${mirror}/bkt/a`);
  world.server = await world.start();
  await settle();
  assertEquals(Deno.statSync(`${mirror}/bkt/a`).ino, ino);

  await zs3("replication remove --all");
  await put("/bkt/a", "only in the mirror");
  assertMatch(await restore(1), /not continued: it has later content .* bkt\/a/);
  world.server = await world.start();
  await until(async () => {
    const { replication } = await world.server.status();
    return replication.find((it) => it.url === mirror).state === "down";
  }, "the refusal");
  assertEquals(read(`${mirror}/bkt/a`), "only in the mirror");
});

for (const [scope, operand] of [["*", "--all"], ["bkt", "bkt"]]) {
  Deno.test(`add ${operand} --take-over restarts a configured mirror on an empty disk`, async () => {
    await using stack = new AsyncDisposableStack();
    const flagsOf = (dir: string) => ["--buckets=bkt", `--replicate=${scope}=${dir}/mirror`];
    const { dir, zs3, settle, put, server } = await openWorld(stack, flagsOf);
    const isProved = async () => (await server.status()).replication[0].provedAt !== null;
    const isMirrored = () => existsSync(`${dir}/mirror/bkt/a`);
    await put("/bkt/a", "a");
    await until(isMirrored, "the mirror");
    await settle();
    await zs3(`replication verify ${operand} --read`);
    assertEquals(await isProved(), true);
    Deno.renameSync(`${dir}/mirror`, `${dir}/dead`);
    Deno.mkdirSync(`${dir}/mirror/foreign`, { recursive: true });
    const line = `replication add ${operand} --take-over --to=${dir}/mirror`;
    assertMatch(await zs3(line, 1), /is not empty/);
    Deno.removeSync(`${dir}/mirror/foreign`);
    await zs3(line);
    await until(isMirrored, "the new mirror");
    await settle();
    assertEquals(await isProved(), false);
  });
}

function massChangesOf(world) {
  return {
    putAll: (text: string) =>
      Promise.all(Array.from({ length: 25 }, (_, at) => world.put(`/bkt/${at}`, text))),
    isReported: async () =>
      (await world.server.status()).problemDetails.some((it) => it.kind === "mass-change"),
  };
}

for (const kind of ["mirror", "copy"]) {
  Deno.test(`an unanswered mass change outlives a restore of the server from a ${kind}`, async () => {
    await using stack = new AsyncDisposableStack();
    const world = await openWorld(stack, () => ["--buckets=bkt"]);
    const { dir, url, zs3, settle, get } = world;
    const { putAll, isReported } = massChangesOf(world);
    const from = `${kind === "mirror" ? dir : url}/${kind}`;
    const restoreServer = async (flags = "") => {
      await settle();
      await zs3("replication verify --all");
      await world.server[Symbol.asyncDispose]();
      Deno.removeSync(`${dir}/data`, { recursive: true });
      const line = `restore --all --yes --from=${from} --data-dir=${dir}/data${flags}`;
      const outputs = [await zs3(`${line} --dry-run`), await zs3(line)];
      world.server = await world.start();
      await settle();
      const warnings = outputs.map((it) => /^warning: an unusually large share of bkt/m.test(it));
      return [...warnings, await isReported()];
    };
    await putAll("good");
    await zs3(`replication add --all --to=${from}`);
    const at = await settle();
    await putAll("garbage");
    await until(isReported, "the mass change");
    assertEquals(await restoreServer(), [true, true, true]);
    const { problems } = await world.server.status();
    assertMatch(problems.join(), /`zs3 restore bkt --list`.* zs3 replication accept bkt/);
    assertEquals(await restoreServer(), [true, true, true]);
    await zs3(`restore bkt ${at} --yes`);
    assertEquals(await get("/bkt/0"), "good");
    await zs3("replication accept bkt");
    assertEquals(await restoreServer(), [false, false, false]);

    const later = await settle();
    await putAll("more garbage");
    await until(isReported, "the second mass change");
    assertEquals(await restoreServer(` ${later}`), [false, false, false]);
    assertEquals(await get("/bkt/0"), "good");
  });
}

Deno.test("a server on a mirror reports the unanswered mass change until it is accepted", async () => {
  await using stack = new AsyncDisposableStack();
  const world = await openWorld(stack, () => ["--buckets=bkt"]);
  const { dir, url, zs3, settle } = world;
  const { putAll, isReported } = massChangesOf(world);
  const serveMirror = async () => {
    await world.server[Symbol.asyncDispose]();
    world.server = await startSource({ dataDir: `${dir}/mirror` });
    await zs3(`replication add --all --take-over --yes --to=${url}/copy`);
  };
  await putAll("good");
  for (const to of [`${dir}/mirror`, `${url}/copy`]) await zs3(`replication add --all --to=${to}`);
  await settle();
  await putAll("garbage");
  await until(isReported, "the mass change");
  await settle();
  await zs3("replication verify --all");
  await serveMirror();
  assertEquals(await isReported(), true);
  await zs3("replication accept bkt");
  await serveMirror();
  assertEquals(await isReported(), false);
});

Deno.test("a restore names a mirror's damaged list of mass changes", async () => {
  await using stack = new AsyncDisposableStack();
  const world = await openWorld(stack, () => ["--buckets=bkt"]);
  const { dir, zs3, settle } = world;
  const { putAll, isReported } = massChangesOf(world);
  await putAll("good");
  await zs3(`replication add --all --to=${dir}/mirror`);
  await settle();
  await putAll("garbage");
  await until(isReported, "the mass change");
  await settle();
  await zs3("replication verify --all");
  await world.server[Symbol.asyncDispose]();
  await flipByte(`${dir}/mirror/.zs3/mass_changes.json`, 0);
  assertMatch(
    await zs3(`restore --all --detached --from=${dir}/mirror --data-dir=${dir}/new`),
    /not verified: the mirror's list of unanswered mass changes cannot be read/,
  );
});

Deno.test("a restore names the copy that has files from before a new mirror", async () => {
  await using stack = new AsyncDisposableStack();
  const world = await openWorld(stack, (dir) => [`--buckets=disk:dir=${dir}/disk`]);
  const { dir, url, zs3, settle, put } = world;
  for (const key of ["kept", "lost"]) await put(`/disk/${key}`, key);
  await zs3(`replication add --all --to=${url}/copy`);
  await settle();
  Deno.removeSync(`${dir}/disk/lost`);
  assertEquals((await world.server.send("HEAD", "/disk/lost")).status, 404);
  await settle();
  assertNotMatch(await zs3("restore disk --dry-run"), /reaches back/);
  await zs3(`replication add --all --to=${dir}/mirror`);
  await settle();
  const [, flag] = /mirror reaches back only to .* add (\S+)$/m.exec(
    await zs3("restore disk --yes"),
  );
  assertNotMatch(await zs3(`restore disk --yes ${flag}`), /reaches back/);
  assertEquals(read(`${dir}/disk/lost`), "lost");
});
