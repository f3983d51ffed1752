// Tags: slow

import { assertEquals } from "@std/assert";
import { startZs3 } from "../../support/copies/remote_targets.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { restoreAll, startSource } from "../../support/copies/whole_server.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

Deno.test("a deleted encrypted version is kept when an earlier one becomes current", async () => {
  await using temp = await TempDir.make();
  await using target = await startZs3({ buckets: ["copy"] });
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets: ["bkt"] });
  await server.must("PUT", "/bkt?versioning", VERSIONING);
  await server.must("PUT", "/bkt/k", "first");
  const put = await server.must("PUT", "/bkt/k", "secret", {
    "x-amz-server-side-encryption": "AES256",
  });
  const version = `/bkt/k?versionId=${put.headers.get("x-amz-version-id")}`;
  await server.replication(target, "add", "--all", `--to=${target.url}/copy`);
  await server.settle();
  const before = new Date();
  await until(() => Date.now() > before.getTime(), "the clock");
  await server.must("DELETE", version);
  await server.settle();

  const dataDir = `${temp.path}/restored`;
  const { code, output } = await restoreAll(target, [
    ...[`--from=${target.url}/copy`, `--data-dir=${dataDir}`, `--at=${before.toISOString()}`],
    "--detached",
  ]);
  assertEquals(code, 0, output);
  await using restored = await startSource({ dataDir });
  const { text, headers } = await restored.must("GET", version);
  assertEquals([text, headers.get("x-amz-server-side-encryption")], ["secret", "AES256"]);

  const order = JSON.stringify({ bucket: "bkt", path: "k", atMs: before.getTime() });
  await server.must("POST", "/_zs3/restore", order, { "x-zs3-command": "1" });
  assertEquals((await server.must("GET", "/bkt/k")).text, "secret");
});
