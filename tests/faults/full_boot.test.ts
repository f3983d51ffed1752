// Tags: soak

/** Starts a server that is not root on a disk that another program has filled to the last block. */

import * as s3 from "@aws-sdk/client-s3";
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { holdBallast } from "../../src/base/disk/ballast.ts";
import { diskFiles } from "../../src/base/disk/files.ts";
import { GroupCommit } from "../../src/base/disk/group_commit.ts";
import { ObjectClient } from "../support/clients/object_client.ts";
import { isMountable, SmallDisk } from "../support/disks/small_disk.ts";
import { IS_EXHAUSTIVE } from "../support/exhaustive.ts";
import { expectFaults } from "../support/internal_errors.ts";
import { Program, runProgram } from "../support/programs/program.ts";
import { canRunUnprivileged, UNPRIVILEGED } from "../support/programs/unprivileged.ts";
import { LAST_RELEASE } from "../support/releases/last_release.ts";
import { findRelease } from "../support/releases/releases.ts";
import { assertStatusAgrees } from "../support/status_agrees.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const FULL = / - fault: .*(?:StorageFull|ENOSPC|disk is full|No space left|disk I\/O error)/;
const USERS = { box: { secretKey: "a-secret-key", policies: ["readwrite"] } };
const RESERVED_FOR = 4242;
const BUCKETS = "--buckets=rec:size=20M,files";
/** The large objects have piece sums. Deleting all small ones needs more log than the ballast. */
const LARGE = ["12:00.mp4", "day/12:01.mp4"];
const SMALL = Array.from({ length: 60 }, (_, n) => `small/${n}`);
const bodyOf = (key) => key.padEnd(16).repeat(LARGE.includes(key) ? 150_000 : 1);

const isPossible = canRunUnprivileged() && await isMountable("ext4") && await isMountable("tmpfs");
const release = isPossible && await findRelease(LAST_RELEASE);

/** Fills the disk with its reserved blocks. `fill` takes what has become free, as a log would. */
function fillDisk(path) {
  const file = Deno.openSync(`${path}/runaway.log`, { append: true, createNew: true });
  const script = `setpriv --reuid=${RESERVED_FOR} cat /dev/zero >> "$0/runaway.log"`;
  const { stderr } = new Deno.Command("sh", { args: ["-c", script, path] }).outputSync();
  assertStringIncludes(new TextDecoder().decode(stderr), "No space left");
  const fill = () => {
    for (const size of [1 << 20, 4096, 1024]) {
      try {
        for (;;) file.writeSync(new Uint8Array(size));
      } catch (error) {
        if (error.code !== "ENOSPC") throw error;
      }
      file.syncSync();
    }
  };
  fill();
  return { fill, file };
}

/** Waits until the database's file has room for all pages of its log. */
async function untilGrown(path) {
  using database = new DatabaseSync(path, { readOnly: true });
  const countPages = () => database.prepare("PRAGMA page_count").get().page_count;
  await until(() => Deno.statSync(path).size >= countPages() * 4096, "the catalog's growth");
}

async function bootOnFullDisk({ kind, signal, isUpgrade }) {
  expectFaults(FULL);
  // The server cannot use the reserved blocks of ext4, so deleting objects gives it no space.
  await using disk = await SmallDisk.mount(
    kind,
    48,
    `resuid=${RESERVED_FOR}`,
    `resgid=${RESERVED_FOR}`,
  );
  const dataDir = `${disk.path}/data`;
  const start = (main?) =>
    Program.start({
      main,
      dataDir,
      flags: [BUCKETS],
      launcher: UNPRIVILEGED,
      environment: { ZS3_DISK_ALERT: "90", ZS3_USERS: JSON.stringify(USERS) },
    });
  {
    await using program = await start(isUpgrade ? release : undefined);
    using client = new ObjectClient(program);
    for (const key of LARGE) assertEquals(await client.put("rec", key, bodyOf(key)), "ok");
    for (const key of SMALL) assertEquals(await client.put("files", key, bodyOf(key)), "ok");
    if (!isUpgrade) await until(() => existsSync(`${dataDir}/.index/sums.db`), "the sums");
    if (!isUpgrade && signal === "SIGKILL") await untilGrown(`${dataDir}/.index/catalog.db`);
    await program.stop(isUpgrade ? "SIGTERM" : signal);
  }
  // The last release may leave pages in its log for which the catalog must grow. This kills it at a
  // steady size.
  if (isUpgrade && signal === "SIGKILL") {
    await using program = await start(release);
    using client = new ObjectClient(program);
    for (const key of SMALL.slice(-20)) {
      assertEquals(await client.put("files", key, bodyOf(key)), "ok");
    }
    await program.stop(signal);
  }
  const { fill, file } = fillDisk(disk.path);
  using log = file;

  const kept = [...SMALL];
  const serve = async (program, deletions) => {
    using client = new ObjectClient(program);
    for (const key of LARGE) assert(await client.get("rec", key) === bodyOf(key), key);
    for (const key of kept) assertEquals(await client.get("files", key), bodyOf(key));
    assertEquals(await client.list("files"), kept.toSorted());
    fill();
    assertEquals(await client.put("files", "new", "x"), "StorageFull");
    const problems = await assertStatusAgrees(program, "disk-space");
    assertStringIncludes(JSON.stringify(problems), `the disk that holds ${dataDir} is 100% full`);
    for (const key of kept.slice(0, deletions)) {
      assertEquals(await client.delete("files", key), "ok", key);
      assertEquals(await client.get("files", key), "NoSuchKey");
      kept.shift();
      fill();
    }
  };
  {
    await using program = await start();
    await serve(program, 50);
    if (signal === "SIGTERM") {
      const { stderr } = await runProgram(["check", `--data-dir=${dataDir}`]);
      assertStringIncludes(stderr, "database is locked, and its disk is full");
    }
    const { code, stderr } = await program.stop(signal);
    if (signal === "SIGTERM") assertEquals(code, 0, stderr);
  }
  fill();
  await using program = await start();
  await serve(program, 5);

  log.truncateSync();
  using client = new ObjectClient(program);
  await until(async () => await client.put("files", "13:00.mp4", "again") === "ok", "a write");
  await until(() => existsSync(`${dataDir}/files/13:00.mp4`), "a file under the key's own name");
  await assertStatusAgrees(program, "none");
  // A failed attempt to share the catalog leaves a shorter file.
  const isShared = () => diskFiles.stat(`${dataDir}/.index/catalog.db-shm`)?.size >= 32 * 1024;
  await until(isShared, "a shared catalog");
  await using temp = await TempDir.make();
  const backup = await runProgram(["backup", `--data-dir=${dataDir}`, `--to=${temp.path}/backup`]);
  assertEquals(backup.code, 0, backup.stderr);
  assertEquals(await client.put("files", "13:01.mp4", "shared"), "ok");
  assertEquals(await client.list("files"), ["13:00.mp4", "13:01.mp4", ...kept.toSorted()]);
  await program.stop("SIGKILL");
  const check = await runProgram(["check", `--data-dir=${dataDir}`]);
  assertEquals(check.code, 0, check.stdout);
}

for (const kind of ["ext4", "tmpfs"]) {
  for (const signal of ["SIGTERM", "SIGKILL"]) {
    for (const isUpgrade of [false, true]) {
      // CI runs three cases, which have each condition at least once.
      const isSampled = kind === "ext4" ? !isUpgrade : isUpgrade && signal === "SIGKILL";
      if (!IS_EXHAUSTIVE && !isSampled) continue;
      const earlier = isUpgrade ? "the last release" : "this release";
      Deno.test(
        `a server starts on a full ${kind} disk, after ${signal} of ${earlier}`,
        { ignore: !release },
        () => bootOnFullDisk({ kind, signal, isUpgrade }),
      );
    }
  }
}

Deno.test("a server starts on a disk without free inodes", { ignore: !isPossible }, async () => {
  expectFaults(FULL);
  await using disk = await SmallDisk.mount("ext4", 16);
  const options = { dataDir: `${disk.path}/data`, flags: [BUCKETS], launcher: UNPRIVILEGED };
  {
    await using program = await Program.start(options);
    using client = new ObjectClient(program);
    assertEquals(await client.put("files", "old", "kept"), "ok");
    const VersioningConfiguration = { Status: "Enabled" };
    await client.send(
      new s3.PutBucketVersioningCommand({ Bucket: "rec", VersioningConfiguration }),
    );
    for (const body of "abc") assertEquals(await client.put("rec", "old", body), "ok");
    await program.stop();
  }
  Deno.writeTextFileSync(`${options.dataDir}/.index/clock.json`, "damaged");
  const takeInodes = () =>
    assertThrows(
      () => {
        for (;;) Deno.writeTextFileSync(`${disk.path}/${crypto.randomUUID()}`, "");
      },
      Error,
      "No space left",
    );
  takeInodes();
  await using program = await Program.start(options);
  using client = new ObjectClient(program);
  assertEquals(await client.get("files", "old"), "kept");
  assertEquals(await client.put("files", "new", "x"), "StorageFull");

  const accept = () => runProgram(["replication", "accept", `--port=${new URL(program.url).port}`]);
  const accepted = await accept();
  assertStringIncludes(accepted.stdout, "accepted: the record of wrong clocks", accepted.stderr);
  assertEquals(
    JSON.parse(Deno.readTextFileSync(`${options.dataDir}/.index/clock.json`)).isLost,
    false,
  );

  const { Versions } = await client.send(new s3.ListObjectVersionsCommand({ Bucket: "rec" }));
  for (const { Key, VersionId } of [Versions[2], Versions[0], Versions[1]]) {
    takeInodes();
    await client.send(new s3.DeleteObjectCommand({ Bucket: "rec", Key, VersionId }));
  }
  assertEquals(await client.list("rec"), []);
  assertEquals(await client.delete("files", "old"), "ok");
});

Deno.test("an exclusive connection hides failed changes, and is replaced durably", {
  ignore: !isPossible,
}, async () => {
  await using disk = await SmallDisk.mount("tmpfs", 4);
  const synced = [];
  const options = {
    path: `${disk.path}/test.db`,
    title: "the test",
    durability: "strict",
    files: { ...diskFiles, sync: (path) => synced.push(path) },
    migrations: ["CREATE TABLE rows(n)"],
    onReconnect() {},
  };
  await GroupCommit.open(options).close();
  await holdBallast(disk.path, 0);
  using log = fillDisk(disk.path).file;
  const group = GroupCommit.open(options);
  try {
    const insert = (n) => group.statements.run("INSERT INTO rows VALUES(?)", n);
    const list = () => group.statements.tuples("SELECT n FROM rows").flat();
    const changes = [
      () => insert(1),
      () => insert(2) && group.statements.run("malformed"),
      () => insert(3),
    ];
    const outcomes = Promise.allSettled(changes.map((change) => group.transact(change)));
    assertEquals(list(), [1, 3]);
    assertEquals((await outcomes).map((it) => it.status), ["fulfilled", "rejected", "fulfilled"]);
    log.truncateSync();
    await until(() => group.exclusive === undefined, "an ordinary connection");
    await group.transact(() => insert(4));
    assertEquals([list(), synced], [[1, 3, 4], [disk.path]]);
  } finally {
    await group.close();
  }
});
