// Tags: soak-only
// CI runs the tests that catch the breaks, and list.test.ts.

/** Applies each break to a copy of the source. Its test must pass without it, and fail with it. */

import { assertMatch } from "@std/assert";
import { cpSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { TempDir } from "../support/temp_dir.ts";
import { type Break, BREAKS } from "./breaks.ts";

const ROOT = fileURLToPath(new URL("../../", import.meta.url));
/** The tests must start the sources, and run as they do in CI. */
const INHERITED = Object.entries(Deno.env.toObject()).filter(([name]) => !name.startsWith("ZS3_"));

// All breaks use one copy, because Deno caches compiled modules by their path.
const copy = await TempDir.make();
Deno.test.afterAll(() => copy[Symbol.asyncDispose]());
for (
  const name of ["main.ts", "deno.json", "deno.lock", "package.json", "src", "scripts", "tests"]
) {
  cpSync(ROOT + name, `${copy.path}/${name}`, { recursive: true });
}
const passing = new Set<string>();

for (const { name, file, change, caughtBy } of BREAKS) {
  Deno.test(`CI catches that ${name}`, async () => {
    if (!passing.has(caughtBy.join())) {
      assertMatch(await runTest(caughtBy), /^ok \| [1-9]\d* passed/m);
      passing.add(caughtBy.join());
    }
    const path = `${copy.path}/src/${file}`;
    const source = await Deno.readTextFile(path);
    await Deno.writeTextFile(path, source.replace(...change));
    try {
      // A module that does not load would also fail, but without a test's name and location.
      assertMatch(await runTest(caughtBy), /^ FAILURES \s+.* => \S+:\d+:\d+$/m);
    } finally {
      await Deno.writeTextFile(path, source);
    }
  });
}

async function runTest([file, test]: Break["caughtBy"]): Promise<string> {
  const harness = "--preload=./tests/support/internal_errors.ts";
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["test", "-A", "--no-check", "--fail-fast", harness, `--filter=${test}`, `tests/${file}`],
    cwd: copy.path,
    env: { ...Object.fromEntries(INHERITED), NO_COLOR: "1" },
    clearEnv: true,
  }).output();
  return [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
}
