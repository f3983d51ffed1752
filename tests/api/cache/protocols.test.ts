import { createHash } from "node:crypto";
import { assertEquals, assertMatch } from "@std/assert";
import { blake3Hex } from "../../../src/base/hashes/blake3.ts";
import { openCacheWorld, sha256 } from "./cache_world.ts";

Deno.test("Bazel: a blob is stored only under its hash", async () => {
  const { write } = await openCacheWorld();
  for (const folder of ["/cache/cas", "/cache/linux/cas"]) {
    const path = `${folder}/${sha256("blob")}`;
    assertEquals((await write("PUT", path, "poison")).status, 400);
    assertEquals((await write("GET", path)).status, 404);
    assertEquals((await write("PUT", path, "blob")).status, 200);
    assertEquals((await write("PUT", path, "")).status, 400);
    assertEquals((await write("GET", path)).text, "blob");
    assertEquals((await write("PUT", `${folder}/${sha256("")}`, "")).status, 200);
    for (const name of ["blob", sha256("blob").toUpperCase(), sha256("blob").slice(0, 40)]) {
      assertEquals((await write("PUT", `${folder}/${name}`, "blob")).status, 400);
    }
  }
});

Deno.test("Bazel: a blob may be named after its BLAKE3 or SHA-1 hash", async () => {
  const { write } = await openCacheWorld();
  for (const size of [0, 1, 1024, 65_536, 65_537, 131_072, 300_000]) {
    const blob = "b".repeat(size);
    for (const name of [blake3Hex(blob), createHash("sha1").update(blob).digest("hex")]) {
      const path = `/cache/cas/${name}`;
      const refused = await write("PUT", path, `x${blob.slice(1)}`);
      assertEquals([refused.status, /not its SHA-256, BLAKE3/.test(refused.text)], [400, true]);
      assertEquals((await write("PUT", path, blob)).status, 200);
      assertEquals((await write("GET", path)).text, blob);
    }
  }
});

Deno.test("WebDAV requests are refused with the remedy", async () => {
  const { write } = await openCacheWorld();
  for (const method of ["PROPFIND", "MKCOL"]) {
    for (const path of ["/cache", "/cache/", "/cache/a/b/"]) {
      const { status, text } = await write(method, path);
      assertEquals(status, 405);
      assertMatch(text, /does not support WebDAV.*zs3 cache create/);
    }
  }
});

Deno.test("Nx: a PUT answers 200, 409 for an existing entry, and 403 if read-only", async () => {
  const { write, read } = await openCacheWorld();
  const path = "/cache/v1/cache/123";
  assertEquals((await read("PUT", path, "poison")).status, 403);
  assertEquals((await write("PUT", path, "first")).status, 200);
  assertEquals((await write("PUT", path, "second")).status, 409);
  assertEquals((await read("PUT", path, "poison")).status, 403);
  assertEquals((await read("GET", path)).text, "first");
});

Deno.test("Nx: exactly one of several concurrent writers wins", async () => {
  const { write } = await openCacheWorld();
  const bodies = ["a", "b", "c", "d"];
  const answers = await Promise.all(bodies.map((body) => write("PUT", "/cache/v1/cache/1", body)));
  const statuses = answers.map(({ status }) => status);
  assertEquals(statuses.toSorted(), [200, 409, 409, 409]);
  assertEquals((await write("GET", "/cache/v1/cache/1")).text, bodies[statuses.indexOf(200)]);
});

Deno.test("Turborepo: an artifact keeps its tag and duration", async () => {
  const { write, read } = await openCacheWorld();
  const path = "/cache/v8/artifacts/abc";
  const sent = {
    "x-artifact-tag": "c2lnbmF0dXJl+/==",
    "x-artifact-duration": "1234",
    "x-artifact-sha": "0123abc",
    "x-artifact-dirty-hash": "def",
  };
  assertEquals((await write("PUT", `${path}?teamId=team_a&slug=a`, "tar", sent)).status, 200);
  for (const method of ["GET", "HEAD"]) {
    const { headers } = await read(method, `${path}?slug=a`);
    assertEquals(Object.keys(sent).map((name) => headers.get(name)), Object.values(sent));
  }
  assertEquals((await write("PUT", path, "bad", { "x-artifact-duration": "-1" })).status, 400);
  assertEquals((await read("GET", path)).text, "tar");
});

Deno.test("Turborepo: a read-only token gets the status and posts events", async () => {
  const { server, read } = await openCacheWorld();
  const status = await read("GET", "/cache/v8/artifacts/status?slug=a");
  assertEquals(JSON.parse(status.text), { status: "enabled" });
  assertEquals((await read("POST", "/cache/v8/artifacts/events?slug=a", "[]")).status, 200);
  const operations = server.records.slice(-2).map(({ operation }) => operation);
  assertEquals(operations, ["CacheStatus", "CacheEvents"]);
});

Deno.test("Turborepo: errors are JSON", async () => {
  const { read, sendAs } = await openCacheWorld();
  const path = "/cache/v8/artifacts/abc";
  const answers = [
    await read("PUT", path, "tar"),
    await read("GET", path),
    await sendAs("Bearer a:b")("GET", path),
    await read("GET", `${path}?versionId=1`),
  ];
  assertEquals(answers.map(({ status, text }) => [status, JSON.parse(text).error.code]), [
    [403, "forbidden"],
    [404, "NoSuchKey"],
    [401, "InvalidAccessKeyId"],
    [400, "InvalidRequest"],
  ]);
  for (const { headers } of answers) assertEquals(headers.get("content-type"), "application/json");
});
