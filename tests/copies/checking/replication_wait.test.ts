// Tags: slow

/** Tests `zs3 replication wait`, and what `verify` says before the first copy has ended. */

import { assert, assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { startProviderMock } from "../../support/copies/provider_mock.ts";
import { errorReply } from "../../support/copies/provider_quirks.ts";
import { createRemoteBucket } from "../../support/copies/remote_targets.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

async function openWorld() {
  const stack = new AsyncDisposableStack();
  const { path } = stack.use(await TempDir.make());
  const target = stack.use(await startProviderMock());
  await createRemoteBucket(target.direct, "copy");
  const folder = `${path}/folder`;
  Deno.mkdirSync(folder);
  for (let at = 0; at < 5; at++) Deno.writeTextFileSync(`${folder}/${at}`, `file ${at}`);
  const buckets = [`photos:dir=${folder}`, "notes"];
  const server = stack.use(await startSource({ dataDir: `${path}/data`, buckets }));
  const run = (...words: string[]) => server.replication(target, ...words);
  return {
    target,
    folder,
    server,
    run,
    mirror: `${path}/mirror`,
    async must(...words: string[]) {
      const { code, output } = await run(...words);
      assertEquals(code, 0, output);
      return output;
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

Deno.test("wait returns when every copy has the files, also those changed by hand", async (t) => {
  await using world = await openWorld();
  const { folder, mirror, server, target, must } = world;
  await assertRejects(() => world.run("wait"), Error, "The server has no copy");
  await must("add", "--all", `--to=${mirror}`);
  await must("add", "photos", `--to=${target.url}/copy`);
  assertEquals(await must("wait"), "every copy of the server is up to date");
  assertEquals(Deno.readTextFileSync(`${mirror}/photos/4`), "file 4");
  await must("verify", "--all");
  await must("verify", "photos");
  await assertRejects(() => world.run("wait", "absent"), Error, "does not exist");

  await t.step("a change that no watcher reports", async () => {
    Deno.linkSync(`${folder}/0`, `${folder}/../other-name`);
    await untilCopied(server);
    // The server trusts the files of a page that it has just listed.
    await server.must("GET", "/photos?list-type=2");
    Deno.writeTextFileSync(`${folder}/../other-name`, "edited elsewhere");
    await must("wait", "photos");
    assertEquals(Deno.readTextFileSync(`${mirror}/photos/0`), "edited elsewhere");
    Deno.writeTextFileSync(`${folder}/new`, "by hand");
    await must("wait", "photos");
    assertEquals(Deno.readTextFileSync(`${mirror}/photos/new`), "by hand");
  });
  await t.step("a large file whose edits would otherwise be spaced out", async () => {
    for (const fill of [1, 2, 3]) {
      Deno.writeFileSync(`${folder}/large`, new Uint8Array(4_000_000).fill(fill));
      await must("wait", "photos", "--timeout=25s");
      assertEquals(Deno.readFileSync(`${mirror}/photos/large`).at(-1), fill);
    }
  });
  await t.step("a file that cannot be served is named, after the others are copied", async () => {
    if (Deno.build.os !== "linux") return; // Other systems refuse such a name.
    const invalid = `"$(printf 'latin1-\\344')"`;
    const sh = (script) => new Deno.Command("sh", { args: ["-c", script], cwd: folder }).output();
    await sh(`echo content > ${invalid}`);
    Deno.writeTextFileSync(`${folder}/beside`, "copied");
    const { code, output } = await world.run("wait");
    assertEquals([code, Deno.readTextFileSync(`${mirror}/photos/beside`)], [1, "copied"], output);
    assertMatch(output, /^ {2}photos at .*: latin1-.*: no copy holds it, because .* UTF-8/m);
    await sh(`mv ${invalid} renamed`);
    await must("wait");
    assertEquals(Deno.readTextFileSync(`${mirror}/photos/renamed`), "content\n");
  });
  await t.step("a server that never stops receiving writes", async () => {
    await server.must("PUT", "/notes/first", "before the wait");
    let isBusy = true;
    const writes = (async () => {
      for (let at = 0; isBusy; at++) await server.must("PUT", `/notes/${at % 20}`, `${at}`);
    })();
    const report = await must("wait", "notes", "--json").finally(() => isBusy = false);
    assertEquals(Deno.readTextFileSync(`${mirror}/notes/first`), "before the wait");
    await writes;
    assert(JSON.parse(report).isComplete);
  });
});

Deno.test("wait names what is missing, and verify what is not copied yet", async () => {
  await using world = await openWorld();
  const { server, target, run, must } = world;
  const uploads = Promise.withResolvers<void>();
  using _release = { [Symbol.dispose]: uploads.resolve };
  let isRefusing = false;
  target.faults.add(async (request, next) => {
    const { method, key } = request;
    if (method !== "PUT" || !/^\d$/.test(key)) return await next(request);
    await uploads.promise;
    return isRefusing && key === "3" ? errorReply(400, "InvalidArgument") : await next(request);
  });
  await must("add", "photos", `--to=${target.url}/copy`);
  for (const flags of [[], ["--read"]]) {
    const { code, output } = await run("verify", "photos", ...flags);
    assertEquals(code, 1, output);
    assertMatch(output, /^not copied yet: 3: /m);
    assertMatch(output, /5 not copied yet \(.* 0 failed\)\n.* zs3 replication wait photos$/);
    assertNotMatch(output, /^missing/m);
  }
  assertEquals((await server.status()).replication[0].hasFailedDrill, false);
  const early = await run("wait", "--timeout=1s");
  assertEquals(early.code, 1, early.output);
  assertMatch(
    early.output,
    /without a replication target: notes\n.*not up to date:\n {2}photos at /,
  );

  isRefusing = true;
  uploads.resolve();
  let last;
  await until(async () => {
    last = await run("wait", "photos", "--timeout=1s");
    assertEquals(last.code, 1, last.output);
    return /1 object could not be copied; 3: .*InvalidArgument/.test(last.output);
  }, () => `the refused object in ${last.output}`);
  assertMatch((await run("verify", "photos")).output, /^missing: 3: /m);
  isRefusing = false;
  await must("wait", "photos");
  await must("verify", "photos");
});
