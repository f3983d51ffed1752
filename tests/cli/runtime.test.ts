import { assertEquals, assertThrows } from "@std/assert";
import { checkRuntime, findRuntimeWarning } from "../../src/cli/runtime.ts";
import { StartError } from "../../src/base/start_error.ts";

Deno.test("only Deno versions before 2.9 are rejected", () => {
  checkRuntime();
  for (const version of ["2.9.0", "2.10.1", "3.0.0"]) checkRuntime(version);
  for (const version of ["1.46.3", "2.8.3"]) {
    assertThrows(
      () => checkRuntime(version),
      StartError,
      `Deno 2.9 or later is needed, and this is Deno ${version}`,
    );
  }
});

Deno.test("only a Deno before 2.9.10 gets a warning", () => {
  const versions = ["2.9.0", "2.9.6", "2.9.9+abc", "2.9.10", "2.9.10+abc", "2.10.0", "3.0.0"];
  assertEquals(versions.filter((it) => findRuntimeWarning(it)), ["2.9.0", "2.9.6", "2.9.9+abc"]);
});
