/** Tests how much work the data key of an object needs. */

import { assertEquals } from "@std/assert";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { BUCKET, createBucket, put, readText } from "../../contract/object_store/support.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("an encrypted upload imports only its own key, and decrypts nothing", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  const encryption = { kind: "AES256" };
  await put(store, "first", "first secret", { encryption });
  const calls = [];
  using spies = new DisposableStack();
  for (const name of ["importKey", "decrypt"]) {
    const original = crypto.subtle[name].bind(crypto.subtle);
    crypto.subtle[name] = (...values) => (calls.push(name), original(...values));
    spies.defer(() => delete crypto.subtle[name]);
  }
  await put(store, "second", "second secret", { encryption });
  assertEquals(calls.splice(0), ["importKey"]);
  assertEquals(await readText(store, "second"), "second secret");
  assertEquals(calls, ["decrypt", "importKey", "decrypt"]);
});
