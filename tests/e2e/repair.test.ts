/** Repairs of damaged objects from peers and from replication targets, on all three deployments. */

import { assertEquals, assertMatch } from "@std/assert";
import { openDatabase } from "../../src/base/disk/database.ts";
import { blake3Hex } from "../../src/base/hashes/blake3.ts";
import { patternBytes } from "../support/bytes.ts";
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
  assertEquals((await second.send("GET", "/bkt/lost")).status, 503);

  // An upload of the same bytes brings the block back.
  await second.put("/bkt/other", lost);
  await second.untilDamaged();
  assertEquals((await first.send("GET", "/bkt/lost")).bytes, lost);
});
