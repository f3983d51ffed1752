/** Tests `zs3 replication restore` and `zs3 import` on a data directory that has the objects. */

import { assertEquals, assertMatch } from "@std/assert";
import { copyObject } from "../../src/jobs/remote/copy_object.ts";
import { openFileStore } from "../../src/standalone/file_store.ts";
import { patternBytes } from "../support/bytes.ts";
import { flipByte } from "../support/flip_byte.ts";
import { openLocalBucket } from "../support/local_bucket.ts";
import { runProgram } from "../support/program.ts";
import { openRemote, remoteCredentials, startZs3 } from "../support/remote_targets.ts";
import { runInProcess } from "../support/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { ADMIN, startSource } from "../support/whole_server.ts";

const BYTES = patternBytes(200_000);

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
    assertMatch((await run(...words)).output, /^imported 1 object .*: no problems/m);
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

Deno.test("a whole server is restored with the permissions that zs3 is shipped with", async () => {
  await using target = await startZs3({ buckets: ["copy"] });
  await using temp = await TempDir.make();
  {
    await using source = await startSource({ dataDir: `${temp.path}/old`, buckets: ["photos"] });
    await source.must("PUT", "/photos/k", BYTES);
    await source.replication(target, "add", "--all", `--to=${target.url}/copy`);
    await source.settle();
  }
  const { code, stderr } = await runProgram(
    ["replication", "restore", "--all", `--from=${target.url}/copy`, `--data-dir=${temp.path}/new`],
    {
      ...remoteCredentials(target),
      ZS3_ACCESS_KEY: ADMIN.accessKeyId,
      ZS3_SECRET_KEY: ADMIN.secretAccessKey,
    },
  );
  assertEquals([code, stderr], [0, ""]);
  assertEquals(await Deno.readFile(`${temp.path}/new/photos/k`), BYTES);
});
