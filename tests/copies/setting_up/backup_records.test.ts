// Tags: slow

/** Tests what the databases of a backup contain. */

import { assert, assertEquals } from "@std/assert";
import { globSync, readFileSync } from "node:fs";
import { diskFiles } from "../../../src/base/disk/files.ts";
import { MiB } from "../../../src/base/limits.ts";
import { SumStore } from "../../../src/standalone/files/sums/sum_store.ts";
import { SumTable } from "../../../src/standalone/files/sums/sum_table.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";

async function backUp(root: string): Promise<void> {
  const run = await runInProcess(["backup", `--data-dir=${root}/data`, `--to=${root}/backup`]);
  assertEquals(run.code, 0, run.output);
}

for (
  const [name, flags, repeats] of [
    ["a server", [], 2500],
    ["a node", ["--distributed", "--discovery=off"], 100],
  ] as const
) {
  Deno.test(`the first backup of ${name} has no bytes of deleted objects`, async () => {
    await using temp = await TempDir.make();
    const dataDir = `${temp.path}/data`;
    await using server = await startSource({ dataDir, buckets: ["photos"], flags });
    const keys = [..."0123456789"];
    for (const key of keys) {
      await server.must("PUT", `/photos/${key}`, "confidential".repeat(repeats));
    }
    for (const key of keys) await server.must("DELETE", `/photos/${key}`);
    await backUp(temp.path);
    const databases = globSync(`${temp.path}/backup/.index/*.db*`);
    assert(databases.length > 0);
    assertEquals(databases.filter((path) => readFileSync(path).includes("confidential")), []);
  });
}

Deno.test("every backup has the sums that verify a range", async () => {
  await using temp = await TempDir.make();
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["photos"] });
  const size = 3 * MiB;
  const { headers } = await server.must("PUT", "/photos/film", new Uint8Array(size).fill(1));
  const content = { hash: JSON.parse(headers.get("etag")), size };
  for (const _night of [1, 2]) {
    await backUp(temp.path);
    assertEquals(globSync(`${temp.path}/backup/.index/*.db-*`), []);
    using sums = new SumStore({ table: new SumTable(`${temp.path}/backup`, diskFiles) });
    assertEquals([sums.find(content, 0)?.start, sums.find(content, size - 1)?.end], [0, size]);
  }
});
