import { hash } from "node:crypto";
import { assertEquals } from "@std/assert";
import { ResumedMd5 } from "../../../../src/api/access/identities/resumed_md5.ts";
import { openFileStore } from "../../../../src/standalone/file_store.ts";
import { HashedChunks } from "../../../../src/store/hashed_body.ts";
import { at, BUCKET, createBucket, PLAIN_META } from "../../../contract/object_store/support.ts";
import { TempDir } from "../../../support/temp_dir.ts";

Deno.test("every version of a document is stored whole, with its MD5 as the ETag", async () => {
  await using dir = await TempDir.make();
  await using store = await openFileStore({ dataDir: dir.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  const md5 = new ResumedMd5();
  for (const version of ["a", "ab", "abcdefg", "abXdefg", "abXdefg", "ab", "Yb"]) {
    const texts = Array.from(version, (letter) => letter.repeat(100_001));
    const chunks = texts.map((text) => new TextEncoder().encode(text));
    const body = new HashedChunks(chunks, md5.digest(chunks));
    const { etag } = await store.put({ ...at("k"), body, finalize: () => PLAIN_META });
    assertEquals(etag, hash("md5", texts.join("")));
    using object = await store.open(at("k"));
    assertEquals(hash("md5", await new Response(object.body()).text()), etag);
  }
});
