/**
 * Tests that a crafted data directory cannot expose outside files, and that a damaged object does
 * not affect others.
 */

import { assertEquals } from "@std/assert";
import { encode } from "@msgpack/msgpack";
import { POSIX_ONLY } from "../../../support/platform.ts";
import { openTestServer, texts } from "../../../support/clients/s3_client.ts";
import { TempDir } from "../../../support/temp_dir.ts";
import { run, withBitrotHash } from "./support.ts";

const PARTS = "01010101-0101-0101-0101-010101010101";
const CONTENT = await withBitrotHash(new TextEncoder().encode("hello"));

/**
 * Writes an object with the content "hello" in the earliest xl.meta format, with the fields in
 * `changed` overridden.
 */
async function writeObject(
  root: string,
  key: string,
  changed: Readonly<Record<string, unknown>> = {},
): Promise<void> {
  const object = {
    ID: new Uint8Array(16),
    DDir: new Uint8Array(16).fill(1),
    EcM: 1,
    EcBSize: 1024 * 1024,
    PartNums: [1],
    PartSizes: [5],
    MTime: 1_700_000_000_000_000_000n,
    MetaUsr: { etag: "5d41402abc4b2a76b9719d911017c592" },
    ...changed,
  };
  const versions = { Versions: [{ Type: 1, V2Obj: object }] };
  const head = [...new TextEncoder().encode("XL2 "), 1, 0, 1, 0];
  await Deno.mkdir(`${root}/bkt/${key}/${PARTS}`, { recursive: true });
  await Deno.writeFile(
    `${root}/bkt/${key}/xl.meta`,
    new Uint8Array([...head, ...encode(versions, { useBigInt64: true })]),
  );
  await Deno.writeFile(`${root}/bkt/${key}/${PARTS}/part.1`, CONTENT);
}

const DAMAGED: Readonly<Record<string, Readonly<Record<string, unknown>>>> = {
  "a time that no date has": { MTime: 1e300 },
  "blocks of less than nothing": { EcBSize: -32 },
  "no blocks": { EcBSize: "x" },
  "no size": { PartSizes: [-1] },
  "a line break in its ETag": { MetaUsr: { etag: "a\r\nb: c" } },
};

for (const [what, changed] of Object.entries(DAMAGED)) {
  Deno.test(`an object with ${what} isn't imported, and the others are`, async () => {
    await using temp = await TempDir.make();
    await writeObject(temp.path, "good");
    await writeObject(temp.path, "other", changed);
    const { store, code } = await run(temp.path, "xl");
    assertEquals(code, 1);
    const { text } = await (await openTestServer({ store })).as("admin")("GET", "/bkt");
    assertEquals(texts(text, "Key"), ["good"]);
  });
}

Deno.test("a version whose deletion awaits replication stays deleted", async () => {
  await using temp = await TempDir.make();
  const status = (text: string) => ({
    MetaSys: { "x-minio-internal-purgestatus": new TextEncoder().encode(text) },
  });
  await writeObject(temp.path, "deleted", status("arn:minio:replication::id:bkt=PENDING;"));
  await writeObject(temp.path, "kept", status(""));
  const { store, code } = await run(temp.path, "xl");
  const { text } = await (await openTestServer({ store })).as("admin")("GET", "/bkt?versions");
  assertEquals([code, texts(text, "Key")], [0, ["kept"]]);
});

Deno.test("a header that is left out is reported, and the object keeps its lock", async () => {
  await using temp = await TempDir.make();
  const MetaUsr = {
    "etag": "5d41402abc4b2a76b9719d911017c592",
    "x-minio-meta-color": "red",
    "x-amz-meta-long": "x".repeat(30_000),
    "x-amz-object-lock-legal-hold": "ON",
  };
  await writeObject(temp.path, "a", { MetaUsr });
  const { store, lines } = await run(temp.path, "xl");
  assertEquals(lines.slice(0, -1).map((line) => line.split(": ")[1]), [
    "its header x-minio-meta-color cannot be imported",
    "its metadata cannot be imported",
  ]);
  assertEquals((await store.head({ bucket: "bkt", key: "a" })).meta.lock, { isHeld: true });
});

Deno.test("a content type that contains a line break is dropped", async () => {
  await using temp = await TempDir.make();
  const etag = "5d41402abc4b2a76b9719d911017c592";
  await writeObject(temp.path, "a", { MetaUsr: { etag, "content-type": "a\r\nb: c" } });
  const { store } = await run(temp.path, "xl");
  const { text, headers } = await (await openTestServer({ store })).as("admin")("GET", "/bkt/a");
  assertEquals([text, headers.get("content-type")], ["hello", "binary/octet-stream"]);
});

Deno.test("an object whose ETag is not a valid header value is not imported", async () => {
  await using temp = await TempDir.make();
  const system = `${temp.path}/.minio.sys/buckets/bkt/a`;
  await Deno.mkdir(system, { recursive: true });
  await Deno.mkdir(`${temp.path}/bkt`);
  await Deno.writeTextFile(`${temp.path}/bkt/a`, "hello");
  await Deno.writeTextFile(`${system}/fs.json`, JSON.stringify({ meta: { etag: "a\r\nb-1" } }));
  const { store, code } = await run(temp.path, "fs");
  assertEquals(code, 1);
  assertEquals((await (await openTestServer({ store })).as("admin")("GET", "/bkt/a")).status, 404);
});

Deno.test("symbolic links are not followed", POSIX_ONLY, async () => {
  await using temp = await TempDir.make();
  const root = `${temp.path}/minio`;
  const outside = `${temp.path}/outside`;
  await Deno.mkdir(outside);
  await Deno.writeFile(`${outside}/part.1`, CONTENT);
  for (const key of ["file", "folder"]) await writeObject(root, key);
  await Deno.remove(`${root}/bkt/file/${PARTS}/part.1`);
  await Deno.symlink(`${outside}/part.1`, `${root}/bkt/file/${PARTS}/part.1`);
  await Deno.remove(`${root}/bkt/folder/${PARTS}`, { recursive: true });
  await Deno.symlink(outside, `${root}/bkt/folder/${PARTS}`);
  await Deno.symlink(outside, `${root}/linked`);
  for (const format of ["xl", "fs"] as const) {
    const { store, lines } = await run(root, format);
    assertEquals((await store.listBuckets()).map(({ name }) => name), ["bkt"]);
    const about = lines.filter((line) => line.startsWith("linked"));
    assertEquals(about, ["linked: it is a symbolic link, and its target is not imported"]);
    if (format === "fs") continue;
    const query = { prefix: "", delimiter: "", after: undefined, limit: 100 };
    assertEquals((await store.listVersions("bkt", query)).entries, []);
  }
});

Deno.test("an object in the format of 2020 is reported", async () => {
  await using temp = await TempDir.make();
  await Deno.mkdir(`${temp.path}/bkt/old`, { recursive: true });
  await Deno.writeTextFile(`${temp.path}/bkt/old/xl.json`, "{}");
  const { lines, code } = await run(temp.path, "xl");
  assertEquals([lines[0], code], ["bkt/old/: a MinIO from before 2021 wrote it", 1]);
});
