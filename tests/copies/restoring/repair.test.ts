// Tags: slow

/** Repairs of damaged objects from peers and from replication targets, on all three deployments. */

import { assertArrayIncludes, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { LocalPostgres } from "../../../scripts/local_postgres.ts";
import { openDatabase } from "../../../src/base/disk/database.ts";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { silentLog } from "../../../src/base/log.ts";
import { MAINTENANCE } from "../../../src/cli/maintenance.ts";
import type { ScrubStatus } from "../../../src/jobs/maintenance/integrity.ts";
import { parseConfig } from "../../../src/server/config/config.ts";
import { ADOPTED_HASH_BYTES_MAX } from "../../../src/standalone/objects/file_reconciler.ts";
import { md5, patternBytes } from "../../support/bytes.ts";
import { hasPostgres, sql } from "../../support/cluster/postgres.ts";
import { ScrubbedServer } from "../../support/programs/scrubbed_server.ts";
import { TempDir } from "../../support/temp_dir.ts";
import { until } from "../../support/until.ts";
import { PART_BYTES_MIN } from "../../support/clients/uploads.ts";
import { findBytes } from "../../support/disks/read_file.ts";

const SMALL = patternBytes(1000);
const LARGE = patternBytes(300_000);
const NODE = ["--distributed", "--discovery=off"];
const DAMAGE_ROWS = `UPDATE objects SET inline = set_byte(inline, 10, get_byte(inline, 10) # 255)
  WHERE size = ${SMALL.length}`;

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

function damageRecords(node: ScrubbedServer): void {
  queryRecords(node, "UPDATE bodies SET inline = ? WHERE inline = ?", flipped(SMALL), SMALL);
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
  await second.restart(() => damageRecords(second));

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

Deno.test("a peer with a damaged record passes the damage on to no other node", async () => {
  await using dir = await TempDir.make();
  await using first = await ScrubbedServer.start(`${dir.path}/a`, ...NODE);
  const bootstrap = `--bootstrap=${new URL(first.url).host}`;
  await using second = await ScrubbedServer.start(`${dir.path}/b`, ...NODE, bootstrap);
  const count = (node: ScrubbedServer, bytes: Uint8Array) =>
    queryRecords(node, "SELECT 1 FROM bodies WHERE inline = ?", bytes).length;
  await first.enableVersioning();
  const old = await first.put("/bkt/small", SMALL);
  await until(() => count(first, SMALL) > 0 && count(second, SMALL) > 0, "both records");
  await second.restart(() => damageRecords(second));
  // The overwrite copies the previous version from this node's record into a history record.
  await second.put("/bkt/small", "new");
  assertEquals((await first.send("GET", `/bkt/small?versionId=${old}`)).bytes, SMALL);
  assertEquals(count(first, flipped(SMALL)), 0);
});

Deno.test("with PostgreSQL, the scrub repairs blocks from another node and names other damage", async () => {
  if (!hasPostgres()) return;
  await using postgres = await LocalPostgres.startTemporary(false);
  const index = postgres.url();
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
  await sql(index, DAMAGE_ROWS);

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

/** Starts a target, and returns it with the flag that replicates `bkt` to it. */
async function startTarget(dir: TempDir): Promise<[ScrubbedServer, string]> {
  // Like many other servers, the target returns damaged bytes.
  const target = await ScrubbedServer.start(`${dir.path}/target`, "--verify-reads=false");
  const url = target.url.replace("//", "//minioadmin:minioadmin@");
  return [target, `--replicate=bkt=${url}/bkt`];
}

async function untilCopied(target: ScrubbedServer, ...keys: string[]): Promise<void> {
  for (const key of keys) {
    await until(async () => (await target.send("HEAD", `/bkt/${key}`)).status === 200, key);
  }
}

async function untilRepaired(server: ScrubbedServer, count: number): Promise<void> {
  let scrub: ScrubStatus | undefined;
  await until(
    async () => (scrub = (await server.status()).scrub).repairedCount === count,
    () => `${count} repairs in ${JSON.stringify(scrub)}`,
  );
}

/** Returns the response headers that describe an object. */
async function describe(server: ScrubbedServer, key: string) {
  const { headers } = await server.send("HEAD", `/bkt/${key}`);
  return [...headers].filter(([name]) => !/^(date|x-amz-(id|request|replication)-.*)$/.test(name));
}

Deno.test("a single server repairs from a target whose copy has the recorded hash", async () => {
  await using dir = await TempDir.make();
  const [started, flag] = await startTarget(dir);
  await using target = started;
  await using server = await ScrubbedServer.start(`${dir.path}/source`, flag);
  await server.enableVersioning();
  const encrypted = { "x-amz-server-side-encryption": "AES256" };
  const multipart = patternBytes(PART_BYTES_MIN + 1000);
  const parts = [multipart.slice(0, PART_BYTES_MIN), multipart.slice(PART_BYTES_MIN)];
  await server.put("/bkt/small", SMALL, { "x-amz-meta-a": "b", "x-amz-tagging": "c=d" });
  await server.put("/bkt/secret", LARGE, encrypted);
  await server.putInParts("/bkt/parts", parts);
  await server.putInParts("/bkt/secret-parts", parts, encrypted);
  await server.put("/bkt/both", LARGE);
  const bodies = { small: SMALL, secret: LARGE, parts: multipart, "secret-parts": multipart };
  const keys = Object.keys(bodies);
  await untilCopied(target, ...keys, "both");
  const before = await Promise.all(keys.map((key) => describe(server, key)));
  await target.flip("bkt/both", 20);
  await server.restart(async () => {
    for (const key of [...keys, "both"]) await server.flip(`bkt/${key}`);
  });

  await server.scrub();
  await untilRepaired(server, keys.length);
  await server.restart();
  for (const [key, body] of Object.entries(bodies)) {
    assertEquals(md5((await server.send("GET", `/bkt/${key}`)).bytes), md5(body), key);
  }
  assertEquals(await Promise.all(keys.map((key) => describe(server, key))), before);
  assertEquals((await server.send("GET", "/bkt?versions")).text.split("<Version>").length - 1, 5);
  const aside = listAside(server, "bkt").map(md5);
  assertEquals(aside.length, keys.length);
  assertArrayIncludes(aside, [md5(flipped(SMALL)), md5(flipped(multipart))]);

  // A copy that is damaged too is not used.
  const problems = async () => (await server.status()).problems.join("\n");
  await until(
    async () => /bkt\/both.*not have the recorded hash\)/.test(await problems()),
    "the reason",
  );
  assertEquals((await server.send("GET", "/bkt/both")).status, 500);
  await target.flip("bkt/both", 20);
  await server.scrub();
  await server.untilDamaged();
  assertEquals((await server.send("GET", "/bkt/both")).bytes, LARGE);

  // An intact body in the cache must not pass for an intact file.
  await server.restart(undefined, [flag, "--threads=1"]);
  assertEquals((await server.send("GET", "/bkt/small")).bytes, SMALL);
  await server.flip("bkt/small");
  await server.scrub();
  await untilRepaired(server, 1);
  assertEquals(Deno.readFileSync(`${server.dataDir}/bkt/small`), SMALL);
});

Deno.test("a shorter copy repairs a log, unless the later appends are damaged", async () => {
  await using dir = await TempDir.make();
  const [started, flag] = await startTarget(dir);
  await using target = started;
  await using server = await ScrubbedServer.start(`${dir.path}/source`, flag);
  const keys = ["head", "tail"];
  const append = (key: string, offset: number, body) =>
    server.put(`/bkt/${key}`, body, { "x-amz-write-offset-bytes": `${offset}` });
  for (const key of keys) await append(key, 0, LARGE);
  await untilCopied(target, ...keys);
  await target.restart(async () => {
    for (const key of keys) await append(key, LARGE.length, SMALL);
    await server.restart(async () => {
      await server.flip("bkt/head");
      await server.flip("bkt/tail", LARGE.length + 10);
    });
  });

  await server.scrub();
  // The copier finds the damage too, so a scrub that has read the old file can cause a second repair.
  await server.untilDamaged("tail");
  await append("head", LARGE.length + SMALL.length, SMALL);
  const { bytes } = await server.send("GET", "/bkt/head");
  assertEquals(md5(bytes), md5(new Uint8Array([...LARGE, ...SMALL, ...SMALL])));
  const problems = async () => (await server.status()).problems.join("\n");
  await until(
    async () => /bkt\/tail.*not have the recorded hash\)/.test(await problems()),
    "the reason",
  );
  assertEquals((await server.send("GET", "/bkt/tail")).status, 500);
});

Deno.test("damage that only replication has read is not copied, and becomes known", async () => {
  await using dir = await TempDir.make();
  const [started, flag] = await startTarget(dir);
  await using target = started;
  await using server = await ScrubbedServer.start(`${dir.path}/source`);
  const bodies = { small: SMALL, large: LARGE, streamed: patternBytes(2_000_000) };
  for (const [key, body] of Object.entries(bodies)) await server.put(`/bkt/${key}`, body);
  await server.restart(async () => {
    for (const key of Object.keys(bodies)) await server.flip(`bkt/${key}`);
  }, [flag]);
  await server.untilDamaged(...Object.keys(bodies));
  assertEquals((await target.send("GET", "/bkt?list-type=2")).text.includes("<Key>"), false);
});

for (const kind of ["peers", "PostgreSQL"]) {
  Deno.test(`a cluster with ${kind} repairs from a target when no replica is left`, async () => {
    if (kind === "PostgreSQL" && !hasPostgres()) return;
    await using postgres = kind === "peers" ? undefined : await LocalPostgres.startTemporary(false);
    await using dir = await TempDir.make();
    const [started, flag] = await startTarget(dir);
    await using target = started;
    const flags = [...NODE, flag, ...(postgres ? [`--index=${postgres.url()}`] : [])];
    await using node = await ScrubbedServer.start(`${dir.path}/node`, ...flags);
    await node.enableVersioning();
    await node.put("/bkt/small", SMALL);
    await node.put("/bkt/large", LARGE);
    await untilCopied(target, "small", "large");
    const before = [await describe(node, "small"), await describe(node, "large")];
    await node.flip(blockPath(LARGE));
    if (postgres === undefined) await node.restart(() => damageRecords(node));
    else await sql(postgres.url(), DAMAGE_ROWS);

    // Reads find the damage, without a scrub.
    assertEquals((await node.send("GET", "/bkt/small")).status, 500);
    assertEquals((await node.send("GET", "/bkt/large")).status, 503);
    await untilRepaired(node, 2);
    assertEquals((await node.send("GET", "/bkt/small")).bytes, SMALL);
    assertEquals((await node.send("GET", "/bkt/large")).bytes, LARGE);
    assertEquals([await describe(node, "small"), await describe(node, "large")], before);
    assertEquals([listAside(node), listAside(node, "bkt")], [[flipped(LARGE)], [flipped(SMALL)]]);
  });
}

Deno.test("a large file that was added by hand is hashed, verified and repaired", async () => {
  await using dir = await TempDir.make();
  const [started, flag] = await startTarget(dir);
  await using target = started;
  const flags = [flag, "--scrub-rate=1000"];
  await using server = await ScrubbedServer.start(`${dir.path}/source`, ...flags);
  const video = new Uint8Array(ADOPTED_HASH_BYTES_MAX + 1).fill(7);
  await server.put("/bkt/small", SMALL);
  await until(
    () => Deno.stat(`${server.dataDir}/bkt/small`).then(() => true, () => false),
    "small",
  );
  const check = async () => {
    let text = "";
    const config = parseConfig(["check", `--data-dir=${server.dataDir}`], {});
    await MAINTENANCE.check(config, silentLog, (line) => void (text += `${line}\n`));
    return text;
  };
  // A running server could hash the file before the first check.
  await server.restart(async () => {
    await Deno.writeFile(`${server.dataDir}/bkt/video`, video);
    assertMatch(await check(), /^bkt\/video: not verified: .*\n.* not everything was verified/);
    await Deno.rename(`${server.dataDir}/bkt/video`, `${dir.path}/video`);
  });
  await Deno.rename(`${dir.path}/video`, `${server.dataDir}/bkt/video`);
  const before = await describe(server, "video");
  await until(async () => /: no problems/.test(await check()), "the hash of the file");
  await untilCopied(target, "video");
  assertEquals(await describe(server, "video"), before);

  await server.flip("bkt/video");
  assertEquals((await server.send("GET", "/bkt/video")).status, 500);
  await untilRepaired(server, 1);
  await server.flip("bkt/video");
  assertEquals((await server.scrub())?.account?.failed, 1);
  await untilRepaired(server, 2);
  assertEquals(md5(Deno.readFileSync(`${server.dataDir}/bkt/video`)), md5(video));
  assertEquals(await describe(server, "video"), before);
});

Deno.test("the backup of a peer names damaged and missing blocks, and reuses none of them", async () => {
  await using dir = await TempDir.make();
  await using node = await ScrubbedServer.start(`${dir.path}/a`, ...NODE);
  const other = patternBytes(LARGE.length, 2);
  for (const [key, body] of Object.entries({ SMALL, LARGE, other })) {
    await node.put(`/bkt/${key}`, body);
  }
  const backUp = async () => {
    let text = "";
    const words = ["backup", `--data-dir=${node.dataDir}`, `--to=${dir.path}/backup`, "--json"];
    const code = await MAINTENANCE.backup(
      parseConfig(words, {}),
      silentLog,
      (line) => void (text = line),
    );
    return [code, JSON.parse(text).account.items.map(({ outcome, subject }) => [outcome, subject])];
  };
  await node.restart(async () => {
    await node.flip(blockPath(LARGE));
    await Deno.remove(`${node.dataDir}/${blockPath(other)}`);
    assertEquals(await backUp(), [1, [["leftOut", `block ${blake3Hex(other)}`], [
      "failed",
      `block ${blake3Hex(LARGE)}`,
    ]]]);
    await Deno.remove(`${node.dataDir}/${blockPath(LARGE)}`);
    for (const body of [LARGE, other]) {
      await Deno.writeFile(`${node.dataDir}/${blockPath(body)}`, body);
    }
    assertEquals(await backUp(), [0, []]);
  });
});

Deno.test("a download that finds damaged ciphertext in a large object starts its repair", async () => {
  await using dir = await TempDir.make();
  const mirror = `${dir.path}/mirror`;
  await using server = await ScrubbedServer.start(`${dir.path}/data`, `--replicate=*=${mirror}`);
  const reads = Object.entries({ whole: {}, range: { range: "bytes=0-9" } });
  for (const [key, headers] of reads) {
    await server.put(`/bkt/${key}`, LARGE, { "x-amz-server-side-encryption": "AES256" });
    await until(() => existsSync(`${mirror}/bkt/${key}`), "the copy");
    await server.flip(`bkt/${key}`, 100);
    const reply = await server.send("GET", `/bkt/${key}`, { headers }).catch(() => undefined);
    assertEquals(reply?.status ?? 500, 500);
  }
  for (const [key] of reads) {
    const intact = Deno.readFileSync(`${mirror}/bkt/${key}`).toHex();
    const isRepaired = () => findBytes(`${server.dataDir}/bkt/${key}`)?.toHex() === intact;
    await until(isRepaired, `the repair of ${key}`);
    assertEquals(md5((await server.send("GET", `/bkt/${key}`)).bytes), md5(LARGE));
  }
});
