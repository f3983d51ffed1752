// Tags: soak

/**
 * Lets real programs change the files of a server that is not root. After each step, S3 must list
 * exactly the files on disk, and the mirror must have them.
 */

import { assert, assertEquals, assertMatch } from "@std/assert";
import * as s3 from "@aws-sdk/client-s3";
import { lacksPrograms, Neighborhood, type Place } from "../../support/disks/neighborhood.ts";
import { IS_EXHAUSTIVE } from "../../support/exhaustive.ts";
import { expectFaults } from "../../support/internal_errors.ts";
import { until } from "../../support/until.ts";

/** Each script runs in the bucket's directory. $WORK is an empty directory, and $N a new number. */
const NEIGHBORS = {
  "rsync --delete": `rsync -a --exclude='%~*' ./ $WORK; rm -f $WORK/upload*
    echo $N >$WORK/album/rsync$N; rsync -a --delete $WORK/ .`,
  "rsync --inplace": "seq $N >$WORK/1; rsync -a --inplace $WORK/1 album/1",
  "git clean": `export GIT_DIR=$WORK GIT_WORK_TREE=$PWD; git init -q; git add -- . ':(exclude)%~*'
    mkdir junk; echo $N >junk/file; rm album/2; git checkout -q album/2; git clean -qfd`,
  "find -empty -delete": "mkdir -p empty/too; find . -mindepth 1 -type d -empty -delete",
  "tar x": "mkdir $WORK/album; echo $N >$WORK/album/tar$N; tar cC $WORK album | tar x",
  // On an rclone mount, cp fails to set the permissions.
  "cp -a": "mkdir $WORK/a; echo $N >$WORK/a/b; cp -a $WORK copy$N || test -s copy$N/a/b",
  "an editor": 'sed -i "s/^/$N/" album/3',
  "a build": "rm -rf dist; mkdir -p dist/js; seq $N >dist/index.html; echo $N >dist/js/$N.js",
  "chmod -R": "chmod -R a-w .; chmod -R u+w .",
  "another user": "mkdir user$N; echo $N | tee user$N/a >file$N; chown -R 1234 user$N file$N",
};

/** CI runs the first two. */
const PLACES: Place[] = [
  { kind: "a served folder", disk: "ext4" },
  { kind: "a served folder", disk: "mergerfs" },
  { kind: "a served folder", disk: "mergerfs of OpenMediaVault" },
  { kind: "a served folder", disk: "rclone" },
  { kind: "the data directory", disk: "ext4" },
  { kind: "the data directory", disk: "mergerfs" },
  { kind: "MinIO's volume", disk: "ext4" },
];

function test(name: string, place: Place, run: (it: Neighborhood) => Promise<void>): void {
  Deno.test(`${place.kind} on ${place.disk}: ${name}`, { ignore: lacksPrograms }, async () => {
    await using it = new Neighborhood(place);
    await it.open();
    await run(it);
  });
}

for (const place of IS_EXHAUSTIVE ? PLACES : PLACES.slice(0, 2)) {
  test("S3 and the mirror follow the neighbors", place, async (it) => {
    const check = async (step: string) => {
      await it.untilConsistent(step);
      assertEquals(await it.client.put("photos", "upload", step), "ok", step);
    };
    for (const [name, script] of Object.entries(NEIGHBORS)) {
      await it.shell(script);
      if (place.disk !== "ext4") await it.command("replication", "verify", "photos");
      await check(name);
    }
    for (const [name, script] of Object.entries(NEIGHBORS)) {
      await it.stop();
      await it.shell(script);
      if (!IS_EXHAUSTIVE && !["a build", "another user"].includes(name)) continue;
      await it.start();
      await check(`${name}, while stopped`);
    }
    await it.untilHealthy();
  });
}

for (const place of [PLACES[0], PLACES[4]]) {
  test("a protected file is not changed, now or later", place, async (it) => {
    await it.shell(`mkdir -p closed/open sticky; echo old | tee closed/a closed/open/a >sticky/a
      chmod 555 closed; chmod 1777 sticky; chown -R 1234 sticky
      mkdir acl; chown 1234 acl; setfacl -m u:0:rwx acl`);
    const immutable = place.kind === "a served folder" ? ["album/1"] : [];
    for (const key of immutable) await it.shell(`chattr +i ${key}`);
    for (const key of ["closed/a", "sticky/a", ...immutable]) {
      const results = [
        await it.client.delete("photos", key),
        await it.client.delete("photos", key),
        await it.client.put("photos", key, "new"),
        await it.client.put("photos", key, "x".repeat(70_000)),
      ];
      assertEquals(results, Array(4).fill("AccessDenied"), key);
    }
    assertEquals(await it.client.put("photos", "closed/new/a", "new"), "AccessDenied");
    for (const key of ["sticky/own", "acl/a"]) {
      assertEquals(await it.client.put("photos", key, "new"), "ok", key);
    }
    for (const key of ["sticky/own", "acl/a", "closed/open/a", "closed/absent"]) {
      assertEquals(await it.client.delete("photos", key), "ok", key);
    }
    await it.untilConsistent("the refusals");
    await it.untilHealthy();
    await it.shell("chmod 777 closed sticky");
    await it.stop(); // This applies all that is in the journal.
    assertEquals(await it.shell("cat closed/a sticky/a"), "old\nold\n");
  });
}

test("a read-only subfolder and an immutable file keep their versions", PLACES[0], async (it) => {
  const Bucket = "photos";
  const VersioningConfiguration = { Status: "Enabled" };
  await it.client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  const keys = ["immutable", "originals/a"];
  for (const key of keys) await it.client.put("photos", key, "old");
  const listVersions = async () =>
    (await it.client.send(new s3.ListObjectVersionsCommand({ Bucket }))).Versions;
  const before = await listVersions();
  await it.shell("chattr +i immutable; mount --bind -o ro originals originals");
  try {
    for (const key of keys) {
      assertEquals(await it.client.put("photos", key, "new"), "AccessDenied", key);
      assertEquals(await it.client.delete("photos", key), "AccessDenied", key);
    }
    assertEquals(await it.client.put("photos", "originals/new", "new"), "AccessDenied");
    assertEquals(await listVersions(), before);
    await it.untilHealthy();
  } finally {
    await it.shell("umount originals");
  }
});

/**
 * Fills a folder of another user on the last disk. The server may write only the files `*-own`. The
 * pool shows the times of its first disk, so without `touch` only a late scan would find the
 * folder.
 */
const FILL_LAST_DISK = `cd $LAST_DISK/photos; mkdir -m 777 theirs
  for name in a-own a-foreign b-own; do echo old >theirs/$name; done
  chown 1234 theirs theirs/a-foreign; touch "$OLDPWD"`;
const VERSIONING = { Bucket: "photos", VersioningConfiguration: { Status: "Enabled" } };

test("a branch that takes no new files allows deletions", {
  ...PLACES[1],
  lastBranch: "NC",
  hasMirror: false,
}, async (it) => {
  await it.shell(FILL_LAST_DISK);
  await it.untilConsistent("the new files");
  assertEquals(await it.client.put("photos", "theirs/a-own", "new"), "AccessDenied");
  assertEquals(await it.client.delete("photos", "theirs/a-own"), "ok");
  await it.client.send(new s3.PutBucketVersioningCommand(VERSIONING));
  assertEquals(await it.client.delete("photos", "theirs/b-own"), "ok");
  assertEquals(await it.client.get("photos", "theirs/b-own", "null"), "old\n");
  assertEquals(await it.shell("ls -A theirs"), "a-foreign\n");
});

test("a read-only branch keeps its files and their versions", {
  ...PLACES[1],
  lastBranch: "RO",
  hasMirror: false,
}, async (it) => {
  await it.shell(FILL_LAST_DISK);
  const keys = ["theirs/a-foreign", "theirs/a-own", "theirs/b-own"];
  await it.untilConsistent("the new files");
  // A deletion that is committed and then withdrawn would hide the object for a moment.
  for (const key of Array(10).fill(keys).flat()) {
    const answers = await Promise.all([
      it.client.delete("photos", key),
      it.client.get("photos", key),
    ]);
    assertEquals(answers, ["AccessDenied", "old\n"], key);
  }
  await it.client.send(new s3.PutBucketVersioningCommand(VERSIONING));
  for (const key of keys) assertEquals(await it.client.delete("photos", key), "AccessDenied", key);
  const { Versions, DeleteMarkers } = await it.client
    .send(new s3.ListObjectVersionsCommand({ Bucket: "photos", Prefix: "theirs/" }));
  assertEquals(
    Versions.map(({ Key, VersionId }) => [Key, VersionId]),
    keys.map((it) => [it, "null"]),
  );
  assertEquals(DeleteMarkers, undefined);
  // This makes the branch writable while the server runs.
  await it.shell(`python3 -c "import os
path, name = '../.mergerfs', 'user.mergerfs.branches'
os.setxattr(path, name, os.getxattr(path, name).replace(b'=RO', b'=RW'))"`);
  await it.stop(); // This applies all that is in the journal.
  assertEquals(await it.shell("cat theirs/*; rm theirs/*"), "old\nold\nold\n");
});

test(
  "120 files of another user block no other folder",
  { ...PLACES[0], hasMirror: false },
  async (it) => {
    await it.shell(`mkdir theirs; for n in $(seq 120); do echo $n >theirs/$n; done
    chown -R 1234 theirs`);
    const Objects = Array.from({ length: 120 }, (_, n) => ({ Key: `theirs/${n + 1}` }));
    const results = await Promise.all(Objects.map(({ Key }) => it.client.delete("photos", Key)));
    assertEquals(await it.client.put("photos", "album/new", "new"), "ok");
    assertEquals(new Set(results), new Set(["AccessDenied"]));
    await it.untilConsistent("the deletions");
    const Rules = [
      { Status: "Enabled", Filter: { Prefix: "theirs/" }, Expiration: { Date: new Date("2020") } },
    ];
    const rules = { Bucket: "photos", LifecycleConfiguration: { Rules } };
    await it.client.send(new s3.PutBucketLifecycleConfigurationCommand(rules));
    await it.stop();
    await it.start();
    await until(() => /120 kept in photos: no permission/.test(it.log), () => `expiry: ${it.log}`);
    assertEquals(await it.client.put("photos", "album/new", "newer"), "ok");
  },
);

test("the mirror survives rm -rf *, and the remedies work", PLACES[0], async (it) => {
  expectFaults(/directory is missing/);
  await it.shell("rm -rf *");
  assertEquals(await it.client.get("photos", "album/1"), "ServiceUnavailable");
  assertMatch(await it.command("status"), /lost its marker and most of.*zs3 restore photos/);
  const output = await it.command("restore", "photos", "--yes");
  assertEquals(await it.client.get("photos", "album/1"), "1\n", output);
  await it.shell("rm -rf *");
  await it.shell(/mkdir -p [^\s`]+/.exec(await it.command("status"))[0]);
  assertEquals(await it.client.list("photos"), []);
});

test("a folder that may be a copy gets its cause and a remedy", PLACES[1], async (it) => {
  expectFaults(/directory is missing/);
  await it.stop();
  await it.shell("rm -r %~tmp; mv album renamed");
  await it.start();
  const status = await it.command("status");
  assertMatch(status, /has files but no marker/);
  await it.shell(/mkdir -p [^\s`]+/.exec(status)[0]);
  assertEquals((await it.client.list("photos")).length, 9);
});

test("a start and verify find a file in a folder with old times", PLACES[1], async (it) => {
  const age = async () => {
    const changedMs = Deno.statSync(`${it.folder}/album`).ctime.getTime();
    await until(() => Date.now() - changedMs > 3_000, "the folder to age");
    await it.client.list("photos");
  };
  await age();
  await it.stop();
  await it.shell("echo saved >album/saved; test -f $LAST_DISK/photos/album/saved");
  await it.start();
  assert((await it.client.list("photos")).includes("album/saved"));
  await it.untilConsistent("the start");
  await it.shell("echo behind >$LAST_DISK/photos/album/behind");
  await it.command("replication", "verify", "photos");
  assert((await it.client.list("photos")).includes("album/behind"));
  await it.untilConsistent("verify");
});

for (const hasMirror of [false, true]) {
  const name = `rm -rf data/* ${hasMirror ? "spares the mirror" : "empties a declared bucket"}`;
  test(name, { ...PLACES[4], hasMirror }, async (it) => {
    if (hasMirror) expectFaults(/directory is missing/);
    await it.stop();
    await it.shell("cd ..; rm -rf *");
    await it.start();
    assertEquals(
      await it.client.put("photos", "new", "a"),
      hasMirror ? "ServiceUnavailable" : "ok",
    );
    if (hasMirror) return assertMatch(await it.command("status"), /bucket photos is missing/);
    assertEquals(await it.client.list("photos"), ["new"]);
    await it.untilHealthy();
  });
}

test("a declared bucket with a link or versions waits for its directory", {
  ...PLACES[4],
  hasMirror: false,
}, async (it) => {
  expectFaults(/directory is missing/);
  const startWithout = async (instead: string) => {
    await it.stop();
    await it.shell(`cd ..; mv photos .away; ${instead}`);
    await it.start();
    assertEquals(await it.client.get("photos", "album/1"), "ServiceUnavailable");
    await it.stop();
    if (instead !== "") Deno.removeSync(it.folder);
    Deno.renameSync(it.folder.replace(/photos$/, ".away"), it.folder);
    await it.start();
    assertEquals(await it.client.get("photos", "album/1"), "1\n");
  };
  await startWithout("ln -s unmounted/photos photos");
  const Bucket = "photos";
  const VersioningConfiguration = { Status: "Enabled" };
  await it.client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  await startWithout("");
});

test("a bucket whose directory becomes read-only is a problem", PLACES[4], async (it) => {
  expectFaults(/cannot be materialized|cannot write to the directory/);
  assertEquals(await it.client.put("photos", "a", "old"), "ok");
  await it.untilConsistent("the upload");
  for (const body of ["new", "x".repeat(70_000)]) {
    await it.shell("chmod 555 .");
    assertEquals(await it.client.put("photos", "a", body), "AccessDenied");
    assertMatch(await it.command("status"), /! files of the bucket photos cannot be materialized/);
    assertEquals(await it.client.put("photos", "a", body), "ServiceUnavailable");
    await it.shell("chmod 755 .");
    await it.untilHealthy();
  }
  assertEquals(await it.client.get("photos", "a"), "old");
});

test("neighbors work at the top of the directory", PLACES[4], async (it) => {
  await it.shell("cd ..; mkdir theirs; echo a >theirs/a; chown -R 1234 theirs");
  assertEquals(await it.client.list("theirs"), ["a"]);
  assertEquals(await it.client.delete("theirs", "a"), "ServiceUnavailable");
  assertMatch(await it.command("status"), /bucket theirs.*Permission denied.*chown -R/);
  await it.shell("cd ..; chown 0 theirs");
  await it.untilHealthy();
  assertEquals(await it.client.get("theirs", "a"), "a\n");
  await it.shell("find .. -type d -empty -delete");
  assertEquals(await it.client.put("photos", "album/1", "x".repeat(70_000)), "ok");
  await it.shell("find .. -type d -empty -delete");
  assertEquals(await it.client.delete("photos", "album/2"), "ok");
  await it.untilConsistent("find");
});
