// Tags: slow

import { assertEquals, assertMatch } from "@std/assert";
import { createRemoteBucket, startZs3 } from "../../support/copies/remote_targets.ts";
import { restoreAll, startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("a restore leaves out a bucket whose name another bucket with objects has", async () => {
  await using target = await startZs3();
  await using temp = await TempDir.make();
  await createRemoteBucket(target, "copy");
  for (const name of ["source", "other"]) {
    await using server = await startSource({ dataDir: `${temp.path}/${name}`, buckets: ["docs"] });
    await server.must("PUT", "/docs/a", name);
    if (name === "other") break;
    await server.replication(target, "add", "--all", `--to=${target.url}/copy`);
    await server.settle();
  }
  const flags = [`--from=${target.url}/copy`, `--data-dir=${temp.path}/other`];
  const { code, output } = await restoreAll(target, flags);
  assertMatch(output, /another bucket has this name here/);
  assertEquals([code, Deno.readTextFileSync(`${temp.path}/other/docs/a`)], [1, "other"]);
});
