/** Repairs of damaged objects from peers and from replication targets, on all three deployments. */

import { assertEquals, assertMatch } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { blake3Hex } from "../../src/base/hashes/blake3.ts";
import { patternBytes } from "../support/bytes.ts";
import { openTestDatabase, sql } from "../support/postgres.ts";
import { ScrubbedServer } from "../support/scrubbed_server.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const SMALL = patternBytes(1000);
const LARGE = patternBytes(300_000);
const NODE = ["--distributed", "--discovery=off"];

function blockPath(bytes: Uint8Array): string {
  const hash = blake3Hex(bytes);
  return `.cas/${hash.slice(0, 2)}/${hash}.blob`;
}

function listAside({ dataDir }: ScrubbedServer, folder = ""): Uint8Array[] {
  const path = `${dataDir}/.damaged/${folder}`;
  return [...Deno.readDirSync(path)].filter(({ isFile }) => isFile)
    .map(({ name }) => Deno.readFileSync(`${path}/${name}`));
}

function flipped(bytes: Uint8Array): Uint8Array {
  return bytes.with(10, (bytes[10] ?? 0) ^ 0xff);
}

/** Runs a statement on the records of a peer. */
function queryRecords({ dataDir }: ScrubbedServer, text: string, ...values: Uint8Array[]) {
  const database = openDatabase(`${dataDir}/.index/cluster.db`);
  try {
    return database.prepare(text).all(...values);
  } finally {
    database.close();
  }
}

Deno.test("a peer's scrub repairs blocks and records from another node, and names what is lost", async () => {
  await using dir = await TempDir.make();
  await using first = await ScrubbedServer.start(`${dir.path}/a`, ...NODE);
  const bootstrap = `--bootstrap=${new URL(first.url).host}`;
  await using second = await ScrubbedServer.start(`${dir.path}/b`, ...NODE, bootstrap);
  const lost = patternBytes(LARGE.length, 2);
  await first.enableVersioning();
  const old = await first.put("/bkt/small", SMALL);
  await first.put("/bkt/small", SMALL);
  await first.put("/bkt/large", LARGE);
  await first.put("/bkt/lost", lost);
  const countInline = (node: ScrubbedServer) =>
    queryRecords(node, "SELECT 1 FROM bodies WHERE inline = ?", SMALL).length;
  await until(() => countInline(first) === 2 && countInline(second) === 2, "all records");
  for (const node of [first, second]) await node.flip(blockPath(lost));
  await second.flip(blockPath(LARGE));
  await second.restart(() =>
    queryRecords(second, "UPDATE bodies SET inline = ? WHERE inline = ?", flipped(SMALL), SMALL)
  );

  assertEquals((await second.scrub())?.found, 4);
  await second.untilDamaged("lost");
  assertEquals(countInline(second), 2);
  assertEquals(Deno.readFileSync(`${second.dataDir}/${blockPath(LARGE)}`), LARGE);
  assertEquals((await second.send("GET", `/bkt/small?versionId=${old}`)).bytes, SMALL);
  assertEquals(listAside(second).length, 2);
  assertEquals(listAside(second, "bkt"), [flipped(SMALL), flipped(SMALL)]);
  assertMatch((await second.status()).problems.join("\n"), /^bkt\/lost .* is damaged: a block/m);
  assertMatch((await first.status()).problems.join("\n"), /has found damage in bkt\/lost /);
  assertEquals((await second.send("GET", "/bkt/lost")).status, 503);

  // An upload of the same bytes brings the block back.
  await second.put("/bkt/other", lost);
  await second.untilDamaged();
  assertEquals((await first.send("GET", "/bkt/lost")).bytes, lost);
});

Deno.test("with PostgreSQL, the scrub repairs blocks from another node and names other damage", async () => {
  const index = await openTestDatabase();
  if (index === undefined) return;
  await using dir = await TempDir.make();
  const flags = [...NODE, `--index=${index}`];
  await using first = await ScrubbedServer.start(`${dir.path}/a`, ...flags);
  await using second = await ScrubbedServer.start(`${dir.path}/b`, ...flags);
  await until(async () => (await first.status()).nodes?.length === 2, "both nodes");
  const lost = patternBytes(LARGE.length, 2);
  await first.put("/bkt/small", SMALL);
  await first.put("/bkt/large", LARGE);
  await first.put("/bkt/lost", lost);
  for (const node of [first, second]) await node.flip(blockPath(lost));
  await second.flip(blockPath(LARGE));
  await sql(
    index,
    "UPDATE objects SET inline = set_byte(inline, 10, get_byte(inline, 10) # 255) WHERE size = 1000",
  );

  await Promise.all([first.scrub(), second.scrub()]);
  for (const node of [first, second]) {
    const names = async () => (await node.status()).problems.join();
    await until(
      async () => /bkt\/small/.test(await names()) && /bkt\/lost/.test(await names()),
      "both names",
    );
    assertEquals((await node.send("GET", "/bkt/small")).status, 500);
    const headers = { "x-amz-copy-source": "/bkt/small" };
    assertEquals((await node.send("PUT", "/bkt/copy", { headers })).status, 500);
  }
  assertEquals(Deno.readFileSync(`${second.dataDir}/${blockPath(LARGE)}`), LARGE);
  assertEquals(listAside(second).length, 2);
});
