import { assert, assertEquals } from "@std/assert";
import { Staging } from "../../src/store/staging.ts";
import { bodyOf } from "../contract/object_store/support.ts";
import { TempDir } from "../support/temp_dir.ts";

Deno.test("a staged body is unreadable on disk, and can be read back repeatedly", async () => {
  await using temp = await TempDir.make();
  const text = "a secret of odd length. ".repeat(1001) + "!";
  const bytes = new TextEncoder().encode(text);
  const chunks = [bytes.subarray(0, 7), bytes.subarray(7)];
  await using staged = await new Staging(temp.path).keep(bodyOf(chunks));
  const [{ name }] = await Array.fromAsync(Deno.readDir(temp.path));
  assert(!(await Deno.readTextFile(`${temp.path}/${name}`)).includes("secret"));
  for (const _ of [1, 2]) {
    assertEquals(await new Response(ReadableStream.from(staged.read())).text(), text);
  }
});
