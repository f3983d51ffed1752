// Tags: slow

/** Tests that a member gets nothing from the copies that had ended before the folder's grant. */

import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { addMember, memberPolicy } from "../../../src/api/access/member_users.ts";
import { FileIndex } from "../../../src/standalone/file_index.ts";
import { administrator, endpointOf } from "../../support/clients/actions.ts";
import { textOf } from "../../support/clients/s3_client.ts";
import { bothCopies, settleCopies } from "../../support/copies/past_copies.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { ADMIN, clientOf, restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { runProgram } from "../../support/programs/program.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
/** More files than a listing reads before it shows their folder in doubt. */
const LETTERS = Array.from({ length: 70 }, (_, n) => `family/lawyer/${n}`);

const foldersOf = (...buckets: string[]) =>
  buckets.map((bucket) => ({ bucket, prefix: "", isWritable: true }));

Deno.test("a member's past begins when the folder is granted", async (t) => {
  await using temp = await TempDir.make();
  await using target = await startProviderMock();
  await createRemoteBucket(target.direct, "copy");
  const flags = [`--replicate=${bothCopies(target, `${temp.path}/mirror`)}`];
  const folder = `${temp.path}/data/family`;
  const buckets = ["family", "work", "versioned"];
  await using stack = new AsyncDisposableStack();
  let server = await startSource({ dataDir: `${temp.path}/data`, buckets, flags });
  stack.defer(() => server.close());
  const zs3 = ({ accessKeyId, secretAccessKey }, run, ...words: string[]) =>
    run([...words, `--port=${new URL(server.url).port}`], {
      ZS3_ACCESS_KEY: accessKeyId,
      ZS3_SECRET_KEY: secretAccessKey,
    });
  const iam = (action: string, fields: object) =>
    administrator(endpointOf(server), { ...ADMIN, secretKey: ADMIN.secretAccessKey })
      .do(action, { UserName: "carol", ...fields });
  const read = async (path: string) => {
    const { status, text } = await server.send("GET", `/${path}`);
    return status === 200 ? text : status;
  };
  const list = async (keys, fields: object) => {
    const body = JSON.stringify({ bucket: "family", path: "", depth: "all", ...fields });
    const user = clientOf(server.url, keys);
    return (await user.must("POST", "/_zs3/restore/list", body, { "x-zs3-command": "1" })).text;
  };

  await server.must("PUT", "/versioned?versioning", VERSIONING);
  await settleCopies(server);
  const names = ["diary.txt", "by-hand.txt", "will.txt", "recipe.txt", "song.txt"];
  const paths = [...names.map((it) => `family/${it}`), "work/salary.txt", "versioned/old.txt"];
  await Promise.all([...paths, ...LETTERS].map((it) => server.must("PUT", `/${it}`, "first")));
  const at = `--at=${new Date(await settleCopies(server)).toISOString()}`;
  const deleted = ["family/diary.txt", "versioned/old.txt", ...LETTERS];
  await Promise.all(deleted.map((it) => server.must("DELETE", `/${it}`)));
  await server.must("PUT", "/family/will.txt", "second");
  await settleCopies(server);
  // The grant follows this removal before any search can find it.
  Deno.removeSync(`${folder}/by-hand.txt`);
  const created = await addMember(iam, "carol", foldersOf("family", "versioned"));
  const carol = { accessKeyId: "carol", secretAccessKey: textOf(created, "SecretAccessKey") };
  const restore = (...words: string[]) => zs3(carol, runInProcess, "restore", ...words, "--yes");
  const assertWithheld = async (path: string) => {
    const { code, output } = await restore(path, at);
    assertEquals([code, await read(path)], [1, 404], output);
    assertMatch(output, /only the administrator can restore/);
  };

  await t.step(
    "she can neither restore, list nor read a file that was deleted before",
    async () => {
      await assertWithheld("family/diary.txt");
      await assertWithheld("family/by-hand.txt");
      await settleCopies(server);
      assertEquals((await restore("family/by-hand.txt")).code, 1);
      assertEquals(await read("family/by-hand.txt"), 404);
      for (const depth of ["all", "level"]) {
        assertNotMatch(await list(carol, { depth }), /diary|by-hand|lawyer/);
      }
      const [, stateId] = /"stateId":"(.*?)"/.exec(await list(ADMIN, { path: "diary.txt" }));
      const query = new URLSearchParams({ bucket: "family", key: "diary.txt", stateId });
      const url = `/_zs3/restore/content?${query}`;
      assertEquals((await server.must("GET", url)).text, "first");
      assertEquals((await clientOf(server.url, carol).send("GET", url)).status, 404);
    },
  );

  await t.step("an earlier removal by hand does not fail her restore of the folder", async () => {
    const { code, output } = await restore("family");
    assertEquals([code, await read("family/by-hand.txt")], [0, 404], output);
    assertNotMatch(output, /by-hand|administrator/);
  });

  await t.step("a removal that the scan before a grant has missed is withheld too", async () => {
    await server.must("PUT", "/work/unscanned.txt", "first");
    await settleCopies(server);
    const { listVersions } = FileIndex.prototype;
    FileIndex.prototype.listVersions = () => Promise.reject(new Error("the disk is failing"));
    const asDave = (action: string, fields: object) => iam(action, { ...fields, UserName: "dave" });
    const added = await addMember(asDave, "dave", foldersOf("work"))
      .finally(() => FileIndex.prototype.listVersions = listVersions);
    // The server cannot distinguish this from an earlier removal that it discovers only now.
    Deno.removeSync(`${temp.path}/data/work/unscanned.txt`);
    assertEquals(await read("work/unscanned.txt"), 404);
    await settleCopies(server);
    const dave = { accessKeyId: "dave", secretAccessKey: textOf(added, "SecretAccessKey") };
    const { code, output } = await zs3(
      dave,
      runInProcess,
      "restore",
      "work/unscanned.txt",
      "--yes",
    );
    assertEquals([code, await read("work/unscanned.txt")], [1, 404], output);
    assertNotMatch(await list(dave, { bucket: "work" }), /unscanned/);
  });

  await t.step("she gets what ended later, and the versions that S3 shows her", async () => {
    await server.must("PUT", "/family/recipe.txt", "second");
    Deno.removeSync(`${folder}/song.txt`);
    for (const words of [["family/song.txt"], ["family/recipe.txt", at], ["versioned", at]]) {
      const { code, output } = await restore(...words);
      assertEquals(code, 0, output);
    }
    for (const path of ["family/recipe.txt", "family/song.txt", "versioned/old.txt"]) {
      assertEquals(await read(path), "first");
    }
  });

  await t.step("a withheld state is not taken for an absent file", async () => {
    await settleCopies(server);
    const { code, output } = await restore("family", at, "--delete");
    assertEquals([code, await read("family/will.txt")], [1, "second"]);
    assertMatch(output, /^family\/will.txt: only the administrator/m);
    assertNotMatch(output, /diary|by-hand|lawyer/);
    assertEquals(existsSync(`${folder}/lawyer`), false);
  });

  await t.step("each folder keeps its own time through edits", async () => {
    await server.must("DELETE", "/work/salary.txt");
    await server.must("DELETE", "/family/recipe.txt");
    // The console saves the folders with this request.
    const PolicyDocument = memberPolicy(foldersOf(...buckets));
    await iam("PutUserPolicy", { PolicyName: "member", PolicyDocument });
    assertEquals((await zs3(ADMIN, runProgram, "user", "renew", "carol")).code, 0);
    await assertWithheld("work/salary.txt");
    await assertWithheld("family/diary.txt");
    await restore("family/recipe.txt", at);
    assertEquals(await read("family/recipe.txt"), "first");
  });

  await t.step("the times survive a restore of the machine", async () => {
    await server.must("DELETE", "/family/recipe.txt");
    await settleCopies(server);
    await server.close();
    const dataDir = `${temp.path}/new`;
    const restored = await restoreAll(target, [
      `--from=${target.url}/copy`,
      `--data-dir=${dataDir}`,
    ]);
    assertEquals(restored.code, 0, restored.output);
    server = await startSource({ dataDir });
    await server.settle();
    await assertWithheld("family/diary.txt");
    await restore("family/recipe.txt", at);
    assertEquals(await read("family/recipe.txt"), "first");
  });

  await t.step("another policy for the folder is not limited", async () => {
    await iam("AttachUserPolicy", { PolicyArn: "arn:aws:iam::aws:policy/AmazonS3FullAccess" });
    await restore("family/diary.txt", at);
    assertEquals(await read("family/diary.txt"), "first");
  });
});
