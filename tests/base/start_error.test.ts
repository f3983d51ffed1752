import { assertStringIncludes } from "@std/assert";
import { systemReason } from "../../src/base/start_error.ts";

Deno.test("a Windows share is refused without advice to pass a flag to Deno", () => {
  const message = String
    .raw`Requires all access to "\\nas\s3", run again with the --allow-all flag`;
  assertStringIncludes(systemReason(new Error(message)), "choose a path on a local drive");
});
