/** Tests that the table of state files agrees with what servers, mirrors and backups create. */

import { assertArrayIncludes, assertEquals, assertThrows } from "@std/assert";
import { readdirSync } from "node:fs";
import { STATE_ROWS } from "../../src/base/disk/state_names.ts";
import { withSlashes } from "../../src/base/disk/system_paths.ts";
import { startSource } from "../support/copies/whole_server.ts";
import { assertKnownNames, findStateName, listIndex } from "../support/disks/index_names.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const SOURCE = new URL("../../src/", import.meta.url);

const namesIn = (dir: string) => listIndex(dir).map(findStateName);

Deno.test("the table has every name of a server and its mirror, and says what a backup has", async () => {
  await using temp = await TempDir.make();
  const [dataDir, mirror, backup, photos, music] = ["data", "mirror", "backup", "photos", "music"]
    .map((name) => `${temp.path}/${name}`);
  for (const folder of [photos, music]) {
    Deno.mkdirSync(folder);
    Deno.writeTextFileSync(`${folder}/old`, "old");
  }
  {
    await using server = await startSource({
      dataDir,
      buckets: [`photos:dir=${photos}`, `music:dir=${music}:readonly`, "builds:size=9M:evict"],
      flags: [`--replicate=*=${mirror}`],
    });
    await server.must("PUT", "/photos/large", new Uint8Array(200_000));
    await server.must("PUT", "/builds/a", "a", { "x-amz-server-side-encryption": "AES256" });
    await server.must("PUT", "/deleted");
    await server.settle();
    await server.must("DELETE", "/deleted");
    await server.settle();
    const { code, output } = await runInProcess([
      "backup",
      `--data-dir=${dataDir}`,
      `--to=${backup}`,
    ]);
    assertEquals(code, 0, output);
    [dataDir, mirror].forEach(assertKnownNames);
  }
  [dataDir, mirror, backup].forEach(assertKnownNames);
  assertArrayIncludes(namesIn(dataDir), [
    ...["catalog.db", "marked-BUCKET/identity", "seen-BUCKET", "reads/BUCKET@uses.db"],
    ...["mirror-ID.json", "key-fingerprints"],
  ]);
  assertArrayIncludes(namesIn(mirror), ["mirror.json", "complete-BUCKET.json"]);
  const listed = Object.keys(STATE_ROWS).filter((name) => STATE_ROWS[name].isInBackup);
  assertEquals([...namesIn(backup), "cluster.db"].sort(), listed.sort());

  Deno.writeTextFileSync(`${dataDir}/.index/reads/builds@new.json`, "");
  assertThrows(() => assertKnownNames(dataDir), Error, "reads/builds@new.json");
});

Deno.test("the table has every name of a peer", async () => {
  await using temp = await TempDir.make();
  const dataDir = `${temp.path}/data`;
  {
    const flags = ["--distributed", "--discovery=off"];
    await using server = await startSource({ dataDir, flags });
    await until(async () => (await server.send("PUT", "/bucket")).status === 200, "the cluster");
    await server.must("PUT", "/bucket/large", new Uint8Array(200_000));
    assertKnownNames(dataDir);
  }
  assertKnownNames(dataDir);
  assertArrayIncludes(namesIn(dataDir), ["cluster.db", "blocks.db", "upkeep.db"]);
});

Deno.test("only the table joins a name to the folder .index", () => {
  const builders = readdirSync(SOURCE, { recursive: true, encoding: "utf8" }).map(withSlashes)
    .filter((file) => file.endsWith(".ts"))
    .filter((file) =>
      /[}"]\/\.index\/|"\.index\/\S*"/.test(Deno.readTextFileSync(new URL(file, SOURCE)))
    );
  assertEquals(builders, ["base/disk/state_names.ts"], "use statePath or stateFile");
});
