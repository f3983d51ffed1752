/** Tests the automatic import's refusals. tests/clients/minio_volume.test.ts uses a real MinIO. */

import { assertEquals, assertRejects } from "@std/assert";
import { silentLog } from "../../../../src/base/log.ts";
import { StartError } from "../../../../src/base/start_error.ts";
import { openVolume } from "../../../../src/cli/open_volume.ts";
import { loadConfig } from "../../../../src/server/config/load.ts";
import { exists } from "../../../../src/server/deployments/data_dir.ts";
import { TempDir } from "../../../support/temp_dir.ts";
import { writeFiles } from "./support.ts";

/** Writes a volume in the "fs" format with one object. */
function writeVolume(root: string): Promise<void> {
  return writeFiles(root, {
    ".minio.sys/format.json": btoa('{"format":"fs"}'),
    "bkt/a": btoa("a"),
  });
}

async function open(volume: string, environment = {}) {
  const { config } = await loadConfig(["minio", "server", "--port=0", volume], environment);
  return await openVolume(config, silentLog);
}

Deno.test("nothing is copied if the volume is too small", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  const parts = [{ number: 1, size: 9e15 }];
  const meta = btoa(JSON.stringify({ meta: { etag: "0-1" }, parts }));
  await writeFiles(temp.path, { ".minio.sys/buckets/bkt/a/fs.json": meta });
  await assertRejects(() => open(temp.path), StartError, "needs 9.0 PB, but only");
  assertEquals(await exists(`${temp.path}/.zs3-data/bkt`), false);
});

Deno.test("an incomplete import is served only on request, and is then never repeated", async () => {
  await using temp = await TempDir.make();
  await writeVolume(temp.path);
  await Deno.mkdir(`${temp.path}/Not_A_Bucket`);
  await assertRejects(() => open(temp.path), StartError, "has 1 problem (the first: Not_A_Bucket");
  const { dataDir } = await open(temp.path, { ZS3_ACCEPT_INCOMPLETE_IMPORT: "true" });
  assertEquals(await Deno.readTextFile(`${dataDir}/bkt/a`), "a");

  // A second import would undo this change, even if the record of the first one has been lost.
  await Deno.rename(`${dataDir}/bkt/a`, `${dataDir}/bkt/b`);
  await open(temp.path);
  await Deno.remove(`${dataDir}/.minio-import`);
  await open(temp.path);
  assertEquals([...Deno.readDirSync(`${dataDir}/bkt`)].map(({ name }) => name), ["b"]);
});

Deno.test("a volume whose format cannot be read is not served as an empty one", async () => {
  await using temp = await TempDir.make();
  await writeFiles(temp.path, { ".minio.sys/format.json": btoa("damaged") });
  for (const _attempt of [1, 2]) {
    await assertRejects(() => open(temp.path), StartError, "format.json is missing, damaged");
  }
});
