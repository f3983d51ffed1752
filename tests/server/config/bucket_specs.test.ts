/** Tests the ways in which people mistype buckets, their folders and their mirrors. */

import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { parseConfig } from "../../../src/server/config/config.ts";
import { UsageError } from "../../../src/server/config/usage_error.ts";

const parse = (text: string) => parseConfig([], { ZS3_BUCKETS: text, HOME: "/home/alice" });

Deno.test("an option after a comma gets a warning that names its effect", () => {
  for (
    const end of [",readonly", ", readonly", ",ro", ",read-only", "\r\nreadonly", ",public,ro"]
  ) {
    assertMatch(parse(`photos:dir=/p${end}`).warnings.join(), /photos is NOT READ-ONLY/, end);
  }
  assertMatch(parse("cache:size=1G,evict").warnings.join(), /cache refuses uploads/);
  assertMatch(parse("site:dir=/p,public").warnings.join(), /site is not public/);
  for (const text of ["private,public", "readonly,photos:dir=/p", "photos:dir=/p:readonly,ro"]) {
    assertEquals(parse(text).warnings, [], text);
  }
});

Deno.test("other mistyped buckets are refused with the correct spelling", () => {
  const mistakes = {
    "write :readonly": ["p:dir=/p:ro", "p:dir=/p:ReadOnly", "p:dir=/p:readonly=true"],
    "a colon before each option": ["p:dir=/p;readonly", "p:dir=/p readonly", "p:dir=/p;size=1G"],
    "after a colon": ["p,dir=/p", "p:dir=/p,size=1G"],
    "NAME:dir=PATH": ["p=/p", "p:/p", "/p", "p:path=/p"],
  };
  for (const [hint, texts] of Object.entries(mistakes)) {
    for (const text of texts) assertThrows(() => parse(text), UsageError, hint, text);
  }
});

Deno.test("a mirror's path that has swallowed something gets a warning without secrets", () => {
  const warn = (text: string) => parseConfig([], { ZS3_REPLICATE: text }).warnings.join();
  for (const end of [":exclude=a", '"', "/$DISK", " # disk 2", " a=https://k:hunter2@h/b"]) {
    const warning = warn(`*=/mnt/mirror${end}`);
    assert(warning.includes("in its path") && !warning.includes("hunter2"), end);
  }
  assertEquals(warn("*=/mnt/My Book/mirror;exclude=abc"), "");
});

Deno.test("a folder's path is treated like the paths of other settings", () => {
  assertEquals(parse("photos:dir=~/Photos").buckets[0].folder.path, "/home/alice/Photos");
  assertThrows(() => parse('photos:dir="/My Photos"'), UsageError, "without quotes");
  assertThrows(() => parse("photos:dir=$HOME/Photos"), UsageError, "does not expand variables");
});

Deno.test("drop-unsent needs an evicting quota on a single server", () => {
  const recorder = "rec:size=1G:evict:drop-unsent";
  assertEquals(parse(recorder).buckets[0].quota.dropsUnsent, true);
  assertThrows(() => parse("rec:size=1G:drop-unsent"), UsageError, "needs a size and evict");
  assertThrows(() => parse(`${recorder}:unused=1d`), UsageError, "use a lifecycle rule");
  assertMatch(parse("rec:size=1G:evict,drop-unsent").warnings.join(), /rec refuses uploads/);
  assertThrows(
    () => parseConfig(["--distributed", `--buckets=${recorder}`], {}),
    UsageError,
    "needs a single server",
  );
});
