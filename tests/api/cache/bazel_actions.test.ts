import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { assertEquals, assertStringIncludes } from "@std/assert";
import { concat } from "@std/bytes/concat";
import { LIMITS } from "../../../src/base/limits.ts";
import { openCacheWorld, sha256 } from "./cache_world.ts";

const ACTION = `ac/${sha256("action")}`;

const bytesOf = (text: string) => new TextEncoder().encode(text);

/** Encodes a length-delimited field. */
function field(number: number, ...parts: Uint8Array[]): Uint8Array<ArrayBuffer> {
  return new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(concat(parts)).finish();
}

function digest(blob: Uint8Array, hash = sha256(blob)): Uint8Array {
  const size = new BinaryWriter().tag(2, WireType.Varint).int64(blob.length).finish();
  return concat([field(1, bytesOf(hash)), size]);
}

/** Encodes the fields of an `OutputFile` or a `FileNode`. */
function file(blob: Uint8Array, hash?: string): Uint8Array {
  return concat([field(1, bytesOf("name")), field(2, digest(blob, hash))]);
}

Deno.test("an action is a hit only while every blob that it names exists", async () => {
  const { write, read } = await openCacheWorld();
  const files = ["output", "stdout", "stderr", "in the root", "in a child"].map(bytesOf);
  const [output, stdout, stderr, inRoot, inChild] = files;
  const tree = concat([field(1, field(1, file(inRoot))), field(2, field(1, file(inChild)))]);
  const result = concat([
    field(2, file(output)),
    field(2, file(new Uint8Array())),
    field(3, field(1, bytesOf("directory")), field(3, digest(tree))),
    field(6, digest(stdout)),
    field(8, digest(stderr)),
    field(9, field(1, bytesOf("a worker"))),
  ]);
  for (const root of ["/cache", "/cache/linux"]) {
    const statuses = () =>
      Promise.all(
        ["GET", "HEAD"].map(async (verb) => (await read(verb, `${root}/${ACTION}`)).status),
      );
    const blobs = [...files, tree].map((blob) => [`${root}/cas/${sha256(blob)}`, blob] as const);
    assertEquals((await write("PUT", `${root}/${ACTION}`, result)).status, 200);
    assertEquals(await statuses(), [404, 404]);
    for (const [path, blob] of blobs) await write("PUT", path, blob);
    for (const [path, blob] of blobs) {
      assertEquals(await statuses(), [200, 200]);
      await write("DELETE", path);
      assertEquals(await statuses(), [404, 404], path);
      await write("PUT", path, blob);
    }
  }
});

Deno.test("an action with a wrong size, a bad name or a broken tree is a miss", async () => {
  const { server, write } = await openCacheWorld();
  const blob = bytesOf("not a tree");
  await write("PUT", `/cache/cas/${sha256(blob)}`, blob);
  const results = [
    field(2, file(bytesOf("short"), sha256(blob))),
    field(2, file(blob, `../cas/${sha256(blob)}`)),
    field(3, field(3, digest(blob))),
  ];
  for (const result of results) {
    await write("PUT", `/cache/${ACTION}`, result);
    assertEquals((await write("GET", `/cache/${ACTION}`)).status, 404);
  }
  assertEquals(server.faults, []);
});

Deno.test("an entry in ac/ that is no action result is served as it is", async () => {
  const { write } = await openCacheWorld();
  const ccacheEntry = Uint8Array.of(0xcc, 0xac, 1, 0, 1, 0, 0, 0);
  for (const body of [ccacheEntry, bytesOf("any text"), new Uint8Array()]) {
    await write("PUT", `/cache/${ACTION}`, body);
    const { status, text } = await write("GET", `/cache/${ACTION}`);
    assertEquals([status, text], [200, new TextDecoder().decode(body)]);
  }
});

Deno.test("an action that is too large to check is a miss", async () => {
  const { write } = await openCacheWorld();
  await write("PUT", `/cache/${ACTION}`, new Uint8Array(LIMITS.bazelMessageBytesMax + 1));
  const { status, text } = await write("GET", `/cache/${ACTION}`);
  assertEquals(status, 404);
  assertStringIncludes(text, "too large");
});

Deno.test("a hit counts as a use of the action's blobs", async () => {
  const { server, write } = await openCacheWorld();
  const blob = bytesOf("output");
  await write("PUT", `/cache/cas/${sha256(blob)}`, blob);
  await write("PUT", `/cache/${ACTION}`, field(2, file(blob)));
  const used = new Set<string>();
  server.store.quotas = { noteRead: ({ bucket, key }) => bucket === "cache" && used.add(key) };
  assertEquals((await write("GET", `/cache/${ACTION}`)).status, 200);
  assertEquals(used, new Set([ACTION, `cas/${sha256(blob)}`]));
});

Deno.test("a small action is served while uploads hold all the memory for bodies", async () => {
  const { server, write, writeToken } = await openCacheWorld({ bodyMemoryBytesMax: 1024 });
  await write("PUT", `/cache/${ACTION}`, field(9));
  const started = Promise.withResolvers<void>();
  const finished = Promise.withResolvers<void>();
  const body = new ReadableStream({
    async pull(controller) {
      started.resolve();
      await finished.promise;
      controller.close();
    },
  }, { highWaterMark: 0 });
  const headers = { authorization: `Bearer ${writeToken}`, "transfer-encoding": "chunked" };
  const upload = server.fetch(
    new Request("http://localhost:9000/cache/slow", { method: "PUT", headers, body }),
  );
  await started.promise;
  const { status } = await write("GET", `/cache/${ACTION}`);
  finished.resolve();
  assertEquals([status, (await upload).status], [200, 200]);
});
