import { assertEquals } from "@std/assert";
import { CALLBACK_PATH } from "../../src/api/iam/openid_config.ts";
import { LIMITS } from "../../src/base/limits.ts";
import * as copies from "../../src/console/app/api/server_constants.ts";

Deno.test("the console's copies of the server's constants agree with the originals", () => {
  assertEquals({ ...copies }, {
    ZIP_ENTRIES_MAX: LIMITS.zipEntriesMax,
    ZIP_MANIFEST_BYTES_MAX: LIMITS.zipManifestBytesMax,
    CALLBACK_PATH,
  });
});
