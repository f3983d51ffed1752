import { assertEquals, assertStringIncludes } from "@std/assert";
import { readDigests } from "../../../src/api/s3/caches/buildkit_manifest.ts";
import { openCacheWorld, sha256 } from "./cache_world.ts";

const DIGESTS = ["a", "b"].map((text) => `sha256:${sha256(text)}`);
const MANIFEST = JSON.stringify({
  layers: DIGESTS.map((blob, index) => ({ blob, parent: index - 1 })),
  records: [{ digest: `sha256:${sha256("step")}` }],
});

Deno.test("BuildKit: a manifest is a miss unless all its layers exist", async () => {
  const { write } = await openCacheWorld();
  for (const [folder, padding] of [["/cache", 0], ["/cache/app", 400_000]]) {
    const path = `${folder}/manifests/feature/x`;
    const text = MANIFEST + " ".repeat(padding);
    await write("PUT", path, text);
    for (const digest of DIGESTS) {
      const miss = await write("GET", path);
      assertEquals(miss.status, 404);
      assertStringIncludes(miss.text, digest);
      await write("PUT", `${folder}/blobs/${digest}`, "layer");
    }
    assertEquals((await write("GET", path)).text, text);
  }
});

Deno.test("BuildKit: layers are found under a custom blobs_prefix", async () => {
  for (const prefix of ["layers/", "z/blobs/", "blobs/app/", "layer-", ""]) {
    const { write } = await openCacheWorld();
    // Another build shares the base layer, and uses the default prefix.
    await write("PUT", `/cache/blobs/${DIGESTS[0]}`, "layer");
    await write("PUT", "/cache/manifests/a", MANIFEST);
    for (const digest of DIGESTS) {
      assertEquals((await write("GET", "/cache/manifests/a")).status, 404, prefix);
      await write("PUT", `/cache/${prefix}${digest}`, "layer");
    }
    assertEquals((await write("GET", "/cache/manifests/a")).text, MANIFEST, prefix);
  }
});

Deno.test("BuildKit: the layers of another project do not count", async () => {
  const { write } = await openCacheWorld();
  for (const digest of DIGESTS) await write("PUT", `/cache/app/blobs/${digest}`, "layer");
  await write("PUT", "/cache/app/manifests/a", MANIFEST);
  await write("PUT", "/cache/manifests/a", MANIFEST);
  assertEquals((await write("GET", "/cache/manifests/a")).status, 404);
});

Deno.test("BuildKit: after an incomplete search, only a used blobs/ causes a miss", async () => {
  const { write, server: { store } } = await openCacheWorld();
  const list = store.list.bind(store);
  store.list = async (bucket, query) => ({ ...await list(bucket, query), next: query.after });
  await write("PUT", "/cache/manifests/a", MANIFEST);
  assertEquals((await write("GET", "/cache/manifests/a")).status, 200);
  await write("PUT", `/cache/blobs/${DIGESTS[0]}`, "layer");
  assertEquals((await write("GET", "/cache/manifests/a")).status, 404);
});

Deno.test("BuildKit: other files, folders and buckets are not checked", async () => {
  const send = (await openCacheWorld()).server.as("admin");
  const files = {
    "/plain/manifests/a": MANIFEST,
    "/cache/my-manifests/a": MANIFEST,
    "/cache/manifests/list": `[${MANIFEST}]`,
    "/cache/manifests/a": MANIFEST,
  };
  const statuses = [];
  for (const [path, body] of Object.entries(files)) {
    await send("PUT", path, { body });
    statuses.push((await send("GET", path)).status);
  }
  assertEquals(statuses, [200, 200, 200, 404]);
});

Deno.test("BuildKit: each layer is found once, wherever the chunks end", async () => {
  for (let size = 1; size <= MANIFEST.length; size++) {
    const pieces = MANIFEST.match(new RegExp(`.{1,${size}}`, "g"));
    const chunks = pieces.map((piece) => new TextEncoder().encode(piece));
    assertEquals(await Array.fromAsync(readDigests(chunks)), DIGESTS);
  }
});
