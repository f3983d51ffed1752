// Tags: slow

/** Restores onto real file systems that are too small. */

import { existsSync, readdirSync, statfsSync } from "node:fs";
import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { openRestoreWorld } from "../../contract/restore_world.ts";
import { mayMount, Mount } from "../../support/disks/mount.ts";
import { SmallDisk } from "../../support/disks/small_disk.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { startSource } from "../../support/copies/whole_server.ts";

const ignore = !await mayMount();
const FILM = "x".repeat(3 * 2 ** 20);

for (const isMirror of [true, false]) {
  Deno.test(
    `a restore from ${isMirror ? "a mirror" : "S3"} checks the space`,
    { ignore },
    async ({ step }) => {
      await using world = await openRestoreWorld({ isMirror, isWhole: true, hasPast: true });
      const { root, zs3, from } = world;
      const small = `${root}/small`;
      const folder = `${root}/folder`;
      const mountAt = (path: string) => {
        Deno.mkdirSync(path, { recursive: true });
        return Mount.at(path, ["-t", "tmpfs", "-o", "size=3m", "zs3-test"]);
      };
      const assertRefused = async (line: string, path: string) => {
        for (const flag of ["", " --dry-run"]) {
          await assertRejects(() => zs3(line + flag), Error, `on the disk of ${path}: free`);
        }
      };
      /** Enlarges the disk for one state of the film, which is less than the copy holds. */
      const refuseAndResume = async (line: string, film: string) => {
        await using disk = await mountAt(small);
        await assertRefused(line, small);
        assertEquals(readdirSync(small), []);
        await disk.remount("size=6m");
        await zs3(line);
        assertEquals(Deno.statSync(`${small}/${film}`).size, FILM.length);
        assertMatch(await zs3(line), /^(restored|imported) 0 /m);
      };
      await world.start();
      let at;
      for (const text of [FILM.toUpperCase(), FILM]) {
        await world.client.must("PUT", "/folder/films/a", text);
        at = await world.settle();
      }

      await step(
        "--to through the server",
        () => refuseAndResume(`restore folder --to=${small}/to`, "to/films/a"),
      );

      await step("--to and --all without a server", () =>
        world.whileStopped(async () => {
          await refuseAndResume(`restore folder/films ${from} --to=${small}/to`, "to/films/a");
          await refuseAndResume(
            `restore --all --detached ${from} --data-dir=${small}/data`,
            "data/folder/films/a",
          );
        }));

      await step("a refill, and a restore in place", async () => {
        Deno.renameSync(folder, `${root}/dead`);
        await using disk = await mountAt(folder);
        await assertRefused("restore folder --yes", folder);
        assertEquals(readdirSync(folder), []);
        await disk.remount("size=6m");
        await zs3("restore folder --yes");
        await world.client.must("DELETE", "/folder/films/a");
        await world.whileStopped(() => disk.remount("size=3m"));
        await assertRefused(`restore folder ${at} --yes`, folder);
        assertEquals(existsSync(`${folder}/films/a`), false);
      });
    },
  );
}

Deno.test("the restore of one bucket's own target checks the space", { ignore }, async () => {
  await using world = await openRestoreWorld({ isMirror: false, isWhole: false, hasPast: false });
  await world.start();
  await world.client.must("PUT", "/folder/film", FILM);
  const small = `${world.root}/small`;
  Deno.mkdirSync(small);
  await using disk = await Mount.at(small, ["-t", "tmpfs", "-o", "size=3m", "zs3-test"]);
  const line = `replication restore folder ${world.from} --data-dir=${small}/data`;
  await world.whileStopped(async () => {
    await assertRejects(() => world.zs3(line), Error, `on the disk of ${small}: free`);
    assertEquals(readdirSync(small), []);
    await disk.remount("size=6m");
    await world.zs3(line);
    assertMatch(await world.zs3(line), /^imported 0 /m);
  });
});

Deno.test("a restore names a full system disk before it changes anything", { ignore }, async () => {
  await using temp = await TempDir.make();
  await using disk = await SmallDisk.mount("tmpfs", 64);
  Deno.mkdirSync(`${temp.path}/files`);
  const buckets = [`bkt:dir=${temp.path}/files`];
  await using server = await startSource({ dataDir: `${disk.path}/data`, buckets });
  await server.replication({}, "add", "--all", `--to=${temp.path}/mirror`);
  await server.must("PUT", "/bkt/a", "good");
  await server.settle();
  const atMs = Date.now();
  await until(() => Date.now() > atMs + 20);
  await server.must("DELETE", "/bkt/a");
  await server.settle();
  const order = JSON.stringify({ bucket: "bkt", atMs });
  const restore = () => server.must("POST", "/_zs3/restore", order, { "x-zs3-command": "1" });

  // This leaves half of the reserve.
  const { bavail, bsize } = statfsSync(disk.path);
  Deno.writeFileSync(`${disk.path}/filler`, new Uint8Array(bavail * bsize - 2 ** 20));
  assertMatch((await restore()).text, /nothing was changed, .* on the disk of \S+\/data: free/);
  Deno.removeSync(`${disk.path}/filler`);
  await restore();
  assertEquals((await server.must("GET", "/bkt/a")).text, "good");
});
