/** Tests which writes keep the date of a file, and how a client reads that date. */

import { assert, assertEquals } from "@std/assert";
import { decodeDocument } from "../../src/copies/replication/format/reserved_objects.ts";
import { untilCopied } from "../support/copies/until_copied.ts";
import { startSource } from "../support/copies/whole_server.ts";
import { TempDir } from "../support/temp_dir.ts";
import { until } from "../support/until.ts";

const VERSIONING = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
const TAKEN = 1563099630;
const DATED = { "x-zs3-file-time": String(TAKEN) };
const SSE = { "x-amz-server-side-encryption": "AES256" };

Deno.test("a copy onto the same key keeps the date of its file", async (t) => {
  await using temp = await TempDir.make();
  const names = ["plain", "versioned"];
  for (const name of names) Deno.mkdirSync(`${temp.path}/${name}`);
  const buckets = names.map((name) => `${name}:dir=${temp.path}/${name}`);
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  await server.must("PUT", "/versioned?versioning", VERSIONING);
  const copy = (from, to, headers = {}) =>
    server.must("PUT", to, undefined, { "x-amz-copy-source": from, ...headers });
  const dateOf = async (path, query = "") => {
    const { headers } = await server.must("HEAD", `${path}?x-zs3-file-time=true${query}`);
    assert(Date.parse(headers.get("last-modified")) > Date.now() - 600_000, path);
    return Number(headers.get("x-zs3-file-time")) || undefined;
  };

  await t.step("a change of metadata, of an upload or of a file that was copied in", async () => {
    for (const name of names) {
      await server.must("PUT", `/${name}/small`, "photo", DATED);
      await server.must("PUT", `/${name}/large`, "photo".repeat(20_000), DATED);
      Deno.writeTextFileSync(`${temp.path}/${name}/found`, "photo");
      Deno.utimeSync(`${temp.path}/${name}/found`, TAKEN, TAKEN);
      for (const path of ["small", "large", "found"].map((key) => `/${name}/${key}`)) {
        await copy(path, path, { "x-amz-metadata-directive": "REPLACE" });
        assertEquals(await dateOf(path), TAKEN, path);
      }
    }
  });

  await t.step("a noncurrent version, and its restore", async () => {
    const { headers } = await server.must("PUT", "/versioned/a", "photo", DATED);
    const id = `versionId=${headers.get("x-amz-version-id")}`;
    await server.must("PUT", "/versioned/a", "edited");
    assertEquals(await dateOf("/versioned/a"), undefined);
    assertEquals(await dateOf("/versioned/a", `&${id}`), TAKEN);
    await copy(`/versioned/a?${id}`, "/versioned/a");
    assertEquals(await dateOf("/versioned/a"), TAKEN);
  });

  await t.step("another key, a given date and new ciphertext do not", async () => {
    await copy("/versioned/a", "/versioned/b");
    assertEquals(await dateOf("/versioned/b"), undefined);
    const redated = { "x-amz-metadata-directive": "REPLACE", "x-zs3-file-time": "1000000000" };
    await copy("/versioned/a", "/versioned/a", redated);
    assertEquals(await dateOf("/versioned/a"), 1e9);
    await copy("/versioned/a", "/versioned/a", SSE);
    assertEquals(await dateOf("/versioned/a"), undefined);
  });

  const { headers } = await server.must("GET", "/plain/small");
  assertEquals(headers.get("x-zs3-file-time"), null);
  await server.close();
  for (const path of names.flatMap((it) => [`${it}/small`, `${it}/large`, `${it}/found`])) {
    assertEquals(+Deno.statSync(`${temp.path}/${path}`).mtime, TAKEN * 1000, path);
  }
});

Deno.test("a mirror records the dates of uploads without a search, in one state", async () => {
  await using temp = await TempDir.make();
  const folder = `${temp.path}/photos`;
  Deno.mkdirSync(folder);
  const buckets = [`photos:dir=${folder}`];
  await using server = await startSource({ dataDir: `${temp.path}/data`, buckets });
  await server.replication({}, "add", "photos", `--to=${temp.path}/mirror`, "--keep=90d");
  await untilCopied(server);
  const [{ name }] = Deno.readDirSync(`${temp.path}/mirror/.past/photos`);
  const datedStates = async () => {
    const path = `${temp.path}/mirror/.past/photos/${name}/folders`;
    const { folders } = decodeDocument(await Deno.readFile(path));
    return (folders[""] ?? []).map(({ files }) => files.map(({ key }) => key).sort().join())
      .filter(Boolean);
  };
  await server.must("PUT", "/photos/a", "photo", DATED);
  await until(async () => (await datedStates()).length > 0, "the record of the date");
  await server.must("PUT", "/photos/b", "photo", DATED);
  await untilCopied(server);
  assertEquals(await datedStates(), ["a,b"]);

  const atMs = Date.now();
  await until(() => Date.now() > atMs);
  await server.must("DELETE", "/photos/a");
  await untilCopied(server);
  const order = JSON.stringify({ bucket: "photos", path: "", atMs, undeletes: ["a"] });
  await server.must("POST", "/_zs3/restore", order, { "x-zs3-command": "1" });
  await server.close();
  assertEquals(+Deno.statSync(`${folder}/a`).mtime, TAKEN * 1000);
});
