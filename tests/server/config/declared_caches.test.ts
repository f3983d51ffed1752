import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";
import { parseConfigFile } from "../../../src/server/config/config_file.ts";
import { UsageError } from "../../../src/server/config/usage_error.ts";

const parse = (settings: object) =>
  parseConfig(
    [],
    { READ: "from-a-variable" },
    parseConfigFile("zs3.json", JSON.stringify(settings)),
  );

Deno.test("a declared cache has limits and optional secret keys", () => {
  const ci = { size: "1G", unused: "2d", read: { secretKeyVariable: "READ" } };
  assertEquals(parse({ caches: { ci, plain: { size: "1M" } } }).caches, [
    { name: "ci", bytes: 2 ** 30, unusedMs: 172_800_000, secrets: { read: "from-a-variable" } },
    { name: "plain", bytes: 2 ** 20, unusedMs: 0, secrets: {} },
  ]);
});

Deno.test("an invalid cache is refused without revealing its secret key", () => {
  const size = "1G";
  const write = { secretKey: "hidden-secret" };
  for (
    const [settings, expected] of [
      [{ caches: { CI: { size, write } } }, /lowercase/],
      [{ caches: { ci: { write } } }, /size must be a string/],
      [{ caches: { ci: { size: "1K" } } }, /size must be a size/],
      [{ caches: { ci: { size, unused: "14" } } }, /unused must be a duration/],
      [{ caches: { ci: { size, writeToken: "hidden-secret" } } }, /only the fields/],
      [{ caches: { ci: { size, write: "hidden-secret" } } }, /write must be an object/],
      [{ caches: { ci: { size, write: { secretKey: "hidden 'secret'" } } } }, /letters, digits/],
      [{ caches: { ci: { size, write, read: write } } }, /different secret keys/],
      [{ caches: { ci: { size } }, buckets: ["ci:size=2G"] }, /buckets setting/],
    ]
  ) {
    const { message } = assertThrows(() => parse(settings), UsageError);
    assertMatch(message, expected);
    assert(message.startsWith("zs3.json") && !message.includes("hidden"), message);
  }
});
