/** Checks the files that must repeat `DENO_VERSION`, because they are read before Deno runs. */

import { globSync } from "node:fs";
import { assertEquals } from "@std/assert";
import { DENO_VERSION } from "../../src/cli/runtime.ts";

const ROOT = new URL("../../", import.meta.url);
const PIN =
  /(?:deno(?:@|==|:|_version=|_VERSION: |-version: )|"@deno\/[\w-]+": "|needs? \[?Deno\S* )(\d+\.\d+\.\d+)/gi;

/** The number of pins in each file. */
const PINS = {
  ".ci/check_arm": 1,
  ".ci/install_arm": 1,
  ".ci/run": 1,
  ".ci/soak": 1,
  ".ci/wine": 1,
  ".github/CONTRIBUTING.md": 2,
  ".github/workflows/platform.yml": 2,
  ".github/workflows/release.yml": 1,
  ".github/workflows/smoke.yml": 1,
  "README.md": 3,
  "package.json": 8,
  "pyproject.toml": 2,
  "scripts/appliance/Dockerfile": 1,
  "scripts/appliance/install.sh": 1,
  "scripts/start_action.sh": 1,
  "src/manual/clusters.md": 1,
  "src/manual/installation.md": 2,
  "src/manual/postgresql.md": 1,
};

Deno.test("every file that pins Deno names DENO_VERSION", () => {
  const others = globSync([".ci/*", ".github/workflows/*", "src/manual/*.md"], { cwd: ROOT })
    .map((file) => file.replaceAll("\\", "/"));
  for (const file of new Set([...Object.keys(PINS), ...others])) {
    const pins = [...Deno.readTextFileSync(new URL(file, ROOT)).matchAll(PIN)].map(([, it]) => it);
    assertEquals(pins, Array(PINS[file] ?? 0).fill(DENO_VERSION), file);
  }
});
