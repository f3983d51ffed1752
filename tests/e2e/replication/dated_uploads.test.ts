/** Tests that the copies date an upload by its arrival, although it keeps the date of its file. */

import { assertEquals } from "@std/assert";
import { bothCopies, openPasts, readPast, settleCopies } from "../../support/copies/past_copies.ts";
import { createRemoteBucket, startZs3 } from "../../support/copies/remote_targets.ts";
import { startSource } from "../../support/copies/whole_server.ts";
import { TempDir } from "../../support/temp_dir.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const NAMES = ["plain", "versioned"];
const DATED = { "x-zs3-file-time": "1563099630" };

Deno.test("an old photo is absent from the past before its upload", async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3();
  await createRemoteBucket(target, "copy");
  for (const name of NAMES) await Deno.mkdir(`${temp.path}/${name}`);
  const mirror = `${temp.path}/mirror`;
  const moments: [atMs: number, contents: object][] = [];
  {
    await using server = await startSource({
      dataDir: `${temp.path}/data`,
      buckets: NAMES.map((name) => `${name}:dir=${temp.path}/${name}`),
      flags: [`--replicate=${bothCopies(target, mirror)}`],
    });
    await server.must("PUT", "/versioned?versioning", VERSIONING);
    moments.push([await settleCopies(server), {}]);
    for (const photo of ["first", "other", undefined, "again"]) {
      for (const name of NAMES) {
        await server.must(photo ? "PUT" : "DELETE", `/${name}/photo`, photo, DATED);
      }
      moments.push([await settleCopies(server), photo ? { photo } : {}]);
    }
  }
  for (const name of NAMES) {
    for await (const past of openPasts(target, mirror, name)) {
      const found = await Array.fromAsync(moments, ([atMs]) => readPast(past, "", atMs));
      assertEquals(found, moments.map(([, contents]) => contents), name);
    }
  }
});
