import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { EntryNames } from "../../../src/api/s3/zip/entry_names.ts";
import { TimeSlice } from "../../../src/base/async/concurrency.ts";
import { LIMITS } from "../../../src/base/limits.ts";
import { openTestServer } from "../../support/clients/s3_client.ts";

const MANIFEST = { name: "a.zip", bucket: "bucket", prefix: "", query: "", objects: [["a", ""]] };

function form(changes = {}) {
  return { body: `manifest=${JSON.stringify({ ...MANIFEST, ...changes })}\r\n` };
}

async function namesOf(...paths) {
  const names = await EntryNames.of(paths, new TimeSlice());
  return paths.map((path) => names.claim(path));
}

Deno.test("entry names stay inside the target folder, and are unique", async () => {
  assertEquals(
    await namesOf(
      "/a",
      "../a",
      "a\\..\\b",
      "C:x.txt",
      "C_x.txt",
      "a//./b/",
      "a\nb",
      ".hidden",
      "b/..",
    ),
    ["_/a", "_/a (2)", "a_.._b", "C_x.txt", "C_x (3).txt", "a/_/_/b/", "a_b", ".hidden", "b/_"],
  );
});

Deno.test("a file is renamed if a folder has its name, in either order", async () => {
  assertEquals(await namesOf("f", "f.txt", "f/g"), ["f (2)", "f.txt", "f/g"]);
  assertEquals(await namesOf("F/g/h", "f/g", "f"), ["F/g/h", "f/g (2)", "f (3)"]);
  assertEquals(await namesOf("f", "f/", "f (2)/g"), ["f (3)", "f/", "f (2)/g"]);
});

Deno.test("files are renamed if Windows or macOS treats their names as equal", async () => {
  assertEquals(await namesOf("A.txt", "a.txt", "a (2).txt"), [
    "A.txt",
    "a (2).txt",
    "a (2) (3).txt",
  ]);
  assertEquals(await namesOf("\u00e9", "e\u0301"), ["\u00e9", "e\u0301 (2)"]);
  assertEquals(await namesOf("D/", "d/", "D/a", "d. /a"), ["D/", "d/", "D/a", "d. /a (2)"]);
});

Deno.test("a ZIP download needs a signature and a valid manifest", async () => {
  const { as } = await openTestServer();
  assertEquals((await as("anonymous")("POST", "/_zs3/zip", form())).code, "AccessDenied");
  assertEquals((await as("admin")("GET", "/_zs3/zip")).code, "MethodNotAllowed");
  const invalid = [
    { body: "manifest={" },
    { body: "manifest=null" },
    form({ bucket: "_zs3" }),
    form({ prefix: "b/" }),
    form({ objects: [] }),
    form({ objects: [[1, 2]] }),
    form({ objects: [["../other/a", ""]] }),
    form({ objects: Array(LIMITS.zipEntriesMax + 1).fill(["a", ""]) }),
  ];
  for (const message of invalid) {
    assertEquals((await as("admin")("POST", "/_zs3/zip", message)).status, 400);
  }
});

Deno.test("each entry is authorized by its own URL, and logged as a GET", async () => {
  const { promise: completed, resolve: complete } = Promise.withResolvers<void>();
  const { as, presign, records, faults } = await openTestServer({ completed });
  await as("admin")("PUT", "/bucket");
  for (const key of ["a", "b", "c", "d"]) {
    await as("admin")("PUT", `/bucket/${key}`, { body: `content of ${key}` });
  }
  const signed = (who, key) => presign(who, "GET", `/bucket/${key}`).split("?")[1];
  const objects = [
    ["a", signed("reader", "a")],
    ["b", signed("alice", "b")],
    ["c", signed("reader", "a")],
    ["d", ""],
    ["./a", signed("reader", "a")],
  ];
  const { text } = await as("admin")("POST", "/_zs3/zip", form({ objects }));
  complete();
  assertEquals(text.match(/content of ./g), ["content of a"]);
  assertStringIncludes(
    text,
    '"b": AccessDenied\n"c": SignatureDoesNotMatch\n"d": AccessDenied\n"./a"',
  );
  const reads = records.filter(({ operation }) => operation === "GetObject");
  assertEquals([reads.map(({ status }) => status), faults], [[200, 403, 403, 403], []]);
});

Deno.test("an object that ends early fails the download", async () => {
  const { as, presign, store } = await openTestServer({ completed: new Promise(() => {}) });
  await as("admin")("PUT", "/bucket");
  await as("admin")("PUT", "/bucket/a", { body: "truncated by another program" });
  const open = store.open.bind(store);
  store.open = async (...target) =>
    Object.assign(await open(...target), { body: () => new Blob(["trunc"]).stream() });
  const objects = [["a", presign("admin", "GET", "/bucket/a").split("?")[1]]];
  await assertRejects(() => as("admin")("POST", "/_zs3/zip", form({ objects })), Error, "5 of 28");
});
