// Tags: slow

/** Tests `zs3 replication restore` and `zs3 import` on a data directory that has the objects. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { existsSync } from "node:fs";
import { Account } from "../../../src/jobs/account.ts";
import { openBucketCopy } from "../../../src/copies/restore/sources/remote_copies.ts";
import { copyObject } from "../../../src/copies/remote/copy_object.ts";
import { allVersions, infoOf } from "../../../src/store/all_versions.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { openLocalBucket } from "../../support/stores/local_bucket.ts";
import { runProgram } from "../../support/programs/program.ts";
import {
  createRemoteBucket,
  openRemote,
  remoteCredentials,
  startZs3,
} from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";

const BYTES = patternBytes(200_000);

function savedPaths(output: string): string[] {
  return output.match(/(?<=its previous content is in ).*/g) ?? [];
}

Deno.test("restoring into a data directory that has the objects", async ({ step }) => {
  await using server = await startZs3({ buckets: ["photos"] });
  await using temp = await TempDir.make();
  using remote = openRemote(server, "photos");
  const object = { bucket: "photos", key: "k" };
  const path = `${temp.path}/photos/k`;
  {
    await using local = await openLocalBucket({}, temp.path);
    await local.put("k", BYTES, { acl: "public-read" });
    await copyObject(local.store, object, remote);
    await local.store.update(object, { tags: { not: "copied" } });
  }
  const openStore = () => openFileStore({ dataDir: temp.path, durability: "relaxed" });
  const run = (...words: string[]) =>
    runInProcess([...words, `--data-dir=${temp.path}`], remoteCredentials(server));
  const from = `--from=${server.url}/photos`;
  const restore = ["replication", "restore", "photos", from];
  const assertRepairedBy = async (words: string[]) => {
    const damaged = await Deno.readFile(path);
    const { output } = await run(...words);
    assertMatch(output, /^imported 1 object .*: no problems/m);
    assertEquals(savedPaths(output).map((it) => Deno.readFileSync(it)), [damaged]);
    await using store = await openStore();
    using opened = await store.open(object);
    assertEquals(await new Response(opened.body()).bytes(), BYTES);
  };

  await step("the tags and the ACL of an original are kept", async () => {
    assertMatch((await run(...restore)).output, /1 object already present: no problems/);
    await using store = await openStore();
    const { tags, acl } = (await store.head(object)).meta;
    assertEquals([{ ...tags }, acl], [{ not: "copied" }, "public-read"]);
  });

  await step("a restore replaces an object that is damaged unnoticed", async () => {
    await flipByte(path, 0);
    await assertRepairedBy(restore);
  });

  for (const words of [restore, ["import", from]]) {
    await step(`zs3 ${words[0]} replaces an object that is known to be damaged`, async () => {
      await flipByte(path, 1);
      assertEquals((await runProgram(["check", `--data-dir=${temp.path}`])).code, 1);
      await assertRepairedBy(words);
    });
  }
});

Deno.test("restoring from the target of a single bucket", async ({ step }) => {
  await using server = await startZs3({ buckets: ["plain"] });
  await using temp = await TempDir.make();
  const restore = (bucket: string) =>
    runInProcess(
      [
        "replication",
        "restore",
        bucket,
        `--from=${server.url}/${bucket}`,
        `--data-dir=${temp.path}`,
      ],
      remoteCredentials(server),
    );

  await step("the target's versions, delete markers and locks return", async () => {
    await createRemoteBucket(server, "locked", true);
    using remote = openRemote(server, "locked");
    const held = { "x-amz-object-lock-legal-hold": "ON" };
    const writes = [
      await remote.call("doc", { method: "PUT", body: "one", headers: held }),
      await remote.call("doc", { method: "PUT", body: "two" }),
      await remote.call("gone", { method: "PUT", body: "three" }),
      await remote.call("gone", { method: "DELETE" }),
    ];
    const [one, two, three, marker] = writes.map(({ headers }) => headers["x-amz-version-id"]);
    assertMatch((await restore("locked")).output, /^imported 3 objects .* 0 left out, 0 failed/m);
    assertMatch((await restore("locked")).output, /^imported 0 .* 3 objects already present/m);
    await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
    const versions = (await Array.fromAsync(allVersions(store, "locked"))).flat();
    assertEquals(versions.map((it) => infoOf(it).versionId), [two, one, marker, three]);
    const { meta } = await store.head({ bucket: "locked", key: "doc", versionId: one });
    assertEquals(meta.lock, { isHeld: true });
  });

  await step("objects and tags that the target refuses are reported", async () => {
    using remote = openRemote(server, "plain");
    await remote.call("tagged", { method: "PUT", body: "text" });
    await remote.call("refused", { method: "PUT", body: BYTES });
    await server.inject({ operation: "HeadObject", keyPrefix: "refused", fault: "InvalidRequest" });
    await server.inject({
      operation: "GetObjectTagging",
      keyPrefix: "tagged",
      fault: "AccessDenied",
    });
    const { code, output } = await restore("plain");
    assertMatch(output, /^plain\/refused: .*SSE-C/m);
    assertMatch(output, /^plain: the tags of 1 version \(such as tagged\) could not be/m);
    assertMatch(output, /^imported 1 object .* 2 left out, 0 failed/m);
    assertEquals(code, 1);
  });
});

Deno.test("zs3 restore names what the target of a single bucket refuses", async () => {
  await using target = await startZs3({ buckets: ["plain"] });
  await using temp = await TempDir.make();
  using remote = openRemote(target, "plain");
  await remote.call("tagged", { method: "PUT", body: "text" });
  await remote.call("refused", { method: "PUT", body: BYTES });
  await target.inject({ operation: "HeadObject", keyPrefix: "refused", fault: "InvalidRequest" });
  await target.inject({ operation: "GetObjectTagging", fault: "AccessDenied" });
  const { code, output } = await runInProcess(
    ["restore", "plain", `--from=${target.url}/plain`, `--to=${temp.path}/out`],
    remoteCredentials(target),
  );
  assertMatch(output, /plain\/refused: .*SSE-C/);
  assertEquals([code, output.includes("the tags"), existsSync(`${temp.path}/out/tagged`)], [
    1,
    false,
    true,
  ]);
  const account = new Account();
  const reader = await openBucketCopy(remote, { bucket: "plain", path: "tagged" });
  await (await reader.openKey("tagged")).at(Infinity);
  reader.enterOmissions?.(account);
  assertMatch(account.toJSON().items[0]?.reason ?? "", /^the tags of 1 version .*GetObjectTagging/);
});

Deno.test("no restore or import destroys content that exists nowhere else", async ({ step }) => {
  await using target = await startZs3({ buckets: ["copy", "photos"] });
  await using temp = await TempDir.make();
  const mirror = `${temp.path}/mirror`;
  using remote = openRemote(target, "photos");
  const put = (key: string, body: string) => remote.call(key, { method: "PUT", body });
  {
    await using source = await startSource({ dataDir: `${temp.path}/old`, buckets: ["photos"] });
    for (const key of ["edited", "equal", "untouched", "untouched too"]) {
      await source.must("PUT", `/photos/${key}`, "copied");
      await put(key, "copied");
    }
    for (const to of [mirror, `${target.url}/copy`]) {
      await source.replication(target, "add", "--all", `--to=${to}`);
    }
    await untilCopied(source);
  }
  const run = (words: string[], dataDir: string, environment = {}) =>
    runInProcess([...words, `--data-dir=${dataDir}`], {
      ...remoteCredentials(target),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      ...environment,
    });
  const read = (path: string) => Deno.readTextFileSync(path);
  /** Writes a file that looks older than its copy. */
  const writeOld = (path: string, text: string) => {
    Deno.writeTextFileSync(path, text);
    Deno.utimeSync(path, 1e9, 1e9);
  };
  const importing = ["import", `--from=${target.url}/photos`];
  const commands = {
    mirror: ["restore", "--all", "--detached", `--from=${mirror}`],
    server: ["restore", "--all", "--detached", `--from=${target.url}/copy`],
    bucket: ["replication", "restore", "photos", `--from=${target.url}/photos`],
    import: importing,
  };
  const live = `${temp.path}/live`;
  const served = { ZS3_BUCKETS: `photos:dir=${live}` };
  Deno.mkdirSync(live);
  writeOld(`${live}/edited`, "unique");

  for (const [name, words] of Object.entries(commands)) {
    const dataDir = `${temp.path}/from-${name}`;
    await step(`${name}: another server's folder is refused`, async () => {
      await assertRejects(() => run(words, dataDir, served), Error, "has never served");
      assertEquals([read(`${live}/edited`), [...Deno.readDirSync(live)].length], ["unique", 1]);
      assertEquals(existsSync(dataDir), false);
    });

    await step(`${name}: different content is saved, or else left in place`, async () => {
      assertEquals((await run(words, dataDir)).code, 0);
      if (words !== importing) assertEquals(Deno.statSync(dataDir).mode & 0o777, 0o700);
      const path = `${dataDir}/photos/edited`;
      writeOld(path, "unique");
      writeOld(`${dataDir}/photos/equal`, "copied");
      Deno.writeTextFileSync(`${dataDir}/.replaced`, "not a directory");
      const blocked = await run(words, dataDir);
      assertMatch(blocked.output, /^photos\/edited: it was left unchanged/m);
      assertEquals([blocked.code, read(path)], [1, "unique"]);
      Deno.removeSync(`${dataDir}/.replaced`);
      const { code, output } = await run(words, dataDir);
      assertEquals([code, read(path), savedPaths(output).map(read)], [0, "copied", ["unique"]]);
      assertEquals(JSON.parse(read(`${savedPaths(output)[0]}.json`)).key, "edited");
    });
  }

  await step("files in the server's own folder are saved, also from --delete", async () => {
    const dataDir = `${temp.path}/owner`;
    writeOld(`${live}/extra`, "only here");
    await (await startSource({ dataDir, buckets: [served.ZS3_BUCKETS] }))[Symbol.asyncDispose]();
    const { output } = await run([...importing, "--delete"], dataDir, served);
    assertEquals(savedPaths(output).map(read), ["unique", "only here"]);
    assertEquals([read(`${live}/edited`), existsSync(`${live}/extra`)], ["copied", false]);
  });

  await step("a cluster saves what an object or a null delete marker replaces", async () => {
    const again = () => run([...importing, "--distributed"], `${temp.path}/node`);
    await again();
    const body = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    await remote.client.call({ method: "PUT", bucket: "photos", query: { versioning: "" }, body });
    await put("edited", "changed");
    await remote.call("equal", { method: "DELETE" });
    assertEquals(savedPaths((await again()).output).map(read), ["copied", "copied"]);
  });
});
