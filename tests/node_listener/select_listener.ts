/** Makes the servers of the test files that are imported after this module use `--http=node`. */

import { assertEquals } from "@std/assert";

Deno.env.set("ZS3_TEST_HTTP", "node");

Deno.test("the harness was loaded after the listener was selected", async () => {
  assertEquals((await import("../support/programs/program.ts")).HTTP_LISTENER, "node");
});
