/** Tests how much work the data key of an object needs. */

import { assertEquals } from "@std/assert";
import { cipherProvider } from "../../../src/base/aead.ts";
import { openFileStore } from "../../../src/standalone/file_store.ts";
import { BUCKET, createBucket, put, readText } from "../../contract/object_store/support.ts";
import { TempDir } from "../../support/temp_dir.ts";

Deno.test("an encrypted upload decrypts nothing", async () => {
  await using temp = await TempDir.make();
  await using store = await openFileStore({ dataDir: temp.path, durability: "relaxed" });
  await createBucket(store, BUCKET);
  const encryption = { kind: "AES256" };
  await put(store, "first", "first secret", { encryption });
  const calls = [];
  using spies = new DisposableStack();
  const provider = cipherProvider();
  const { openBulk } = provider;
  provider.openBulk = (inputs, sealed) => (calls.push(sealed.length), openBulk(inputs, sealed));
  spies.defer(() => provider.openBulk = openBulk);
  await put(store, "second", "second secret", { encryption });
  assertEquals(calls.splice(0), []);
  assertEquals(await readText(store, "second"), "second secret");
  assertEquals(calls, [48, 29], "the data key, and the only chunk");
});
