// Tags: slow

/** Tests `zs3 replication erase` on every kind of copy. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { globSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { bucketLock, errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { ADMIN, clientOf, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const LOCK = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>" +
  "<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>" +
  "</ObjectLockConfiguration>";

async function openWorld(flags: readonly string[] = []) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  const { url, accessKey: accessKeyId, secretKey: secretAccessKey } = target.direct;
  const direct = clientOf(url, { accessKeyId, secretAccessKey });
  const server = stack.use(
    await startSource({ dataDir: `${path}/data`, buckets: ["home"], flags }),
  );
  const settle = () => untilCopied(server);
  return {
    path,
    target,
    direct,
    server,
    settle,
    mirror: `${path}/mirror`,
    url: `${target.url}/copy`,
    run: (...words: string[]) => server.replication(target, ...words),
    /** Writes the objects, or deletes those without content, and waits for the copies. */
    async change(objects: Record<string, string | undefined>) {
      for (const [key, text] of Object.entries(objects)) {
        await server.must(text === undefined ? "DELETE" : "PUT", `/home/${key}`, text);
      }
      await settle();
    },
    /** Returns the contents of the mirror's files and target's versions that contain "secret". */
    async findSecrets(): Promise<string[]> {
      const files = globSync([`${path}/mirror/**`, `${path}/mirror/.{past,versions}/**`]);
      const texts = files.filter((it) => statSync(it, { throwIfNoEntry: false })?.isFile())
        .map((it) => Deno.readTextFileSync(it));
      const { text } = await direct.must("GET", "/copy?versions");
      for (const [, key, id] of text.matchAll(/<Version><Key>(.*?)<\/Key><VersionId>(.*?)</g)) {
        texts.push((await direct.send("GET", `/copy/${key}?versionId=${id}`)).text);
      }
      return [...new Set(texts.filter((it) => it.startsWith("secret")))].sort();
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

for (const isVersioned of [false, true]) {
  Deno.test(`erase empties the past of a folder${isVersioned ? ", with versions" : ""}`, async () => {
    await using world = await openWorld();
    const { run, server, change, url } = world;
    if (isVersioned) {
      await world.direct.must("PUT", "/copy?versioning", VERSIONING);
      await server.must("PUT", "/home?versioning", VERSIONING);
    }
    for (const to of [world.mirror, `${url}/all`]) await run("add", "--all", `--to=${to}`);
    await run("add", "home", `--to=${url}/one`);
    await change({
      "trip/diary": "secret 1",
      "trip/plan": "secret 2",
      "trips": "secret of others",
    });
    const at = `--at=${new Date().toISOString()}`;
    await change({ "trip/diary": "secret 3", "trip/plan": "public", "trips": undefined });
    // The operator does not wait for the last deletions.
    await server.must("DELETE", "/home/trip/diary");
    if (isVersioned) {
      const { code, output } = await run("erase", "home/trip", "--dry-run");
      assertMatch(output, /^! the server has 3 noncurrent versions/m);
      assertEquals(code, 1);
      const { text } = await server.must("GET", "/home?versions&prefix=trip/");
      const noncurrent =
        /<Version><Key>([^<]*)<\/Key><VersionId>([^<]*)<\/VersionId><IsLatest>false/g;
      for (const [, key, id] of text.matchAll(noncurrent)) {
        await server.must("DELETE", `/home/${key}?versionId=${id}`);
      }
    }

    const preview = await run("erase", "home/trip", "--dry-run");
    assertMatch(
      preview.output,
      /would erase 3 earlier objects of 24 bytes from \S+mirror\n +home\/trip\/diary\n +home\/trip\/plan\n/,
    );
    await assertRejects(() => run("erase", "home/trip", "--json"), Error, "add --yes");
    assertEquals((await world.findSecrets()).length, 4);

    const { code, output } = await run("erase", "home/trip", "--yes");
    assertEquals([code, await world.findSecrets()], [0, ["secret of others"]], output);
    assertNotMatch((await run("erase", "home/trip")).output, /erase [1-9]/);
    await world.settle();
    assertMatch((await run("verify", "--all", "--read")).output, /no problems/);
    for (const [index, from] of [world.mirror, `${url}/all`].entries()) {
      const restore = (...words: string[]) =>
        runInProcess([
          "restore",
          ...words,
          `--from=${from}`,
          `--port=${new URL(server.url).port}`,
          "--dry-run",
        ], {
          ZS3_ACCESS_KEY: ADMIN.accessKeyId,
          ZS3_SECRET_KEY: ADMIN.secretAccessKey,
        });
      assertMatch((await restore("home")).output, /no problems/, `${index}`);
      const earlier = (await restore("home", at)).output;
      assertMatch(earlier, /would restore 1 file/);
      assertNotMatch(earlier, /diary/);
    }
  });
}

for (const lock of ["Object Lock", "a bucket lock"]) {
  Deno.test(`erase names what ${lock} on the target preserves`, async () => {
    await using world = await openWorld();
    const { run, change, direct } = world;
    if (lock === "Object Lock") {
      await direct.must("PUT", "/copy?versioning", VERSIONING);
      await direct.must("PUT", "/copy?object-lock", LOCK);
    } else world.target.faults.add(bucketLock);
    await run("add", "--all", `--to=${world.url}`);
    for (const text of ["secret 1", "secret 2", undefined]) await change({ diary: text });
    for (let attempt = 0; attempt < 2; attempt++) {
      const { code, output } = await run("erase", "home/diary", "--yes");
      assertMatch(output, /^! home\/diary remains at .*because of a lock/m);
      assertEquals(code, 1);
    }
    // Without --yes, the preview alone may decide the exit code.
    const preview = await run("erase", "home/diary", "--dry-run");
    assertMatch(preview.output, /^(would erase [1-9]|! home\/diary remains)/m);
    const body = JSON.stringify({ bucket: "home", path: "diary", depth: "file" });
    const listed = await world.server.must("POST", "/_zs3/restore/list", body, {
      "x-zs3-command": "1",
    });
    assertNotMatch(listed.text, /stateId/);
  });
}

Deno.test("erase refuses during a mass change, and names a copy that is down", async () => {
  await using world = await openWorld();
  const { run, change } = world;
  for (const to of [world.mirror, world.url]) await run("add", "--all", `--to=${to}`);
  const keys = Array.from({ length: 20 }, (_, at) => `trip/${at}`);
  await change(Object.fromEntries(keys.map((key) => [key, "secret"])));
  await change(Object.fromEntries(keys.map((key) => [key, undefined])));
  await assertRejects(() => run("erase", "home/trip", "--yes"), Error, "replication accept home");
  await assertRejects(() => run("erase", "home", "--yes"), Error, "BUCKET/KEY");
  await run("accept", "home");
  world.target.faults.add(() => Promise.resolve(errorReply(403, "AccessDenied")));
  const { code, output } = await run("erase", "home/trip", "--yes");
  assertMatch(output, /^erased 20 earlier objects .*mirror$/m);
  assert(code === 1 && output.includes(`! something may remain at ${world.url}`), output);
  world.target.faults.clear();
});

Deno.test("erase names the content that remains under another key", async () => {
  await using world = await openWorld();
  const { run, change, server } = world;
  const rename = async (from: string, to: string) => {
    await server.must("PUT", `/home/${to}?renameObject`, "", {
      "x-amz-rename-source": `/home/${from}`,
    });
    await world.settle();
  };
  const erase = async (key: string) => {
    const { code, output } = await run("erase", `home/${key}`, "--yes");
    return [code, ...output.matchAll(/^! home\/(\S+) remains/gm).map(([, name]) => name)];
  };
  for (const to of [world.mirror, world.url]) await run("add", "--all", `--to=${to}`);
  await change({ a: "secret 1", copied: "secret 3", other: "public" });
  await rename("a", "b");
  await change({ b: "secret 2" });
  await rename("b", "c");
  // The move of a client that copies and deletes leaves no record.
  await change({ c: undefined, d: "secret 3", copied: undefined, other: undefined });
  await change({ d: undefined });

  assertEquals(await erase("c"), [1, "a", "b", "a", "b"]);
  assertEquals(await erase("b"), [1, "a", "a"]);
  assertEquals(await erase("c"), [1, "a", "a"]);
  assertEquals([await erase("a"), await erase("c")], [[0], [0]]);
  assertEquals([await erase("d"), await erase("copied")], [[1, "copied", "copied"], [0]]);
  assertEquals(await world.findSecrets(), []);
});

Deno.test("erase names the earlier names in other buckets", async () => {
  await using world = await openWorld();
  const { run, change, server } = world;
  const erase = async (path: string) => {
    const { code, output } = await run("erase", path, "--yes");
    assertNotMatch(output, /not searched: earlier/);
    return [code, ...output.matchAll(/^! the earlier name (\S+) remains/gm).map(([, it]) => it)];
  };
  await server.must("PUT", "/new");
  for (const to of [world.mirror, world.url]) await run("add", "--all", `--to=${to}`);
  await change({ "trip/diary": "secret", other: "public" });
  await server.must("PUT", "/new/own/diary", "", { "x-amz-copy-source": "home/trip/diary" });
  await server.must("DELETE", "/home/trip/diary", undefined, { "x-zs3-moved-to": "new/own/diary" });
  await server.must("DELETE", "/new/own/diary");
  const named = [1, "home/trip/diary", "home/trip/diary"];
  assertEquals(await erase("new/own"), named);
  await change({ other: undefined });
  assertEquals([await erase("new/own/diary"), await erase("new/other")], [named, [0]]);
  assertEquals([await erase("home/trip/diary"), await erase("new/own")], [[0], [0]]);
  assertEquals(await world.findSecrets(), []);
});

Deno.test("erase names the places outside the present copies", async () => {
  await using world = await openWorld();
  const { run, change, mirror, url } = world;
  for (const to of [mirror, url]) await run("add", "--all", `--to=${to}`);
  await change({ diary: "secret 1" });
  await change({ diary: "secret 2" });
  await run("remove", "--all", `--to=${url}`);
  const saved = `${world.path}/data/.replaced/2026-01-01T000000.000Z-12345678/1-home_diary`;
  Deno.mkdirSync(dirname(saved), { recursive: true });
  Deno.writeTextFileSync(saved, "secret 0");
  Deno.writeTextFileSync(`${saved}.json`, JSON.stringify({ bucket: "home", key: "diary" }));
  await change({ diary: undefined });

  const { code, output } = await run("erase", "home/diary", "--yes");
  assert(code === 1 && output.includes(`! ${saved} has replaced content of home/diary`), output);
  assert(output.includes(`not searched: the removed target ${url}/home`), output);
  Deno.removeSync(saved);
  assertEquals((await run("erase", "home/diary", "--yes")).code, 0);
});

for (const isReused of [false, true]) {
  Deno.test(`erase reaches a deleted bucket${isReused ? " whose name is in use again" : ""}`, async () => {
    await using world = await openWorld();
    const { run, change, server, mirror, url } = world;
    await world.direct.must("PUT", "/copy?versioning", VERSIONING);
    await server.must("PUT", "/old");
    for (const to of [mirror, url]) await run("add", "--all", `--to=${to}`);
    await world.settle();
    for (const text of ["secret 1", "secret 2", undefined]) {
      await server.must(text ? "PUT" : "DELETE", "/old/diary", text);
      await server.must(text ? "PUT" : "DELETE", "/old/other", text && "secret of another file");
      await change({});
    }
    await server.must("DELETE", "/old");
    await until(async () => {
      const { output = "" } = await run("erase", "old/diary", "--dry-run").catch(() => ({}));
      return [mirror, url].every((it) => output.includes(`the deleted bucket old at ${it}`));
    });
    if (isReused) {
      await server.must("PUT", "/old");
      await server.must("PUT", "/old/diary", "secret of the new bucket");
      await until(async () =>
        (await world.direct.send("GET", "/copy/old/diary")).text === "secret of the new bucket"
      );
      await world.settle();
    }
    const { code, output } = await run("erase", "old/diary", "--yes");
    assertEquals(code, 0, output);
    const kept = ["secret of another file", ...isReused ? ["secret of the new bucket"] : []];
    assertEquals(await world.findSecrets(), kept, output);
    assertEquals((await world.direct.send("GET", "/copy/old/diary")).status, isReused ? 200 : 404);
  });
}

Deno.test("a preview during a mass change stores no hold, and accept ends the refusal", async () => {
  await using world = await openWorld();
  const { run, change, server } = world;
  await run("add", "--all", `--to=${world.url}`, "--keep=off");
  const keys = Array.from({ length: 20 }, (_, at) => `trip/${at}`);
  await change(Object.fromEntries(keys.map((key) => [key, "secret"])));
  await change(Object.fromEntries(keys.map((key) => [key, undefined])));
  const { code, output } = await run("erase", "home/trip", "--dry-run");
  assertMatch(output, /would erase 20 earlier objects[^]*^! .*replication accept home/m);
  assertEquals(code, 1);
  await assertRejects(() => run("erase", "home/trip"), Error, "replication accept home");
  assertNotMatch(JSON.stringify(await server.status()), /does not expire until you accept/);
  await run("accept", "home");
  assertEquals([(await run("erase", "home/trip", "--yes")).code, await world.findSecrets()], [
    0,
    [],
  ]);
});

Deno.test("erase names an outdated copy that the target has refused to overwrite", async () => {
  await using world = await openWorld();
  world.target.faults.add(bucketLock);
  await world.run("add", "--all", `--to=${world.url}`);
  for (const diary of ["secret", "public"]) await world.change({ diary });
  for (const flag of ["--yes", "--dry-run"]) {
    const { code, output } = await world.run("erase", "home/diary", flag);
    assertMatch(output, /^! home\/diary remains at .*has not accepted the present content/m);
    assertEquals(code, 1);
  }
});

Deno.test("erase works on a node of a cluster", async () => {
  await using world = await openWorld(["--distributed", "--discovery=off"]);
  await world.run("add", "--all", `--to=${world.url}`);
  for (const diary of ["secret 1", "secret 2", undefined]) await world.change({ diary });
  const { code, output } = await world.run("erase", "home/diary", "--yes");
  assertEquals([code, await world.findSecrets()], [0, []], output);
});
