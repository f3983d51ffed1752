import { assertEquals, assertRejects } from "@std/assert";
import { Restore } from "../../../src/copies/restore/restore.ts";

Deno.test("a restore that is canceled within a large file does not blame the copy", async () => {
  const bytes = new Uint8Array(5 << 20);
  const info = { bucket: "bkt", key: "video", size: bytes.length, etag: "", meta: {} };
  const object = {
    info,
    evidence: { kind: "none", reason: "" },
    [Symbol.dispose]() {},
    body: () => ReadableStream.from([bytes]),
  };
  const blamed = [];
  const open = () => Promise.resolve(object);
  const offers = [{ kind: "object", info, open, onError: (error) => blamed.push(error) }];
  const writer = { inspect: () => ({ apply: (_change, body) => Array.fromAsync(body) }) };
  const restore = new Restore({ bucket: "bkt", emit: () => Promise.reject(new Error("canceled")) });
  const task = { key: "video", policy: { existing: "keep" }, offers };
  await assertRejects(() => restore.runTask(writer, task), Error, "canceled");
  assertEquals(blamed, []);
});
