/** Tests damaged cache entries in a served folder, in a replicated bucket and in a cluster. */

import { existsSync, readdirSync } from "node:fs";
import { assert, assertEquals } from "@std/assert";
import { md5, patternBytes } from "../../support/bytes.ts";
import { flipByte } from "../../support/disks/flip_byte.ts";
import { ScrubbedServer } from "../../support/programs/scrubbed_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { untilCopied } from "../../support/copies/until_copied.ts";

const CACHE = "--buckets=bkt:size=100M:evict";
const ENTRIES = Object.entries({ small: patternBytes(1000), large: patternBytes(300_000) });

Deno.test("a read never deletes a changed file from a cache in a served folder", async () => {
  await using dir = await TempDir.make();
  const folder = `${dir.path}/folder`;
  await Deno.mkdir(folder);
  await using server = await ScrubbedServer.start(`${dir.path}/data`, `${CACHE}:dir=${folder}`);
  for (const [key, body] of ENTRIES) await server.put(`/bkt/${key}`, body);
  await server.restart(() => Promise.all(ENTRIES.map(([key]) => flipByte(`${folder}/${key}`, 10))));
  const hashFiles = () => ENTRIES.map(([key]) => md5(Deno.readFileSync(`${folder}/${key}`)));
  const edited = hashFiles();
  // The first read finds the difference, and the second finds it on record.
  for (const [key] of [...ENTRIES, ...ENTRIES]) {
    assertEquals((await server.send("GET", `/bkt/${key}`)).status, 404, key);
  }
  await server.restart();
  assertEquals(hashFiles(), edited);
  await server.untilDamaged("small", "large");
});

Deno.test("a damaged entry of a replicated cache is a miss until it is repaired", async () => {
  await using dir = await TempDir.make();
  await using target = await ScrubbedServer.start(`${dir.path}/target`);
  const flag = `--replicate=bkt=${target.url.replace("//", "//minioadmin:minioadmin@")}/bkt`;
  await using server = await ScrubbedServer.start(`${dir.path}/data`, CACHE, flag);
  for (const [key, body] of ENTRIES) await server.put(`/bkt/${key}`, body);
  await until(() => ENTRIES.every(([key]) => existsSync(`${target.dataDir}/bkt/${key}`)), "copies");
  // A key that is still queued would be read, and so repaired, before the first request.
  await untilCopied(server.url);
  await server.restart(() => Promise.all(ENTRIES.map(([key]) => server.flip(`bkt/${key}`))));
  for (const [key] of ENTRIES) assertEquals((await server.send("GET", `/bkt/${key}`)).status, 404);
  await server.untilDamaged();
  for (const [key, body] of ENTRIES) {
    for (const each of [server, target]) {
      assertEquals(md5((await each.send("GET", `/bkt/${key}`)).bytes), md5(body), key);
    }
  }
});

for (const [blocks, size] of [["one block", 300_000], ["several blocks", 5_000_000]] as const) {
  Deno.test(`in a cluster, an entry of ${blocks} without an intact replica is a miss`, async () => {
    await using dir = await TempDir.make();
    await using node = await ScrubbedServer.start(
      dir.path,
      CACHE,
      "--distributed",
      "--discovery=off",
    );
    const body = patternBytes(size);
    await node.put("/bkt/a", body);
    const block = readdirSync(`${dir.path}/.cas`, { recursive: true, encoding: "utf8" })
      .find((path) => path.endsWith(".blob"));
    assert(block !== undefined);
    await node.flip(`.cas/${block}`);
    assertEquals((await node.send("GET", "/bkt/a")).status, 404);
    await until(async () => (await node.send("HEAD", "/bkt/a")).status === 404, "the drop");
    await node.put("/bkt/a", body, { "if-none-match": "*" });
    assertEquals(md5((await node.send("GET", "/bkt/a")).bytes), md5(body));
  });
}
