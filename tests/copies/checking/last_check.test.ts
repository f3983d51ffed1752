// Tags: slow

/** Tests that status shows a copy's last check with the result that `verify` has exited with. */

import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { DatabaseSync } from "node:sqlite";
import { catalogPath } from "../../../src/base/disk/data_dir.ts";
import { SYSTEM_BUCKET } from "../../../src/store/names.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";
import { ADMIN, startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";

/** Returns the result of the first target's last check, and whether the target is proved. */
async function standingOf(server) {
  const { replication, serverTargets } = await server.status();
  const [{ lastCheck, provedAt }] = serverTargets ?? replication;
  assertEquals(replication[0].lastCheck, lastCheck);
  return [lastCheck?.result, provedAt !== null];
}

Deno.test("an object that another writer has replaced prevents a proof", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/a`, buckets: ["photos"] });
  await using target = await startSource({ dataDir: `${temp.path}/b`, buckets: ["copy"] });
  const credentials = { accessKey: ADMIN.accessKeyId, secretKey: ADMIN.secretAccessKey };
  const run = (...words) => server.replication(credentials, ...words);
  for (const key of ["a", "b"]) await server.must("PUT", `/photos/${key}`, "mine");
  await run("add", "photos", `--to=${target.url}/copy`);
  await untilCopied(server);
  assertMatch((await run("status")).output, /last check\n.* none yet/);
  assertEquals((await run("verify", "photos")).code, 0);
  assertEquals(await standingOf(server), ["passed", false]);
  assertMatch((await run("status")).output, /passed .* ago \(hashes only\)/);
  assertEquals((await run("verify", "photos", "--read")).code, 0);
  assertEquals(await standingOf(server), ["passed", true]);

  const writtenMs = Date.now();
  await until(() => Date.now() > writtenMs + 1000, "a later second");
  await target.must("PUT", "/copy/a", "theirs");
  const { code, output } = await run("verify", "photos", "--read");
  assertEquals([code, output.split(":")[0]], [1, "newer"]);
  assertEquals(await standingOf(server), ["failed", false]);
  assertMatch((await run("status")).output, /failed .* ago\n[^]*the last check of .*: photos\/a: /);

  await server.must("DELETE", "/photos/a");
  await untilCopied(server);
  assertEquals((await run("verify", "photos", "--read")).code, 0);
  assertEquals(await standingOf(server), ["passed", true]);
});

/** Leaves a catalog that still opens. */
function damageObjectsTable(path: string): void {
  const catalog = new DatabaseSync(path);
  const { page_size: size } = catalog.prepare("PRAGMA page_size").get();
  const query = "SELECT rootpage FROM sqlite_master WHERE name = 'objects'";
  const { rootpage } = catalog.prepare(query).get();
  catalog.close();
  Deno.writeFileSync(path, Deno.readFileSync(path).fill(7, (rootpage - 1) * size, rootpage * size));
}

for (const scope of ["--all", "photos"]) {
  Deno.test(`the last check of a mirror of ${scope}`, async ({ step }) => {
    await using temp = await TempDir.make();
    const disk = `${temp.path}/disk`;
    const start = () => startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
    let server = await start();
    await using _stop = { [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
    const verify = () => server.replication({}, "verify", scope, "--read");
    const prove = async () => {
      await untilCopied(server);
      const { code, output } = await verify();
      assertEquals([code, await standingOf(server)], [0, ["passed", true]], output);
      return output;
    };
    /** Changes the mirror while it is closed. */
    const whileStopped = async (change: () => unknown) => {
      await server[Symbol.asyncDispose]();
      await change();
      server = await start();
      await until(async () => (await server.status()).replication[0].state !== "unknown", "a look");
    };
    await server.must("PUT", "/photos/a", "old");
    await server.replication({}, "add", scope, `--to=${disk}`);
    await untilCopied(server);
    await server.must("PUT", "/photos/a", "new");
    await prove();

    await step("a disk that is gone leaves the proof, and the check says so", async () => {
      await Deno.rename(disk, `${disk}.away`);
      await assertRejects(verify, Error, "The check could not reach the copy");
      assertEquals(await standingOf(server), ["unreachable", true]);
      await Deno.rename(`${disk}.away`, disk);
      await until(async () => (await server.status()).problems.length === 0, "the mirror");
      await prove();
    });

    await step("a destroyed setup.json is named, and written again", async () => {
      await Deno.writeTextFile(`${disk}/${SYSTEM_BUCKET}/setup.json`, "junk");
      const { code, output } = await verify();
      assertEquals([code, await standingOf(server)], [1, ["failed", false]]);
      assertMatch(output, /setup\.json: zs3 writes it again/);
      await prove();
    });

    const damages = {
      destroyed: () => Deno.writeTextFile(catalogPath(disk), "junk".repeat(2000)),
      "partly overwritten": () => damageObjectsTable(catalogPath(disk)),
      removed: () => Deno.remove(catalogPath(disk)),
    };
    for (const [name, damage] of Object.entries(damages).slice(scope === "--all" ? 0 : -1)) {
      await step(`the advice for a ${name} catalog repairs the mirror with its past`, async () => {
        await whileStopped(damage);
        const { message } = await assertRejects(verify, Error, catalogPath(disk));
        assertMatch(message, /move \.index\/catalog\.db\*, \.versions and the buckets' dir/);
        assertEquals(await standingOf(server), ["failed", false]);
        const catalog = [...Deno.readDirSync(`${disk}/.index`)].map((it) => `.index/${it.name}`)
          .filter((it) => it.includes("catalog.db"));
        assert(catalog.length > 0);
        for (const entry of [...catalog, ".versions", "photos"]) {
          await Deno.remove(`${disk}/${entry}`, { recursive: true }).catch(() => {});
        }
        await until(async () => (await server.status()).problems.length === 0, "the mirror");
        assertMatch(await prove(), /read 1 earlier state back intact/);
      });
    }
  });
}
