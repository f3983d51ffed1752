// Tags: slow

/** Tests that a file keeps its record for as long as it keeps its bytes. */

import { assert, assertEquals, assertNotEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { MiB } from "../../src/base/limits.ts";
import { WriteEvents } from "../../src/standalone/objects/write_events.ts";
import { md5, patternBytes } from "../support/bytes.ts";
import { flipByte } from "../support/disks/flip_byte.ts";
import { runInProcess } from "../support/programs/run_in_process.ts";
import { ScrubbedServer } from "../support/programs/scrubbed_server.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const HEADERS = { "content-type": "x/own", "x-amz-meta-by": "me", "x-amz-tagging": "a=b" };
const SHOWN = ["etag", "last-modified", "content-type", "x-amz-meta-by", "x-amz-version-id"];

async function recordOf(server: ScrubbedServer, key: string): Promise<unknown[]> {
  const { status, headers, bytes } = await server.send("GET", `/bkt/${key}`);
  assertEquals(status, 200, key);
  const tags = await server.send("GET", `/bkt/${key}?tagging`);
  return [md5(bytes), tags.text, ...SHOWN.map((name) => headers.get(name))];
}

function shift(path: string, ms: number): void {
  const time = new Date(Number(Deno.statSync(path).mtime) + ms);
  Deno.utimeSync(path, time, time);
}

Deno.test("new times change no record, on the server or in its mirror", async () => {
  await using temp = await TempDir.make();
  const data = `${temp.path}/data`;
  const mirror = `${temp.path}/mirror`;
  const keys = ["small", "large", "parts", "encrypted"];
  const read = (server: ScrubbedServer) => Promise.all(keys.map((key) => recordOf(server, key)));
  const shiftAll = (root: string, ms: number) =>
    keys.forEach((key) => shift(`${root}/bkt/${key}`, ms));
  let records: unknown;
  {
    await using server = await ScrubbedServer.start(data, `--replicate=*=${mirror}`);
    await server.enableVersioning();
    await server.put("/bkt/small", "small", HEADERS);
    await server.put("/bkt/large", patternBytes(200_000), HEADERS);
    await server.putInParts("/bkt/parts", [patternBytes(5 * MiB), patternBytes(9)], HEADERS);
    await server.put("/bkt/encrypted", "secret", {
      ...HEADERS,
      "x-amz-server-side-encryption": "AES256",
    });
    records = await read(server);
    const versions = (await server.send("GET", "/bkt?versions")).text;
    await server.restart(() => shiftAll(data, 3_600_000));
    assertEquals((await server.send("GET", "/bkt?versions")).text, versions);
    shiftAll(data, 12_345);
    assertEquals(await read(server), records);
    await until(() => keys.every((key) => existsSync(`${mirror}/bkt/${key}`)), "the copies");
    await until(async () => (await server.status()).problems.length === 0, "a current mirror");
  }
  shiftAll(mirror, -3_600_000);
  const restore = ["restore", "--all", `--from=${mirror}`, `--data-dir=${temp.path}/new`];
  const { code, output } = await runInProcess([...restore, "--yes"]);
  assertEquals(code, 0, output);
  await using failover = await ScrubbedServer.start(mirror);
  assertEquals(await read(failover), records);
});

Deno.test("a file that returns with a new time gets its record only for the same bytes", async () => {
  await using temp = await TempDir.make();
  await using server = await ScrubbedServer.start(temp.path);
  await server.put("/bkt/key", "first", HEADERS);
  const record = await recordOf(server, "key");
  const bringBack = async (text: string) => {
    await Deno.remove(`${temp.path}/bkt/key`);
    assertEquals((await server.send("HEAD", "/bkt/key")).status, 404);
    await Deno.writeTextFile(`${temp.path}/bkt/key`, text);
    shift(`${temp.path}/bkt/key`, text.charCodeAt(0) * 1000);
    assert((await server.send("GET", "/bkt")).text.includes(md5(new TextEncoder().encode(text))));
  };
  await bringBack("first");
  assertEquals(await recordOf(server, "key"), record);
  await bringBack("other");
  assertEquals((await server.send("HEAD", "/bkt/key")).headers.get("x-amz-meta-by"), null);
});

Deno.test("a file over 64 MiB keeps its record after touch, and loses it after an edit", async () => {
  await using temp = await TempDir.make();
  await using server = await ScrubbedServer.start(temp.path);
  const path = `${temp.path}/bkt/film`;
  await server.put("/bkt/film", new Uint8Array(64 * MiB + 1), HEADERS);
  const head = async () => {
    const { status, headers } = await server.send("HEAD", "/bkt/film");
    assertEquals(status, 200);
    return SHOWN.map((name) => headers.get(name));
  };
  const before = await head();
  shift(path, 5_001);
  assertEquals(await head(), before);
  await flipByte(path, 7);
  shift(path, 5_001);
  assertNotEquals((await head())[0], before[0]);
});

Deno.test("a folder that takes the place of another with the same time is scanned", async () => {
  await using temp = await TempDir.make();
  await using server = await ScrubbedServer.start(temp.path);
  const old = `${temp.path}/bkt/album`;
  const other = `${temp.path}/.other`;
  for (const folder of [old, other]) await Deno.mkdir(folder);
  await Deno.writeTextFile(`${other}/new`, "new");
  await server.send("GET", "/bkt");
  const { mtime } = await Deno.stat(old);
  await Deno.utime(other, mtime, mtime);
  await Deno.rename(other, old);
  assert((await server.send("GET", "/bkt")).text.includes("<Key>album/new</Key>"));
});

Deno.test("a folder that is moved away and back is listed completely", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/folder`;
  await Deno.mkdir(`${folder}/here`, { recursive: true });
  await Deno.writeTextFile(`${folder}/here/old`, "old");
  await using server = await ScrubbedServer.start(
    `${temp.path}/data`,
    `--buckets=own:dir=${folder}`,
  );
  const listAfter = async (request: () => Promise<unknown>) => {
    await server.send("GET", "/own");
    await Deno.rename(`${folder}/here`, `${folder}/away`);
    await request();
    await Deno.rename(`${folder}/away`, `${folder}/here`);
    return (await server.send("GET", "/own")).text.match(/(?<=<Key>)[^<]+/g);
  };
  assertEquals(await listAfter(() => server.send("HEAD", "/own/here/old")), ["here/old"]);
  assertEquals(await listAfter(() => server.put("/own/away/new", "new")), ["here/new", "here/old"]);
});

Deno.test("only writing to an existing file and closing it counts as an edit", () => {
  const isEdit = (...kinds: Deno.FsEvent["kind"][]) => {
    const events = new WriteEvents();
    return kinds.some((kind) => events.note("bkt", "key", kind));
  };
  assert(isEdit("modify", "modify", "access"));
  assert(isEdit("create", "modify", "access", "modify", "access"));
  assert(!isEdit("modify", "modify"), "chmod");
  assert(!isEdit("access", "modify"), "opened for writing, and then chmod");
  assert(!isEdit("create", "modify", "access", "modify"), "cp -a");
  assert(!isEdit("modify", "rename", "access"), "replaced");
});
