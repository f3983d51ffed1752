// Tags: slow, own-process

/** Tests which keys a restore visits, on a simulated clock that outruns the files' ctime. */

import { assertEquals, assertMatch } from "@std/assert";
import { existsSync, readdirSync } from "node:fs";
import { StoreWriter } from "../../../src/copies/restore/writers/store_writer.ts";
import { HOUR, openAgingCopies } from "../../support/copies/aging_copies.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { remoteCredentials } from "../../support/copies/remote_targets.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { ADMIN } from "../../support/copies/whole_server.ts";

async function openWorld(keys: readonly string[]) {
  const world = await openAgingCopies();
  await world.start();
  for (const key of keys) await world.writeFile(key, key);
  await world.add();
  await world.settle();
  world.clock.advance(HOUR);
  await world.settle();
  return Object.assign(world, {
    async zs3(line: string): Promise<string> {
      const port = `--port=${new URL(world.server.url).port}`;
      const { code, output } = await runInProcess([...line.split(" "), port], {
        ...remoteCredentials(world.target),
        ZS3_ACCESS_KEY: ADMIN.accessKeyId,
        ZS3_SECRET_KEY: ADMIN.secretAccessKey,
      });
      assertEquals(code, 0, output);
      return output;
    },
  });
}

Deno.test("a restore to a time visits only the keys that have changed since", async () => {
  const keys = ["edited", "deleted", "removed", "moved", "unsent", "kept/a", "kept/b", "kept/c"];
  await using world = await openWorld(keys);
  const { folder, server, clock } = world;
  const at = `--at=${new Date().toISOString()}`;
  clock.advance(HOUR);
  await server.must("PUT", "/photos/edited", "garbage");
  await server.must("PUT", "/photos/new", "garbage");
  await server.must("DELETE", "/photos/deleted");
  await Deno.remove(`${folder}/removed`);
  await Deno.rename(`${folder}/moved`, `${folder}/arrived`);
  await server.must("GET", "/photos");
  await world.settle();
  const { inspect } = StoreWriter.prototype;
  world.stack.defer(() => void (StoreWriter.prototype.inspect = inspect));
  const visited = new Set<string>();
  StoreWriter.prototype.inspect = function (wanted, task) {
    visited.add(task.key);
    return inspect.call(this, wanted, task);
  };
  for (const from of world.copies) {
    const output = await world.zs3(`restore photos ${at} --delete --dry-run --from=${from}`);
    // The moved file stays under its new name if no search has covered the skipped hour.
    assertMatch(output, /3 added, 1 replaced, [12] removed, 4 unchanged/);
  }
  await Deno.remove(`${folder}/unsent`);
  const output = await world.zs3(`restore photos ${at} --delete --yes`);
  assertMatch(output, /4 added, 1 replaced, [12] removed, 3 unchanged/);
  // A file whose earlier state is uncertain is skipped without a visit.
  if (existsSync(`${folder}/arrived`)) {
    assertMatch(output, /photos\/arrived: not verified/);
    visited.add("arrived");
  }
  assertEquals(visited, new Set([...keys.slice(0, 5), "new", "arrived"]));
  assertEquals(keys.map((key) => Deno.readTextFileSync(`${folder}/${key}`)), keys);
  assertEquals(existsSync(`${folder}/new`), false);
});

Deno.test("a restore to a time repairs an unchanged file that is known to be damaged", async () => {
  await using world = await openWorld(["decayed", "intact"]);
  await world.stop();
  flipByte(`${world.folder}/decayed`, 0);
  await world.start();
  // A preview without a time reads every file, which reveals the damage.
  await world.zs3("restore photos --dry-run");
  await world.until(
    ({ problems, serverTargets }) =>
      /decayed is damaged/.test(problems) && serverTargets.every((it) => it.state === "current"),
    "the damage",
  );
  const output = await world.zs3(`restore photos --at=${new Date().toISOString()} --yes`);
  assertMatch(output, /1 replaced, 1 unchanged/);
  assertEquals(Deno.readTextFileSync(`${world.folder}/decayed`), "decayed");
});

Deno.test("a whole bucket is written out as it last was", async () => {
  await using world = await openWorld(["kept", "moved", "removed"]);
  const { folder } = world;
  await Deno.remove(`${folder}/removed`);
  await Deno.rename(`${folder}/moved`, `${folder}/arrived`);
  await world.server.must("GET", "/photos");
  await world.settle();
  for (const [index, from] of world.copies.entries()) {
    const to = `${folder}-${index}`;
    const output = await world.zs3(`restore photos --from=${from} --to=${to}`);
    assertMatch(output, /photos\/removed: it was deleted or renamed[^]*: no problems/);
    assertEquals(readdirSync(to).sort(), ["arrived", "kept"]);
    await world.zs3(`restore photos/removed --from=${from} --to=${to}`);
    assertEquals(Deno.readTextFileSync(`${to}/removed`), "removed");
  }
});
