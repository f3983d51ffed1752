// Tags: slow

/** Runs the replication commands as an operator does who neither waits nor checks. */

import { assert, assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { showStatus } from "../../../src/cli/commands/status_command.ts";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket, openRemote } from "../../support/copies/remote_targets.ts";
import { ADMIN, restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function openWorld(files = 0) {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  const mirror = `${path}/mirror`;
  const folder = `${path}/folder`;
  Deno.mkdirSync(folder);
  for (let at = 0; at < files; at++) Deno.writeTextFileSync(`${folder}/${at}`, `file ${at}`);
  const buckets = [`photos:dir=${folder}`];
  const server = stack.use(await startSource({ dataDir: `${path}/data`, buckets }));
  return {
    path,
    target,
    mirror,
    folder,
    server,
    url: `${target.url}/copy`,
    run: (...words: string[]) => server.replication(target, ...words),
    restore: (...words: string[]) =>
      runInProcess(["restore", ...words, `--port=${new URL(server.url).port}`], {
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      }),
    settle: () => untilCopied(server),
    async listCopies() {
      using remote = openRemote(target.direct, "copy");
      return await Array.fromAsync(remote.list(""), ({ key }) => key);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

async function listFiles({ listCopies }): Promise<string[]> {
  return (await listCopies()).flatMap((key) => /^photos\/(.+)/.exec(key)?.[1] ?? []);
}

Deno.test("--delete-extra spares what a restore or an empty server still needs", async (t) => {
  await using world = await openWorld(4);
  const { run, target, url, folder } = world;
  await run("add", "--all", `--to=${url}`, "--deletions");
  await world.settle();
  const prune = (...flags: string[]) => run("verify", "photos", "--delete-extra", ...flags);
  const remove = (names: string) => {
    for (const name of names) Deno.removeSync(`${folder}/${name}`);
    return world.settle();
  };

  await t.step("during a restore, and after it was canceled", async () => {
    await remove("012");
    const started = Promise.withResolvers<void>();
    const gate = Promise.withResolvers<void>();
    target.faults.add(async (request, next) => {
      if (
        request.method !== "GET" || !/^photos\/\d$/.test(request.key) || "tagging" in request.query
      ) {
        return await next(request);
      }
      started.resolve();
      await gate.promise;
      return errorReply(403, "AccessDenied");
    });
    const restoring = world.restore("photos", "--yes").catch(() => {});
    await started.promise;
    try {
      assertNotMatch((await run("verify", "photos")).output, /--delete-extra/);
      const { code, output } = await prune("--yes");
      assertEquals([code, output.match(/a restore of it is running/g)?.length], [1, 3], output);
    } finally {
      const canceling = world.restore("photos", "--cancel");
      gate.resolve();
      await Promise.all([canceling, restoring]);
      target.faults.clear();
    }
    assertMatch((await prune()).output, /its last restore did not finish.*--yes/);
    assertMatch((await world.restore("photos", "--yes")).output, /3 added/);
    // The later steps verify these keys, which count as changing while they are queued.
    await world.settle();
  });

  await t.step("an ordinary clean-up needs no further flag", async () => {
    await remove("0");
    assertMatch((await run("verify", "photos")).output, /on purpose, --delete-extra.*zs3 restore/);
    assertMatch((await prune()).output, /^deleted: 0\n[^]*no problems/);
  });

  await t.step("an emptied bucket needs --yes", async () => {
    await remove("123");
    assertEquals([(await prune()).code, await listFiles(world)], [1, [..."123"]]);
    assertEquals([(await prune("--yes")).code, await listFiles(world)], [0, []]);
  });
});

Deno.test("--delete-extra spares the copies that another server has written", async () => {
  await using world = await openWorld(2);
  const add = ["add", "--all", `--to=${world.url}`, "--deletions"];
  await world.run(...add);
  await world.settle();
  await using other = await startSource({ dataDir: `${world.path}/new`, buckets: ["photos"] });
  await other.must("PUT", "/photos/new", "new");
  await other.replication(world.target, ...add, "--take-over", "--yes");
  await untilCopied(other);
  const { output } = await other.replication(world.target, "verify", "photos", "--delete-extra");
  assertMatch(output, /because another server/);
  assertEquals(await listFiles(world), ["0", "1", "new"]);
});

Deno.test("--delete-extra waits for the answer to a mass change", async () => {
  await using world = await openWorld(40);
  const { run, mirror, folder } = world;
  await run("add", "--all", `--to=${mirror}`, "--keep=off");
  await world.settle();
  for (let at = 0; at < 30; at++) Deno.removeSync(`${folder}/${at}`);
  const { code, output } = await run("verify", "--all", "--delete-extra", "--yes");
  assertEquals([code, readdirSync(`${mirror}/photos`).length], [1, 40], output);
  assertMatch(output, /unusually large share.*zs3 replication accept photos/);
  await run("accept", "photos");
  assertMatch((await run("verify", "--all", "--delete-extra")).output, /no problems/);
  await until(() => readdirSync(`${mirror}/photos`).length === 10, "the deletions");
});

Deno.test("a mirror on the file system of its data is a warning, and no problem", async () => {
  await using world = await openWorld(1);
  const warning = /warning: the mirror \S+ is on the same file system as photos/;
  const added = await world.run("add", "--all", `--to=${world.mirror}`);
  await world.server.settle();
  const lines: string[] = [];
  const code = showStatus(await world.server.status(), false, (line) => lines.push(line));
  const statuses = [await world.run("status"), { code, output: lines.join("\n") }];
  for (const result of [added, ...statuses]) {
    assertMatch(result.output, warning);
    assertEquals(result.code, 0);
  }
  for (const { output } of statuses) {
    assertMatch(output, /warning: .*\nnothing has failed, but see the warning above\n?$/);
  }
});

Deno.test("a shorter --keep shows what it deletes, also after the target was removed", async () => {
  await using world = await openWorld();
  const { run, server, url, mirror } = world;
  for (const to of [mirror, url]) await run("add", "--all", `--to=${to}`);
  for (const text of ["old", "new"]) {
    await server.must("PUT", "/photos/a", text);
    await world.settle();
  }
  await until(async () => (await server.status()).serverTargets.every((it) => it.past.objects));
  const { output } = await run("remove", "--all");
  assertEquals(output.match(/its past stays too.*1 earlier object of 3 bytes/g)?.length, 2, output);
  const preview = /keeping no past deletes what was replaced .*: up to 1 earlier object of 3 bytes/;
  assertMatch((await run("add", "--all", `--to=${mirror}`, "--keep=off")).output, preview);
  const json = await run("add", "--all", `--to=${url}`, "--keep=off", "--json");
  assertMatch(JSON.parse(json.output).shortening, preview);
});

Deno.test("a restore says that changes after the copy's inventory are included", async () => {
  await using world = await openWorld(1);
  await world.run("add", "--all", `--to=${world.url}`);
  await world.server.settle();
  await world.server.must("PUT", "/photos/later", "later");
  await world.server.settle();
  const { output } = await world.restore("photos", `--to=${world.path}/files`);
  assertMatch(output, /^complete as of \S+\nthe copy's later changes are included too/m);
  assert(existsSync(`${world.path}/files/later`) || existsSync(`${world.path}/files/photos/later`));
});

Deno.test("a copy without a past follows a rename", async (t) => {
  await using world = await openWorld();
  const { run, server, target, mirror } = world;
  await server.must("PUT", "/photos?versioning", VERSIONING);
  await server.must("PUT", "/photos/old", "content");
  await run("add", "--all", `--to=${mirror}`, "--keep=off");
  await run("add", "--all", `--to=${world.url}/all`, "--deletions");
  await run("add", "photos", `--to=${world.url}/one`, "--deletions");
  await world.settle();
  const rename = (from: string, to: string) =>
    server.must("PUT", `/photos/${to}?renameObject`, "", {
      "x-amz-rename-source": `/photos/${from}`,
    });

  await t.step("it always holds one of the names", async () => {
    const gaps: string[] = [];
    target.faults.add(async (request, next) => {
      if (request.method === "DELETE" && request.key.endsWith("/old")) {
        const renamed = request.key.replace(/old$/, "new");
        if (!(await world.listCopies()).includes(renamed)) gaps.push(renamed);
      }
      return await next(request);
    });
    await rename("old", "new");
    await until(() => {
      if (!["old", "new"].some((it) => existsSync(`${mirror}/photos/${it}`))) gaps.push(mirror);
      return !existsSync(`${mirror}/photos/old`);
    }, "the rename in the mirror");
    await world.settle();
    assertEquals(gaps, []);
    assertEquals((await world.listCopies()).filter((key) => key.endsWith("/old")), []);
  });

  await t.step("it does not retain the version under the old name", async () => {
    assertMatch((await run("verify", "photos")).output, /no problems/);
  });
});

Deno.test("a restore fails if the first off-site copy has not finished", async () => {
  await using world = await openWorld(4);
  const { target, url, path } = world;
  target.faults.add((request, next) =>
    request.key === "photos/3" ? Promise.resolve(errorReply(503, "SlowDown")) : next(request)
  );
  await world.run("add", "--all", `--to=${url}`);
  await until(async () => {
    const { serverTargets: [{ savedAt }] } = await world.server.status();
    return savedAt && (await world.listCopies()).includes("photos/0");
  }, "a part of the copy");
  await world.server.close();
  const words = [`--from=${url}`, `--data-dir=${path}/restored`, "--detached"];
  const { code, output } = await restoreAll(target, words);
  assertEquals(code, 1, output);
  assertMatch(output, /^photos: its first copy had not finished/m);
});

Deno.test("two servers that copy themselves to each other do not copy the copies", async () => {
  await using temp = await TempDir.make();
  await using a = await startSource({ dataDir: `${temp.path}/a`, buckets: ["own", "copy"] });
  await using b = await startSource({ dataDir: `${temp.path}/b`, buckets: ["own", "copy"] });
  const keys = { accessKey: ADMIN.accessKeyId, secretKey: ADMIN.secretAccessKey };
  await a.replication(keys, "add", "--all", `--to=${b.url}/copy/of-a`);
  await a.settle();
  const { output } = await b.replication(keys, "add", "--all", `--to=${a.url}/copy`);
  assertMatch(output, /these buckets are not copied: copy\./);
});
