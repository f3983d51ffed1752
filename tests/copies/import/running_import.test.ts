// Tags: slow

/** Moves a server into a cluster while clients change its objects. */

import { assertEquals, assertMatch, assertRejects } from "@std/assert";
import { runInProcess } from "../../support/programs/run_in_process.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { startSource } from "../../support/copies/whole_server.ts";

const BUCKETS = ["plain", "versioned"];
const KEYS = Array.from({ length: 15 }, (_, index) => `key-${index}`);
const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

async function describe({ must, send }) {
  const found = [];
  for (const bucket of BUCKETS) {
    found.push((await must("GET", `/${bucket}?versions`)).text);
    for (const key of KEYS) {
      const { status, headers, text } = await send("GET", `/${bucket}/${key}`);
      found.push([key, headers.get("x-amz-meta-turn"), status === 200 ? text.trim() : status]);
    }
  }
  return found;
}

Deno.test("a running server is imported, and the last pass copies what has changed", async () => {
  await using temp = await TempDir.make();
  const from = `${temp.path}/server`;
  const dataDir = `${temp.path}/node`;
  const run = async (...flags: string[]) => {
    const words = ["import", `--from=${from}`, `--data-dir=${dataDir}`, ...flags];
    const { code, output } = await runInProcess(words);
    assertEquals(code, 0, output);
    return output;
  };
  await using server = await startSource({ dataDir: from, buckets: BUCKETS });
  await server.must("PUT", "/versioned?versioning", VERSIONING);
  await server.must("PUT", "/plain/unchanged", "content");
  for (const path of ["/gone", "/gone/key"]) await server.must("PUT", path);
  const { text } = await server.must("POST", "/plain/open?uploads");
  let turn = 0;
  const change = async () => {
    const path = `/${BUCKETS[++turn % 2]}/${KEYS[turn % KEYS.length]}`;
    const body = `${turn}`.padEnd(turn % 11 === 0 ? 70_000 : 10);
    if (turn % 7 === 0) await server.must("DELETE", path);
    else await server.must("PUT", path, body, { "x-amz-meta-turn": `${turn}` });
  };
  while (turn < 60) await change();
  let isRunning = true;
  const first = run().finally(() => isRunning = false);
  while (isRunning && turn < 600) await change();
  assertMatch(
    await first,
    /^plain\/open: .* upload is not copied\neach replica .* free\n.*this command with --delete/s,
  );
  await server.must("DELETE", `/plain/open?uploadId=${/<UploadId>(.*?)</.exec(text)?.[1]}`);
  const start = () => startSource({ dataDir, flags: ["--distributed", "--discovery=off"] });
  await assertRejects(start, Error, "has not finished");
  const onward = ["import", `--from=${dataDir}`, `--data-dir=${temp.path}/other`];
  await assertRejects(() => runInProcess(onward), Error, "has not finished");

  for (const _ of KEYS) await change();
  for (const path of ["/gone/key", "/gone"]) await server.must("DELETE", path);
  const expected = await describe(server);
  await server.close();
  await assertRejects(() => run(), Error, "the last pass needs --delete");
  assertMatch(await run("--delete"), /already present.*: no problems/);
  await using node = await start();
  assertEquals(await describe(node), expected);
  assertEquals((await node.send("HEAD", "/gone")).status, 404);
});
